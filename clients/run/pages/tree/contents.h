/* SPDX-License-Identifier: MIT */
/*
 * Reads regular files into their entries, and hands the changed blocks to the barrier's next
 * sink [directories#changes]. Errors are those of barrier.h.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_CONTENTS_H
#define CLIENTS_RUN_PAGES_TREE_CONTENTS_H

#include "clients/run/pages/tree/barrier.h"

/* The size that this barrier gives a file that has `bytes`: it includes the program's write. */
uint64_t contents_size(const struct barrier *b, const struct tree_node *node,
                       uint64_t bytes);
/* Is it known to be what its entry has? */
bool contents_is_current(struct barrier *b, struct tree_node *node,
                         const struct stat *info);
/* Reads what the file's state requires, for all its names. No tracker may follow the node. */
MUST_USE enum err contents_capture(struct barrier *b, struct tree_node *node, int fd,
                                   struct why *why);
/* The program is about to open a file that exists. */
void contents_expect_writer(struct barrier *b, struct tree_node *node,
                            enum file_event event);
/* May a sync read only the end of the file? */
bool contents_trusts_appends(const struct barrier *b, const struct tree_node *node);
/* As page_callback. */
enum err contents_add_block(struct barrier *b, struct entry *entry,
                            const struct page_view *view, uint32_t block,
                            const uint8_t *data, struct why *why);

#endif
