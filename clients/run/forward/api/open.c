/* SPDX-License-Identifier: MIT */
/* Opening and closing: decides which connections go to the cluster. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "clients/run/common/config.h"
#include "clients/run/common/launcher_link.h"
#include "clients/run/common/placeholder.h"
#include "clients/run/forward/api/api.h"
#include "clients/run/forward/api/auto_extension.h"
#include "clients/run/forward/loader/environment.h"
#include "core/base/percent.h"

static struct why config_error;
static char witness[PATH_MAX];
static _Atomic bool has_opened; /* the replicated database */

__attribute__((constructor)) static void open_init(void)
{
    const char *path = environment_of_rqlite_run(PLACEHOLDER_WITNESS_VARIABLE);

    if (path) snprintf(witness, sizeof witness, "%s", path);
    read_counts_attach(environment_of_rqlite_run(READ_COUNTS_VARIABLE));
    launcher_link_open(environment_of_rqlite_run(LAUNCHER_LINK_VARIABLE));
    if (!config_load(environment_of_rqlite_run, &config_error))
        config_error.code = ERR_OK;
}

/* Decodes up to one of the delimiters, and returns its position. */
static const char *open_decode(const char *text, const char *delimiters, char *out,
                               size_t cap)
{
    size_t len = strcspn(text, delimiters), n = 0;

    for (size_t at = 0; at < len && n < cap - 1;) {
        int byte = percent_next(text, len, &at);

        out[n++] = (char)(byte < 0 ? text[at++] : byte);
    }
    out[n] = 0;
    return text + len;
}

static bool open_is_true(const char *value)
{
    const char *name =
        sqlite3_create_filename("", "", "", 1, (const char *[]){"key", value});
    bool is_true = sqlite3_uri_boolean(name, "key", false);

    sqlite3_free_filename((char *)name);
    return is_true;
}

/* See https://sqlite.org/uri.html. Returns false if it names no file. */
static bool open_parse_uri(const char *uri, char path[PATH_MAX], int *flags)
{
    bool is_file = true;

    if (!strncmp(uri, "//", 2)) uri = strchrnul(uri + 2, '/');
    uri = open_decode(uri, "?#", path, PATH_MAX);
    while (*uri == '?' || *uri == '&') {
        char key[32], value[32] = "";

        uri = open_decode(uri + 1, "=&#", key, sizeof key);
        if (*uri == '=') uri = open_decode(uri + 1, "&#", value, sizeof value);
        const char *mode = strcmp(key, "mode") ? "" : value;

        if (!strcmp(mode, "rw")) *flags &= ~SQLITE_OPEN_CREATE;
        if (!strcmp(mode, "ro") || (!strcmp(key, "immutable") && open_is_true(value)))
            *flags &= ~(SQLITE_OPEN_CREATE | SQLITE_OPEN_READWRITE);
        if (!strcmp(mode, "memory") || (!strcmp(key, "vfs") && !strcmp(value, "memdb")))
            is_file = false;
    }
    return is_file;
}

/* SQLite judges the authority and the options, on a database in memory. */
static bool open_is_valid_uri(const char *uri, int flags)
{
    char *probe = sqlite3_mprintf("%.*s%cmode=memory", (int)strcspn(uri, "#"), uri,
                                  uri[strcspn(uri, "?#")] == '?' ? '&' : '?');
    sqlite3 *db = NULL;
    int code = REAL(open_v2)(probe, &db, flags | SQLITE_OPEN_URI, NULL);

    REAL(close)(db);
    sqlite3_free(probe);
    return code != SQLITE_ERROR && code != SQLITE_PERM;
}

static bool open_is_hard_link(const char *path)
{
    struct stat theirs, ours;

    return !stat(path, &theirs) && !stat(config.text[CONFIG_DB], &ours) &&
           theirs.st_ino == ours.st_ino && theirs.st_dev == ours.st_dev;
}

static bool open_is_replicated(const char *name, int *flags)
{
    char decoded[PATH_MAX], path[PATH_MAX];

    if (!config.text[CONFIG_DB] || !name || *flags & SQLITE_OPEN_MEMORY) return false;
    if (!strncmp(name, "file:", 5)) {
        if (!open_is_valid_uri(name, *flags) || !open_parse_uri(name + 5, decoded, flags))
            return false;
        name = decoded;
    }
    if (!*name || !strcmp(name, ":memory:") || !placeholder_resolve(name, path))
        return false;
    if (!strcmp(path, config.text[CONFIG_DB]) || open_is_hard_link(path)) return true;
    if (!has_opened && *flags & SQLITE_OPEN_READWRITE)
        launcher_link_report_database(path);
    return false;
}

static int open_check_file(struct session *s, int flags)
{
    enum placeholder_state state = placeholder_inspect(s->filename);

    if (config_error.code)
        return session_fail(s, SQLITE_CANTOPEN, "rqlite-run: %s", config_error.text);
    if (state == PLACEHOLDER_PRESENT) return SQLITE_OK;
    if (state > PLACEHOLDER_PRESENT)
        return session_fail(
            s, SQLITE_CANTOPEN,
            "rqlite-run: the placeholder %s is unreadable or was replaced", s->filename);
    if ((state == PLACEHOLDER_ABSENT && !(flags & SQLITE_OPEN_CREATE)) ||
        placeholder_create(s->filename, NULL))
        return session_status(s, SQLITE_CANTOPEN);
    return SQLITE_OK;
}

static void open_notify_launcher(void)
{
    bool has_sniffed = !strcmp(program_invocation_short_name, "sqlite3");
    int fd = has_opened && !has_sniffed
                 ? -1
                 : open(witness, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    char byte;

    has_opened = true;
    if (fd < 0) return;
    if (has_sniffed) (void)!read(fd, &byte, 1);
    close(fd);
}

static int open_session(sqlite3 **out, int flags)
{
    if (sqlite3_libversion_number() < 3040000) {
        dprintf(STDERR_FILENO,
                "rqlite-run: statement forwarding needs SQLite 3.40 or later, but the "
                "program has %s" SESSION_REMEDY "\n",
                sqlite3_libversion());
        *out = NULL;
        return SQLITE_CANTOPEN;
    }
    struct session *s = auto_extension_new_session(config.text[CONFIG_DB], flags);

    *out = NULL;
    if (!s) return SQLITE_NOMEM;
    if (!api_register(&s->db, s)) {
        session_free(s);
        return SQLITE_NOMEM;
    }
    *out = s->db;
    spool_reserve_standard_descriptors();
    open_notify_launcher();
    s->open_failed = open_check_file(s, flags);
    if (!s->open_failed) s->open_failed = auto_extension_load(s);
    return s->code;
}

int sqlite3_open_v2(const char *name, sqlite3 **out, int flags, const char *vfs)
{
    int effective = flags;

    return open_is_replicated(name, &effective) ? open_session(out, effective)
                                                : REAL(open_v2)(name, out, flags, vfs);
}

int sqlite3_open(const char *name, sqlite3 **out)
{
    int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE;

    return open_is_replicated(name, &flags) ? open_session(out, flags)
                                            : REAL(open)(name, out);
}

int sqlite3_open16(const void *name, sqlite3 **out)
{
    int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE;
    struct session *converter = auto_extension_new_session("", flags);
    sqlite3_value *text =
        converter ? session_make_text16(converter, name, -1, SQLITE_UTF16) : NULL;
    int code = SQLITE_NOMEM;

    *out = NULL;
    if (text)
        code = open_is_replicated(value_from_sqlite(text).data, &flags)
                   ? open_session(out, flags)
                   : REAL(open16)(name, out);
    sqlite3_value_free(text);
    if (converter) session_free(converter);
    return code;
}

static int open_close_session(struct session *s, bool deferred)
{
    API_ENTER(s);
    if (s->callbacks.trace_mask & SQLITE_TRACE_CLOSE)
        s->callbacks.trace(SQLITE_TRACE_CLOSE, s->callbacks.trace_arg, s->db, NULL);
    if (s->users && !deferred)
        return session_fail(
            s, SQLITE_BUSY,
            "unable to close due to unfinalized statements or unfinished backups");
    s->closed = true;
    s->callbacks = (struct callbacks){0};
    return SQLITE_OK;
}

int sqlite3_close(sqlite3 *db)
{
    struct session *s = api_find(db);

    return s ? open_close_session(s, false) : REAL(close)(db);
}

int sqlite3_close_v2(sqlite3 *db)
{
    struct session *s = api_find(db);

    return s ? open_close_session(s, true) : REAL(close_v2)(db);
}
