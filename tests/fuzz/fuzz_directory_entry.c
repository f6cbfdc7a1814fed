/* SPDX-License-Identifier: MIT */
/* The rows that a standby of --dir receives from the cluster. Each row of the input is one
 * byte for the entry's number, two for the length, and the value. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "clients/run/pages/tree/entry.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { ROW_HEAD = 3, NUMBERS = 8 };

/* These replace tree.c, which would bring most of the launcher with it. */
void tree_check_memory(bool has_it)
{
    CHECK(has_it);
}

void *tree_allocate(size_t bytes)
{
    void *memory = calloc(1, bytes);

    CHECK(memory);
    return memory;
}

char *tree_copy(const char *text, size_t len)
{
    return memcpy(tree_allocate(len + 1), text, len);
}

/* An accepted entry can be encoded, and that encoding survives a round trip. */
static void check_round_trip(const struct entry *entry)
{
    static uint8_t first[ENTRY_BYTES_MAX], second[ENTRY_BYTES_MAX];
    size_t len = entry_encode(entry, first);
    struct entries entries;

    entry_init(&entries);
    struct entry *copy = entry_add(&entries, entry->number);

    CHECK(entry_decode(&entries, copy, first, len));
    CHECK(entry_encode(copy, second) == len && memcmp(first, second, len) == 0);
    entry_fini(&entries);
}

static void check_block(const uint8_t *bytes, size_t len)
{
    static uint8_t block[PAGE_SIZE_MAX], encoded[ENTRY_BLOCK_BYTES_MAX];
    uint32_t size = entry_decode_block(bytes, len, block);

    if (!size) return;
    size_t encoded_len = entry_encode_block(block, size, encoded);

    CHECK(encoded_len <= len && memcmp(encoded, bytes, encoded_len) == 0);
}

/* No path leaves the directory, no file is setuid or setgid, and the totals add up. */
static void check_entries(const struct entries *entries)
{
    uint64_t file_bytes = 0, count = 0;

    for (const struct entry *e = NULL; (e = entry_next(entries, e));) {
        char path[PATH_MAX], enclosed[PATH_MAX + 2];

        if (!e->data.type) continue;
        count++;
        if (e->data.type == ENTRY_FILE) file_bytes += e->data.size;
        if (entry_is_file(e)) CHECK(!(e->mode & (S_ISUID | S_ISGID)));
        if (!entry_path(entries, e, path)) continue;
        snprintf(enclosed, sizeof enclosed, "/%s/", path);
        CHECK(path[0] != '/' && !strstr(enclosed, "/../"));
    }
    CHECK(entries->file_bytes == file_bytes && entries->total.pages == count);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct entries entries;
    bool valid = true;

    check_block(data, size);
    entry_init(&entries);
    while (valid && size >= ROW_HEAD) {
        struct entry *entry = entry_add(&entries, ENTRY_ROOT + data[0] % NUMBERS);
        size_t len = data[1] | (size_t)data[2] << 8;

        if (len > size - ROW_HEAD) len = size - ROW_HEAD;
        /* In a copy, ASan sees a read past the end of the row. */
        uint8_t *row = memcpy(tree_allocate(len ? len : 1), data + ROW_HEAD, len);

        valid = entry_decode(&entries, entry, row, len);
        if (valid) check_round_trip(entry);
        free(row);
        data += ROW_HEAD + len;
        size -= ROW_HEAD + len;
    }
    if (valid) check_entries(&entries);
    entry_fini(&entries);
    return 0;
}
