/* SPDX-License-Identifier: MIT */
/*
 * decode: the entries of rqlite's Raft log (MessagePack), and their commands (Protocol Buffers).
 *
 * ERR_CORRUPT for malformed bytes, ERR_UNSUPPORTED for an unknown type or field. Pure.
 */
#ifndef CORE_ADOPTION_DECODE_H
#define CORE_ADOPTION_DECODE_H

#include "core/adoption/bolt.h"
#include "core/db/tail/tail.h"

struct arena;
struct raft_config;

struct decoded_entry {
    uint64_t index, term;
    enum { DECODED_NOTHING, DECODED_COMMAND, DECODED_MEMBERS } kind;
    struct bolt_bytes data; /* points into the input */
    int64_t time_s;         /* Unix time; 0 = unknown */
    uint32_t time_ms;
};

struct decoded_command {
    enum { DECODED_SKIP, DECODED_WRITE, DECODED_LOAD } kind;
    struct tail_request request; /* without its time */
    struct bolt_bytes file;
};

MUST_USE enum err decode_entry(struct decoded_entry *out, struct bolt_bytes in,
                               struct why *why);

/* Replaces the content of members, which is initialised. */
MUST_USE enum err decode_members(struct raft_config *members, struct bolt_bytes in,
                                 struct why *why);

/* *out lives in the arena. */
MUST_USE enum err decode_command(struct decoded_command *out, struct arena *arena,
                                 struct bolt_bytes in, struct why *why);

#endif
