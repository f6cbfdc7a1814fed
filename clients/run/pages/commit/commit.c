/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/commit/commit.h"

#include <unistd.h>

#include "clients/run/pages/commit/outside.h"
#include "clients/run/pages/commit/rules.h"

/* The pages that a rollback will restore. */
struct commit_original {
    struct page_map *map;
    uint32_t pages;
    uint64_t offsets[]; /* in the journal, by page number */
};

struct commit_target {
    const struct commit_sink *sink;
    size_t file;
};

static enum err commit_on_page(void *context, const struct page_view *view, uint32_t page,
                               const uint8_t *data, struct why *why)
{
    const struct commit_target *to = context;

    return to->sink->add_page(to->sink->context, to->file, view, page, data, why);
}

/* Iterates over all files, starting from NULL. */
static struct commit_file *commit_next(struct commit_group *group,
                                       struct commit_file *file)
{
    if (file && file->sibling.le_prev) return LIST_NEXT(file, sibling);
    size_t next = file ? (size_t)(file - group->files) + 1 : 0;

    return next < group->n_files ? &group->files[next] : LIST_FIRST(&group->added);
}

static void commit_select_view(struct commit_group *group, struct commit_file *file,
                               struct page_view view)
{
    struct commit_file **last = &group->selected;

    while (*last) last = &(*last)->next_selected;
    *last = file;
    file->next_selected = NULL;
    file->selected = true;
    file->view = view;
}

static void commit_select(struct commit_group *group, struct commit_file *file)
{
    commit_select_view(group, file, tracker_view(&file->tracker));
}

/* A copy has whole pages. Only a header shows that what follows them means nothing. */
static bool commit_is_made_of_pages(struct page_view *view)
{
    struct stat info;

    return view->find || fstat(view->db_fd, &info) || info.st_size % PAGE_SIZE_MIN == 0 ||
           format_db_size(format_reader(&view->db_fd), (uint64_t)info.st_size, 0)
               .has_header;
}

static enum err commit_compare(struct commit_group *group, struct commit_file *file,
                               bool *differs, struct why *why)
{
    struct page_map *map = file->tracker.map;
    struct commit_target target = {&group->sink, file->id};
    struct stat info;

    if (!commit_is_made_of_pages(&file->view))
        return why_set(why, ERR_UNSUPPORTED,
                       "it is not a sequence of whole pages, as with the append VFS");
    if (page_map_compare(map, &file->view, commit_on_page, &target, why))
        return why->code;
    if (map->n_changes == 0 && page_content_equal(&map->compared, &map->content))
        return ERR_OK;
    if (fstat(file->view.db_fd, &info)) return why_errno(why, "cannot read its mode");
    group->sink.add_file(group->sink.context, file->id, &map->compared,
                         info.st_mode & 0777);
    *differs = true;
    return ERR_OK;
}

static void commit_finish(struct commit_group *group, bool published)
{
    for (struct commit_file *file; (file = group->selected);) {
        if (published) page_map_accept(file->tracker.map);
        tracker_finish(&file->tracker, published);
        free(file->original);
        file->original = NULL;
        file->selected = false;
        group->selected = file->next_selected;
    }
}

static enum err commit_attempt(struct commit_group *group, bool locked, struct why *why)
{
    struct commit_file *file;
    bool differs = false;

    group->sink.begin(group->sink.context);
    for (file = group->selected; file; file = file->next_selected)
        if (commit_compare(group, file, &differs, why)) return why->code;
    for (file = group->selected; differs && !locked && file; file = file->next_selected)
        if (!outside_is_unchanged(&file->tracker))
            return why_set(why, ERR_BUSY,
                           "another process wrote to it while it was read");
    return group->sink.end(group->sink.context, why);
}

/* Publishes the selected files. Unless they are locked, a writer may interfere. */
static enum verdict commit_publish(struct commit_group *group, bool locked,
                                   struct why *why)
{
    enum { ATTEMPTS_MAX = 20 };
    enum err e = ERR_CANCELLED;

    for (int attempt = 0; e == ERR_CANCELLED && attempt < ATTEMPTS_MAX; attempt++)
        e = commit_attempt(group, locked, why);
    commit_finish(group, !e);
    return e == ERR_STALE ? VERDICT_DISPLACED : e ? VERDICT_REFUSE : VERDICT_PASS;
}

enum verdict commit_flush(struct commit_group *group, struct why *why)
{
    return commit_publish(group, true, why);
}

enum verdict commit_sync(struct commit_group *group, struct commit_file *file,
                         bool is_observed, struct why *why)
{
    struct tracker *t = &file->tracker;

    /* With a log, SQLite syncs the database before its commit point, or long after. */
    if (t->wal.page_size) return VERDICT_PASS;
    enum verdict verdict = outside_check(t, why);

    if (verdict != VERDICT_PASS || t->wal.page_size || t->journal_is_hot) return verdict;
    /* A file's time can hide a write, unless the launcher is allowed to backdate it. */
    if (!is_observed) outside_note_change(t);
    if (t->unpublished && rules_hold("bare-sync")) commit_select(group, file);
    return commit_publish(group, true, why);
}

/* Sets *member if the file takes part in the transaction of that super-journal. */
static enum verdict commit_check_member(struct tracker *t, const char *name, bool *member,
                                        struct why *why)
{
    char path[SUPER_JOURNAL_NAME_MAX];
    /* A WAL has no super-journal, and its writer's last write may be under way. */
    enum verdict verdict = t->wal.page_size ? VERDICT_PASS : outside_check(t, why);

    *member = verdict == VERDICT_PASS && tracker_super_journal(t, path) &&
              !strcmp(basename(path), name);
    return verdict;
}

enum verdict commit_unlink_super_journal(struct commit_group *group, const char *name,
                                         struct why *why)
{
    if (!rules_hold("super-journal")) return VERDICT_PASS;
    for (struct commit_file *file = NULL; (file = commit_next(group, file));) {
        bool member;
        enum verdict verdict = commit_check_member(&file->tracker, name, &member, why);

        if (verdict != VERDICT_PASS) {
            commit_finish(group, false);
            return verdict;
        }
        if (member) commit_select(group, file);
    }
    return commit_publish(group, true, why);
}

static void commit_on_original(void *context, uint32_t page, uint64_t offset)
{
    struct commit_original *original = context;

    if (page > original->pages || original->offsets[page]) return;
    original->offsets[page] = offset;
    page_map_touch(original->map, page);
}

static uint64_t commit_find_original(const void *index, uint32_t page)
{
    return ((const struct commit_original *)index)->offsets[page];
}

static enum verdict commit_select_original(struct commit_group *group,
                                           struct commit_file *file, struct why *why)
{
    struct tracker *t = &file->tracker;
    uint32_t pages = t->journal.db_pages;

    file->original =
        calloc(1, sizeof *file->original + ((size_t)pages + 1) * sizeof(uint64_t));
    if (!file->original) {
        why_set(why, ERR_NOMEM, "out of memory");
        return VERDICT_REFUSE;
    }
    file->original->map = t->map;
    file->original->pages = pages;
    commit_select_view(group, file,
                       (struct page_view){t->journal.page_size, pages,
                                          t->files[FILE_DB].fd,
                                          format_reader(&t->files[FILE_JOURNAL].fd),
                                          commit_find_original, .index = file->original});
    format_journal_pages(file->view.log, commit_on_original, file->original);
    return VERDICT_PASS;
}

/*
 * A journal that ends while its super-journal exists was rolled back. The cluster may
 * have the transaction, and SQLite rolls the other files back only when they are next
 * used. So they are published as they will be then.
 */
static enum verdict commit_select_rollback(struct commit_group *group,
                                           struct commit_file *first, struct why *why)
{
    char path[SUPER_JOURNAL_NAME_MAX];
    enum verdict verdict = VERDICT_PASS;

    if (!tracker_super_journal(&first->tracker, path) || access(path, F_OK) ||
        !rules_hold("super-journal-rollback"))
        return VERDICT_PASS;
    for (struct commit_file *file = NULL;
         verdict == VERDICT_PASS && (file = commit_next(group, file));) {
        bool member = false;

        if (file != first)
            verdict = commit_check_member(&file->tracker, basename(path), &member, why);
        if (member) verdict = commit_select_original(group, file, why);
    }
    return verdict;
}

enum verdict commit_observe(struct commit_group *group, struct commit_file *file,
                            const struct file_op *op, struct why *why)
{
    struct tracker *t = &file->tracker;
    enum verdict verdict = tracker_observe(t, op, why);

    if (verdict != VERDICT_COMMIT) return verdict;
    bool rolls_back = t->undo == UNDO_ROLLING_BACK;

    commit_select(group, file);
    if ((verdict = commit_select_rollback(group, file, why)) != VERDICT_PASS) {
        commit_finish(group, false);
        return verdict;
    }
    verdict = commit_publish(group, true, why);
    /* Only unused pages can differ after a refused commit, and reads must go on. */
    return rolls_back && verdict == VERDICT_REFUSE && why->code != ERR_CLOSED
               ? VERDICT_PASS
               : verdict;
}

static enum err commit_view_replacement(struct tracker *t, int fd, struct page_view *view,
                                        struct why *why)
{
    struct stat info;

    /* A read-only connection leaves an empty WAL behind. */
    if (t->journal_is_hot || t->files[FILE_WAL].info.st_size > WAL_HEADER_BYTES ||
        (t->files[FILE_WAL].fd >= 0 && outside_has_connection(t)))
        return why_set(why, ERR_BUSY,
                       "it cannot be replaced while it has a WAL or a journal; close all "
                       "connections first");
    if (fstat(fd, &info)) return why_errno(why, "cannot read its replacement");
    struct db_size size = format_db_size(format_reader(&fd), (uint64_t)info.st_size, 0);

    if (!S_ISREG(info.st_mode) || !size.is_complete ||
        (!size.pages && t->map->content.pages))
        return why_set(why, ERR_INVALID, "its replacement is not a complete database");
    *view = (struct page_view){size.page_size, size.pages, .db_fd = fd};
    return ERR_OK;
}

enum verdict commit_check_replacement(struct commit_file *file, int fd, struct why *why)
{
    enum verdict verdict = outside_check(&file->tracker, why);

    if (verdict != VERDICT_PASS) return verdict;
    return commit_view_replacement(&file->tracker, fd, &file->view, why) ? VERDICT_REFUSE
                                                                         : VERDICT_PASS;
}

enum verdict commit_replace(struct commit_group *group, struct commit_file *file,
                            struct why *why)
{
    page_map_touch_all(file->tracker.map);
    commit_select_view(group, file, file->view);
    enum verdict verdict = commit_publish(group, true, why);

    if (verdict == VERDICT_PASS) outside_init(&file->tracker);
    return verdict;
}

enum verdict commit_import(struct commit_group *group, struct why *why)
{
    for (size_t i = 0; i < group->n_files; i++)
        if (group->files[i].tracker.unpublished) commit_select(group, &group->files[i]);
    return commit_publish(group, false, why);
}

enum verdict commit_poll(struct commit_group *group, struct commit_file *file,
                         enum commit_outside *out, struct why *why)
{
    enum { PATIENCE = 4 };
    struct tracker *t = &file->tracker;
    struct content before = t->map->content;
    enum verdict verdict = outside_poll(t, why);
    bool is_outside = before.pages > 0 && !t->is_own_change;

    if (verdict == VERDICT_COMMIT) {
        commit_select(group, file);
        verdict = commit_publish(group, false, why);
        if (verdict == VERDICT_REFUSE && why->code == ERR_BUSY) verdict = VERDICT_PASS;
    }
    file->polls_unpublished =
        t->unpublished && !t->is_own_change ? file->polls_unpublished + 1 : 0;
    *out = file->polls_unpublished == PATIENCE ? OUTSIDE_WAITING : OUTSIDE_NOTHING;
    if (is_outside && !page_content_equal(&before, &t->map->content))
        *out = OUTSIDE_PUBLISHED;
    return verdict;
}
