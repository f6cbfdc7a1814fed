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

static void certificates_add(struct doc *list, const char *port, struct tls *tls)
{
    struct cert_expiries all;

    if (!tls) return;
    tls_expiries(tls, &all);
    for (const struct cert_expiry *each = all.list; each < all.list + all.n; each++) {
        struct doc *d = doc_add_object(list, NULL);

        doc_add_text(d, "port", port);
        doc_add_text(d, "file", each->path);
        doc_add_text(d, "subject", each->subject);
        doc_add_text(d, "fingerprint", each->fingerprint);
        doc_add_int(d, "starts_unix", each->start_unix);
        doc_add_text(d, "starts", each->start_date);
        doc_add_int(d, "expires_unix", each->at_unix);
        doc_add_text(d, "expires", each->date);
    }
}

void certificates_status(const struct certificates *c, struct doc *root)
{
    if (!c->http && !c->raft) return;
    struct doc *list = doc_add_array(root, "certificates");

    certificates_add(list, "http", c->http);
    certificates_add(list, "raft", c->raft);
}
