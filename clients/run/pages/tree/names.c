/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/names.h"

#include <unistd.h>

#include "clients/run/common/array.h"
#include "clients/run/pages/tree/databases.h"

void names_note(struct barrier_changes *changes, struct entry *entry,
                struct entry_data data)
{
    tree_check_memory(array_reserve(&changes->list, &changes->capacity, changes->n + 1,
                                    sizeof *changes->list));
    changes->list[changes->n++] = (struct barrier_change){entry, data};
}

void names_set_data(struct barrier *b, struct entry *entry, struct entry_data data)
{
    names_note(&b->undo, entry, entry->data);
    entry_set_data(b->entries, entry, data);
    entry_mark_pending(b->entries, entry);
}

static void names_remove_entry(struct barrier *b, struct tree_node *node)
{
    struct entry *entry = node->entry;

    if (!entry) return;
    if (node->database) databases_release(b, node);
    entry_unbind(entry);
    entry_set_data(b->entries, entry, (struct entry_data){ENTRY_NONE});
    entry_mark_pending(b->entries, entry);
}

void names_remove(struct barrier *b, struct tree_node *top)
{
    for (struct tree_node *node = top; node; node = tree_next(top, node))
        names_remove_entry(b, node);
}

static enum entry_type names_type(const struct tree_node *node)
{
    return S_ISDIR(node->type)   ? ENTRY_DIRECTORY
           : S_ISLNK(node->type) ? ENTRY_LINK
                                 : ENTRY_FILE;
}

/* The children of a node that has become a directory may already have their entries. */
void names_check_type(struct barrier *b, struct tree_node *node)
{
    const struct entry *entry = node->entry;

    if (entry && node->type &&
        names_type(node) != (entry_is_file(entry) ? ENTRY_FILE : entry->data.type))
        names_remove_entry(b, node);
}

struct entry *names_bind(struct barrier *b, struct tree_node *node)
{
    struct tree_node *parent = node->parent;

    names_check_type(b, node);
    if (!node->entry) {
        uint32_t number = !parent         ? ENTRY_ROOT
                          : b->n_free > 0 ? b->free_numbers[--b->n_free]
                                          : ++b->last_number;
        struct entry *entry = entry_add(b->entries, number);

        entry_bind(entry, node);
        entry_set_data(b->entries, entry, (struct entry_data){.type = names_type(node)});
        entry_set_text(&entry->text, NULL);
        entry->mode = 0700;
        entry->acl_mode = 0;
        entry->user = geteuid();
        entry->group = getegid();
    }
    if (parent && (!parent->entry || parent->entry->data.type != ENTRY_DIRECTORY))
        names_bind(b, parent);
    node->entry->parent = parent ? parent->entry->number : 0;
    entry_set_text(&node->entry->name, tree_name(node));
    entry_mark_pending(b->entries, node->entry);
    return node->entry;
}

mode_t names_mode(const struct stat *info)
{
    return info->st_mode & (S_ISDIR(info->st_mode) ? 07777 : 01777);
}

bool names_ignores(const struct barrier *b, const struct tree_node *node)
{
    if (node->is_excluded || node->is_mount ||
        !(S_ISREG(node->type) || S_ISDIR(node->type) || S_ISLNK(node->type)))
        return true;
    while (node->parent && node->parent->parent) node = node->parent;
    return tree_is_staging(b->tree, node);
}
