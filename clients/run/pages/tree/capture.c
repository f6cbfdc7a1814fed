/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/capture.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "clients/run/common/array.h"
#include "clients/run/pages/commit/rules.h"
#include "clients/run/pages/tree/databases.h"
#include "core/base/clock.h"

/* The pause after a file was read completely. It keeps hashing at a few percent of a CPU. */
enum { PAUSE_BYTES_PER_MS = 50000, APPEND_PAUSE_FACTOR = 10, READ_ATTEMPTS = 3 };

struct capture_reading {
    struct barrier *b;
    struct entry *entry;
    uint32_t witness; /* a block that appending cannot change */
    bool has_witness_changed;
};

void capture_note(struct barrier_changes *changes, struct entry *entry,
                  struct entry_data data)
{
    tree_check_memory(array_reserve(&changes->list, &changes->capacity, changes->n + 1,
                                    sizeof *changes->list));
    changes->list[changes->n++] = (struct barrier_change){entry, data};
}

void capture_set_data(struct barrier *b, struct entry *entry, struct entry_data data)
{
    capture_note(&b->undo, entry, entry->data);
    entry_set_data(b->entries, entry, data);
    entry_mark_pending(b->entries, entry);
}

void capture_remove(struct barrier *b, struct tree_node *top)
{
    databases_release_all(b, top);
    for (struct tree_node *node = top; node; node = tree_next(top, node)) {
        struct entry *entry = node->entry;

        if (!entry) continue;
        entry_unbind(entry);
        entry_set_data(b->entries, entry, (struct entry_data){ENTRY_NONE});
        entry_mark_pending(b->entries, entry);
    }
}

static enum entry_type capture_type(const struct tree_node *node)
{
    return S_ISDIR(node->type)   ? ENTRY_DIRECTORY
           : S_ISLNK(node->type) ? ENTRY_LINK
                                 : ENTRY_FILE;
}

static bool capture_has_type(const struct tree_node *node)
{
    return capture_type(node) ==
           (entry_is_file(node->entry) ? ENTRY_FILE : node->entry->data.type);
}

struct entry *capture_name(struct barrier *b, struct tree_node *node)
{
    struct tree_node *parent = node->parent;

    if (node->entry && node->type && !capture_has_type(node)) capture_remove(b, node);
    if (!node->entry) {
        uint32_t number = !parent         ? ENTRY_ROOT
                          : b->n_free > 0 ? b->free_numbers[--b->n_free]
                                          : ++b->last_number;
        struct entry *entry = entry_add(b->entries, number);

        entry_bind(entry, node);
        entry_set_data(b->entries, entry,
                       (struct entry_data){.type = capture_type(node)});
        entry_set_text(&entry->text, NULL);
        entry->mode = 0700;
        entry->user = geteuid();
        entry->group = getegid();
    }
    if (parent && (!parent->entry || parent->entry->data.type != ENTRY_DIRECTORY))
        capture_name(b, parent);
    node->entry->parent = parent ? parent->entry->number : 0;
    entry_set_text(&node->entry->name, tree_name(node));
    entry_mark_pending(b->entries, node->entry);
    return node->entry;
}

enum err capture_add_block(struct barrier *b, struct entry *entry,
                           const struct page_view *view, uint32_t block,
                           const uint8_t *data, struct why *why)
{
    uint8_t bytes[ENTRY_BLOCK_BYTES_MAX];
    char path[PATH_MAX];

    b->done_bytes += page_view_bytes(view, block);
    if (clock_coarse_ms() >= b->progress.next_ms)
        report_progress(&b->progress,
                        b->is_importing ? "importing" : "warning: commits wait for",
                        tree_absolute(b->tree, entry->node, path), b->done_bytes,
                        b->total_bytes > b->done_bytes ? b->total_bytes : b->done_bytes);
    if (!data) return ERR_OK;
    if (block > entry->extent) entry->extent = block;
    b->has_rows = true;
    return b->next.add_row(b->next.context, b->row, entry_row(entry->number, block),
                           bytes, entry_encode_block(data, view->page_size, bytes), why);
}

static enum err capture_on_block(void *context, const struct page_view *view,
                                 uint32_t block, const uint8_t *data, struct why *why)
{
    struct capture_reading *reading = context;

    reading->has_witness_changed |= data && block == reading->witness;
    return capture_add_block(reading->b, reading->entry, view, block, data, why);
}

/* With `from_end`, it starts at the last whole block that is stored. It clears that flag if
 * it had to read everything. */
static enum err capture_compare(struct barrier *b, struct entry *entry,
                                const struct page_view *view, bool *from_end,
                                struct why *why)
{
    struct page_map *map = &entry->map;
    struct capture_reading reading = {b, .entry = entry};

    if (*from_end) {
        reading.witness = (uint32_t)(entry->data.size / view->page_size);
        page_map_touch(map, reading.witness);
        page_map_touch(map, reading.witness + 1);
        if (page_map_compare(map, view, capture_on_block, &reading, why))
            return why->code;
        page_map_accept(map);
        if (!reading.has_witness_changed || !rules_hold("append-witness")) return ERR_OK;
    }
    *from_end = false;
    page_map_touch_all(map);
    if (page_map_compare(map, view, capture_on_block, &reading, why)) return why->code;
    page_map_accept(map);
    return ERR_OK;
}

static bool capture_may_read_end(const struct tree_node *node, const struct stat *info,
                                 bool is_open)
{
    const struct entry *entry = node->entry;
    const struct tree_usage *usage = &node->usage;

    return (usage->only_appends ? clock_real_ms() < usage->full_read_at_ms
                                : is_open && usage->is_catching_up) &&
           entry->data.type == ENTRY_FILE && entry->seen.inode == info->st_ino &&
           entry->data.size >= ENTRY_BLOCK_BYTES &&
           entry->data.size <= (uint64_t)info->st_size &&
           page_content_equal(&entry->map.content, &entry->data.content);
}

static enum err capture_read(struct barrier *b, struct tree_node *node, int fd,
                             const struct stat *info, bool is_open, struct why *why)
{
    struct entry *entry = node->entry;
    struct tree_usage *usage = &node->usage;
    uint64_t bytes = (uint64_t)info->st_size;
    uint32_t page_size = databases_page_size(entry, fd, bytes);
    uint32_t block = page_size ? page_size : ENTRY_BLOCK_BYTES;
    bool from_end = !page_size && capture_may_read_end(node, info, is_open);

    usage->is_catching_up =
        is_open && !page_size && bytes > entry->data.size + CAPTURE_STEP_BYTES;
    if (usage->is_catching_up) bytes = entry->data.size + CAPTURE_STEP_BYTES;
    if (bytes / block >= UINT32_MAX - 1) return why_set(why, ERR_IO, "it is too large");
    struct page_view view = {block, (uint32_t)((bytes + block - 1) / block), fd,
                             .end = bytes};

    capture_note(&b->undo, entry, entry->data);
    if (capture_compare(b, entry, &view, &from_end, why)) return why->code;
    entry->seen = tree_stamp(info);
    entry->seen.size = bytes;
    entry_set_data(b->entries, entry,
                   (struct entry_data){page_size ? ENTRY_DATABASE : ENTRY_FILE,
                                       entry->map.content, bytes, entry->seen.mtime_ns});
    usage->is_unverified = from_end;
    usage->read_at_ms = usage->is_catching_up ? clock_real_ms() : 0;
    if (!from_end)
        usage->full_read_at_ms =
            clock_real_ms() +
            bytes / PAUSE_BYTES_PER_MS * (usage->only_appends ? APPEND_PAUSE_FACTOR : 1);
    return ERR_OK;
}

static void capture_check_attributes(struct barrier *b, const struct tree_node *node,
                                     int fd)
{
    char names[1024], path[PATH_MAX];
    ssize_t len = b->has_warned_of_attributes ? 0 : flistxattr(fd, names, sizeof names);

    for (const char *name = names; len > 0 && name < names + len;
         name += strlen(name) + 1) {
        if (!strncmp(name, "security.", 9) && strcmp(name, "security.capability") != 0)
            continue;
        report(
            "warning: extended attributes and ACLs are not replicated, such as %s of %s",
            name, tree_absolute(b->tree, node, path));
        b->has_warned_of_attributes = true;
        return;
    }
}

/* Reads again if the file has changed meanwhile, other than by growing. */
static enum err capture_read_stable(struct barrier *b, struct tree_node *node, int fd,
                                    bool is_open, struct why *why)
{
    struct stat before, after;

    for (int attempt = 0; attempt < READ_ATTEMPTS; attempt++) {
        if (fstat(fd, &before)) return why_errno(why, "cannot read its size");
        if (capture_read(b, node, fd, &before, is_open, why)) return why->code;
        if (fstat(fd, &after) || tree_has_stamp(&after, tree_stamp(&before))) break;
        if (node->entry->data.type == ENTRY_DATABASE && node != b->adopted) {
            if (databases_adopt_in_use(b, node, why)) return why->code;
            return why_set(why, ERR_CANCELLED, "it changed while it was read");
        }
        if (after.st_size > before.st_size) break;
    }
    return ERR_OK;
}

static enum err capture_failed(struct barrier *b, struct tree_node *node, struct why *why)
{
    char path[PATH_MAX];

    /* The events that explain it are still to come. */
    if (errno == ESTALE) {
        tree_mark_stale(b->tree, node);
        return ERR_OK;
    }
    return why_set(why, ERR_IO, "cannot read %s: %s; make it readable, or use --exclude",
                   tree_absolute(b->tree, node, path), strerror(errno));
}

/* A database and its logs are only useful as they were at one moment. */
static void capture_follow_logs(struct barrier *b, const struct tree_node *node)
{
    for (enum file_kind kind = FILE_WAL; kind < FILE_KINDS; kind++) {
        struct tree_node *log = databases_log(b->tree, node, kind);

        if (log && log->queue == QUEUE_WRITTEN) tree_enqueue(b->tree, log, QUEUE_DUE);
        if (log && log->queue == QUEUE_HELD && log->entry)
            capture_set_data(b, log->entry, (struct entry_data){ENTRY_NONE});
    }
}

static bool capture_needs_reading(const struct tree_node *node, const struct stat *info)
{
    const struct entry *entry = node->entry;

    /* A write through a mapping raises no event, but the end of the mapping does. */
    return !entry || !entry_is_file(entry) || node->is_written ||
           !tree_has_stamp(info, entry->seen) ||
           (node->was_closed && entry->data.type != ENTRY_DATABASE) ||
           (node->usage.is_unverified && !node->usage.only_appends);
}

static enum err capture_file(struct barrier *b, struct tree_node *node,
                             const struct stat *info, bool is_open, struct why *why)
{
    uint64_t stored = node->entry ? node->entry->data.size : 0;
    char path[PATH_MAX];

    if (!is_open && !capture_needs_reading(node, info)) return ERR_OK;
    /* The check of the limit then decides. */
    if (is_open && (uint64_t)info->st_size > stored &&
        b->entries->file_bytes + (uint64_t)info->st_size - stored >
            b->options.max_bytes) {
        barrier_include(b, node);
        return ERR_OK;
    }
    int fd = tree_open(b->tree, node, O_RDONLY);

    /* An empty file needs no permission. tar creates some with mode 0, in place of links. */
    if (fd < 0 && errno == EACCES && info->st_size == 0)
        fd = tree_open(b->tree, node, O_PATH);
    if (fd < 0) return capture_failed(b, node, why);
    enum err e = databases_check_use(b, node, fd, why);

    if (!e && !databases_wake(b, node)) {
        if (!node->entry) capture_check_attributes(b, node, fd);
        capture_name(b, node);
        node->is_written = node->was_closed = false;
        if ((e = capture_read_stable(b, node, fd, is_open, why)) == ERR_IO)
            err_wrap(why, e, "%s", tree_absolute(b->tree, node, path));
        if (node->entry->data.type == ENTRY_DATABASE) capture_follow_logs(b, node);
    }
    close(fd);
    return e;
}

static bool capture_leads_out(const struct barrier *b, const struct tree_node *node,
                              const char *target)
{
    size_t len = strlen(b->tree->path);

    if (*target == '/')
        return strncmp(target, b->tree->path, len) != 0 || !strchr("/", target[len]);
    for (node = node->parent; node && !strncmp(target, "..", 2) && strchr("/", target[2]);
         node = node->parent)
        target += 2 + strspn(target + 2, "/");
    return !node;
}

static enum err capture_link(struct barrier *b, struct tree_node *node, struct why *why)
{
    char target[PATH_MAX], path[PATH_MAX];
    int fd = tree_open(b->tree, node, O_PATH);
    ssize_t len = fd < 0 ? -1 : readlinkat(fd, "", target, sizeof target - 1);

    if (fd >= 0) close(fd);
    if (len <= 0) return capture_failed(b, node, why);
    target[len] = 0;
    struct entry *entry = capture_name(b, node);

    if ((!entry->text || strcmp(entry->text, target) != 0) &&
        capture_leads_out(b, node, target))
        report("warning: the link %s leads out of the directory; its target %s is not "
               "replicated",
               tree_absolute(b->tree, node, path), target);
    entry_set_text(&entry->text, target);
    return ERR_OK;
}

bool capture_ignores(const struct barrier *b, const struct tree_node *node)
{
    if (node->is_excluded || node->is_mount ||
        !(S_ISREG(node->type) || S_ISDIR(node->type) || S_ISLNK(node->type)))
        return true;
    while (node->parent && node->parent->parent) node = node->parent;
    return tree_is_staging(b->tree, node);
}

static void capture_ignore(struct barrier *b, struct tree_node *node)
{
    char path[PATH_MAX];

    capture_remove(b, node);
    if (node->is_excluded || node->is_reported) return;
    node->is_reported = true;
    report("warning: %s is not replicated, because it is %s",
           tree_absolute(b->tree, node, path),
           node->is_mount                               ? "a mount point"
           : S_ISSOCK(node->type)                       ? "a socket"
           : S_ISFIFO(node->type)                       ? "a FIFO"
           : S_ISCHR(node->type) || S_ISBLK(node->type) ? "a device"
                                                        : "reserved for a standby");
}

/* `rm -rf` from outside is a mistake more often than not, and must not reach the cluster. */
static enum err capture_check_removal(struct barrier *b, struct tree_node *top,
                                      struct why *why)
{
    bool has_entries = false, is_back = top->type;
    char path[PATH_MAX];

    for (struct tree_node *node = top; node; node = tree_next(top, node)) {
        if (!node->entry || !node->was_removed_outside) continue;
        if (node->entry->data.type == ENTRY_DATABASE)
            return why_set(why, ERR_STALE, "a process outside rqlite-run has removed %s",
                           tree_absolute(b->tree, node, path));
        has_entries = true;
    }
    if (is_back || !has_entries) {
        top->was_removed_outside = false;
    } else {
        tree_enqueue(b->tree, top, QUEUE_HELD);
        b->removals_until_ms = clock_real_ms() + b->options.lease_ms;
    }
    return ERR_OK;
}

static enum err capture_present(struct barrier *b, struct tree_node *node, bool is_open,
                                struct why *why)
{
    struct stat info;

    if (databases_on_change(b, node, why)) return why->code;
    /* Whatever else fails, no two entries may have one name. */
    if (node->entry && !capture_has_type(node)) capture_remove(b, node);
    if (node->entry) capture_name(b, node);
    bool is_tracked = databases_wake(b, node);

    if (is_tracked && !node->entry) return ERR_OK;
    if (!tree_stat(b->tree, node, &info)) return capture_failed(b, node, why);
    if (node->was_closed) node->usage.may_be_mapped = false;
    if (S_ISDIR(node->type)) capture_name(b, node);
    if (S_ISLNK(node->type) && capture_link(b, node, why)) return why->code;
    if (S_ISREG(node->type) && !is_tracked && capture_file(b, node, &info, is_open, why))
        return why->code;
    if (!node->entry) return ERR_OK;
    if (!node->parent) entry_set_text(&node->entry->text, b->options.settings);
    node->entry->mode = info.st_mode & (S_ISDIR(node->type) ? 07777 : 01777);
    node->entry->user = info.st_uid;
    node->entry->group = info.st_gid;
    if (!node->queue && (node->usage.is_unverified || node->usage.is_catching_up ||
                         node->usage.may_be_mapped))
        tree_enqueue(b->tree, node, QUEUE_WRITTEN);
    return ERR_OK;
}

enum err capture_node(struct barrier *b, struct tree_node *node, bool is_open,
                      struct why *why)
{
    enum err e = ERR_OK;

    if (!(S_ISDIR(node->type) && !capture_ignores(b, node)))
        e = databases_check_commit(b, node, why);
    if (!e && node->was_removed_outside && rules_hold("outside-removal"))
        e = capture_check_removal(b, node, why);
    if (!e && node->queue == QUEUE_HELD) return ERR_OK;
    if (!e && !node->type) {
        capture_remove(b, node);
        if (!node->is_stale) tree_discard(b->tree, node);
    } else if (!e && capture_ignores(b, node)) {
        capture_ignore(b, node);
    } else if (!e) {
        e = capture_present(b, node, is_open, why);
    }
    if (e) barrier_include(b, node);
    return e;
}
