/* SPDX-License-Identifier: MIT */
#include "cli/shell/labels.h"

#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "cli/shell/session.h"
#include "cli/text/shown.h"

struct label {
    size_t statement; /* that it precedes, less labels.inserted; may wrap around */
    size_t len;
    enum label_target target;
};

static void labels_print(struct session *s, const struct label *label, const char *text)
{
    FILE *out = label->target == LABEL_RESULTS ? s->output : stdout;

    shown_put(out, text, label->len);
    putc('\n', out);
}

/* A .print directly after .once is what that file is for. */
static bool labels_must_wait(const struct session *s, enum label_target target)
{
    if (target == LABEL_RESULTS && s->once && s->once_owed == 0) return false;
    return s->transaction.n > 0 && !s->transaction.doomed && !session_is_typed(s);
}

void labels_put(struct session *s, enum label_target target, const char *text, size_t len)
{
    struct labels *l = &s->labels;
    struct label label = {s->transaction.n - l->inserted, len, target};

    if (labels_must_wait(s, target) && buf_reserve(&l->queue, sizeof label + len)) {
        buf_append(&l->queue, &label, sizeof label);
        buf_append(&l->queue, text, len);
        return;
    }
    labels_print_all(s);
    labels_print(s, &label, text);
}

bool labels_are_waiting(const struct labels *l)
{
    return l->printed < l->queue.len;
}

void labels_print_before(struct session *s, size_t statement)
{
    struct labels *l = &s->labels;
    struct label label;

    if (!labels_are_waiting(l)) return;
    while (labels_are_waiting(l)) {
        const char *at = (const char *)l->queue.data + l->printed;

        memcpy(&label, at, sizeof label);
        if (label.statement + l->inserted > statement) return;
        labels_print(s, &label, at + sizeof label);
        l->printed += sizeof label + label.len;
    }
    buf_clear(&l->queue);
    l->printed = 0;
    fflush(stdout); /* session_flush() reports a failure later */
}

void labels_print_all(struct session *s)
{
    labels_print_before(s, SIZE_MAX);
}

void labels_shift(struct labels *l)
{
    l->inserted++;
}
