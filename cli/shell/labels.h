/* SPDX-License-Identifier: MIT */
/*
 * Labels: the output of .print and .echo, in order with the results of a script.
 *
 * The results of a buffered transaction (transaction.h) arrive at its end, so a label
 * waits for the results of the statements before it. An error, or a pause in the input,
 * prints all waiting labels: the program that feeds the shell may be waiting for one.
 */
#ifndef CLI_SHELL_LABELS_H
#define CLI_SHELL_LABELS_H

#include <stdbool.h>
#include <stddef.h>

#include "core/base/buf.h"

struct session;

struct labels {
    struct buf queue; /* owned; each label's header and text */
    size_t printed;   /* bytes of the queue */
    size_t inserted;  /* statements that the shell put before the transaction */
};

enum label_target { LABEL_STDOUT, LABEL_RESULTS };

/* Print the text and a newline, now or after the results that are due before it. */
void labels_put(struct session *s, enum label_target target, const char *text,
                size_t len);

/* Print those that precede the statement with this index in the transaction. */
void labels_print_before(struct session *s, size_t statement);
void labels_print_all(struct session *s);
bool labels_are_waiting(const struct labels *l);

/* Call after inserting a statement at the start of the transaction. */
void labels_shift(struct labels *l);

#endif
