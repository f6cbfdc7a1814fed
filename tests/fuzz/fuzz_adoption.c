/* SPDX-License-Identifier: MIT */
/* The decoders of rqlite's files. The first byte chooses one, and each passes what it finds to the
 * next: raft.db, an entry, a command, its SQL. Results stay within their input. */
#include <string.h>

#include "core/adoption/chain.h"
#include "core/adoption/decode.h"
#include "core/base/arena.h"
#include "core/db/tail/release.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_within(struct bolt_bytes part, struct bolt_bytes whole)
{
    CHECK(part.len == 0 ||
          (part.data >= whole.data && part.data + part.len <= whole.data + whole.len));
}

static void try_sql(const char *sql)
{
    /* What a later release may lack, an earlier one may lack too. */
    if (release_find_syntax(TAIL_V10, sql))
        CHECK(release_find_syntax(TAIL_V8_OR_V9, sql));
    if (release_find_syntax(TAIL_V8_OR_V9, sql)) CHECK(release_find_syntax(TAIL_V7, sql));
    if (release_stores_clock(sql)) CHECK(strchr(sql, '('));
    if (release_validates_null(sql)) CHECK(strcasestr(sql, "json_valid"));
    if (release_begins_with(sql, "VACUUM")) CHECK(strcasestr(sql, "VACUUM"));
}

static void try_command(struct bolt_bytes in)
{
    struct decoded_command c;
    struct arena a;

    arena_init(&a, 0);
    if (decode_command(&c, &a, in, NULL) == ERR_OK)
        for (size_t i = 0; i < c.request.n_statements; i++)
            try_sql(c.request.statements[i].sql);
    arena_fini(&a);
}

static void try_members(struct bolt_bytes in, bool json)
{
    struct chain c = {0};
    enum err e = json ? chain_parse_meta(&c, (const char *)in.data, in.len, NULL)
                      : decode_members(&c.members, in, NULL);

    for (size_t i = 0; !e && i < c.members.n; i++) CHECK(*c.members.members[i].id);
    chain_close(&c);
}

static enum err try_entry(void *file, struct bolt_bytes key, struct bolt_bytes value,
                          struct why *why)
{
    struct decoded_entry entry;

    check_within(key, *(struct bolt_bytes *)file);
    check_within(value, *(struct bolt_bytes *)file);
    if (decode_entry(&entry, value, why)) return ERR_OK;
    check_within(entry.data, value);
    if (entry.kind == DECODED_COMMAND) try_command(entry.data);
    if (entry.kind == DECODED_MEMBERS) try_members(entry.data, false);
    return ERR_OK;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) return 0;
    struct bolt_bytes in = {data + 1, size - 1};
    struct arena a;

    arena_init(&a, 0);
    switch (data[0] % 6) {
    case 0: (void)!bolt_each(in, "logs", try_entry, &in, NULL); break;
    case 1: try_entry(&in, in, in, NULL); break;
    case 2: try_command(in); break;
    case 3: try_members(in, false); break;
    case 4: try_members(in, true); break;
    default: try_sql(arena_strndup(&a, (const char *)in.data, in.len));
    }
    arena_fini(&a);
    return 0;
}
