/* SPDX-License-Identifier: MIT */
#include "core/fsm/apply/skip.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/smallfile.h"
#include "core/fsm/apply/command.h"

#define FILE_NAME "skipped"

enum { LINE_MAX_BYTES = 42, FILE_MAX_BYTES = SKIPS_MAX * LINE_MAX_BYTES };

/* --- the list --------------------------------------------------------------------- */

static enum err skip_parse(struct skips *out, const char *text, struct why *why)
{
    int len;

    out->n = 0;
    for (const char *p = text; *p; p += len) {
        uint64_t index, term;

        len = 0;
        if (out->n == SKIPS_MAX ||
            sscanf(p, "%" SCNu64 " %" SCNu64 "%n", &index, &term, &len) != 2 ||
            p[len] != '\n' || index == 0)
            return why_set(why, ERR_CORRUPT, "line %zu is not an index and a term",
                           out->n + 1);
        out->at[out->n].index = index;
        out->at[out->n++].term = term;
        len++;
    }
    return ERR_OK;
}

/* What was skipped must not be applied by the next start, or later entries come to
 * something else. */
enum err skips_load(struct skips *out, struct io *io, const char *data_dir,
                    struct why *why)
{
    char text[FILE_MAX_BYTES + SMALLFILE_SUM_BYTES + 2];
    struct smallfile f = {.text = text, .size = sizeof text};
    enum err e = smallfile_load(&f, io, data_dir, FILE_NAME, why);

    out->n = 0;
    if (e == ERR_NOT_FOUND) return ERR_OK;
    if (!e) e = skip_parse(out, text, why);
    if (e == ERR_CORRUPT)
        return err_wrap(why, e,
                        "%s/" FILE_NAME " lists the entries that this node skips: move "
                        "it away, and name them again with -skip-entry before the start",
                        data_dir);
    return e;
}

static enum err skip_save(const struct skips *s, size_t n, struct io *io,
                          const char *data_dir, struct why *why)
{
    char text[FILE_MAX_BYTES + 1];
    size_t len = 0;

    for (size_t i = 0; i < n; i++)
        len +=
            (size_t)snprintf(text + len, sizeof text - len, "%" PRIu64 " %" PRIu64 "\n",
                             s->at[i].index, s->at[i].term);
    return smallfile_save(io, data_dir, FILE_NAME, text, why);
}

bool skips_has(const struct skips *s, uint64_t index, uint64_t term)
{
    for (size_t i = 0; s != NULL && i < s->n; i++)
        if (s->at[i].index == index &&
            (term == 0 || s->at[i].term == 0 || s->at[i].term == term))
            return true;
    return false;
}

enum err skips_add(struct skips *s, struct io *io, const char *data_dir, uint64_t index,
                   uint64_t term, struct why *why)
{
    enum err e;

    if (skips_has(s, index, term)) return ERR_OK;
    if (s->n == SKIPS_MAX)
        return why_set(why, ERR_TOO_BIG, "no more than %d entries can be skipped",
                       SKIPS_MAX);
    s->at[s->n].index = index;
    s->at[s->n].term = term;
    e = skip_save(s, s->n + 1, io, data_dir, why);
    if (!e) s->n++;
    return e;
}

/* --- what must not come again ----------------------------------------------------- */

void skips_deadly(struct skips *s, uint64_t index)
{
    size_t at = s->n_deadly++ % SKIPS_DEADLY;

    s->deadly[at].index = index;
    atomic_store(&s->deadly[at].print, 0);
}

void skips_passed(struct skips *s, const struct raft_entry *e)
{
    for (size_t i = 0; i < SKIPS_DEADLY && e->type == COMMAND_EXECUTE; i++)
        if (s->deadly[i].index == e->index && e->payload)
            atomic_store(&s->deadly[i].print, statements_print(e->payload));
}

enum err skips_refuse(const struct skips *s, const struct blob *request, struct why *why)
{
    uint64_t print = s->n_deadly > 0 ? statements_print(request) : 0;

    for (size_t i = 0; i < SKIPS_DEADLY && print; i++)
        if (atomic_load(&s->deadly[i].print) == print)
            return why_set(why, ERR_INVALID,
                           "the same write was entry %" PRIu64
                           ", which no node could apply without ending",
                           s->deadly[i].index);
    return ERR_OK;
}
