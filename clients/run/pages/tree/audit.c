/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/audit.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "clients/run/pages/tree/databases.h"
#include "clients/run/pages/tree/names.h"

enum {
    STEP_MS = 100,
    STEP_BYTES = 128 << 10,
    NAME_BYTES = 8 << 10, /* what examining a name counts as */
    PASS_PAUSE_MS = 5000,
    /* A change is visible before its event, and a barrier may then take until the next pass over
     * open files. */
    CONFIRM_MS = BARRIER_OPEN_FILES_MS + 500
};

enum audit_result { AUDIT_EQUAL, AUDIT_UNFINISHED, AUDIT_DIFFERENT };

struct audit_step {
    struct barrier *b;
    struct audit_position *position;
    int64_t budget;          /* in bytes */
    char name[NAME_MAX + 1]; /* of a directory's child that differs, or empty */
};

/* Does the barrier take the node to be what its entry has? */
static bool audit_applies(const struct barrier *b, const struct tree_node *node)
{
    return node && node->type && node->queue <= QUEUE_OPEN && !node->is_stale &&
           node->removal != REMOVAL_OUTSIDE && !databases_tracked(b, node) &&
           (!node->file || node->file->state == STATE_UNCHANGED ||
            (file_state_only_appends(node->file->state) &&
             tripwire_intact_bytes(&node->file->wire) > 0));
}

static bool audit_has_attributes(const struct barrier *b, const struct tree_node *node)
{
    const struct entry *entry = node->entry;
    struct stat info;

    if (!tree_stat(b->tree, node, &info)) return errno != ESTALE;
    const mode_t mode =
        entry->acl_mode ? (entry->mode & ~(mode_t)0777) | entry->acl_mode : entry->mode;

    return mode == names_mode(&info) && entry->user == info.st_uid &&
           entry->group == info.st_gid &&
           (!node->file || node->file->state != STATE_UNCHANGED ||
            tree_has_stamp(&info, entry->seen));
}

static enum audit_result audit_blocks(struct audit_step *step, const struct entry *entry,
                                      int fd)
{
    const struct content *content = &entry->map.content;
    const struct page_view view = {content->page_size, content->pages, fd,
                                   .end = entry->data.size};

    for (; step->position->at <= content->pages; step->position->at++) {
        if (step->budget <= 0) return AUDIT_UNFINISHED;
        if (page_map_differs(&entry->map, &view, (uint32_t)step->position->at))
            return AUDIT_DIFFERENT;
        step->budget -= content->page_size;
    }
    return AUDIT_EQUAL;
}

/* Closes fd. A position in a listing stays valid while names come and go. */
static enum audit_result audit_listing(struct audit_step *step,
                                       struct tree_node *directory, int fd)
{
    DIR *listing = fdopendir(fd);
    enum audit_result result = AUDIT_EQUAL;

    tree_check_memory(listing);
    seekdir(listing, (long)(step->position->at - 1));
    for (const struct dirent *found; !result && (found = readdir(listing));) {
        const struct tree_node *child =
            tree_find(step->b->tree, directory, found->d_name);

        if (strcmp(found->d_name, ".") != 0 && strcmp(found->d_name, "..") != 0 &&
            !(child && (child->queue || child->is_stale ||
                        (child->type && (child->entry || names_ignores(step->b, child) ||
                                         databases_tracked(step->b, child)))))) {
            memcpy(step->name, found->d_name, strlen(found->d_name) + 1);
            result = AUDIT_DIFFERENT;
        } else {
            step->position->at = (uint64_t)telldir(listing) + 1;
            if ((step->budget -= NAME_BYTES / 16) <= 0) result = AUDIT_UNFINISHED;
        }
    }
    closedir(listing);
    return result;
}

static enum audit_result audit_entry(struct audit_step *step, const struct entry *entry)
{
    struct tree_node *node = entry->node;

    if (!audit_applies(step->b, node)) return AUDIT_EQUAL;
    step->budget -= NAME_BYTES;
    if (step->position->at == 0 && !audit_has_attributes(step->b, node))
        return AUDIT_DIFFERENT;
    step->position->at = MAX(step->position->at, 1);
    const int fd = S_ISLNK(node->type) ? -1 : tree_open(step->b->tree, node, O_RDONLY);

    if (fd < 0) return AUDIT_EQUAL;
    if (S_ISDIR(node->type)) return audit_listing(step, node, fd);
    const enum audit_result result = audit_blocks(step, entry, fd);

    close(fd);
    return result;
}

static void audit_repair(struct audit_step *step, struct tree_node *node)
{
    struct tree *tree = step->b->tree;
    char path[PATH_MAX];

    if (*step->name) node = tree_add(tree, node, step->name);
    report("warning: the audit found a change to %s that the launcher had not noticed; "
           "it is "
           "now replicated",
           tree_absolute(tree, node, path));
    if (node->file) tree_doubt(tree, node);
    tree_mark_stale(tree, node);
}

/* Advances until a difference, or the end of the budget or of the pass. */
static const struct entry *audit_find(struct audit *audit, struct audit_step *step)
{
    for (; step->budget > 0 && audit->next.number <= step->b->last_number;
         audit->next = (struct audit_position){audit->next.number + 1, 0}) {
        const struct entry *entry = entry_find(step->b->entries, audit->next.number);
        const enum audit_result result = entry ? audit_entry(step, entry) : AUDIT_EQUAL;

        if (result != AUDIT_EQUAL) return result == AUDIT_DIFFERENT ? entry : NULL;
        step->budget -= 16;
    }
    return NULL;
}

/*
 * A complete read has published whatever differed, so a later difference is another one. Reading
 * only a log's end leaves the suspicion.
 */
static bool audit_was_resolved(const struct audit *audit, const struct barrier *b)
{
    const struct entry *entry = entry_find(b->entries, audit->next.number);

    return audit->is_suspicious && entry && entry->node && entry->node->file &&
           entry->node->file->read_all_ms > audit->step_at_ms - CONFIRM_MS;
}

bool audit_tick(struct audit *audit, struct barrier *b)
{
    const uint64_t now_ms = barrier_now_ms(b);
    const struct audit_position before = audit->next;
    struct audit_step step = {b, &audit->next, .budget = STEP_BYTES};

    if (now_ms < audit->step_at_ms || !STAILQ_EMPTY(&b->entries->pending) ||
        barrier_is_restoring(b) || b->retry_at_ms || b->tree->root->removal)
        return false;
    if (audit_was_resolved(audit, b))
        audit->next = (struct audit_position){before.number + 1, 0};
    const struct entry *entry = audit_find(audit, &step);
    const bool is_confirmed = entry && audit->is_suspicious &&
                              before.number == audit->next.number &&
                              before.at == audit->next.at;

    audit->is_suspicious = entry && !is_confirmed;
    audit->step_at_ms = now_ms + (audit->is_suspicious ? CONFIRM_MS : STEP_MS);
    if (is_confirmed) audit_repair(&step, entry->node);
    if (audit->next.number > b->last_number) {
        audit->next = (struct audit_position){0};
        audit->step_at_ms = now_ms + PASS_PAUSE_MS;
        audit->passes++;
    }
    return is_confirmed;
}
