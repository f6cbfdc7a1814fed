/* SPDX-License-Identifier: MIT */
#include "core/server/certificates.h"

#include "core/net/tls/cert_expiry.h"
#include "core/base/clock.h"
#include "core/base/doc.h"
#include "core/net/tls/tls.h"
#include "core/node/state/state.h"

#define NS_PER_S UINT64_C(1000000000)

void certificates_check(const struct certificates *c, struct node_state *state)
{
    struct node_vitals vitals;
    int64_t now_unix = state && state_vitals(state, &vitals)
                           ? vitals.time_unix_ms / 1000
                           : (int64_t)(clock_wall_ns(clock_real()) / NS_PER_S);
    int64_t http = tls_check_expiry(c->http, now_unix);
    int64_t raft = tls_check_expiry(c->raft, now_unix);

    if (state)
        state_set_certificate_expiry(state, !raft || (http && http < raft) ? http : raft);
}

static struct doc *certificates_add_one(struct doc *list, const char *port,
                                        const struct cert_expiry *one)
{
    struct doc *d = doc_add_object(list, NULL);

    doc_add_text(d, "port", port);
    doc_add_text(d, "file", one->path);
    doc_add_text(d, "subject", one->subject);
    doc_add_text(d, "fingerprint", one->fingerprint);
    doc_add_int(d, "starts_unix", one->start_unix);
    doc_add_text(d, "starts", one->start_date);
    doc_add_int(d, "expires_unix", one->at_unix);
    doc_add_text(d, "expires", one->date);
    return d;
}

static void certificates_add(struct doc *list, const char *port, struct tls *tls)
{
    struct cert_expiries all;

    if (!tls) return;
    tls_expiries(tls, &all);
    for (size_t i = 0; i < all.n_obsolete; i++)
        doc_add_int(certificates_add_one(list, port, &all.obsolete[i]), "obsolete", 1);
    for (size_t i = 0; i < all.n; i++) certificates_add_one(list, port, &all.list[i]);
}

void certificates_status(const struct certificates *c, struct doc *root)
{
    if (!c->http && !c->raft) return;
    struct doc *list = doc_add_array(root, "certificates");

    certificates_add(list, "http", c->http);
    certificates_add(list, "raft", c->raft);
}
