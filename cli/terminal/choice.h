/* SPDX-License-Identifier: MIT */
/*
 * choice: what the word before the cursor may become, for Tab.
 */
#ifndef CLI_TERMINAL_CHOICE_H
#define CLI_TERMINAL_CHOICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#include "core/base/buf.h"

struct choice {
    const char *typed; /* borrowed; set by who offers, before he does */
    bool minds_case;
    struct buf words; /* that begin so, each with its NUL */
    size_t n;
    size_t common; /* so many bytes of the first are those of all */
};

void choice_init(struct choice *c);
void choice_fini(struct choice *c);

/* Keep the word if it begins as what was typed, is new, and can't steer a terminal. */
void choice_offer(struct choice *c, const char *word, size_t len);

/* The word is a path: offer the files that it may be, and directories with their '/'. */
void choice_offer_files(struct choice *c, const char *path);

/* What is certain to follow what was typed, and in *len how much that is, perhaps 0. */
const char *choice_rest(const struct choice *c, size_t *len);

/* List the words, or the first hundred, in a line. */
void choice_show(const struct choice *c, FILE *out);

#endif
