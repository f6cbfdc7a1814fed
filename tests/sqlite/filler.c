/* SPDX-License-Identifier: MIT */
/*
 * An extension with repeatable filler data, which replaces random() and the tests' own
 * generators. The first argument is a constant seed, and the second a length. The sequence
 * restarts with each statement.
 */
#include <sqlite3ext.h>
#include <stdint.h>
#include <stdlib.h>
SQLITE_EXTENSION_INIT1

enum { MAX_LENGTH = 200000, WORD_BYTES = 4 };
enum filler_kind { INTEGER, BLOB, TEXT, WORDS };

static uint64_t filler_next(uint64_t *state)
{
    *state = *state * 2862933555777941757U + 3037000493U;
    return *state ^ *state >> 31;
}

static uint64_t filler_byte(enum filler_kind kind, int position, uint64_t random)
{
    if (kind == BLOB) return random;
    if (kind == TEXT) return 'a' + random % 26;
    return position % WORD_BYTES == WORD_BYTES - 1 ? ' ' : 'a' + random % 10;
}

static void filler_call(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    enum filler_kind kind = *(const enum filler_kind *)sqlite3_user_data(context);
    uint64_t *calls = sqlite3_get_auxdata(context, 0);
    uint64_t state = (uint64_t)sqlite3_value_int64(argv[0]) * 1000003;
    int64_t wanted = argc > 1 ? sqlite3_value_int64(argv[1]) : 1;
    int n = wanted < 1 ? 1 : wanted > MAX_LENGTH ? MAX_LENGTH : (int)wanted;

    if (calls)
        state += ++*calls;
    else
        sqlite3_set_auxdata(context, 0, calloc(1, sizeof *calls), free);
    state = filler_next(&state);
    if (kind == INTEGER) {
        sqlite3_result_int64(context, (int64_t)filler_next(&state));
        return;
    }
    if (kind == WORDS) n *= WORD_BYTES;
    char *bytes = malloc((size_t)n);

    if (!bytes) abort();
    for (int i = 0; i < n; i++)
        bytes[i] = (char)filler_byte(kind, i, filler_next(&state) >> 24);
    if (kind == BLOB)
        sqlite3_result_blob(context, bytes, n, free);
    else
        sqlite3_result_text(context, bytes, n, free);
}

int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api);
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api)
{
    static struct {
        const char *name;
        enum filler_kind kind;
    } functions[] = {{"fill_int", INTEGER},
                     {"fill_blob", BLOB},
                     {"fill_text", TEXT},
                     {"fill_words", WORDS}};
    int rc = SQLITE_OK;

    (void)error;
    SQLITE_EXTENSION_INIT2(api);
    for (size_t i = 0; i < sizeof functions / sizeof *functions && rc == SQLITE_OK; i++)
        rc = sqlite3_create_function(db, functions[i].name, -1,
                                     SQLITE_UTF8 | SQLITE_INNOCUOUS, &functions[i].kind,
                                     filler_call, NULL, NULL);
    return rc;
}
