/* SPDX-License-Identifier: MIT */
#include "core/adoption/ballot.h"

#include <stdio.h>
#include <string.h>

#include "core/base/io.h"
#include "core/base/pb.h"
#include "core/base/smallfile.h"
#include "core/base/text.h"
#include "core/net/rpc/service.h"
#include "proto/adoption.pb-c.h"

/* The file has this version line, and then the message in hex. */
#define VERSION_LINE "1\n"

enum {
    FIELDS_MAX = 64,
    VERSION_BYTES = sizeof VERSION_LINE - 1,
    FILE_MAX = VERSION_BYTES + 2 * NET_BRIEF_BYTES + SMALLFILE_SUM_BYTES + 2
};

void ballot_fini(struct ballot *b)
{
    raft_config_fini(&b->members);
    blob_unref(b->secret);
    *b = (struct ballot){0};
}

enum err ballot_copy(struct ballot *out, const struct ballot *b)
{
    ballot_fini(out);
    *out = *b;
    if (b->secret) blob_ref(b->secret);
    raft_config_init(&out->members);
    enum err e = raft_config_copy(&out->members, &b->members);

    if (e) ballot_fini(out);
    return e;
}

/* Returns the blob that *m borrows, or NULL when out of memory. */
static struct blob *ballot_to_message(Adoption__Ballot *m, const struct ballot *b)
{
    struct blob *members = raft_config_encode(&b->members);

    adoption__ballot__init(m);
    m->id = (char *)b->id;
    m->vote = (char *)b->vote;
    m->term_vote = (char *)b->term_vote;
    m->followed = b->followed;
    m->needs_operator = b->needs_operator;
    m->term = b->term;
    m->index = b->index;
    m->rank = b->rank;
    m->prepared = b->prepared;
    m->cluster_id = b->cluster_id;
    m->sqlite = b->sqlite;
    m->has_leader = b->has_leader;
    if (b->secret) m->secret = (ProtobufCBinaryData){b->secret->len, b->secret->data};
    if (members && b->members.n)
        m->members = (ProtobufCBinaryData){members->len, members->data};
    return members;
}

struct blob *ballot_encode(const struct ballot *b)
{
    Adoption__Ballot m;
    struct blob *members = ballot_to_message(&m, b);
    struct blob *packed = members ? pb_pack(&m.base, 0) : NULL;

    blob_unref(members);
    return packed;
}

static enum err ballot_from_message(struct ballot *out, const Adoption__Ballot *m,
                                    struct why *why)
{
    if (!*m->id || strlen(m->id) > RAFT_ID_MAX || strlen(m->vote) > RAFT_ID_MAX ||
        strlen(m->term_vote) > RAFT_ID_MAX)
        return why_set(why, ERR_CORRUPT, "a ballot has a malformed node ID");
    *out = (struct ballot){.term = m->term,
                           .index = m->index,
                           .rank = m->rank,
                           .followed = m->followed,
                           .needs_operator = m->needs_operator,
                           .prepared = m->prepared,
                           .cluster_id = m->cluster_id,
                           .sqlite = m->sqlite,
                           .has_leader = m->has_leader};
    snprintf(out->id, sizeof out->id, "%s", m->id);
    snprintf(out->vote, sizeof out->vote, "%s", m->vote);
    snprintf(out->term_vote, sizeof out->term_vote, "%s", m->term_vote);
    if (m->secret.len) out->secret = blob_copy(m->secret.data, m->secret.len);
    if (m->secret.len && !out->secret) return why_set(why, ERR_NOMEM, "out of memory");
    if (m->members.len == 0) return ERR_OK;
    return raft_config_decode(&out->members, m->members.data, m->members.len, why);
}

enum err ballot_decode(struct ballot *out, const void *data, size_t len, struct why *why)
{
    Adoption__Ballot *m;
    struct arena a;

    ballot_fini(out);
    arena_init(&a, 0);
    enum err e = pb_unpack_bounded(&m, &adoption__ballot__descriptor, &a, data, len,
                                   FIELDS_MAX, why);

    if (!e) e = ballot_from_message(out, m, why);
    if (e) ballot_fini(out);
    arena_fini(&a);
    return e;
}

enum err ballot_save(const struct ballot *b, const char *dir, struct why *why)
{
    char text[FILE_MAX] = VERSION_LINE;
    struct blob *packed = ballot_encode(b);

    if (!packed) return why_set(why, ERR_NOMEM, "out of memory");
    const bool fits = packed->len <= NET_BRIEF_BYTES;

    if (fits) text_hex(text + VERSION_BYTES, packed->data, packed->len);
    blob_unref(packed);
    return fits ? smallfile_save(io_real(), dir, BALLOT_FILE, text, why)
                : why_set(why, ERR_TOO_BIG, "the list of members is too long");
}

enum err ballot_load(struct ballot *out, const char *dir, struct why *why)
{
    char text[FILE_MAX];
    uint8_t packed[FILE_MAX / 2];
    struct smallfile f = {.text = text, .size = sizeof text};
    enum err e = smallfile_load(&f, io_real(), dir, BALLOT_FILE, why);

    ballot_fini(out);
    if (e) return e;
    const size_t len = (f.len - VERSION_BYTES) / 2;

    if (f.bare || strncmp(text, VERSION_LINE, VERSION_BYTES) != 0 ||
        !text_unhex(packed, len, text + VERSION_BYTES))
        return why_set(why, ERR_CORRUPT,
                       "%s/" BALLOT_FILE " is corrupt, or of a later release", dir);
    return ballot_decode(out, packed, len, why);
}
