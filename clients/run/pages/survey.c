/* SPDX-License-Identifier: MIT */
/* Compares the patterns of --exclude with the names in --dir, once at startup. */
#include <fnmatch.h>
#include <fts.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "clients/run/common/config.h"
#include "clients/run/common/placeholder.h"
#include "clients/run/pages/copies/local.h"
#include "clients/run/pages/pages.h"
#include "clients/run/pages/report.h"
#include "core/base/buf.h"

#define STATE_SUFFIX "-rqlite"

/* Sets has_matched for each pattern that excludes the path, which starts with a slash. */
static bool survey_match(const struct directory_options *dir, const char *path,
                         bool *has_matched)
{
    bool is_excluded = false;

    for (size_t i = 0; i < dir->n_given_excludes; i++) {
        const char *pattern = dir->excludes[i];

        if (!fnmatch(pattern, *pattern == '/' ? path : basename(path), FNM_PATHNAME))
            is_excluded = has_matched[i] = true;
    }
    return is_excluded;
}

static bool survey_is_state_file(const FTSENT *entry)
{
    return !fnmatch("?*" STATE_SUFFIX, entry->fts_name, 0) &&
           local_is_state_file(entry->fts_path);
}

/* Only a state file identifies the others, whose names an application could also use. */
static enum err survey_exclude_companions(struct directory_options *dir,
                                          const char *state, struct why *why)
{
    static const char *const SUFFIXES[] = {STATE_SUFFIX, CLUSTER_RECORD_SUFFIX,
                                           "-standby", ".reset-[1-9]*",
                                           ".set-aside-[1-9]*"};
    int len = (int)(strlen(state) - strlen(STATE_SUFFIX));
    size_t n = sizeof SUFFIXES / sizeof *SUFFIXES;
    char **longer = reallocarray(dir->excludes, dir->n_excludes + n, sizeof *longer);
    struct buf stem = {0};
    bool ok = longer;

    if (longer) dir->excludes = longer;
    for (int i = 0; i < len; i++) {
        if (strchr("*?[\\", state[i])) buf_append_u8(&stem, '\\');
        buf_append_u8(&stem, (uint8_t)state[i]);
    }
    for (size_t i = 0; ok && i < n; i++) {
        ok = !buf_error(&stem) &&
             asprintf(&longer[dir->n_excludes], "%.*s%s", (int)stem.len,
                      (char *)stem.data, SUFFIXES[i]) >= 0;
        dir->n_excludes += ok;
    }
    buf_fini(&stem);
    if (!ok) return why_set(why, ERR_NOMEM, "out of memory");
    report("leaving out the files that --pages has kept beside %s%.*s", dir->path, len,
           state);
    return ERR_OK;
}

/* A space in a flag was quoted on purpose, and brackets may hold any character. */
static void survey_warn(const struct directory_options *dir, const char *pattern)
{
    const char *separators = dir->has_exclude_option ? ",;:|{}\"" : ",;:|{}\"' \t";
    bool is_list = false;

    for (const char *at = pattern; *at; at++) {
        if (*at == '[' && strchr(at, ']')) at = strchr(at, ']');
        is_list |= strchr(separators, *at) != NULL;
    }
    if (is_list)
        report("warning: the exclude pattern \"%s\" matches nothing in --dir; separate "
               "patterns with a colon in %s, or repeat --exclude",
               pattern, config_options[CONFIG_EXCLUDE].variable);
}

enum err pages_survey(struct directory_options *dir, struct why *why)
{
    char *roots[] = {strdupa(dir->path), NULL};
    bool *has_matched = calloc(dir->n_given_excludes + 1, sizeof *has_matched);
    enum err e = ERR_OK;

    if (!has_matched) return why_set(why, ERR_NOMEM, "out of memory");
    /* Whatever it cannot read is reported when the directory is watched. */
    FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR | FTS_NOSTAT | FTS_XDEV, NULL);

    for (FTSENT *entry; !e && walk && (entry = fts_read(walk));) {
        const char *path = entry->fts_path + strlen(dir->path);

        if (entry->fts_level == FTS_ROOTLEVEL || entry->fts_info == FTS_DP) continue;
        if (survey_is_state_file(entry)) e = survey_exclude_companions(dir, path, why);
        if (survey_match(dir, path, has_matched)) fts_set(walk, entry, FTS_SKIP);
    }
    if (walk) fts_close(walk);
    for (size_t i = 0; !e && i < dir->n_given_excludes; i++)
        if (!has_matched[i]) survey_warn(dir, dir->excludes[i]);
    free(has_matched);
    return e;
}
