/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/entry.h"

#include <stdio.h>

#include "clients/run/common/array.h"
#include "core/base/bytes.h"
#include "core/base/digest.h"

/* The offsets in an entry. Its name and its text follow. */
enum {
    AT_TYPE = 0,
    AT_BLOCK_BITS = 1,
    AT_NAME_LEN = 2,
    AT_MODE = 3,
    AT_PARENT = 7,
    AT_USER = 11,
    AT_GROUP = 15,
    AT_MTIME = 19,
    AT_SIZE = 27,
    AT_CHECKSUM = 35,
    FIXED_BYTES = 51
};
enum { BLOCK_BITS_MIN = 9, BLOCK_BITS_MAX = 16 };

void entry_init(struct entries *entries)
{
    *entries = (struct entries){.total = {.page_size = 1}};
    STAILQ_INIT(&entries->pending);
}

void entry_fini(struct entries *entries)
{
    for (size_t i = 0; i < entries->capacity; i++) {
        struct entry *entry = entries->by_number[i];

        if (!entry) continue;
        page_map_clear(&entry->map);
        free(entry->name);
        free(entry->text);
        free(entry);
    }
    free(entries->by_number);
    entry_init(entries);
}

struct entry *entry_find(const struct entries *entries, uint64_t number)
{
    return number < entries->capacity ? entries->by_number[number] : NULL;
}

struct entry *entry_add(struct entries *entries, uint32_t number)
{
    struct entry *entry = entry_find(entries, number);

    if (entry) return entry;
    tree_check_memory(array_reserve(&entries->by_number, &entries->capacity,
                                    (size_t)number + 1, sizeof(struct entry *)));
    entry = entries->by_number[number] = tree_allocate(sizeof *entry);
    entry->number = number;
    return entry;
}

struct entry *entry_next(const struct entries *entries, const struct entry *after)
{
    for (size_t i = after ? after->number + 1 : 0; i < entries->capacity; i++)
        if (entries->by_number[i]) return entries->by_number[i];
    return NULL;
}

bool entry_path(const struct entries *entries, const struct entry *entry,
                char out[PATH_MAX])
{
    char *start = out + PATH_MAX - 1;

    for (*start = 0; entry && entry->data.type && entry->number != ENTRY_ROOT;
         entry = entry_find(entries, entry->parent)) {
        size_t len = strlen(entry->name);

        if (len + 1 > (size_t)(start - out)) break;
        if (*start) *--start = '/';
        memcpy(start -= len, entry->name, len);
    }
    memmove(out, start, strlen(start) + 1);
    return entry && entry->number == ENTRY_ROOT;
}

bool entry_is_file(const struct entry *entry)
{
    return entry->data.type == ENTRY_FILE || entry->data.type == ENTRY_DATABASE;
}

void entry_set_data(struct entries *entries, struct entry *entry, struct entry_data data)
{
    if (entry->data.type == ENTRY_FILE) entries->file_bytes -= entry->data.size;
    if (data.type == ENTRY_FILE) entries->file_bytes += data.size;
    entry->data = data;
}

void entry_set_text(char **field, const char *text)
{
    if (*field && text && !strcmp(*field, text)) return;
    free(*field);
    *field = text ? tree_copy(text, strlen(text)) : NULL;
}

void entry_bind(struct entry *entry, struct tree_node *node)
{
    entry->node = node;
    node->entry = entry;
    entry->has_no_acl = false;
}

void entry_unbind(struct entry *entry)
{
    if (entry->node) entry->node->entry = NULL;
    entry->node = NULL;
    entry->seen = (struct tree_stamp){0};
    page_map_clear(&entry->map);
}

void entry_mark_pending(struct entries *entries, struct entry *entry)
{
    if (!entry->is_pending) STAILQ_INSERT_TAIL(&entries->pending, entry, pending);
    entry->is_pending = true;
}

struct entry *entry_pop_pending(struct entry_list *list)
{
    struct entry *entry = STAILQ_FIRST(list);

    if (!entry) return NULL;
    STAILQ_REMOVE_HEAD(list, pending);
    entry->is_pending = false;
    return entry;
}

uint64_t entry_row(uint32_t number, uint32_t block)
{
    return (uint64_t)number << 32 | block;
}

size_t entry_encode(const struct entry *entry, uint8_t out[ENTRY_BYTES_MAX])
{
    const struct entry_data *data = &entry->data;

    if (!data->type) return 0;
    size_t name_len = strlen(entry->name),
           text_len = entry->text ? strlen(entry->text) : 0;

    CHECK(name_len <= NAME_MAX && text_len <= ENTRY_TEXT_MAX);
    out[AT_TYPE] = (uint8_t)data->type;
    out[AT_BLOCK_BITS] = (uint8_t)__builtin_ctz(
        data->content.pages ? data->content.page_size : (uint32_t)ENTRY_BLOCK_BYTES);
    out[AT_NAME_LEN] = (uint8_t)name_len;
    put_le32(out + AT_MODE, entry->mode | entry->acl_mode << 16);
    put_le32(out + AT_PARENT, entry->parent);
    put_le32(out + AT_USER, entry->user);
    put_le32(out + AT_GROUP, entry->group);
    put_le64(out + AT_MTIME, (uint64_t)data->mtime_ns);
    put_le64(out + AT_SIZE, data->size);
    put_le64(out + AT_CHECKSUM, data->content.checksum.words[0]);
    put_le64(out + AT_CHECKSUM + 8, data->content.checksum.words[1]);
    memcpy(out + FIXED_BYTES, entry->name, name_len);
    if (text_len) memcpy(out + FIXED_BYTES + name_len, entry->text, text_len);
    return FIXED_BYTES + name_len + text_len;
}

struct page_hash entry_hash(uint32_t number, const uint8_t *bytes, size_t len)
{
    uint64_t weight = 2 * (uint64_t)number + 1;
    uint8_t digest[DIGEST_BYTES];

    if (!len) return (struct page_hash){{0, 0}};
    tree_check_memory(!digest_sha256(bytes, len, digest));
    return (struct page_hash){{get_le64(digest) * weight, get_le64(digest + 8) * weight}};
}

void entry_count(struct content *total, struct page_hash before, struct page_hash after)
{
    for (int i = 0; i < 2; i++)
        total->checksum.words[i] += after.words[i] - before.words[i];
    total->pages +=
        (after.words[0] || after.words[1]) - (before.words[0] || before.words[1]);
}

/* A standby must write nothing outside its directory, whatever the cluster holds. */
static bool entry_has_valid_name(const struct entry *entry)
{
    const char *name = entry->name;

    if (entry->number == ENTRY_ROOT) return entry->data.type == ENTRY_DIRECTORY;
    return *name && !strchr(name, '/') && strcmp(name, ".") != 0 &&
           strcmp(name, "..") != 0 &&
           (entry->parent != ENTRY_ROOT || strcmp(name, TREE_STAGING) != 0);
}

static bool entry_decode_fields(struct entries *entries, struct entry *entry,
                                const uint8_t *bytes, size_t len)
{
    if (len < FIXED_BYTES) return false;
    size_t name_len = bytes[AT_NAME_LEN], text_len = len - FIXED_BYTES - name_len;
    unsigned type = bytes[AT_TYPE], bits = bytes[AT_BLOCK_BITS];
    uint64_t size = get_le64(bytes + AT_SIZE);
    const char *name = (const char *)bytes + FIXED_BYTES;

    if (len < FIXED_BYTES + name_len || text_len > ENTRY_TEXT_MAX ||
        memchr(name, 0, name_len + text_len) || !type || type > ENTRY_LINK ||
        bits < BLOCK_BITS_MIN || bits > BLOCK_BITS_MAX || size >> bits >= UINT32_MAX ||
        (type == ENTRY_LINK && !text_len))
        return false;
    struct content content = {
        1U << bits,
        (uint32_t)((size + (1U << bits) - 1) >> bits),
        {{get_le64(bytes + AT_CHECKSUM), get_le64(bytes + AT_CHECKSUM + 8)}}};

    entry_set_data(entries, entry,
                   (struct entry_data){(enum entry_type)type, content, size,
                                       (int64_t)get_le64(bytes + AT_MTIME)});
    /* A file never gets the bits for setuid and setgid. */
    entry->acl_mode = get_le32(bytes + AT_MODE) >> 16 & 0777;
    entry->mode = get_le32(bytes + AT_MODE) & (type == ENTRY_DIRECTORY ? 07777 : 01777);
    entry->parent = get_le32(bytes + AT_PARENT);
    entry->user = get_le32(bytes + AT_USER);
    entry->group = get_le32(bytes + AT_GROUP);
    free(entry->name);
    free(entry->text);
    entry->name = tree_copy(name, name_len);
    entry->text = text_len ? tree_copy(name + name_len, text_len) : NULL;
    return entry_has_valid_name(entry);
}

bool entry_decode(struct entries *entries, struct entry *entry, const uint8_t *bytes,
                  size_t len)
{
    struct page_hash hash = entry_hash(entry->number, bytes, len);

    entry_count(&entries->total, entry->hash, hash);
    entry->hash = hash;
    if (len) return entry_decode_fields(entries, entry, bytes, len);
    entry_set_data(entries, entry, (struct entry_data){.type = ENTRY_NONE});
    return true;
}

size_t entry_encode_block(const uint8_t *block, uint32_t size,
                          uint8_t out[ENTRY_BLOCK_BYTES_MAX])
{
    size_t len = size;

    while (len >= 8 && !get_le64(block + len - 8)) len -= 8;
    while (len > 0 && !block[len - 1]) len--;
    out[0] = (uint8_t)__builtin_ctz(size);
    memcpy(out + 1, block, len);
    return 1 + len;
}

uint32_t entry_decode_block(const uint8_t *bytes, size_t len, uint8_t out[PAGE_SIZE_MAX])
{
    if (!len || *bytes < BLOCK_BITS_MIN || *bytes > BLOCK_BITS_MAX ||
        len - 1 > 1U << *bytes)
        return 0;
    memcpy(out, bytes + 1, len - 1);
    memset(out + len - 1, 0, (1U << *bytes) - (len - 1));
    return 1U << *bytes;
}

struct page_hash entry_key_of_file(const struct content *content, uint64_t size)
{
    return (struct page_hash){
        {content->checksum.words[0] + size + 1, content->checksum.words[1]}};
}

struct page_hash entry_key_of_link(const char *target)
{
    return entry_hash(0, (const uint8_t *)target, strlen(target));
}

struct page_hash entry_key(const struct entry *entry)
{
    return entry->data.type == ENTRY_LINK
               ? entry_key_of_link(entry->text)
               : entry_key_of_file(&entry->data.content, entry->data.size);
}
