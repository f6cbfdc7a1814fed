/* SPDX-License-Identifier: MIT */
#include "core/server/unpack.h"

#include <archive.h>
#include <archive_entry.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <locale.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <zlib.h>

#define UNPACK_LIBRARY   "libarchive.so.13"
#define UNPACK_BYTES_MAX ((int64_t)UNPACK_MIB_MAX << 20)

/* What we call of it, without archive_ before each name. */
#define UNPACK_CALLS(X)                                                                  \
    X(entry_filetype)                                                                    \
    X(entry_hardlink)                                                                    \
    X(entry_pathname)                                                                    \
    X(entry_size)                                                                        \
    X(error_string)                                                                      \
    X(read_data)                                                                         \
    X(read_free)                                                                         \
    X(read_new)                                                                          \
    X(read_next_header)                                                                  \
    X(read_open)                                                                         \
    X(read_open_fd)                                                                      \
    X(read_support_format_tar)                                                           \
    X(read_support_format_zip_seekable)

struct unpack {
    void *library; /* owned */
#define X(name) __typeof__(archive_##name) *name;
    UNPACK_CALLS(X)
#undef X
    struct archive *archive; /* owned; NULL for a zip without entries */
    locale_t utf8;           /* owned; 0 if the system has none */
    gzFile gzip;             /* owned; NULL for a zip */
    struct why gzip_failed;  /* libarchive only hears that it has */
    int64_t inflated, given; /* bytes out of gzip; bytes of files */
    unsigned entries;
    char block[1 << 16];
};

static enum err unpack_too_big(struct why *why)
{
    return why_set(why, ERR_TOO_BIG, "it unpacks to more than %d MiB", UNPACK_MIB_MAX);
}

static enum err unpack_failed(struct unpack *u, struct why *why)
{
    const char *text = u->error_string(u->archive);

    if (u->gzip_failed.code)
        return why_set(why, u->gzip_failed.code, "%s", u->gzip_failed.text);
    if (!text) text = "no reason is given";
    return why_set(why, ERR_CORRUPT,
                   "it is corrupt, cut short, or no %s that can be read (%.*s)",
                   u->gzip ? "tar.gz" : "zip", (int)strcspn(text, "\n"), text);
}

/* By zlib, since libarchive's own filter does not look at gzip's checksum, and tar has none
 * for what its files hold. */
static la_ssize_t unpack_inflate(struct archive *archive, void *arg, const void **block)
{
    struct unpack *u = arg;
    int n = gzread(u->gzip, u->block, sizeof u->block), code;

    (void)archive;
    *block = u->block;
    gzerror(u->gzip, &code);
    if (n < 0 || code != Z_OK)
        why_set(&u->gzip_failed, ERR_CORRUPT, "it is %s",
                code == Z_BUF_ERROR    ? "cut short"
                : code == Z_DATA_ERROR ? "corrupt"
                                       : "not readable");
    else if ((u->inflated += n) > UNPACK_BYTES_MAX)
        unpack_too_big(&u->gzip_failed);
    return u->gzip_failed.code ? -1 : n;
}

static bool unpack_find(struct unpack *u, const char *name, void *call)
{
    void *found = dlsym(u->library, name);

    memcpy(call, &found, sizeof found);
    return found != NULL;
}

static enum err unpack_load_library(struct unpack *u, struct why *why)
{
    bool ok = (u->library = dlopen(UNPACK_LIBRARY, RTLD_NOW | RTLD_LOCAL)) != NULL;

#define X(name) ok = ok && unpack_find(u, "archive_" #name, &u->name);
    UNPACK_CALLS(X)
#undef X
    if (ok) return ERR_OK;
    return why_set(
        why, ERR_UNSUPPORTED,
        "archives need libarchive: install it, or name the unpacked files (%s)",
        dlerror());
}

static enum err unpack_begin_tar(struct unpack *u, int fd, struct why *why)
{
    int own = fcntl(fd, F_DUPFD_CLOEXEC, 0);

    if (own < 0) return why_errno(why, "read it");
    if (!(u->gzip = gzdopen(own, "rb"))) {
        close(own);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    if (u->read_support_format_tar(u->archive) != ARCHIVE_OK ||
        u->read_open(u->archive, u, NULL, unpack_inflate, NULL) != ARCHIVE_OK)
        return unpack_failed(u, why);
    return ERR_OK;
}

/* By the list at its end: only that tells links from files, and a zip that is cut has none. */
static enum err unpack_begin_zip(struct unpack *u, int fd, struct why *why)
{
    if (u->read_support_format_zip_seekable(u->archive) != ARCHIVE_OK ||
        u->read_open_fd(u->archive, fd, sizeof u->block) != ARCHIVE_OK)
        return unpack_failed(u, why);
    return ERR_OK;
}

enum err unpack_open(struct unpack **out, int fd, struct why *why)
{
    unsigned char head[4] = {0};
    struct unpack *u;
    enum err e;

    *out = NULL;
    if (pread(fd, head, sizeof head, 0) < 0) return why_errno(why, "read it");
    bool empty = memcmp(head, "PK\5\6", 4) == 0;
    bool zip = empty || memcmp(head, "PK\3\4", 4) == 0;
    if (!zip && memcmp(head, "\x1f\x8b", 2) != 0) return ERR_NOTHING;
    if (!(u = calloc(1, sizeof *u))) return why_set(why, ERR_NOMEM, "out of memory");
    if (empty) { /* libarchive does not take it for a zip */
        *out = u;
        return ERR_OK;
    }
    u->utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", 0);
    e = unpack_load_library(u, why);
    if (!e && !(u->archive = u->read_new())) e = why_set(why, ERR_NOMEM, "out of memory");
    if (!e) e = zip ? unpack_begin_zip(u, fd, why) : unpack_begin_tar(u, fd, why);
    if (e)
        unpack_close(u);
    else
        *out = u;
    return e;
}

void unpack_close(struct unpack *u)
{
    if (!u) return;
    if (u->archive) u->read_free(u->archive);
    if (u->gzip) gzclose(u->gzip);
    if (u->utf8) freelocale(u->utf8);
    if (u->library) dlclose(u->library);
    free(u);
}

static bool unpack_leads_up(const char *name)
{
    for (const char *p = name; (p = strstr(p, "..")); p++)
        if ((p == name || p[-1] == '/') && (!p[2] || p[2] == '/')) return true;
    return false;
}

/* *out stays NULL for an entry that is passed over. */
static enum err unpack_judge(struct unpack *u, struct archive_entry *entry,
                             const char *name, const char **out, struct why *why)
{
    unsigned type = u->entry_filetype(entry);
    const char *wrong = NULL;

    if (!name || !*name) return why_set(why, ERR_INVALID, "an entry has no name");
    for (const char *p = name; *p; p++)
        if ((unsigned char)*p < ' ' || *p == 0x7f)
            return why_set(why, ERR_INVALID, "a name in it has a control character");
    if (*name == '/' || unpack_leads_up(name))
        return why_set(why, ERR_INVALID, "%.200s leads out of the archive", name);
    while (name[0] == '.' && name[1] == '/') name += 2;

    size_t len = strcspn(name, "/");
    if (len == 8 && memcmp(name, "__MACOSX", len) == 0) return ERR_OK;
    if (type == AE_IFDIR && (!*name || strcmp(name, ".") == 0)) return ERR_OK;
    if (type == AE_IFDIR || name[len])
        wrong = "is a subdirectory, or lies in one: pack the files alone";
    else if (type == AE_IFLNK || u->entry_hardlink(entry))
        wrong = "is a link: pack the file itself";
    else if (type != AE_IFREG || len == 0)
        wrong = "is no regular file";
    else if (len > NAME_MAX)
        wrong = "is too long a name";
    if (wrong) return why_set(why, ERR_INVALID, "%.200s %s", name, wrong);
    if (u->entry_size(entry) > UNPACK_BYTES_MAX - u->given) return unpack_too_big(why);
    if (*name != '.') *out = name;
    return ERR_OK;
}

/* gzip's checksum stands behind the end of the tar. */
static enum err unpack_finish(struct unpack *u, struct why *why)
{
    const void *block;

    while (u->gzip && unpack_inflate(u->archive, u, &block) > 0) continue;
    return u->gzip_failed.code ? unpack_failed(u, why) : ERR_OK;
}

enum err unpack_next(struct unpack *u, const char **name, struct why *why)
{
    enum err e = ERR_OK;

    for (*name = NULL; u->archive && !e && !*name;) {
        struct archive_entry *entry;
        /* libarchive gives names as the thread's locale has them, and ours has only ASCII. */
        locale_t was = uselocale(u->utf8);
        int rc = u->read_next_header(u->archive, &entry);
        const char *path = rc == ARCHIVE_OK ? u->entry_pathname(entry) : NULL;

        uselocale(was);
        if (rc == ARCHIVE_EOF) return unpack_finish(u, why);
        if (rc != ARCHIVE_OK) return unpack_failed(u, why);
        if (++u->entries > UNPACK_ENTRIES_MAX)
            return why_set(why, ERR_TOO_BIG, "it has more than %d entries",
                           UNPACK_ENTRIES_MAX);
        e = unpack_judge(u, entry, path, name, why);
    }
    return e;
}

enum err unpack_read(struct unpack *u, void *into, size_t size, size_t *got,
                     struct why *why)
{
    la_ssize_t n = u->read_data(u->archive, into, size);

    if (n < 0) return unpack_failed(u, why);
    /* The size that an entry tells may be a lie. */
    if ((u->given += n) > UNPACK_BYTES_MAX) return unpack_too_big(why);
    *got = (size_t)n;
    return ERR_OK;
}
