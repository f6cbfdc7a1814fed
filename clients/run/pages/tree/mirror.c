/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/mirror.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "clients/run/pages/tree/disk.h"
#include "clients/run/pages/tree/stray.h"
#include "clients/run/pages/tree/watch.h"
#include "core/base/io.h"

void mirror_init(struct mirror *m)
{
    m->request.blocks_after = INT64_MAX;
    m->is_cold = true;
    m->open_fd = -1;
    m->aside.state = m->history->path;
}

static enum err mirror_corrupt(const struct mirror *m, const struct entry *entry,
                               struct why *why)
{
    char path[PATH_MAX] = "";

    if (entry) entry_path(m->entries, entry, path);
    return why_set(why, ERR_CORRUPT,
                   "the cluster's copy of %s/%s is corrupt; "
                   "restore the cluster from a backup, or --reset the application and "
                   "import a good directory" REPORT_KEEP_CORRUPT,
                   m->tree->path, path);
}

/* Unbinds the entry if another process has changed its node. Sets `info` otherwise. */
static bool mirror_check(struct mirror *m, struct entry *entry, struct stat *info)
{
    struct tree_node *node = entry->node;

    if (!node) return false;
    if (tree_stat(m->tree, node, info) && !node->is_mount &&
        (S_ISDIR(node->type) ? !entry->map.content.pages
                             : tree_has_stamp(info, entry->seen)))
        return true;
    entry_unbind(entry);
    entry->is_refetched = false;
    entry_mark_pending(m->entries, entry);
    tree_enqueue(m->tree, node, QUEUE_DUE);
    return false;
}

/* Deletes a node that was checked. A directory may still have children, and goes later. */
static enum err mirror_release(struct mirror *m, struct entry *entry, struct why *why)
{
    struct tree_node *node = entry->node;

    entry_unbind(entry);
    if (!node) return ERR_OK;
    tree_enqueue(m->tree, node, QUEUE_DUE);
    if (!S_ISDIR(node->type)) return disk_remove(m, node, why);
    node->stray = STRAY_ABANDONED;
    return ERR_OK;
}

void mirror_pause(struct mirror *m)
{
    struct stat info;

    if (!m->open_entry) return;
    if (!fstat(m->open_fd, &info)) m->open_entry->seen = tree_stamp(&info);
    close(m->open_fd);
    m->open_entry = NULL;
}

/* Another name of a file may belong to another entry, or be outside the directory. */
static enum err mirror_open(struct mirror *m, struct entry *entry, struct why *why)
{
    struct stat info;

    if (m->open_entry == entry) return ERR_OK;
    mirror_pause(m);
    if (watch_drain(m->tree, why) ||
        (mirror_check(m, entry, &info) && (!S_ISREG(info.st_mode) || info.st_nlink > 1) &&
         mirror_release(m, entry, why)) ||
        disk_stage(m, entry, why))
        return why->code;
    if ((m->open_fd = tree_open(m->tree, entry->node, O_WRONLY)) < 0 && errno == EACCES) {
        disk_allow(m, entry->node, S_IWUSR);
        m->open_fd = tree_open(m->tree, entry->node, O_WRONLY);
    }
    if (m->open_fd < 0) return disk_failed(m, entry->node, "write", why);
    m->open_entry = entry;
    m->open_bytes = entry->seen.size;
    return ERR_OK;
}

static enum err mirror_write(struct mirror *m, struct entry *entry, uint32_t number,
                             const uint8_t *data, size_t len, struct why *why)
{
    const struct content *content = &entry->map.content;
    uint8_t block[PAGE_SIZE_MAX];
    uint32_t size = entry_decode_block(data, len, block);

    if (!size) return mirror_corrupt(m, entry, why);
    if (mirror_open(m, entry, why)) return why->code;
    if ((size != content->page_size || number > content->pages) &&
        page_map_resize(&entry->map, size, number, why))
        return why->code;
    /* Trailing zeros beyond the end of the file need no writing. */
    uint64_t offset = (uint64_t)(number - 1) * size, end = offset + len - 1;

    if (end < m->open_bytes)
        end = offset + size < m->open_bytes ? offset + size : m->open_bytes;
    if (end > m->open_bytes && end > offset) m->open_bytes = end;
    if (!io_write_all(m->open_fd, (int64_t)offset, block, end - offset))
        return disk_failed(m, entry->node, "write", why);
    m->done_bytes += end - offset;
    report_progress(&m->progress, "downloading", m->tree->path, m->done_bytes,
                    m->total_bytes > m->done_bytes ? m->total_bytes : m->done_bytes);
    return page_map_set(&entry->map, number, block, why);
}

enum err mirror_apply(struct mirror *m, int64_t version, uint64_t row,
                      const uint8_t *data, size_t len, struct why *why)
{
    uint32_t block = (uint32_t)row;

    if (version <= m->request.cursor) return ERR_OK;
    if (row >> 32 < ENTRY_ROOT || row >> 32 > ENTRY_NUMBER_MAX)
        return mirror_corrupt(m, NULL, why);
    struct entry *entry = entry_add(m->entries, (uint32_t)(row >> 32));

    if (block > entry->extent) entry->extent = block;
    if (version > entry->held_version) {
        entry_mark_pending(m->entries, entry);
        m->is_current = false;
    }
    if (!block && !entry_decode(m->entries, entry, data, len))
        return mirror_corrupt(m, NULL, why);
    /* After interference, the file fails its checksum and is fetched again. */
    if (block && len && version > entry->held_version && entry->number != ENTRY_ROOT &&
        mirror_write(m, entry, block, data, len, why) && why->code != ERR_CANCELLED)
        return why->code;
    m->request.cursor = version;
    return ERR_OK;
}

static bool mirror_is_in_place(const struct mirror *m, const struct entry *entry)
{
    const struct tree_node *node = entry->node;

    if (!node || !node->parent) return node;
    if (entry->data.type == ENTRY_DATABASE && !m->is_promoting)
        return disk_staged_number(m, node) == entry->number;
    return node->parent->entry && node->parent->entry->number == entry->parent &&
           !strcmp(tree_name(node), entry->name);
}

static enum err mirror_examine_stray(struct mirror *m, struct tree_node *node,
                                     bool judges, struct why *why)
{
    char path[PATH_MAX];

    if (!node->parent || stray_is_left_alone(node) ||
        (S_ISDIR(node->type) && tree_is_staging(m->tree, node)))
        return ERR_OK;
    if (judges && (m->is_cold || m->is_promoting || node->stray == STRAY_ABANDONED ||
                   disk_staged_number(m, node))) {
        enum err e = stray_judge(m, node, NULL, why);

        if (e) tree_enqueue(m->tree, node, QUEUE_DUE);
        return e;
    }
    tree_enqueue(m->tree, node, QUEUE_HELD);
    if (judges && !node->is_reported && node->parent->entry)
        report_warning(
            "warning: another process has created %s, but this host is a standby; "
            "it is not replicated, and a takeover sets it aside",
            tree_absolute(m->tree, node, path));
    node->is_reported |= judges;
    return ERR_OK;
}

/* Goes through the nodes that have changed, by this launcher or by another process. */
static enum err mirror_examine(struct mirror *m, bool judges, struct why *why)
{
    struct tree *tree = m->tree;
    struct tree_node *node;
    struct stat info;

    if (watch_drain(tree, why)) return why->code;
    while (judges && (node = tree_pop(tree, QUEUE_HELD)))
        tree_enqueue(tree, node, QUEUE_DUE);
    while ((node = tree_pop(tree, QUEUE_DUE)) || (node = tree_pop(tree, QUEUE_OPEN))) {
        struct entry *entry = node->entry;

        if (node->file) tree_settle(tree, node);
        if (node->removal == REMOVAL_OUTSIDE) node->removal = REMOVAL_NONE;
        if (!node->type) {
            for (struct tree_node *below = node; below; below = tree_next(node, below))
                if (below->entry) mirror_check(m, below->entry, &info);
            if (!node->is_stale) tree_discard(tree, node);
        } else if (!entry) {
            if (mirror_examine_stray(m, node, judges, why)) return why->code;
        } else if (mirror_check(m, entry, &info) && !entry->is_pending &&
                   (!mirror_is_in_place(m, entry) ||
                    S_ISDIR(node->type) != (entry->data.type == ENTRY_DIRECTORY))) {
            entry_mark_pending(m->entries, entry);
        }
    }
    tree_free_discarded(tree);
    return ERR_OK;
}

static bool mirror_has_type(const struct mirror *m, const struct entry *entry)
{
    char target[PATH_MAX] = "";

    if (entry->data.type != ENTRY_LINK)
        return entry_is_file(entry) ? S_ISREG(entry->node->type)
                                    : entry->data.type && S_ISDIR(entry->node->type);
    int fd = tree_open(m->tree, entry->node, O_PATH);
    bool is_same = fd >= 0 && readlinkat(fd, "", target, sizeof target - 1) > 0 &&
                   !strcmp(target, entry->text);

    if (fd >= 0) close(fd);
    return is_same;
}

/* Frees the names that entries no longer have, so that others can take them. */
static enum err mirror_detach(struct mirror *m, struct why *why)
{
    struct entry *entry;
    struct stat info;

    STAILQ_FOREACH(entry, &m->entries->pending, pending)
    {
        if (entry->number == ENTRY_ROOT || !mirror_check(m, entry, &info)) continue;
        if (!mirror_has_type(m, entry)
                ? mirror_release(m, entry, why)
                : !mirror_is_in_place(m, entry) && disk_stage(m, entry, why))
            return why->code;
    }
    return ERR_OK;
}

/* Asks for the rows that a file lacks. It stays pending. */
static enum err mirror_request_blocks(struct mirror *m, struct entry *entry,
                                      struct why *why)
{
    struct mirror_request *request = &m->request;
    bool has_base = m->is_cold && entry->node && entry->held_version < m->version;

    if (entry->is_refetched) return mirror_corrupt(m, entry, why);
    if (has_base && entry->held_version < request->blocks_after)
        request->blocks_after = entry->held_version;
    if (!has_base) {
        size_t len = strlen(request->wanted);

        entry->is_refetched = true;
        entry->held_version = 0;
        m->total_bytes += entry->data.size;
        if (request->n_wanted++ >= MIRROR_WANTED_MAX)
            request->blocks_after = 0;
        else
            snprintf(request->wanted + len, sizeof request->wanted - len,
                     len ? "%u," : ",%u,", entry->number);
    }
    if (entry->held_version < request->cursor) request->cursor = entry->held_version;
    return has_base ? ERR_OK : mirror_release(m, entry, why);
}

/* Sets *out if the entry's file now has its content and its size. */
static enum err mirror_complete_file(struct mirror *m, struct entry *entry, bool *out,
                                     struct why *why)
{
    const struct content *wanted = &entry->data.content, *content = &entry->map.content;
    struct stat info;

    *out = false;
    if (!entry->node && wanted->pages == 0 && disk_stage(m, entry, why)) return why->code;
    if (!mirror_check(m, entry, &info)) return ERR_OK;
    /* Rows of blocks beyond its end are deleted later. A base keeps them for now. */
    if (!m->is_cold && content->pages > wanted->pages &&
        page_map_resize(&entry->map, content->page_size, wanted->pages, why))
        return why->code;
    if (!page_content_equal(content, wanted)) return ERR_OK;
    bool has_size = (uint64_t)info.st_size == entry->data.size;

    if (info.st_nlink > 1 && !(has_size && disk_has_attributes(m, entry, &info)))
        return mirror_release(m, entry, why);
    if (!has_size) {
        if (mirror_open(m, entry, why)) return why->code;
        bool failed = ftruncate(m->open_fd, (off_t)entry->data.size);

        if (failed) disk_failed(m, entry->node, "resize", why);
        mirror_pause(m);
        if (failed) return why->code;
    }
    *out = page_content_equal(content, wanted);
    return ERR_OK;
}

static enum err mirror_skip(struct mirror *m, struct entry *entry, struct why *why)
{
    entry->is_skipped = m->has_skipped = true;
    entry->is_refetched = false;
    return mirror_release(m, entry, why);
}

/* Lets the entry take over what has its name, or else frees that name. */
static enum err mirror_claim_name(struct mirror *m, struct entry *entry,
                                  struct tree_node *directory, struct why *why)
{
    struct tree_node *occupant = tree_find(m->tree, directory, entry->name);

    if (!occupant || !occupant->type || occupant == entry->node) return ERR_OK;
    if (!occupant->entry)
        return stray_judge(m, occupant, entry->node ? NULL : entry, why);
    if (occupant->entry->parent == entry->parent &&
        !strcmp(occupant->entry->name, entry->name))
        return mirror_corrupt(m, entry, why);
    entry_mark_pending(m->entries, occupant->entry);
    return disk_stage(m, occupant->entry, why);
}

static enum err mirror_place_in(struct mirror *m, struct entry *entry,
                                struct tree_node *directory, bool *is_done,
                                struct why *why)
{
    bool waits = entry->data.type == ENTRY_DATABASE && !m->is_promoting;

    *is_done = true;
    if (!(waits && entry->node) && mirror_claim_name(m, entry, directory, why))
        return why->code;
    if (entry_is_file(entry) && mirror_complete_file(m, entry, is_done, why))
        return why->code;
    if (!*is_done) return ERR_OK;
    if ((!entry->node &&
         disk_create(m, directory, entry->name, entry, entry->data.type, why)) ||
        disk_set_attributes(m, entry, why))
        return why->code;
    if (waits) return disk_stage(m, entry, why);
    return mirror_is_in_place(m, entry)
               ? ERR_OK
               : disk_move(m, entry->node, directory, entry->name, why);
}

static enum err mirror_place(struct mirror *m, struct entry *entry, bool *is_done,
                             struct why *why)
{
    struct entry *parent = entry_find(m->entries, entry->parent);
    char path[PATH_MAX];
    enum err e = ERR_OK;

    *is_done = true;
    entry->is_skipped = false;
    if (entry->number == ENTRY_ROOT) {
        if (!entry->data.type) return mirror_corrupt(m, NULL, why);
        entry_bind(entry, m->tree->root);
        return disk_set_attributes(m, entry, why);
    }
    if (!entry->data.type) return ERR_OK;
    if (!parent || parent->data.type != ENTRY_DIRECTORY || entry->is_being_placed)
        return mirror_corrupt(m, NULL, why);
    entry->is_being_placed = true;
    if (!mirror_is_in_place(m, parent)) e = mirror_place(m, parent, is_done, why);
    entry->is_being_placed = false;
    if (e) return e;
    if (parent->is_skipped || ((m->tree->n_excludes || parent->number == ENTRY_ROOT) &&
                               entry_path(m->entries, entry, path) &&
                               tree_excludes(m->tree, path, entry_is_file(entry))))
        return mirror_skip(m, entry, why);
    return mirror_place_in(m, entry, parent->node, is_done, why);
}

/* Entries that are not complete stay pending. The last pass requests their blocks. */
static enum err mirror_place_pending(struct mirror *m, bool is_last, struct why *why)
{
    struct entry_list list = STAILQ_HEAD_INITIALIZER(list);
    enum err e = ERR_OK;

    STAILQ_CONCAT(&list, &m->entries->pending);
    for (struct entry *entry; (entry = STAILQ_FIRST(&list));) {
        bool is_done = false;

        if (!e) e = mirror_place(m, entry, &is_done, why);
        if (!e && !is_done && is_last) e = mirror_request_blocks(m, entry, why);
        entry_pop_pending(&list);
        if (e || !is_done) {
            entry_mark_pending(m->entries, entry);
            continue;
        }
        entry->held_version = m->version;
        entry->is_refetched = false;
        if (entry->node && !m->is_cold) history_record(m->history, entry);
    }
    return e;
}

/* A moved directory may bring excluded entries back, and promotion concerns all databases. */
static void mirror_add_pending(struct mirror *m)
{
    bool has_directory = false;
    struct entry *entry;

    STAILQ_FOREACH(entry, &m->entries->pending, pending)
    has_directory |= m->has_skipped && entry->data.type == ENTRY_DIRECTORY;
    for (entry = NULL;
         (has_directory || m->is_promoting) && (entry = entry_next(m->entries, entry));)
        if (entry->is_skipped || (m->is_promoting && entry->data.type == ENTRY_DATABASE))
            entry_mark_pending(m->entries, entry);
}

static enum err mirror_end_promotion(struct mirror *m, struct why *why)
{
    struct tree_node *staging = tree_find(m->tree, m->tree->root, TREE_STAGING);

    if (staging && staging->type && stray_judge(m, staging, NULL, why)) return why->code;
    for (struct entry *entry = NULL; (entry = entry_next(m->entries, entry));)
        if (entry->node && entry->data.type == ENTRY_DIRECTORY &&
            !(entry->mode & S_IWUSR) && disk_set_attributes(m, entry, why))
            return why->code;
    return mirror_examine(m, true, why);
}

static enum err mirror_reconcile(struct mirror *m, struct why *why)
{
    mirror_add_pending(m);
    /* Strays are judged between the passes, and may supply what an entry lacks. */
    if (mirror_examine(m, false, why) || mirror_detach(m, why) ||
        mirror_place_pending(m, false, why) || mirror_examine(m, true, why) ||
        mirror_detach(m, why))
        return why->code;
    m->request = (struct mirror_request){m->version, m->version, .n_wanted = 0};
    m->done_bytes = m->total_bytes = 0;
    enum err e = mirror_place_pending(m, true, why);

    if (m->is_cold) history_rewrite(m->history, m->entries);
    m->is_cold = false;
    if (e) return e;
    m->is_current = STAILQ_EMPTY(&m->entries->pending);
    return m->is_current && m->is_promoting ? mirror_end_promotion(m, why) : ERR_OK;
}

static int mirror_open_current(void *context, const char *relative)
{
    const struct mirror *m = context;
    char path[PATH_MAX];

    for (const struct entry *entry = NULL; (entry = entry_next(m->entries, entry));)
        if (entry_is_file(entry) && entry->node &&
            !strcmp(entry->name, basename(relative)) &&
            entry_path(m->entries, entry, path) && !strcmp(path, relative))
            return tree_open(m->tree, entry->node, O_RDONLY);
    return -1;
}

void mirror_fini(struct mirror *m)
{
    mirror_pause(m);
    aside_compare(&m->aside, NULL, NULL);
}

enum err mirror_settle(struct mirror *m, int64_t version, struct why *why)
{
    m->version = version;
    m->is_current = false;
    enum err e = mirror_reconcile(m, why);

    aside_end(&m->aside);
    m->progress = (struct progress){0};
    m->is_current = !e && m->is_current && STAILQ_EMPTY(&m->entries->pending);
    if (m->is_current) aside_compare(&m->aside, mirror_open_current, m);
    return e == ERR_CANCELLED ? ERR_OK : e;
}
