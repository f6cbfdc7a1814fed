/* SPDX-License-Identifier: MIT */
/*
 * Copies the TEMP database of a write connection to and from a SQLite file in memory.
 *
 * Pages preserve what SQL could not rebuild exactly, such as virtual tables, rowids and the
 * order of triggers. Functions that return int return an SQLite result code.
 *
 * Thread: the connection's.
 */
#ifndef CORE_DB_ENGINE_TEMP_IMAGE_H
#define CORE_DB_ENGINE_TEMP_IMAGE_H

#include "core/base/blob.h"
#include "core/db/engine/db.h"

struct temp_object {
    const char *name, *type;
    const char *owner; /* the table that it is dropped with */
    const char *query; /* selects its stored rows; NULL if it has none */
};
typedef void temp_visitor(void *arg, const struct temp_object *object);

/* Replace the TEMP database, outside a transaction. */
int temp_image_load(struct db *d, const void *image, size_t len);
/* Whether that result means that main has changed in a way that invalidates the image, for
 * example its encoding. The connection is then unusable. */
bool temp_image_misfits(int rc);
/* Includes uncommitted changes. NULL if it exceeds max_bytes, or memory ran out. */
struct blob *temp_image_save(struct db *d, uint64_t max_bytes);
int temp_image_list(struct db *d, temp_visitor *visit, void *arg);

#endif
