/* SPDX-License-Identifier: MIT */
#include "core/backup/store/store.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "core/backup/store/store_kind.h"
#include "core/base/buf.h"
#include "core/base/clock.h"
#include "core/base/io.h"
#include "core/base/text.h"

enum err store_open(struct store **out, const struct store_options *o,
                    const atomic_bool *stop, struct why *why)
{
    static const struct store_kind *const kinds[] = {[STORE_S3] = &store_s3,
                                                     [STORE_GCS] = &store_gcs,
                                                     [STORE_FILE] = &store_directory};
    struct store *s = calloc(1, sizeof *s);
    enum err e;

    *out = NULL;
    if (!s) return why_set(why, ERR_NOMEM, "out of memory");
    *s = (struct store){.kind = kinds[o->type], .o = o, .stop = stop};
    e = s->kind->open(s, why);
    if (e)
        store_close(s);
    else
        *out = s;
    return e;
}

void store_close(struct store *s)
{
    if (!s) return;
    s->kind->close(s);
    free(s);
}

void store_set_timeout(struct store *s, uint64_t ns)
{
    s->timeout_ns = ns;
    s->until_ns = ns ? clock_mono_ns(clock_real()) + ns : 0;
}

void store_set_silence(struct store *s, uint32_t ms)
{
    s->silence_ms = ms;
}

enum err store_go_on(const struct store *s, struct why *why)
{
    if (s->stop && atomic_load(s->stop)) return why_set(why, ERR_CANCELLED, "stopped");
    if (s->until_ns && clock_mono_ns(clock_real()) >= s->until_ns)
        return why_set(why, ERR_TIMEOUT, "the time is over");
    return ERR_OK;
}

void store_where(const struct store *s, const char *name, char out[STORE_WHERE_MAX])
{
    s->kind->where(s, name, out);
}

/* "." and ".." would lead elsewhere, in a URL as in a directory. */
static enum err store_check_name(const struct store *s, const char *name, bool whole,
                                 struct why *why)
{
    size_t len = strlen(name);
    bool good = len <= STORE_NAME_MAX && text_is_plain(name) &&
                (!whole || (len > 0 && name[len - 1] != '/'));
    char brief[TEXT_BRIEF_MAX];

    for (const char *p = name; good && *p; p += *p == '/') {
        size_t n = strcspn(p, "/");

        good = n == 0 || n > 2 || strspn(p, ".") < n || (!whole && !p[n]);
        p += n;
    }
    if (good) return store_go_on(s, why);
    text_brief(brief, name);
    return why_set(why, ERR_INVALID, "\"%s\" cannot be the name of an object", brief);
}

/* --- putting ---------------------------------------------------------------------- */

enum err store_read(const struct store_put *p, uint64_t at, void *out, size_t len,
                    struct why *why)
{
    int64_t got;

    CHECK(at + len <= p->size);
    if (p->data) {
        memcpy(out, (const char *)p->data + at, len);
        return ERR_OK;
    }
    got = io_read_all(p->fd, (int64_t)(p->offset + at), out, len);
    if (got < 0) return why_errno(why, "read what is to be uploaded");
    if ((size_t)got < len)
        return why_set(why, ERR_IO, "what is to be uploaded has become shorter");
    return ERR_OK;
}

struct comparison {
    const struct store_put *with;
    uint64_t at;
};

static enum err store_compare_piece(void *arg, const void *data, size_t len,
                                    struct why *why)
{
    struct comparison *c = arg;
    char ours[16 << 10];

    if (len > c->with->size - c->at)
        return why_set(why, ERR_CORRUPT, "it has more than the %" PRIu64 " bytes sent",
                       c->with->size);
    for (size_t done = 0, n; done < len; done += n, c->at += n) {
        enum err e;

        n = len - done < sizeof ours ? len - done : sizeof ours;
        e = store_read(c->with, c->at, ours, n, why);
        if (e) return e;
        if (memcmp(ours, (const char *)data + done, n) != 0)
            return why_set(why, ERR_CORRUPT, "it differs from what was sent");
    }
    return ERR_OK;
}

static enum err store_compare(struct store *s, const struct store_put *p, struct why *why)
{
    struct comparison c = {.with = p};
    struct store_sink sink = {store_compare_piece, &c};
    enum err e = s->kind->get(s, p->name, &sink, why);

    if (e == ERR_NOT_FOUND) return why_set(why, ERR_CORRUPT, "it is not there");
    if (!e && c.at < p->size)
        return why_set(why, ERR_CORRUPT, "it has %" PRIu64 " of %" PRIu64 " bytes", c.at,
                       p->size);
    return e;
}

/* e: what came of sending it.  made: NULL, or the version of what is then found to be ours. */
static enum err store_read_back(struct store *s, const struct store_put *p, enum err e,
                                char *made, struct why *why)
{
    bool was_there = e == ERR_EXISTS;

    if (!was_there && (e || s->o->no_read_back)) return e;
    e = made ? s->kind->version(s, p->name, made, why) : ERR_OK;
    if (!e || e == ERR_NOT_FOUND) e = store_compare(s, p, why);
    if (e == ERR_CORRUPT && was_there)
        return why_set(why, ERR_EXISTS, "%s is there already", p->name);
    if (e == ERR_UNAUTHORIZED)
        return err_wrap(why, e,
                        "reading the object back (allow that, or set \"no_read_back\")");
    return e ? err_wrap(why, e, "reading the object back") : ERR_OK;
}

enum err store_version(struct store *s, const char *name, char version[STORE_VERSION_MAX],
                       struct why *why)
{
    enum err e = store_check_name(s, name, true, why);

    *version = '\0';
    return e ? e : s->kind->version(s, name, version, why);
}

/* Some stores call a condition invalid, and some take none for met. */
static bool store_refused_in_vain(struct store *s, const char *name, const char *version,
                                  enum err refusal)
{
    char now[STORE_VERSION_MAX];
    enum err e;

    if (refusal != ERR_EXISTS && refusal != ERR_INVALID) return false;
    e = store_version(s, name, now, NULL);
    if (*version) return !e && strcmp(now, version) == 0;
    return e == ERR_NOT_FOUND || (e == ERR_UNAUTHORIZED && refusal == ERR_INVALID);
}

/* A refusal can have a passing cause, so one upload is not enough to tell. */
static bool store_rejects_conditions(const struct store *s)
{
    enum { UPLOADS = 2 };

    return s->rejected_conditions >= UPLOADS;
}

/* Put p on the condition that version states, or without if the store keeps rejecting it. */
static enum err store_put_if(struct store *s, struct store_put p, const char *version,
                             struct why *why)
{
    enum { ATTEMPTS = 2 };
    enum err e;

    p.if_absent = false;
    p.if_version = NULL;
    if (!version || store_rejects_conditions(s)) return s->kind->put(s, &p, why);
    struct store_put conditional = p;

    conditional.if_absent = !*version;
    conditional.if_version = *version ? version : NULL;
    for (int i = 0; i < ATTEMPTS; i++) {
        e = s->kind->put(s, &conditional, why);
        if (!e) s->rejected_conditions = 0;
        if (!store_refused_in_vain(s, p.name, version, e)) return e;
    }
    e = s->kind->put(s, &p, why);
    s->rejected_conditions += !e;
    return e;
}

enum err store_put(struct store *s, const struct store_put *p, struct why *why)
{
    char version[STORE_VERSION_MAX];
    enum err e = store_check_name(s, p->name, true, why);

    if (e) return e;
    if (p->if_absent && store_rejects_conditions(s)) {
        e = store_version(s, p->name, version, why);
        if (!e) return store_read_back(s, p, ERR_EXISTS, NULL, why);
        if (e != ERR_NOT_FOUND && e != ERR_UNAUTHORIZED) return e;
    }
    e = store_put_if(s, *p, p->if_absent ? "" : NULL, why);
    return store_read_back(s, p, e, NULL, why);
}

enum err store_replace(struct store *s, const struct store_put *p, const char *version,
                       char made[STORE_VERSION_MAX], struct why *why)
{
    enum err e = store_check_name(s, p->name, true, why);

    *made = '\0';
    return e ? e : store_read_back(s, p, store_put_if(s, *p, version, why), made, why);
}

/* --- getting ---------------------------------------------------------------------- */

enum err store_get(struct store *s, const char *name, const struct store_sink *sink,
                   struct why *why)
{
    enum err e = store_check_name(s, name, true, why);

    return e ? e : s->kind->get(s, name, sink, why);
}

struct filling {
    int fd;
    uint64_t size;
};

static enum err store_take_file(void *arg, const void *data, size_t len, struct why *why)
{
    struct filling *f = arg;

    if (!io_write_all(f->fd, (int64_t)f->size, data, len))
        return why_errno(why, "write what was downloaded");
    f->size += len;
    return ERR_OK;
}

enum err store_get_file(struct store *s, const char *name, int fd, uint64_t *size,
                        struct why *why)
{
    struct filling f = {.fd = fd};
    enum err e =
        encryption_get(s, name, &(struct store_sink){store_take_file, &f}, NULL, why);

    if (size) *size = f.size;
    return e;
}

/* --- the rest --------------------------------------------------------------------- */

enum err store_id(struct store *s, const char *name, char id[STORE_ID_MAX + 1],
                  struct why *why)
{
    enum err e = store_check_name(s, name, true, why);

    *id = '\0';
    return e ? e : s->kind->id(s, name, id, why);
}

uint64_t store_parse_time(const char *text)
{
    struct tm tm = {0};
    const char *p = strptime(text, "%Y-%m-%dT%H:%M:%S", &tm);
    uint64_t unit = 1000000000, ns;

    if (p == NULL || tm.tm_year < 70 || tm.tm_year > 600) return 0;
    ns = (uint64_t)timegm(&tm) * unit;
    if (*p == '.')
        while (*++p >= '0' && *p <= '9') ns += (uint64_t)(*p - '0') * (unit /= 10);
    return ns;
}

bool store_is_in_range(const char *name, const char *prefix, const char *after)
{
    return strcmp(name, after) > 0 && strlen(name) <= STORE_NAME_MAX &&
           name[strlen(name) - 1] != '/' && strncmp(name, prefix, strlen(prefix)) == 0;
}

enum err store_list_page(struct store *s, const char *prefix, struct store_cursor *cursor,
                         const struct store_lister *lister, struct why *why)
{
    enum err e = store_check_name(s, prefix, false, why);

    return e ? e : s->kind->list_page(s, prefix, cursor, lister, why);
}

enum err store_list(struct store *s, const char *prefix, const char *after,
                    const struct store_lister *lister, struct why *why)
{
    struct store_cursor cursor = {0};
    enum err e;

    snprintf(cursor.after, sizeof cursor.after, "%s", after);
    while (!(e = store_list_page(s, prefix, &cursor, lister, why)) && !cursor.done)
        store_set_timeout(s, s->timeout_ns);
    return e;
}

enum err store_delete(struct store *s, const char *name, struct why *why)
{
    enum err e = store_check_name(s, name, true, why);

    if (!e) e = s->kind->remove(s, name, why);
    return e == ERR_NOT_FOUND ? ERR_OK : e;
}
