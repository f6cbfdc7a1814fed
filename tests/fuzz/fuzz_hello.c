/* SPDX-License-Identifier: MIT */
/*
 * A stranger's hello, through all that decides whom a node believes; and the text in
 * which a cluster's secret is kept and told.
 *
 * The first byte of an input chooses: what the node knows, and who has dialled.
 */
#include <stdlib.h>
#include <string.h>

#include "core/base/arena.h"
#include "core/net/rpc/frame.h"

/* Its parts are static. */
#include "core/node/startup/keyring.c"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct raft_config config; /* "1", this node; "2" votes; "3" only reads */

static const struct raft_config *members(void *arg)
{
    (void)arg;
    return &config;
}

static struct keyring *keyring_of(enum keyring_level level, bool owes)
{
    static const struct net_settings settings = {.format = SETTINGS_FORMAT};
    static const _Atomic uint64_t directory = 6;
    struct keyring *k = calloc(1, sizeof *k);

    k->o = (struct keyring_options){.id = "1",
                                    .address = "h:1",
                                    .settings = &settings,
                                    .directory = &directory,
                                    .members = members};
    k->has.level = level;
    memset(k->has.key, 7, sizeof k->has.key);
    if (level != KEYRING_NOTHING) k->has.secret_id = 0x3131313131313131;
    if (owes) CHECK(raft_config_put(&k->has.owed, "2", "", false) == ERR_OK);
    CHECK(seal_pair_new(&k->pair, NULL) == ERR_OK);
    return k;
}

/* With nothing but a hello nobody gets a key that others know, or has any standing before
 * it has proved that it has that key, too. */
static void hear(struct keyring *k, const struct net_hello *h, const char *dialled)
{
    static const uint8_t zeros[FRAME_PROOF_BYTES];
    struct net_agreed out;
    struct why why = {0};
    enum err e = keyring_agree(k, h, dialled, &out, &why);

    CHECK(e == ERR_OK || why.text[0] != '\0');
    if (out.by == NET_PROOF_NONE || e) return;
    CHECK(memcmp(out.key, zeros, sizeof zeros) != 0);
    CHECK(out.by != NET_PROOF_SECRET || k->has.level == KEYRING_SECRET);
    CHECK(out.by != NET_PROOF_MET || raft_config_find(&config, h->node_id) != NULL);
    CHECK(out.by != NET_PROOF_MET || k->has.level == KEYRING_NOTHING ||
          raft_config_find(&k->has.owed, h->node_id) != NULL);
}

static void read_text(const uint8_t *data, size_t size)
{
    struct holding h, again;
    char *text = calloc(1, size + 1);
    struct buf out;

    memcpy(text, data, size);
    if (keyring_get_text(&h, text, size) == ERR_OK) {
        buf_init(&out, 0);
        keyring_put_text(&out, &h, false);
        buf_append_u8(&out, 0);
        CHECK(keyring_get_text(&again, (char *)out.data, out.len - 1) == ERR_OK);
        CHECK(again.level == h.level && again.secret_id == h.secret_id);
        CHECK(memcmp(again.key, h.key, sizeof h.key) == 0 && again.owed.n == h.owed.n);
        buf_fini(&out);
        keyring_holding_fini(&again);
        keyring_holding_fini(&h);
    }
    free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct keyring *rings[2 * (KEYRING_SECRET + 1)];
    struct net_hello h;
    unsigned which;

    if (config.n == 0) {
        for (int i = 0; i < 3; i++)
            CHECK(raft_config_put(&config, (const char *[]){"1", "2", "3"}[i],
                                  (const char *[]){"h:1", "h:2", "h:3"}[i],
                                  i < 2) == ERR_OK);
        for (int i = 0; i < 2 * (KEYRING_SECRET + 1); i++)
            rings[i] = keyring_of((enum keyring_level)(i / 2), i % 2);
    }
    if (size == 0) return 0;
    which = data[0];
    if (which == 't') {
        read_text(data + 1, size - 1);
        return 0;
    }
    if (frame_get_hello(&h, data + 1, size - 1, NULL)) return 0;
    hear(rings[which % (sizeof rings / sizeof *rings)], &h,
         which & 0x80   ? "h:2"
         : which & 0x40 ? "h:3"
                        : NULL);
    return 0;
}
