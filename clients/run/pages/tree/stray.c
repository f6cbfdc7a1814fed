/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/stray.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "clients/run/pages/commit/rules.h"
#include "clients/run/pages/tree/databases.h"
#include "clients/run/pages/tree/disk.h"
#include "clients/run/pages/tree/watch.h"

static const char UNKNOWN[] = "the cluster does not know its content";
static const char UNREPLICATED[] =
    "the cluster does not know its content: this host wrote it after its last "
    "replication, as before a crash";
/* A rollback does not restore free pages, and only the checksum of the whole file is recorded. */
static const char ROLLED_BACK[] =
    "it differs from the cluster's copy after the rollback of an interrupted "
    "transaction, perhaps only in unused pages";

/* What a file or link holds, and what is known about that. */
struct stray_content {
    struct stat info;
    struct page_map map;
    bool is_preferred;
    const struct history_record *record;
};

static enum err stray_on_block(void *context, const struct page_view *view,
                               uint32_t block, const uint8_t *data, struct why *why)
{
    struct mirror *m = context;

    (void)data, (void)why;
    m->done_bytes += page_view_bytes(view, block);
    report_progress(&m->progress, "checking", m->tree->path, m->done_bytes,
                    m->total_bytes > m->done_bytes ? m->total_bytes : m->done_bytes);
    return ERR_OK;
}

static bool stray_look_up(const struct mirror *m, struct page_hash key,
                          const struct entry *preferred, struct stray_content *out)
{
    struct page_hash wanted =
        preferred ? entry_key(preferred) : (struct page_hash){{0, 0}};

    out->is_preferred = !memcmp(&key, &wanted, sizeof key);
    out->record = history_find(m->history, key);
    return out->is_preferred || out->record;
}

static enum err stray_read_file(struct mirror *m, int fd, const struct entry *preferred,
                                struct stray_content *out, struct why *why)
{
    uint64_t bytes = (uint64_t)out->info.st_size;
    uint32_t page_size = databases_page_size(preferred, fd, bytes);
    uint32_t block = page_size ? page_size : ENTRY_BLOCK_BYTES;
    struct page_view view = {block, (uint32_t)((bytes + block - 1) / block), fd,
                             .end = bytes};
    struct db_size size = format_db_size(format_reader(&fd), bytes, 0);

    if (page_map_compare(&out->map, &view, stray_on_block, m, why)) return why->code;
    page_map_accept(&out->map);
    if (stray_look_up(m, entry_key_of_file(&out->map.content, bytes), preferred, out) ||
        !size.has_count || size.pages >= view.pages)
        return ERR_OK;
    /* A commit has only the pages that the header counts. */
    if (page_map_resize(&out->map, block, size.pages, why)) return why->code;
    stray_look_up(m, entry_key_of_file(&out->map.content, (uint64_t)size.pages * block),
                  preferred, out);
    return ERR_OK;
}

/* The caller clears out->map. */
static enum err stray_read(struct mirror *m, const struct tree_node *node,
                           const struct entry *preferred, struct stray_content *out,
                           struct why *why)
{
    char target[PATH_MAX] = "";
    int fd = tree_open(m->tree, node, S_ISLNK(node->type) ? O_PATH : O_RDONLY);
    enum err e = ERR_OK;

    *out = (struct stray_content){.record = NULL};
    /* What cannot be read is unknown. */
    if (fd < 0) return errno == EACCES ? ERR_OK : disk_failed(m, node, "read", why);
    if (fstat(fd, &out->info))
        e = disk_failed(m, node, "read", why);
    else if (S_ISREG(node->type))
        e = stray_read_file(m, fd, preferred, out, why);
    else if (readlinkat(fd, "", target, sizeof target - 1) > 0)
        stray_look_up(m, entry_key_of_link(target), preferred, out);
    close(fd);
    return e;
}

static enum err stray_is_known(struct mirror *m, const struct tree_node *node,
                               const struct entry *preferred, bool *out, struct why *why)
{
    struct stray_content content;
    enum err e = stray_read(m, node, preferred, &content, why);

    page_map_clear(&content.map);
    *out = content.record;
    return e;
}

bool stray_is_left_alone(const struct tree_node *node)
{
    return node->is_excluded || node->is_mount ||
           !(S_ISREG(node->type) || S_ISDIR(node->type) || S_ISLNK(node->type));
}

static void stray_bind(struct mirror *m, struct tree_node *node, struct entry *entry,
                       struct stray_content *content, int64_t version)
{
    page_map_clear(&entry->map);
    entry->map = content->map;
    content->map = (struct page_map){0};
    entry->seen = tree_stamp(&content->info);
    entry->held_version = version;
    entry_bind(entry, node);
    entry_mark_pending(m->entries, entry);
}

/* The file has every row of an entry up to a version, and perhaps some later ones. */
static enum err stray_reuse(struct mirror *m, struct tree_node *node,
                            const struct history_record *record,
                            struct stray_content *content, struct why *why)
{
    struct entry *entry = record ? entry_find(m->entries, record->number) : NULL;

    if (!entry || !entry_is_file(entry) || entry->node || entry->is_skipped ||
        !record->version || !S_ISREG(node->type) || content->info.st_nlink != 1)
        return disk_remove(m, node, why);
    stray_bind(m, node, entry, content, record->version);
    return disk_stage(m, entry, why);
}

static enum err stray_set_aside(struct mirror *m, struct tree_node *node, struct why *why)
{
    const bool was_written = m->is_cold && m->history->token && S_ISREG(node->type);
    char relative[PATH_MAX];

    if (node->stray == STRAY_ROLLED_BACK)
        return disk_set_aside(m, node, ROLLED_BACK, why);
    tree_relative(node, relative);
    if (disk_set_aside(m, node, was_written ? UNREPLICATED : UNKNOWN, why))
        return why->code;
    if (was_written) aside_compare_later(&m->aside, relative);
    return ERR_OK;
}

static enum err stray_judge_file(struct mirror *m, struct tree_node *node,
                                 struct entry *preferred, struct why *why)
{
    uint32_t staged = disk_staged_number(m, node);
    struct stray_content content;

    if (!preferred && staged) preferred = entry_find(m->entries, staged);
    if (preferred &&
        (preferred->node || (S_ISLNK(node->type) ? preferred->data.type != ENTRY_LINK
                                                 : !entry_is_file(preferred))))
        preferred = NULL;
    enum err e = stray_read(m, node, preferred, &content, why);

    if (!e && preferred && content.is_preferred)
        stray_bind(m, node, preferred, &content, m->version);
    else if (!e && (content.record || !rules_hold("set-aside")))
        e = stray_reuse(m, node, content.record, &content, why);
    /* A launcher that was stopped leaves staged files between two contents. */
    else if (!e && staged && m->is_cold && m->history->token)
        e = stray_reuse(m, node, history_find_number(m->history, staged), &content, why);
    else if (!e)
        e = stray_set_aside(m, node, why);
    page_map_clear(&content.map);
    return e;
}

static enum err stray_judge_directory(struct mirror *m, struct tree_node *node,
                                      struct why *why)
{
    struct tree_node *next = LIST_FIRST(&node->children);

    disk_allow(m, node, S_IRWXU);
    for (struct tree_node *child; (child = next);) {
        next = LIST_NEXT(child, sibling);
        if (child->type && !child->entry && !stray_is_left_alone(child) &&
            stray_judge(m, child, NULL, why))
            return why->code;
    }
    enum err e = disk_remove(m, node, why);

    return e == ERR_EXISTS
               ? disk_set_aside(m, node, "the cluster has no such directory", why)
               : e;
}

enum err stray_judge(struct mirror *m, struct tree_node *node, struct entry *preferred,
                     struct why *why)
{
    char path[PATH_MAX];

    if (node->is_mount)
        return why_set(
            why, ERR_EXISTS,
            "%s is a mount point here, but replicated from another host; mount it "
            "on all hosts, or use --exclude",
            tree_absolute(m->tree, node, path));
    if (stray_is_left_alone(node))
        return disk_set_aside(m, node, "the cluster has a file of its name", why);
    if (!S_ISDIR(node->type)) return stray_judge_file(m, node, preferred, why);
    if (!preferred || preferred->data.type != ENTRY_DIRECTORY)
        return stray_judge_directory(m, node, why);
    entry_bind(preferred, node);
    return ERR_OK;
}

static bool stray_is_candidate(const struct tree_node *node)
{
    return S_ISREG(node->type) && !stray_is_left_alone(node);
}

/* Files of other programs may have the names of logs. */
static bool stray_is_sqlites(const struct mirror *m, const struct tree_node *node,
                             enum file_kind kind)
{
    uint8_t header[WAL_HEADER_BYTES];
    struct journal_header journal;
    int fd = tree_open(m->tree, node, O_RDONLY);
    struct file_reader reader = format_reader(&fd);
    bool is_sqlites =
        kind == FILE_DB ? format_db_size(reader, 0, 0).has_header
        : kind == FILE_WAL
            ? reader.read(&fd, header, sizeof header, 0) && format_wal_page_size(header)
            : kind == FILE_JOURNAL && format_journal_header(reader, &journal);

    if (fd >= 0) close(fd);
    return is_sqlites;
}

/* Logs that the cluster has as plain files stay. Others are the program's, and are merged. */
static enum err stray_needs_recovery(struct mirror *m, const struct tree_node *node,
                                     bool *out, struct why *why)
{
    bool has_unknown = false, is_database = false;

    *out = false;
    for (enum file_kind kind = FILE_WAL; kind < FILE_KINDS; kind++) {
        const struct tree_node *log = databases_log(m->tree, node, kind);
        bool is_known;

        if (!log || !S_ISREG(log->type)) continue;
        if (stray_is_known(m, log, NULL, &is_known, why)) return why->code;
        bool holds_pages = stray_is_sqlites(m, log, kind);
        struct tree_node *index = databases_log(m->tree, node, FILE_SHM);

        /* SQLite builds that file from the WAL. */
        if (is_known && holds_pages)
            return index && S_ISREG(index->type) ? disk_remove(m, index, why) : ERR_OK;
        has_unknown |= !is_known;
        is_database |= holds_pages;
    }
    *out = has_unknown && (is_database || stray_is_sqlites(m, node, FILE_DB));
    return ERR_OK;
}

static enum err stray_recover_database(struct mirror *m, struct tree_node *node,
                                       stray_recover recover, struct why *why)
{
    char path[PATH_MAX];
    struct why cause;
    bool needs_recovery;

    if (stray_needs_recovery(m, node, &needs_recovery, why)) return why->code;
    const struct tree_node *journal = databases_log(m->tree, node, FILE_JOURNAL);

    if (needs_recovery && journal && S_ISREG(journal->type) &&
        stray_is_sqlites(m, journal, FILE_JOURNAL))
        node->stray = STRAY_ROLLED_BACK;
    if (!needs_recovery || !recover(tree_absolute(m->tree, node, path), &cause))
        return watch_drain(m->tree, why);
    /* The database may have a known content, but its log is useless without it. */
    for (enum file_kind kind = FILE_KINDS; kind-- > FILE_DB;) {
        struct tree_node *file = databases_log(m->tree, node, kind);

        if (file && file->type && disk_set_aside(m, file, cause.text, why))
            return why->code;
    }
    return ERR_OK;
}

/* The program may have left directories that their owner cannot list. Placing their entries
 * restores the modes. */
static enum err stray_scan(struct mirror *m, struct why *why)
{
    while (watch_drain(m->tree, why)) {
        bool has_changed = false;

        for (const struct tree_node *node = TAILQ_FIRST(&m->tree->stale);
             node && m->history->token; node = TAILQ_NEXT(node, stale))
            has_changed |= (node->parent && disk_allow(m, node->parent, S_IRWXU)) ||
                           (S_ISDIR(node->type) && disk_allow(m, node, S_IRWXU));
        if (!has_changed) return why->code;
    }
    return ERR_OK;
}

static bool stray_has_log(const struct mirror *m, const struct tree_node *node)
{
    for (enum file_kind kind = FILE_WAL; kind < FILE_KINDS; kind++)
        if (databases_log(m->tree, node, kind)) return true;
    return false;
}

/* Recovery removes files, also from a directory that the program has made read-only. */
static enum err stray_recover_in_place(struct mirror *m, struct tree_node *node,
                                       stray_recover recover, struct why *why)
{
    const int directory = tree_open(m->tree, node->parent, O_RDONLY);
    struct stat info;
    const bool was_closed = directory >= 0 && !fstat(directory, &info) &&
                            disk_allow(m, node->parent, S_IRWXU);
    const enum err e = stray_recover_database(m, node, recover, why);

    if (was_closed) (void)fchmod(directory, info.st_mode & 07777);
    if (directory >= 0) close(directory);
    return e;
}

enum err stray_survey(struct mirror *m, int64_t version, stray_recover recover,
                      struct why *why)
{
    struct tree_node *root = m->tree->root;

    history_index(m->history, m->entries, version);
    for (const struct entry *entry = NULL; (entry = entry_next(m->entries, entry));)
        m->total_bytes += entry->data.size;
    if (stray_scan(m, why)) return why->code;
    /* What vanishes meanwhile keeps its node. */
    for (struct tree_node *node = root; node; node = tree_next(root, node))
        if (stray_is_candidate(node) && stray_has_log(m, node) &&
            stray_recover_in_place(m, node, recover, why) && why->code != ERR_CANCELLED)
            return why->code;
    return ERR_OK;
}

enum err stray_find_unknown(struct mirror *m, bool only_databases, struct tree_node **out,
                            struct why *why)
{
    struct tree_node *root = m->tree->root;
    bool is_known = true;

    for (*out = root; *out; *out = tree_next(root, *out)) {
        if (!stray_is_candidate(*out) || disk_staged_number(m, *out)) continue;
        if (only_databases && !stray_is_sqlites(m, *out, FILE_DB)) continue;
        if (stray_is_known(m, *out, NULL, &is_known, why)) return why->code;
        if (!is_known) break;
    }
    m->done_bytes = 0;
    return ERR_OK;
}

struct stray_sizes stray_measure(const struct mirror *m, stray_on_database on_database,
                                 void *context)
{
    struct tree_node *root = m->tree->root;
    struct stray_sizes sizes = {};
    struct stat info;

    for (struct tree_node *node = root; node; node = tree_next(root, node)) {
        int fd = stray_is_candidate(node) && !disk_staged_number(m, node)
                     ? tree_open(m->tree, node, O_RDONLY)
                     : -1;

        if (fd < 0) continue;
        uint64_t file_bytes = fstat(fd, &info) ? 0 : (uint64_t)info.st_size;
        struct db_size size = format_db_size(format_reader(&fd), file_bytes, 0);
        uint64_t bytes = (uint64_t)size.pages * size.page_size;

        if (size.has_header) {
            sizes.database_bytes += bytes;
            sizes.has_log |= stray_has_log(m, node);
            if (on_database) on_database(context, fd, bytes);
        } else {
            sizes.file_bytes += file_bytes;
            sizes.n_files += file_bytes > 0;
        }
        close(fd);
    }
    return sizes;
}
