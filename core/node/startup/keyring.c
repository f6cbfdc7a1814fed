/* SPDX-License-Identifier: MIT */
/*
 * The file, and what is sealed for another node, are the same text:
 *
 *     secret <64 hex digits>             or: reader <16 of which secret> <64>
 *     owed <node ID>                         bound <16 of which directory> <64>
 *     former <64 hex digits>
 *
 * "owed" comes any number of times, "bound" once or not at all.  One without an ID stands
 * for all who vote: none of them has shown yet that he knows the secret.  "former" is in the
 * file alone, the latest first.
 */
#include "core/node/startup/keyring.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/buf.h"
#include "core/base/bytes.h"
#include "core/base/io.h"
#include "core/base/logger.h"
#include "core/base/smallfile.h"
#include "core/base/text.h"
#include "core/node/startup/settings.h"
#include "core/raft/consensus/raft.h"
#include "core/net/tls/seal.h"

#define FILE_NAME  "cluster-secret"
#define ALL_VOTERS "" /* in the place of an ID */

enum {
    TEXT_MAX = 64 << 10,
    FORMER_MAX = 8 /* a voter draws one at most */
};

struct holding { /* what the text says */
    enum keyring_level level;
    uint8_t key[SEAL_KEY_BYTES];
    uint64_t secret_id;
    struct raft_config owed; /* IDs alone */
    struct former {
        uint8_t key[SEAL_KEY_BYTES];
        uint64_t secret_id;
    } former[FORMER_MAX]; /* given up for this one, the latest first */
    size_t n_former;
    uint8_t bound_key[SEAL_KEY_BYTES];
    uint64_t bound; /* to this directory, as net_hello says it; 0 = there is none */
};

struct keyring {
    struct keyring_options o;
    struct net_keys keys;
    struct seal_pair pair; /* of this process */
    struct holding has;
    struct met { /* public keys of members, as told where they are */
        char id[RAFT_ID_MAX + 1];
        uint8_t key[SEAL_KEY_BYTES];
        uint64_t secret_id; /* that it has shown there; 0 = none since ours is another */
    } *met;                 /* owned */
    size_t n_met;
};

/* --- keys ------------------------------------------------------------------------- */

static uint64_t keyring_id_of(const uint8_t secret[SEAL_KEY_BYTES])
{
    uint8_t mac[SEAL_KEY_BYTES];
    uint64_t id;

    seal_mac(mac, secret, "rqlite secret", 13);
    id = get_le64(mac);
    return id ? id : 1;
}

/* directory: 0 for a key that is not bound.  No ID can make one pass for the other. */
static void keyring_key_of_reader(uint8_t out[SEAL_KEY_BYTES],
                                  const uint8_t secret[SEAL_KEY_BYTES], const char *id,
                                  uint64_t directory)
{
    char text[32 + RAFT_ID_MAX + 1];
    int n = directory ? snprintf(text, sizeof text, "rqlite bound %016" PRIx64 " %s",
                                 directory, id)
                      : snprintf(text, sizeof text, "rqlite reader %s", id);

    seal_mac(out, secret, text, (size_t)n);
}

/* The lowest bit is no part of a directory's number. */
static uint64_t keyring_bound_to(uint64_t directory)
{
    return directory ? directory | 1 : 0;
}

/* Is it that of the member?  It may have moved since it got its key, or be about to. */
static bool keyring_is_bound_to(uint64_t bound, uint64_t listed)
{
    return listed == 0 || raft_same_directory(listed, bound) ||
           raft_is_heir(bound, listed);
}

/* --- the text --------------------------------------------------------------------- */

/* given: to another node, for which ALL_VOTERS does not hold.  Older versions would keep it
 * for ever. */
static void keyring_put_text(struct buf *b, const struct holding *h, bool given)
{
    char hex[2 * SEAL_KEY_BYTES + 1];

    text_hex(hex, h->key, sizeof h->key);
    if (h->level == KEYRING_READER)
        buf_printf(b, "reader %016" PRIx64 " ", h->secret_id);
    else
        buf_append_str(b, "secret ");
    buf_printf(b, "%s\n", hex);
    if (h->bound) {
        text_hex(hex, h->bound_key, sizeof h->bound_key);
        buf_printf(b, "bound %016" PRIx64 " %s\n", h->bound, hex);
    }
    explicit_bzero(hex, sizeof hex);
    for (size_t i = 0; i < h->owed.n; i++) { /* no node gets in with an ID of two lines */
        const char *id = h->owed.members[i].id;

        if (given && strcmp(id, ALL_VOTERS) == 0) continue;
        if (!strchr(id, '\n')) buf_printf(b, "owed %s\n", id);
    }
}

static void keyring_put_former(struct buf *b, const struct holding *h)
{
    char hex[2 * SEAL_KEY_BYTES + 1];

    for (size_t i = 0; i < h->n_former; i++) {
        text_hex(hex, h->former[i].key, sizeof h->former[i].key);
        buf_printf(b, "former %s\n", hex);
    }
    explicit_bzero(hex, sizeof hex);
}

static bool keyring_get_former(struct holding *h, const char *hex)
{
    struct former *f = &h->former[h->n_former];

    if (h->n_former == FORMER_MAX || !text_unhex(f->key, sizeof f->key, hex))
        return false;
    f->secret_id = keyring_id_of(f->key);
    h->n_former++;
    return true;
}

static bool keyring_get_line(struct holding *h, const char *line)
{
    int at = 0;

    if (h->level == KEYRING_NOTHING && strncmp(line, "secret ", 7) == 0) {
        h->level = KEYRING_SECRET;
        if (!text_unhex(h->key, sizeof h->key, line + 7)) return false;
        h->secret_id = keyring_id_of(h->key);
        return true;
    }
    if (h->level == KEYRING_NOTHING &&
        sscanf(line, "reader %16" SCNx64 " %n", &h->secret_id, &at) == 1 && at > 0) {
        h->level = KEYRING_READER;
        return h->secret_id != 0 && text_unhex(h->key, sizeof h->key, line + at);
    }
    if (h->level == KEYRING_READER && h->bound == 0 &&
        sscanf(line, "bound %16" SCNx64 " %n", &h->bound, &at) == 1 && at > 0)
        return h->bound > NET_KNOWS_BOUND &&
               text_unhex(h->bound_key, sizeof h->bound_key, line + at);
    if (h->level == KEYRING_SECRET && strncmp(line, "former ", 7) == 0)
        return keyring_get_former(h, line + 7);
    return h->level == KEYRING_SECRET && strncmp(line, "owed ", 5) == 0 &&
           raft_config_put(&h->owed, line + 5, "", false) == ERR_OK;
}

/* May another secret become the cluster's? */
static bool keyring_holding_may_change(const struct holding *h)
{
    return h->owed.n > 0 || h->n_former > 0;
}

static void keyring_holding_fini(struct holding *h)
{
    raft_config_fini(&h->owed);
    explicit_bzero(h, sizeof *h);
}

/* text is changed, and ends with a zero byte. */
static enum err keyring_get_text(struct holding *h, char *text, size_t len)
{
    char *rest = text, *line;
    bool ok = len > 0 && text[len - 1] == '\n' && strlen(text) == len;

    memset(h, 0, sizeof *h);
    while (ok && *rest && (line = strsep(&rest, "\n"))) ok = keyring_get_line(h, line);
    if (ok && h->level != KEYRING_NOTHING) return ERR_OK;
    keyring_holding_fini(h);
    return ERR_INVALID;
}

/* --- the file --------------------------------------------------------------------- */

static enum err keyring_save(struct keyring *k, const struct holding *h, struct why *why)
{
    struct buf text;
    enum err e;

    buf_init(&text, TEXT_MAX - SMALLFILE_SUM_BYTES - 1);
    keyring_put_text(&text, h, false);
    keyring_put_former(&text, h);
    buf_append(&text, "", 1);
    e = buf_error(&text) ? why_set(why, buf_error(&text), "out of memory")
                         : smallfile_save(k->o.io, k->o.data_dir, FILE_NAME,
                                          (const char *)text.data, why);
    if (text.data) explicit_bzero(text.data, text.len);
    buf_fini(&text);
    return e;
}

/* One that is damaged is as good as none: a leader draws another secret, and the others
 * tell theirs to who joins. */
static enum err keyring_load(struct keyring *k, struct why *why)
{
    const char *dir = k->o.data_dir;
    char *text = calloc(1, TEXT_MAX);
    struct smallfile f = {.text = text, .size = TEXT_MAX};
    struct why trouble = {0};
    enum err e;

    if (text == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    e = smallfile_load(&f, k->o.io, dir, FILE_NAME, &trouble);
    if (!e && keyring_get_text(&k->has, text, f.len)) e = ERR_CORRUPT;
    explicit_bzero(text, TEXT_MAX);
    free(text);
    /* The fault may pass, and a new secret would lock the read replicas out. */
    if (io_was_unreadable(&trouble))
        return why_set(why, ERR_IO, "%.300s; if that lasts, remove the file",
                       trouble.text);
    if (e == ERR_CORRUPT) {
        logger_warn(k->o.logger, "cluster",
                    "%s/" FILE_NAME " is corrupt, and kept as " FILE_NAME
                    "-damaged: a member of a cluster needs a start with -join to receive "
                    "the secret",
                    dir);
        smallfile_put_aside(k->o.io, dir, FILE_NAME);
        return ERR_OK;
    }
    if (e == ERR_NOT_FOUND) return ERR_OK;
    if (e && why) *why = trouble;
    return !e && f.bare ? keyring_save(k, &k->has, why) : e;
}

enum err keyring_forget(struct io *io, const char *data_dir, struct why *why)
{
    char path[4200];
    enum err e;

    snprintf(path, sizeof path, "%s/" FILE_NAME, data_dir);
    e = io->ops->unlink(io, path, why);
    return e == ERR_NOT_FOUND ? ERR_OK : e ? e : io->ops->sync_dir(io, data_dir, why);
}

/* --- members that have no key yet -------------------------------------------------- */

static struct met *keyring_find_met(const struct keyring *k, const char *id)
{
    for (size_t i = 0; i < k->n_met; i++)
        if (strcmp(k->met[i].id, id) == 0) return &k->met[i];
    return NULL;
}

/* It was found where the configuration says it is, and told its public key. */
static void keyring_meet(struct keyring *k, const struct net_hello *peer)
{
    struct met *m = keyring_find_met(k, peer->node_id);

    if (m == NULL) {
        m = k->n_met < RAFT_MEMBERS_MAX ? realloc(k->met, (k->n_met + 1) * sizeof *m)
                                        : NULL;
        if (m == NULL) return; /* it is met again */
        k->met = m;
        m += k->n_met++;
        snprintf(m->id, sizeof m->id, "%s", peer->node_id);
    }
    memcpy(m->key, peer->key, sizeof m->key);
    m->secret_id = peer->secret;
}

/* May this member be believed without knowing the secret?  One that no other voter knows may
 * never have become the cluster's, and who joined since has got another. */
static bool keyring_without_secret(const struct keyring *k, const struct raft_member *m)
{
    return k->has.level == KEYRING_NOTHING ||
           (m->voter && raft_config_find(&k->has.owed, ALL_VOTERS)) ||
           raft_config_find(&k->has.owed, m->id);
}

/* --- what is agreed --------------------------------------------------------------- */

/* The key that goes with this secret, be it a former one; NULL: it is not known. */
static const uint8_t *keyring_find_key(const struct keyring *k, uint64_t secret_id)
{
    if (secret_id == 0) return NULL;
    if (secret_id == k->has.secret_id) return k->has.key;
    for (size_t i = 0; i < k->has.n_former; i++)
        if (k->has.former[i].secret_id == secret_id) return k->has.former[i].key;
    return NULL;
}

static void keyring_introduce(void *arg, struct net_hello *mine, const char *dialled)
{
    const struct keyring *k = arg;
    const struct raft_member *m =
        dialled ? raft_config_find_addr(k->o.members(k->o.arg), dialled) : NULL;
    const struct met *there = m ? keyring_find_met(k, m->id) : NULL;

    mine->proof = k->has.level == KEYRING_SECRET   ? NET_PROOF_SECRET
                  : k->has.level == KEYRING_READER ? NET_PROOF_READER
                                                   : NET_PROOF_NONE;
    mine->secret = there && keyring_find_key(k, there->secret_id) ? there->secret_id
                                                                  : k->has.secret_id;
    mine->directory = m && mine->class == NET_RAFT ? m->directory : 0;
    memcpy(mine->key, k->pair.public, sizeof mine->key);
    mine->settings.barrier = k->o.settings->barrier;
    mine->bound = k->has.bound ? k->has.bound : NET_KNOWS_BOUND;
}

static bool keyring_same_secret(const struct keyring *k, const struct net_hello *peer)
{
    return keyring_find_key(k, peer->secret) != NULL;
}

/* The key that a reader, which this node is or talks to, has in common with who knows the
 * secret: the best that both know. */
static void keyring_key_with_reader(const struct keyring *k, const struct net_hello *peer,
                                    uint8_t out[SEAL_KEY_BYTES])
{
    if (k->has.level != KEYRING_READER)
        keyring_key_of_reader(out, keyring_find_key(k, peer->secret), peer->node_id,
                              peer->bound > NET_KNOWS_BOUND ? peer->bound : 0);
    else
        memcpy(out, k->has.bound ? k->has.bound_key : k->has.key, SEAL_KEY_BYTES);
}

/* Does the key of this reader speak for the member?  There may have been others by that
 * name, or it is none any more; one that joins is listed before it gets its key.  found: it
 * is where the configuration says. */
static bool keyring_speaks_for(const struct net_hello *reader,
                               const struct raft_member *m, bool found)
{
    if (m == NULL) return false;
    return reader->bound <= NET_KNOWS_BOUND
               ? found
               : keyring_is_bound_to(reader->bound, m->directory);
}

/* Fill in the key for a proof that is possible. */
static enum err keyring_agree_by(const struct keyring *k, const struct net_hello *peer,
                                 const struct raft_member *m, bool found,
                                 struct net_agreed *out)
{
    bool votes = m && m->voter;

    switch (out->by) {
    case NET_PROOF_NONE: return ERR_OK;
    case NET_PROOF_SECRET:
        memcpy(out->key, keyring_find_key(k, peer->secret), sizeof out->key);
        out->secret = peer->secret;
        out->standing = NET_MEMBER;
        return ERR_OK;
    case NET_PROOF_READER:
        /* Who proves itself to a reader knows the secret.  The key of a reader stays that
         * when its ID votes: somebody may have had it who was a reader by that name. */
        out->standing = k->has.level == KEYRING_READER       ? NET_MEMBER
                        : keyring_speaks_for(peer, m, found) ? NET_READER
                                                             : NET_STRANGER;
        /* A stranger learns who we are, and has no part in consensus. */
        if (out->standing == NET_STRANGER && peer->class == NET_RAFT)
            out->by = NET_PROOF_NONE;
        else
            out->secret = peer->secret;
        keyring_key_with_reader(k, peer, out->key);
        return ERR_OK;
    case NET_PROOF_MET:
        out->standing = votes ? NET_MEMBER : NET_READER;
        return seal_agree(out->key, &k->pair, peer->key);
    }
    return ERR_INVALID;
}

/* Why nothing can be agreed on, should it be needed. */
static enum err keyring_refuse(const struct keyring *k, const struct net_hello *peer,
                               const struct raft_member *m, bool accepted,
                               struct why *why)
{
    bool new_here = k->o.members(k->o.arg)->n == 0;

    if (peer->settings.format == 0)
        return why_set(
            why, ERR_UNSUPPORTED,
            "what says it is node %s at %s (%s) cannot prove that it is a member",
            peer->node_id, peer->address, peer->software);
    if (accepted && new_here && peer->directory != 0 &&
        !raft_same_directory(peer->directory, atomic_load(k->o.directory)))
        return why_set(why, ERR_CONFLICT,
                       "node %s at %s has an empty data directory, which is no member of "
                       "cluster %016" PRIx64,
                       k->o.id, k->o.address, peer->cluster_id);
    /* It has not been told the secret, or this node has not, or one has not met the
     * other, as it has to if a reader's key is of an older version: if it is a member that
     * changes. */
    if (new_here || (m && keyring_without_secret(k, m)) ||
        (!accepted && peer->secret == 0) ||
        (keyring_same_secret(k, peer) &&
         (k->has.level == KEYRING_SECRET || !k->has.bound)))
        return why_set(why, ERR_NOT_READY,
                       "node %s at %s is not known to be a member yet", peer->node_id,
                       peer->address);
    return why_set(
        why, ERR_UNAUTHORIZED,
        "node %s at %s does not know this cluster's secret: if it is a member, "
        "start it with -join",
        peer->node_id, peer->address);
}

/* We were dialled: the choice is ours. */
static enum net_proof keyring_choose(const struct keyring *k,
                                     const struct net_hello *peer,
                                     const struct raft_member *m, bool found)
{
    if (keyring_same_secret(k, peer)) {
        if (k->has.level == KEYRING_SECRET)
            return peer->proof == NET_PROOF_MET ? NET_PROOF_NONE : peer->proof;
        return peer->proof == NET_PROOF_SECRET ? NET_PROOF_READER : NET_PROOF_NONE;
    }
    return found && m && keyring_without_secret(k, m) ? NET_PROOF_MET : NET_PROOF_NONE;
}

/* We have dialled: is its choice good enough? */
static enum net_proof keyring_accept_choice(const struct keyring *k,
                                            const struct net_hello *peer,
                                            const struct raft_member *m, bool found)
{
    bool good = false;

    switch (peer->proof) {
    case NET_PROOF_NONE: break;
    case NET_PROOF_SECRET:
        good = keyring_same_secret(k, peer) && k->has.level == KEYRING_SECRET;
        break;
    case NET_PROOF_READER: good = keyring_same_secret(k, peer); break;
    case NET_PROOF_MET: good = found && keyring_without_secret(k, m); break;
    }
    return good ? peer->proof : NET_PROOF_NONE;
}

static enum err keyring_agree_on_proof(struct keyring *k, const struct net_hello *peer,
                                       const char *dialled, struct net_agreed *out,
                                       struct why *why)
{
    const struct raft_member *m = raft_config_find(k->o.members(k->o.arg), peer->node_id);
    bool found;
    enum err e;

    found = dialled ? m && strcmp(m->addr, dialled) == 0
                    : keyring_found(k, peer->node_id, peer->key, sizeof peer->key);
    if (dialled && found) keyring_meet(k, peer);
    out->by = dialled ? keyring_accept_choice(k, peer, m, found)
                      : keyring_choose(k, peer, m, found);
    /* Who answers there may only pass on what a member elsewhere says, and would pass our
     * proof on to that one: in clear text the connection would be his then [T1]. */
    if (dialled && out->by != NET_PROOF_NONE && !found &&
        strcmp(peer->address, dialled) != 0) {
        out->by = NET_PROOF_NONE;
        return why_set(why, ERR_NOT_FOUND,
                       "node %s responds at %s, but its address is %s", peer->node_id,
                       dialled, peer->address);
    }
    e = keyring_agree_by(k, peer, m, found, out);
    if (e) return why_set(why, e, "node %s: bad public key", peer->node_id);
    if (out->by != NET_PROOF_NONE) return ERR_OK;
    /* Two read-only nodes have no key in common, and nothing to tell each other that
     * everybody may not know. */
    if (dialled && k->has.level == KEYRING_READER && m && !m->voter) return ERR_OK;
    return keyring_refuse(k, peer, m, dialled == NULL, why);
}

/* Members on both sides of a barrier exchange proofs before they part, so that the one which is
 * behind can believe the other. */
static enum err keyring_agree(void *arg, const struct net_hello *peer,
                              const char *dialled, struct net_agreed *out,
                              struct why *why)
{
    struct keyring *k = arg;

    *out = (struct net_agreed){0};
    if (peer->node_id[0] == '\0')
        return why_set(why, ERR_UNAUTHORIZED, "only nodes speak of consensus");
    const enum err misfit = settings_fit(k->o.id, k->o.settings, peer, why);

    if (!misfit) return keyring_agree_on_proof(k, peer, dialled, out, why);
    if (dialled && k->o.on_misfit) k->o.on_misfit(k->o.arg, peer);
    if (peer->class != NET_RAFT ||
        !settings_span_barrier(k->o.settings, &peer->settings) ||
        keyring_agree_on_proof(k, peer, dialled, out, NULL) || out->by == NET_PROOF_NONE)
        return misfit;
    return ERR_OK;
}

static enum err keyring_proved(void *arg, const struct net_hello *peer,
                               const struct net_agreed *by, struct why *why)
{
    struct keyring *k = arg;
    bool news;

    if (by->standing == NET_MEMBER && k->o.on_voter) k->o.on_voter(k->o.arg, peer);
    if (settings_fit(k->o.id, k->o.settings, peer, why))
        return why_set(why, ERR_NOT_READY,
                       "one of nodes %s and %s has yet to switch its SQLite", k->o.id,
                       peer->node_id);
    if (by->by == NET_PROOF_MET || by->secret != k->has.secret_id) return ERR_OK;
    news = raft_config_remove(&k->has.owed, peer->node_id);
    if (by->by == NET_PROOF_SECRET) news |= raft_config_remove(&k->has.owed, ALL_VOTERS);
    if (news)
        (void)!keyring_save(k, &k->has, NULL); /* else it is seen again after a restart */
    return ERR_OK;
}

/* --- giving and taking ------------------------------------------------------------ */

static enum err keyring_replace(struct keyring *k, struct holding *h, struct why *why)
{
    enum err e = keyring_save(k, h, why);

    if (e) {
        keyring_holding_fini(h);
        return err_wrap(why, e, "keep the cluster's secret");
    }
    keyring_holding_fini(&k->has);
    for (size_t i = 0; i < k->n_met; i++) k->met[i].secret_id = 0;
    k->has = *h;
    explicit_bzero(h, sizeof *h);
    return ERR_OK;
}

/* One that all members had shown is not kept: it was the cluster's, and somebody else may
 * have it. */
static void keyring_keep_former(struct holding *h, const struct holding *had)
{
    if (had->level != KEYRING_SECRET || h->level != KEYRING_SECRET ||
        !keyring_holding_may_change(had))
        return;
    memcpy(h->former[0].key, had->key, sizeof had->key);
    h->former[0].secret_id = had->secret_id;
    h->n_former = 1;
    for (size_t i = 0; i < had->n_former && h->n_former < FORMER_MAX; i++)
        if (had->former[i].secret_id != h->secret_id)
            h->former[h->n_former++] = had->former[i];
}

enum err keyring_draw(struct keyring *k, struct why *why)
{
    const struct raft_config *c = k->o.members(k->o.arg);
    struct holding h = {.level = KEYRING_SECRET};

    seal_random(h.key, sizeof h.key);
    h.secret_id = keyring_id_of(h.key);
    if (raft_config_copy(&h.owed, c)) return why_set(why, ERR_NOMEM, "out of memory");
    (void)raft_config_remove(&h.owed, k->o.id);
    if (raft_config_put(&h.owed, ALL_VOTERS, "", true) != ERR_OK) {
        keyring_holding_fini(&h);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    return keyring_replace(k, &h, why);
}

enum err keyring_give(const struct keyring *k, const char *id, bool votes, bool bound,
                      const uint8_t *to, size_t to_len, uint8_t **out, size_t *len)
{
    const struct raft_member *m = raft_config_find(k->o.members(k->o.arg), id);
    struct holding reader = {.level = KEYRING_READER,
                             .secret_id = k->has.secret_id,
                             .bound = bound && m ? keyring_bound_to(m->directory) : 0};
    struct buf text;
    enum err e = ERR_OK;

    *out = NULL;
    *len = 0;
    if (k->has.level != KEYRING_SECRET) return ERR_NOT_READY;
    if (to_len != SEAL_KEY_BYTES) return ERR_INVALID;
    keyring_key_of_reader(reader.key, k->has.key, id, 0);
    if (reader.bound)
        keyring_key_of_reader(reader.bound_key, k->has.key, id, reader.bound);
    buf_init(&text, 0);
    keyring_put_text(&text, votes ? &k->has : &reader, true);
    if (!buf_error(&text)) *out = malloc(text.len + SEAL_EXTRA);
    e = *out ? seal_close(*out, to, text.data, text.len) : ERR_NOMEM;
    if (!e) {
        *len = text.len + SEAL_EXTRA;
    } else {
        free(*out);
        *out = NULL;
    }
    if (text.data) explicit_bzero(text.data, text.len);
    buf_fini(&text);
    explicit_bzero(&reader, sizeof reader);
    return e;
}

enum err keyring_take(struct keyring *k, const uint8_t *sealed, size_t len,
                      struct why *why)
{
    struct holding h;
    char *text;
    enum err e = ERR_INVALID;

    if (len < SEAL_EXTRA || len > TEXT_MAX)
        return why_set(why, ERR_INVALID, "no secret came with the response");
    text = calloc(1, len);
    if (text == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    if (seal_open((uint8_t *)text, &k->pair, sealed, len) == ERR_OK)
        e = keyring_get_text(&h, text, len - SEAL_EXTRA);
    explicit_bzero(text, len);
    free(text);
    if (e) return why_set(why, e, "what came is not a cluster's secret");
    if (h.secret_id == k->has.secret_id && h.level <= k->has.level &&
        (k->has.level == KEYRING_SECRET || h.bound == k->has.bound)) {
        keyring_holding_fini(&h);
        return ERR_OK;
    }
    (void)raft_config_remove(&h.owed, k->o.id);
    (void)raft_config_remove(&h.owed, ALL_VOTERS); /* who gave it knows it */
    if (h.secret_id != k->has.secret_id) keyring_keep_former(&h, &k->has);
    return keyring_replace(k, &h, why);
}

enum err keyring_create(struct io *io, const char *data_dir, struct why *why)
{
    struct keyring k = {.o = {.io = io, .data_dir = data_dir},
                        .has.level = KEYRING_SECRET};

    seal_random(k.has.key, sizeof k.has.key);
    enum err e = keyring_save(&k, &k.has, why);

    keyring_holding_fini(&k.has);
    return e;
}

enum err keyring_install(struct io *io, const char *data_dir, const char *id,
                         const struct seal_pair *pair, const uint8_t *sealed, size_t len,
                         struct why *why)
{
    struct keyring k = {.o = {.io = io, .data_dir = data_dir, .id = id}, .pair = *pair};
    enum err e = keyring_take(&k, sealed, len, why);

    keyring_holding_fini(&k.has);
    explicit_bzero(&k.pair, sizeof k.pair);
    return e;
}

/* --- the keyring ------------------------------------------------------------------ */

enum err keyring_open(struct keyring **out, const struct keyring_options *o,
                      struct why *why)
{
    struct keyring *k = calloc(1, sizeof *k);
    enum err e;

    *out = NULL;
    if (k == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    k->o = *o;
    k->keys = (struct net_keys){keyring_introduce, keyring_agree, keyring_proved, k};
    e = seal_pair_new(&k->pair, why);
    if (!e) e = keyring_load(k, why);
    if (e) {
        keyring_free(k);
        return e;
    }
    *out = k;
    return ERR_OK;
}

void keyring_free(struct keyring *k)
{
    if (k == NULL) return;
    keyring_holding_fini(&k->has);
    explicit_bzero(&k->pair, sizeof k->pair);
    free(k->met);
    free(k);
}

const struct net_keys *keyring_keys(const struct keyring *k)
{
    return &k->keys;
}

enum keyring_level keyring_level(const struct keyring *k)
{
    return k->has.level;
}

uint64_t keyring_secret_id(const struct keyring *k)
{
    return k->has.secret_id;
}

uint64_t keyring_digest(const struct keyring *k, const char *id, const void *data,
                        size_t len)
{
    uint8_t mac[SEAL_KEY_BYTES];

    if (k->has.level == KEYRING_NOTHING) return 0;
    memcpy(mac, k->has.key, sizeof mac);
    if (k->has.level == KEYRING_SECRET) keyring_key_of_reader(mac, k->has.key, id, 0);
    seal_mac(mac, mac, "rqlite digest", strlen("rqlite digest"));
    seal_mac(mac, mac, data, len);
    return get_le64(mac) | 1;
}

bool keyring_may_change(const struct keyring *k)
{
    return keyring_holding_may_change(&k->has);
}

bool keyring_found(const struct keyring *k, const char *id, const void *key, size_t len)
{
    const struct met *m = keyring_find_met(k, id);

    return m && len == sizeof m->key && memcmp(m->key, key, len) == 0;
}

bool keyring_is_bound(const struct keyring *k, uint64_t directory)
{
    return k->has.bound != 0 && k->has.bound == keyring_bound_to(directory);
}

const uint8_t *keyring_public(const struct keyring *k)
{
    return k->pair.public;
}
