/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/dialect.h"

#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

enum { OPTIONS_MAX = 256, OPTION_BYTES = 48 };

/* See [limits#sql]. Attached databases and worker threads are local. */
static const struct {
    const char *option;
    int most;
} LIMITS[] = {
    [SQLITE_LIMIT_LENGTH] = {"MAX_LENGTH=", DIALECT_VALUE_BYTES},
    [SQLITE_LIMIT_SQL_LENGTH] = {"MAX_SQL_LENGTH=", 130 << 20},
    [SQLITE_LIMIT_COLUMN] = {"MAX_COLUMN=", 2000},
    [SQLITE_LIMIT_EXPR_DEPTH] = {"MAX_EXPR_DEPTH=", 1000},
    [SQLITE_LIMIT_COMPOUND_SELECT] = {"MAX_COMPOUND_SELECT=", 500},
    [SQLITE_LIMIT_VDBE_OP] = {"MAX_VDBE_OP=", 250000000},
    [SQLITE_LIMIT_FUNCTION_ARG] = {"MAX_FUNCTION_ARG=", 1000},
    [SQLITE_LIMIT_LIKE_PATTERN_LENGTH] = {"MAX_LIKE_PATTERN_LENGTH=", 50000},
    [SQLITE_LIMIT_VARIABLE_NUMBER] = {"MAX_VARIABLE_NUMBER=", 250000},
    [SQLITE_LIMIT_TRIGGER_DEPTH] = {"MAX_TRIGGER_DEPTH=", 1000},
};
enum { N_LIMITS = sizeof LIMITS / sizeof *LIMITS };

/* Prefixes of the options that the server lacks, or that the library refuses. */
static const char *const UNAVAILABLE[] = {
    "ENABLE_BYTECODE_VTAB", "ENABLE_DBPAGE_VTAB", "ENABLE_FTS3_TOKENIZER", "ENABLE_ICU",
    "ENABLE_OFFSET_SQL_FUNC", "ENABLE_PREUPDATE_HOOK", "ENABLE_SESSION",
    "ENABLE_SNAPSHOT", "ENABLE_STAT4", "ENABLE_STMTVTAB", "ENABLE_STMT_SCANSTATUS",
    "ENABLE_UNLOCK_NOTIFY", "SECURE_DELETE",
    /* The cluster manages its own storage. */
    "DEFAULT_CACHE_SIZE", "DEFAULT_JOURNAL_SIZE_LIMIT", "DEFAULT_MMAP_SIZE",
    "DEFAULT_SYNCHRONOUS", "DEFAULT_WAL_", "MAX_MMAP_SIZE", "MAX_PAGE_"};

static pthread_once_t once = PTHREAD_ONCE_INIT;
static struct {
    const char *options[OPTIONS_MAX];
    char lowered[N_LIMITS][OPTION_BYTES];
    bool like_skips_blobs;
} build;

static bool dialect_starts_with(const char *option, const char *prefix)
{
    return prefix && !strncmp(option, prefix, strlen(prefix));
}

/* NULL if the option does not hold. */
static const char *dialect_correct(const char *option)
{
    for (size_t i = 0; i < sizeof UNAVAILABLE / sizeof *UNAVAILABLE; i++)
        if (dialect_starts_with(option, UNAVAILABLE[i])) return NULL;
    for (int id = 0; id < N_LIMITS; id++) {
        if (!dialect_starts_with(option, LIMITS[id].option) ||
            strtoll(option + strlen(LIMITS[id].option), NULL, 0) <= LIMITS[id].most)
            continue;
        snprintf(build.lowered[id], OPTION_BYTES, "%s%d", LIMITS[id].option,
                 LIMITS[id].most);
        return build.lowered[id];
    }
    return option;
}

static void dialect_init(void)
{
    const char *option;

    for (int i = 0, n = 0; n < OPTIONS_MAX && (option = REAL(compileoption_get)(i)); i++)
        if ((option = dialect_correct(option))) build.options[n++] = option;
    build.like_skips_blobs = REAL(compileoption_used)("LIKE_DOESNT_MATCH_BLOBS");
}

void dialect_add(Pb__RunRequest *request)
{
    pthread_once(&once, dialect_init);
    request->many_parameters = true;   /* the mirror enforces a lower limit */
    request->ignores_time_zone = true; /* see time_zone.h */
    request->like_skips_blobs = build.like_skips_blobs;
}

static uint32_t dialect_lowered(sqlite3 *db, int id)
{
    int limit = REAL(limit)(db, id, -1);

    return limit < LIMITS[id].most ? (uint32_t)limit + 1 : 0;
}

void dialect_add_limits(Pb__RunRequest *request, sqlite3 *db)
{
    request->like_pattern_limit = dialect_lowered(db, SQLITE_LIMIT_LIKE_PATTERN_LENGTH);
    request->trigger_depth_limit = dialect_lowered(db, SQLITE_LIMIT_TRIGGER_DEPTH);
}

void dialect_copy_limits(sqlite3 *to, sqlite3 *from)
{
    int pattern = REAL(limit)(from, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, -1);
    int most = LIMITS[SQLITE_LIMIT_LIKE_PATTERN_LENGTH].most;

    REAL(limit)(to, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, pattern < most ? pattern : most);
    REAL(limit)(to, SQLITE_LIMIT_LENGTH, REAL(limit)(from, SQLITE_LIMIT_LENGTH, -1));
}

int dialect_limit(int id)
{
    return id >= 0 && id < N_LIMITS && LIMITS[id].most ? LIMITS[id].most : INT_MAX;
}

const char *dialect_option(int n)
{
    pthread_once(&once, dialect_init);
    return n >= 0 && n < OPTIONS_MAX ? build.options[n] : NULL;
}
