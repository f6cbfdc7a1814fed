/* SPDX-License-Identifier: MIT */
#include "core/node/startup/identity.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/blob.h"
#include "core/base/fnv.h"
#include "core/base/io.h"
#include "core/base/mutation.h"
#include "core/base/smallfile.h"
#include "core/net/rpc/frame.h"
#include "core/raft/consensus/raft.h"
#include "core/raft/wal/members.h"
#include "core/raft/wal/synced.h"

enum { TEXT_BYTES = 17 }; /* 16 hex digits and a newline */

void identity_log_dir(char out[IDENTITY_DIR_MAX], const char *data_dir)
{
    snprintf(out, IDENTITY_DIR_MAX, "%.4000s/wal", data_dir);
}

enum err identity_look(struct io *io, const char *dir, const char *name, uint64_t *id,
                       bool *bare, struct why *why)
{
    char text[TEXT_BYTES + SMALLFILE_SUM_BYTES + 2], end;
    struct smallfile f = {.text = text, .size = sizeof text};
    enum err e = smallfile_load(&f, io, dir, name, why);

    *id = 0;
    *bare = f.bare;
    if (e) return e == ERR_NOT_FOUND ? ERR_OK : e;
    if (f.len == TEXT_BYTES && sscanf(text, "%16" SCNx64 "%c", id, &end) == 2 &&
        end == '\n' && *id != 0)
        return ERR_OK;
    *id = 0;
    return why_set(why, ERR_CORRUPT, "%s/%s does not hold a number of 16 hex digits", dir,
                   name);
}

enum err identity_load(struct io *io, const char *dir, const char *name, uint64_t *id,
                       struct why *why)
{
    bool bare;
    enum err e = identity_look(io, dir, name, id, &bare, why);

    return !e && *id && bare ? identity_save(io, dir, name, *id, why) : e;
}

enum err identity_save(struct io *io, const char *dir, const char *name, uint64_t id,
                       struct why *why)
{
    char text[TEXT_BYTES + 1];

    snprintf(text, sizeof text, "%016" PRIx64 "\n", id);
    return smallfile_save(io, dir, name, text, why);
}

enum err identity_forget(struct io *io, const char *dir, const char *name,
                         struct why *why)
{
    char path[4200];
    enum err e;

    snprintf(path, sizeof path, "%.4000s/%s", dir, name);
    e = io->ops->unlink(io, path, why);
    return e == ERR_NOT_FOUND ? ERR_OK : e;
}

bool identity_whose(struct io *io, const char *data_dir, const char *addr,
                    char id[RAFT_ID_MAX + 1])
{
    const struct raft_member *m = NULL;
    struct raft_config members;
    struct blob *file = NULL;
    char dir[IDENTITY_DIR_MAX];
    uint64_t number;
    bool bare;

    identity_log_dir(dir, data_dir);
    raft_config_init(&members);
    if (members_load(&file, io, dir, NULL) || file == NULL) return false;
    if (raft_config_decode(&members, file->data, file->len, NULL) == ERR_OK &&
        identity_look(io, dir, DIRECTORY_ID, &number, &bare, NULL) == ERR_OK && number)
        for (size_t i = 0; i < members.n && m == NULL; i++)
            if (members.members[i].directory &&
                raft_same_directory(members.members[i].directory, number))
                m = &members.members[i];
    if (m == NULL) m = raft_config_find_addr(&members, addr);
    if (m == NULL && members.n == 1) m = &members.members[0];
    if (m) snprintf(id, RAFT_ID_MAX + 1, "%s", m->id);
    raft_config_fini(&members);
    blob_unref(file);
    return m != NULL;
}

uint64_t identity_recovered_cluster(uint64_t old, const struct raft_config *c)
{
    uint64_t h = old ^ FNV_BEGIN;

    for (size_t i = 0; i < c->n; i++)
        h = fnv_text(fnv_text(fnv_text(h, c->members[i].id), c->members[i].addr),
                     c->members[i].voter ? "voter" : "");
    h = (h ^ h >> 32) * UINT64_C(0x9e3779b97f4a7c15);
    h = (old & FRAME_CLUSTER_KIN) | (h & ~FRAME_CLUSTER_KIN);
    return h != 0 && h != old ? h : h ^ 1;
}

uint64_t identity_sibling(uint64_t cluster, uint64_t entropy)
{
    return (cluster & FRAME_CLUSTER_KIN) | (entropy & ~FRAME_CLUSTER_KIN) | 1;
}

enum kinship identity_kinship(uint64_t mine, uint64_t directory, uint64_t theirs,
                              uint64_t listed)
{
    if (mutation_made(NODE_MUT_ANY_CLUSTER)) return KIN_SAME;
    if (mine != 0) return theirs == mine || theirs == 0 ? KIN_SAME : KIN_FORMER;
    return theirs != 0 && listed != 0 && raft_same_directory(listed, directory)
               ? KIN_TAKES_IN
               : KIN_STRANGER;
}

uint64_t identity_draw_directory(uint64_t entropy, bool used)
{
    uint64_t id = entropy & ~UINT64_C(1);

    return (id ? id : 2) | used;
}

uint64_t identity_moved_directory(uint64_t own, uint64_t listed, const char *addr,
                                  bool copied, uint64_t entropy)
{
    const uint64_t place = UINT64_C(0xffff0000), copy = RAFT_DIRECTORY_COPY, flag = 1;
    uint64_t there = fnv_text(FNV_BEGIN, addr) & place;
    bool was_copied = raft_is_copy(listed, own);

    if (listed == 0 || !raft_same_directory(listed, own)) return own;
    if (raft_is_heir(listed, own) && (own & place) == there && (was_copied || !copied))
        return own;
    if (copied || was_copied) there |= copy;
    return raft_directory_heir(listed,
                               there | (entropy & ~(place | copy | flag)) | (own & flag));
}

/* The number of a file that lies beside the log for good. */
static uint64_t identity_place_number(struct io *io, const char *dir)
{
    struct io_file *file = NULL;
    char path[4200];
    uint64_t id = 0;

    snprintf(path, sizeof path, "%.4100s/" WAL_SYNCED, dir);
    if (io->ops->open(io, &file, path, IO_READ, NULL) == ERR_OK)
        id = io->ops->identity(file);
    io->ops->close(file);
    return id;
}

enum place identity_place(struct io *io, const char *dir)
{
    uint64_t known;
    bool bare;

    if (identity_look(io, dir, PLACE_ID, &known, &bare, NULL) &&
        (identity_look(io, dir, PLACE_SPARE, &known, &bare, NULL) || known == 0))
        return PLACE_UNKNOWN;
    if (known == 0) return PLACE_UNNOTED;
    return known == identity_place_number(io, dir) ? PLACE_SAME : PLACE_OTHER;
}

bool identity_place_is_whole(struct io *io, const char *dir)
{
    uint64_t first, spare;
    bool bare;

    return !identity_look(io, dir, PLACE_ID, &first, &bare, NULL) &&
           !identity_look(io, dir, PLACE_SPARE, &spare, &bare, NULL) && first &&
           first == spare;
}

void identity_keep_place(struct io *io, const char *dir)
{
    uint64_t id = identity_place_number(io, dir);

    if (id == 0) return;
    (void)!identity_save(io, dir, PLACE_ID, id, NULL);
    (void)!identity_save(io, dir, PLACE_SPARE, id, NULL);
}

bool identity_directory_resembles(uint64_t id, uint64_t listed)
{
    unsigned digits = 0;

    for (uint64_t differ = id ^ listed; differ; differ >>= 4)
        digits += (differ & 15) != 0;
    return digits <= 2;
}
