/* SPDX-License-Identifier: MIT */
/* The fake cluster: rows with versions, as in _rqlite_pages. */
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <unistd.h>

#include "clients/run/common/array.h"
#include "tests/unit/clients/run/directory/model.h"

#define BLOCKS_MAX (FILE_BYTES_MAX / BLOCK)

static void cluster_begin(void *context)
{
    struct cluster *c = context;

    while (c->n_staged > 0) free(c->staged[--c->n_staged]);
    c->staged_total = c->entries.total;
}

static enum err cluster_check_fault(struct cluster *c, struct why *why)
{
    return c->fails_after && --c->fails_after == 0
               ? why_set(why, ERR_UNREACHABLE, "injected fault")
               : ERR_OK;
}

static enum err cluster_add_row(void *context, size_t file, uint64_t key,
                                const uint8_t *data, size_t len, struct why *why)
{
    struct cluster *c = context;
    struct row *row = tree_allocate(sizeof *row + len);
    void (*interfere)(void *) = c->interfere;

    (void)file;
    EXPECT(key >> 32 < NUMBERS_MAX && (uint32_t)key <= BLOCKS_MAX);
    *row = (struct row){key, 0, len, memcpy(row + 1, data, len)};
    tree_check_memory(
        array_reserve(&c->staged, &c->staged_capacity, c->n_staged + 1, sizeof(void *)));
    c->staged[c->n_staged++] = row;
    c->interfere = NULL;
    /* Entries are sent after the directory has been read. */
    if (interfere && (uint32_t)key > 0) interfere(c->context);
    return cluster_check_fault(c, why);
}

static void cluster_add_file(void *context, size_t file, const struct content *content,
                             mode_t mode)
{
    (void)file;
    (void)mode;
    ((struct cluster *)context)->staged_total = *content;
}

static enum err cluster_end(void *context, struct why *why)
{
    struct cluster *c = context;

    if (c->n_staged > 0 && cluster_check_fault(c, why)) return why->code;
    for (size_t i = 0; i < c->n_staged; i++) {
        struct row *row = c->staged[i],
                   **slot = &c->rows[row->key >> 32][(uint32_t)row->key];

        free(*slot);
        *slot = row;
        row->version = ++c->version;
        if ((uint32_t)row->key == 0)
            EXPECT(entry_decode(&c->entries,
                                entry_add(&c->entries, (uint32_t)(row->key >> 32)),
                                row->data, row->len));
    }
    c->n_staged = 0;
    EXPECT(page_content_equal(&c->staged_total, &c->entries.total));
    return ERR_OK;
}

struct commit_sink cluster_sink(struct cluster *c)
{
    return (struct commit_sink){cluster_begin,    NULL,        cluster_add_row,
                                cluster_add_file, cluster_end, c};
}

void cluster_init(struct cluster *c)
{
    entry_init(&c->entries);
}

void cluster_fini(struct cluster *c)
{
    cluster_begin(c);
    free((void *)c->staged);
    for (uint32_t number = 0; number < NUMBERS_MAX; number++)
        cluster_delete(c, (struct barrier_excess){entry_row(number, 0),
                                                  entry_row(number, BLOCKS_MAX + 1)});
    entry_fini(&c->entries);
}

void cluster_delete(struct cluster *c, struct barrier_excess range)
{
    for (uint64_t key = range.from; key < range.to; key++) {
        free(c->rows[key >> 32][(uint32_t)key]);
        c->rows[key >> 32][(uint32_t)key] = NULL;
    }
}

static int cluster_by_version(const void *a, const void *b)
{
    return ((const struct row *)a)->version < ((const struct row *)b)->version ? -1 : 1;
}

void cluster_serve(const struct cluster *c, struct mirror *mirror)
{
    static struct row rows[NUMBERS_MAX * (FILE_CAPACITY / BLOCK + 1)];
    const struct mirror_request request = mirror->request;
    struct why why;
    size_t n = 0;

    for (const struct entry *entry = NULL; (entry = entry_next(&c->entries, entry));)
        for (uint32_t block = 0; block <= BLOCKS_MAX; block++) {
            const struct row *row = c->rows[entry->number][block];

            if (row && row->version > request.cursor) rows[n++] = *row;
        }
    qsort(rows, n, sizeof *rows, cluster_by_version);
    for (const struct row *row = rows; row < rows + n; row++) {
        char number[16];

        snprintf(number, sizeof number, ",%u,", (unsigned)(row->key >> 32));
        const bool has_data = (uint32_t)row->key == 0 ||
                              row->version > request.blocks_after ||
                              strstr(request.wanted, number);

        if (mirror_apply(mirror, row->version, row->key, row->data,
                         has_data ? row->len : 0, &why))
            model_fail("standby: %s", why.text);
    }
    mirror_pause(mirror);
}

static bool cluster_has_content(const struct cluster *c, const struct entry *entry,
                                const char *path)
{
    static uint8_t bytes[FILE_CAPACITY + 1], block[PAGE_SIZE_MAX];
    const int fd = open(path, O_RDONLY);
    const ssize_t len = read(fd, bytes, sizeof bytes);

    close(fd);
    EXPECT(len >= 0 && (uint64_t)len == entry->data.size);
    for (ssize_t at = 0; at < len; at += BLOCK) {
        const struct row *row = c->rows[entry->number][at / BLOCK + 1];

        if (!row || entry_decode_block(row->data, row->len, block) != BLOCK ||
            memcmp(block, bytes + at, (size_t)(len - at < BLOCK ? len - at : BLOCK)) != 0)
            return false;
    }
    return true;
}

static size_t names_on_disk;

static int cluster_count_name(const char *path, const struct stat *info, int type,
                              struct FTW *where)
{
    (void)info;
    (void)type;
    if (!strcmp(path + where->base, TREE_STAGING)) return FTW_SKIP_SUBTREE;
    names_on_disk++;
    return FTW_CONTINUE;
}

static const char *cluster_compare_attributes(const struct entry *entry, const char *path,
                                              struct stat *info)
{
    static const mode_t TYPES[] = {
        [ENTRY_FILE] = S_IFREG, [ENTRY_DIRECTORY] = S_IFDIR, [ENTRY_LINK] = S_IFLNK};

    if (lstat(path, info)) return "existence";
    if (info->st_mode != (TYPES[entry->data.type] | entry->mode)) return "type or mode";
    return S_ISREG(info->st_mode) && (uint64_t)info->st_size != entry->data.size ? "size"
                                                                                 : NULL;
}

void cluster_compare(const struct cluster *c, const char *top,
                     bool (*may_lag)(void *context, const struct stat *info),
                     void *context)
{
    char relative[PATH_MAX], path[2 * PATH_MAX];
    size_t names = 0;
    struct stat info;

    for (const struct entry *entry = NULL; (entry = entry_next(&c->entries, entry));) {
        if (!entry->data.type) continue;
        EXPECT(entry_path(&c->entries, entry, relative));
        snprintf(path, sizeof path, "%s/%s", top, relative);
        const char *difference = cluster_compare_attributes(entry, path, &info);

        if (!difference && S_ISREG(info.st_mode) &&
            !(may_lag && may_lag(context, &info)) && !cluster_has_content(c, entry, path))
            difference = "content";
        if (difference)
            model_fail("the %s of %s differs from the cluster's", difference, path);
        for (const struct entry *other = entry; (other = entry_next(&c->entries, other));)
            if (other->data.type && other->parent == entry->parent &&
                !strcmp(other->name, entry->name))
                model_fail("two entries have the name %s", path);
        names++;
    }
    names_on_disk = 0;
    EXPECT(!nftw(top, cluster_count_name, 16, FTW_PHYS | FTW_ACTIONRETVAL));
    if (names != names_on_disk)
        model_fail("%s has %zu names, and the cluster %zu", top, names_on_disk, names);
}
