/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/journal.h"

#include "clients/run/forward/session/session.h"
#include "core/base/pb.h"

enum { JOURNAL_BYTES = 64 << 20 };

/* Returns the space for the request, or NULL. */
static uint8_t *journal_append(struct journal *journal, const struct journal_entry *head)
{
    if (journal->n++ == 0) arena_init(&journal->arena, JOURNAL_BYTES);
    struct journal_entry *entry = arena_alloc(&journal->arena, sizeof *entry + head->len);

    journal->incomplete |= !entry;
    if (!entry) return NULL;
    *entry = *head;
    entry->next = NULL;
    *(journal->last ? &journal->last->next : &journal->first) = entry;
    journal->last = entry;
    return entry->request;
}

void journal_add(struct journal *journal, const struct query *q,
                 const Pb__RunRequest *request)
{
    const struct journal_entry head = {.digest = q->digest,
                                       .writes = q->writes,
                                       .spares_main = q->spares_main,
                                       .is_control = q->is_control,
                                       .differs = q->is_unrepeatable,
                                       .len = pb__run_request__get_packed_size(request)};
    uint8_t *space = journal_append(journal, &head);

    if (space) pb__run_request__pack(request, space);
}

void journal_add_reads(struct journal *journal, const struct journal *from)
{
    journal->incomplete |= from->incomplete;
    for (const struct journal_entry *entry = from->first; entry; entry = entry->next) {
        uint8_t *space =
            entry->writes || entry->is_control ? NULL : journal_append(journal, entry);

        if (space) memcpy(space, entry->request, entry->len);
    }
}

void journal_resend(struct session *s, const struct journal_entry *entry, struct query *q)
{
    struct arena arena = {0};
    Pb__RunRequest *request;

    *q = (struct query){.writes = entry->writes, .spares_main = entry->spares_main};
    if (pb_unpack(&request, &pb__run_request__descriptor, &arena, entry->request,
                  entry->len, NULL)) {
        session_status(s, SQLITE_NOMEM);
    } else {
        request->replay = tx_has_written(&s->tx);
        request->schema_version = 0;
        remote_send(s, q, *request);
    }
    arena_fini(&arena);
}

const char *journal_sql(const struct journal_entry *entry, struct arena *arena)
{
    Pb__RunRequest *request;

    if (pb_unpack(&request, &pb__run_request__descriptor, arena, entry->request,
                  entry->len, NULL))
        return NULL;
    return request->n_statements ? request->statements[0]->sql : NULL;
}

void journal_clear(struct journal *journal)
{
    arena_fini(&journal->arena);
    *journal = (struct journal){0};
}
