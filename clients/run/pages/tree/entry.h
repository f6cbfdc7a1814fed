/* SPDX-License-Identifier: MIT */
/*
 * What the cluster has of a directory: numbered entries, and their blocks
 * [directories#storage]. Decoding accepts any bytes. One thread at a time.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_ENTRY_H
#define CLIENTS_RUN_PAGES_TREE_ENTRY_H

#include "clients/run/pages/commit/page_map.h"
#include "clients/run/pages/tree/tree.h"

enum {
    ENTRY_ROOT = 1,
    ENTRY_NUMBER_MAX = 1 << 26,
    ENTRY_BLOCK_BYTES = 4096, /* of a file that is no database */
    ENTRY_TEXT_MAX = 16384,
    ENTRY_BYTES_MAX = 64 + NAME_MAX + ENTRY_TEXT_MAX,
    ENTRY_BLOCK_BYTES_MAX = 1 + PAGE_SIZE_MAX
};

enum entry_type { ENTRY_NONE, ENTRY_FILE, ENTRY_DATABASE, ENTRY_DIRECTORY, ENTRY_LINK };

struct entry_data {
    enum entry_type type;
    struct content content;
    uint64_t size;
    int64_t mtime_ns;
};

struct entry {
    uint32_t number, parent;
    struct entry_data data; /* change it with entry_set_data() */
    mode_t mode;
    mode_t acl_mode; /* the permission bits that went with an ACL, or 0 */
    uid_t user;
    gid_t group;
    char *name;
    char *text; /* a link's target, or the root's settings; otherwise NULL */

    struct page_hash hash; /* of the entry that the cluster has */
    uint32_t extent;       /* the cluster has no later block */
    bool is_pending;
    STAILQ_ENTRY(entry) pending;

    /* This host's file, with the blocks that it had at `seen`. */
    struct tree_node *node;
    struct page_map map;
    struct tree_stamp seen;
    bool has_no_acl; /* known on the owner, until the file's attributes change */

    /* For a standby. */
    int64_t held_version; /* the file has all rows up to this one */
    bool is_refetched, is_skipped, is_being_placed;
};
STAILQ_HEAD(entry_list, entry);

struct entries {
    struct entry **by_number;
    size_t capacity;
    struct entry_list
        pending;          /* those that may differ between the cluster and the disk */
    struct content total; /* the sum of the hashes, and in `pages` their number */
    uint64_t file_bytes;  /* without databases */
};

void entry_init(struct entries *entries);
void entry_fini(struct entries *entries);

struct entry *entry_find(const struct entries *entries, uint64_t number);
/* Finds it, or adds one of ENTRY_NONE. */
struct entry *entry_add(struct entries *entries, uint32_t number);
/* The first with a higher number than `after`, which may be NULL. */
struct entry *entry_next(const struct entries *entries, const struct entry *after);
/* From the top of the directory. False if its parents do not lead there, or it is cut. */
bool entry_path(const struct entries *entries, const struct entry *entry,
                char out[PATH_MAX]);

bool entry_is_file(const struct entry *entry);
void entry_set_data(struct entries *entries, struct entry *entry, struct entry_data data);
/* Either string may be NULL. */
void entry_set_text(char **field, const char *text);
void entry_bind(struct entry *entry, struct tree_node *node);
/* Also forgets the file's blocks. */
void entry_unbind(struct entry *entry);

void entry_mark_pending(struct entries *entries, struct entry *entry);
struct entry *entry_pop_pending(struct entry_list *list);

/* The value of the column `page`. Block 0 is the entry. */
uint64_t entry_row(uint32_t number, uint32_t block);
/* Returns the length, which is 0 for ENTRY_NONE. */
size_t entry_encode(const struct entry *entry, uint8_t out[ENTRY_BYTES_MAX]);
struct page_hash entry_hash(uint32_t number, const uint8_t *bytes, size_t len);
/* Replaces one hash in a total. */
void entry_count(struct content *total, struct page_hash before, struct page_hash after);
/* Also updates its hash and the total. False if the bytes are invalid. */
bool entry_decode(struct entries *entries, struct entry *entry, const uint8_t *bytes,
                  size_t len);

size_t entry_encode_block(const uint8_t *block, uint32_t size,
                          uint8_t out[ENTRY_BLOCK_BYTES_MAX]);
/* Returns the block's size, or 0 if the bytes are invalid. */
uint32_t entry_decode_block(const uint8_t *bytes, size_t len, uint8_t out[PAGE_SIZE_MAX]);

/* Identifies the content of a file, or the target of a link. */
struct page_hash entry_key(const struct entry *entry);
struct page_hash entry_key_of_file(const struct content *content, uint64_t size);
struct page_hash entry_key_of_link(const char *target);

#endif
