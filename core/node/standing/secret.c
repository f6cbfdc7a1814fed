/* SPDX-License-Identifier: MIT */
/* Gives the cluster secret to joining members, and takes it on a joining node. */
#include "core/node/standing/internal.h"

#include "core/base/list.h"
#include "core/net/rpc/loop.h"
#include "core/node/replica/sharing.h"
#include "core/node/startup/keyring.h"

struct learning {
    struct mail mail;
    struct standing *standing;
    const void *sealed;
    size_t len;
    enum err result;
    struct why why;
};

static void secret_deliver_learning(struct mail *m, void *host)
{
    struct learning *l = LIST_ITEM(m, struct learning, mail);

    (void)host;
    l->result = standing_take_secret(l->standing, l->sealed, l->len, &l->why);
}

enum err standing_learn_secret(struct standing *s, const void *sealed, size_t len,
                               struct why *why)
{
    struct learning l = {.mail.deliver = secret_deliver_learning,
                         .standing = s,
                         .sealed = sealed,
                         .len = len};
    enum err e = loop_call(s->parts.loop, &l.mail) ? l.result : ERR_CLOSED;

    return e ? why_set(why, e, "%s", l.why.text[0] ? l.why.text : err_name(e)) : ERR_OK;
}

const uint8_t *standing_public_key(const struct standing *s)
{
    return s->parts.keyring ? keyring_public(s->parts.keyring) : NULL;
}

enum err standing_give_secret(struct standing *s, const char *id, bool votes, bool bound,
                              const void *key, size_t key_len, uint8_t **out, size_t *len)
{
    return keyring_give(s->parts.keyring, id, votes, bound, key, key_len, out, len);
}

enum err standing_take_secret(struct standing *s, const void *sealed, size_t len,
                              struct why *why)
{
    return sharing_take(s->parts.sharing, sealed, len, why);
}

bool standing_may_vote(struct standing *s, const char *id)
{
    return s->parts.peers == NULL || sharing_may_vote(s->parts.sharing, id);
}
