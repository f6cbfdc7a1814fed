/* SPDX-License-Identifier: MIT */
/*
 * Values of --db that are not meant as a file name: the program would then use another
 * file, and nothing would be replicated. Any name is legal, so each is accepted if a
 * database has it.
 */
#include <ctype.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "clients/run/common/catalog.h"
#include "clients/run/launcher/launcher.h"

static const char CONTROL[] =
    "has a control character; check the line endings of the file that sets it";

static bool db_value_matches(const char *value, const char *pattern)
{
    return !fnmatch(pattern, value, FNM_EXTMATCH | FNM_CASEFOLD);
}

/* The end of the value, after the last directory that exists. */
static const char *db_value_new_part(const char *value)
{
    char directory[PATH_MAX];
    const char *part = value;

    for (const char *slash = value; (slash = strchr(slash, '/')); part = ++slash) {
        snprintf(directory, sizeof directory, "%.*s/", (int)(slash - value), value);
        if (access(directory, F_OK)) break;
    }
    return part;
}

static bool db_value_has_control(const char *text)
{
    while (*text && !iscntrl((unsigned char)*text)) text++;
    return *text;
}

static bool db_value_is_pattern(const char *value, const char *part)
{
    glob_t found = {0};
    bool is_pattern = strpbrk(part, "*?") || db_value_matches(part, "*{*,*}*") ||
                      (strchr(part, '[') && !glob(value, 0, NULL, &found));

    globfree(&found);
    return is_pattern;
}

static bool db_value_is_database(const char *path)
{
    static const char MAGIC[] = "SQLite format 3";
    char header[sizeof MAGIC] = "";
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    bool found = fd >= 0 && pread(fd, header, sizeof header, 0) > 0 &&
                 !memcmp(header, MAGIC, sizeof MAGIC);

    if (fd >= 0) close(fd);
    return found;
}

static bool db_value_is_list(const char *value, const char *part)
{
    char first[PATH_MAX];

    snprintf(first, sizeof first, "%.*s", (int)strcspn(value, ",;: "), value);
    return db_value_matches(part, "*.@(db|db3|sqlite|sqlite3)[,;: ]*") ||
           (strcmp(first, value) != 0 && db_value_is_database(first));
}

static bool db_value_is_in_command(const char *value, char *const *command)
{
    while (*command && !strstr(*command, value)) command++;
    return *command;
}

/* Returns NULL if it is an ordinary name. */
static const char *db_value_fault(const char *value, char *const *command)
{
    const char *part = db_value_new_part(value);

    if (db_value_has_control(part)) return CONTROL;
    if (db_value_matches(
            value, "@(file:|sqlite?(3):|jdbc:|+([a-z0-9+])://|Data Source=|:memory:)*"))
        return "is a URI or a connection string; give the file's path";
    if (db_value_matches(value, "~*([a-z0-9_.-])/*") ||
        db_value_matches(part, "?(*/)$[{(A-Z]*"))
        return "was not expanded by a shell; give the full path";
    /* A program takes these literally. */
    if (db_value_is_in_command(value, command)) return NULL;
    if (db_value_matches(value, "@(\"*\"|'*'| *|* )"))
        return "is in quotes or has a space at one end; remove those characters";
    if (db_value_is_list(value, part)) return "is a list; repeat --db for each file";
    return db_value_is_pattern(value, part) ? "is a pattern; repeat --db for each file"
                                            : NULL;
}

enum err db_value_check(const char *value, const char *path,
                        const struct options *options, struct why *why)
{
    const char *fault = db_value_fault(value, options->pages.command);
    struct batch_source cluster = {0};
    struct catalog catalog = {0};
    bool is_stored = false;

    /* Statement forwarding reports a file that the command has not opened. */
    if (!fault || !access(path, F_OK) ||
        (!options->uses_pages &&
         (fault != CONTROL || db_value_is_in_command(value, options->pages.command))))
        return ERR_OK;
    if (options->uses_pages &&
        (catalog_probe(&cluster, &catalog, why) ||
         (catalog.has_pages && catalog_has_file(&cluster, path, &is_stored, why))))
        return why->code;
    return is_stored
               ? ERR_OK
               : why_set(why, ERR_INVALID,
                         "--db %s %s; nothing was started; if that is the file's name, "
                         "create it first",
                         value, fault);
}
