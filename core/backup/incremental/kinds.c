/* SPDX-License-Identifier: MIT */
#include "core/backup/incremental/kinds.h"

#include <stdio.h>
#include <string.h>

#include "core/backup/store/names.h"
#include "core/base/logger.h"
#include "core/base/text.h"
#include "core/backup/incremental/catalog.h"

enum kind { PLAIN, STAMPED, INCREMENTAL, KINDS };

struct survey {
    char plain[STORE_NAME_MAX + 1], history[STORE_NAME_MAX + 1];
    struct {
        char name[STORE_NAME_MAX + 1]; /* "": there is none */
        uint64_t time_ns;              /* 0: not known */
    } newest[KINDS];
    struct catalog *listed; /* NULL: not wanted */
};

static void kinds_note(struct survey *v, enum kind kind, const char *name,
                       uint64_t time_ns)
{
    if (time_ns < v->newest[kind].time_ns) return;
    snprintf(v->newest[kind].name, sizeof v->newest[kind].name, "%s", name);
    v->newest[kind].time_ns = time_ns;
}

static uint64_t kinds_within_second(uint64_t ns, uint64_t second_ns)
{
    if (ns < second_ns) return second_ns;
    return ns - second_ns < 1000000000 ? ns : second_ns + 999999999;
}

/* A time in a name is still true in a copy of the store; the store's only adds a fraction. */
static enum err kinds_look(void *arg, const struct store_object *o, struct why *why)
{
    struct survey *v = arg;
    size_t n = strlen(v->history);
    uint64_t ns = names_time_ns(v->plain, o->name);
    struct link l;

    if (strcmp(o->name, v->plain) == 0)
        kinds_note(v, PLAIN, o->name, o->time_ns);
    else if (ns)
        kinds_note(v, STAMPED, o->name, kinds_within_second(o->time_ns, ns));
    else if (strncmp(o->name, v->history, n) == 0 && link_parse(&l, o->name + n)) {
        kinds_note(v, INCREMENTAL, v->history, l.time_ns);
        l.size = o->size;
        if (v->listed) return catalog_add(v->listed, &l, why);
    }
    return ERR_OK;
}

static enum err kinds_survey(struct survey *v, struct store *s,
                             const struct archive_config *c, struct why *why)
{
    const struct store_lister lister = {kinds_look, v};
    char stamped[STORE_NAME_MAX + 1];
    enum err e = names_plain(s, c, v->plain, why);

    if (e) return e;
    if (strcmp(v->plain, c->name) != 0) v->listed = NULL;
    catalog_path(v->history, v->plain, NULL);
    names_prefix(v->plain, stamped);
    e = store_list(s, v->plain, "", &lister, why);
    if (e && v->listed) catalog_fini(v->listed); /* a partial listing would lose writes */
    v->listed = NULL;                            /* the two prefixes can overlap */
    store_set_timeout(s, (uint64_t)c->timeout_ns);
    return e ? e : store_list(s, stamped, "", &lister, why);
}

enum err kinds_check(struct store *s, const struct archive_config *c,
                     struct catalog *listed, struct logger *logger, struct why *why)
{
    static const char *const take[] = {"leave out \"mode\" and \"timestamp\"",
                                       "set \"timestamp\": true, without \"mode\"",
                                       "set \"mode\": \"incremental\""};
    static const char *const insist[] = {"copy it to another name, and give that",
                                         "give its whole name, without \"timestamp\"",
                                         "name its \"history\""};
    enum kind own = c->mode == ARCHIVE_INCREMENTAL ? INCREMENTAL
                    : c->timestamp                 ? STAMPED
                                                   : PLAIN,
              best;
    char time[TEXT_TIME_MAX];
    struct survey v = {.listed = own == INCREMENTAL ? listed : NULL};
    enum err e;

    store_set_timeout(s, (uint64_t)c->timeout_ns);
    e = kinds_survey(&v, s, c, why);
    if (e == ERR_CANCELLED) return e;
    if (e) {
        logger_warn(
            logger, "restore",
            "cannot determine whether there is a newer backup of another kind: %s",
            why->text);
        return ERR_OK;
    }
    if (!*c->name) /* the last full one, however it is called */
        own = v.newest[STAMPED].time_ns > v.newest[PLAIN].time_ns ? STAMPED : PLAIN;
    if (*v.newest[own].name && v.newest[own].time_ns == 0) return ERR_OK;
    best = own;
    for (enum kind k = PLAIN; k < KINDS; k++)
        if (v.newest[k].time_ns > v.newest[best].time_ns) best = k;
    if (best == own) return ERR_OK;
    text_time(time, v.newest[best].time_ns);
    return why_set(why, ERR_CONFLICT,
                   "the newest backup is of another kind: %.120s, of %s. To restore it, "
                   "%s%s%s",
                   v.newest[best].name, time, take[best],
                   *v.newest[own].name ? ". For the older one, " : "",
                   *v.newest[own].name ? insist[own] : "");
}
