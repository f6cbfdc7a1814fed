/* SPDX-License-Identifier: MIT */
/*
 * Copies the TEMP database of a write connection to and from a SQLite file in memory.
 *
 * Pages preserve what SQL could not rebuild exactly, such as virtual tables, rowids and the
 * order of triggers. Functions that return int return an SQLite result code.
 *
 * A partial image has only some pages, in ascending order. Then follow their numbers, their
 * count and the format version, each as 32 bits, little-endian. A loader for whole images
 * finds fewer pages than the header states, and reports a misfit.
 *
 * Thread: the connection's.
 */
#ifndef CORE_DB_ENGINE_TEMP_IMAGE_H
#define CORE_DB_ENGINE_TEMP_IMAGE_H

#include "core/base/blob.h"
#include "core/db/engine/db.h"
#include "core/db/sql/table_set.h"

struct db_conn;

struct temp_object {
    const char *name, *type;
    const char *owner; /* the table that it is dropped with */
    const char *query; /* selects its stored rows; NULL if it has none */
    bool is_empty;     /* a table that could store rows, and has none */
};
typedef void temp_visitor(void *arg, const struct temp_object *object);

/* Replace the TEMP database, outside a transaction. */
int temp_image_load(struct db *d, const void *image, size_t len);
/* The same, but pages are copied when they are first used, so the image must outlive all use
 * of the TEMP database. It may be partial. */
int temp_image_map(struct db *d, const void *image, size_t len);
bool temp_image_is_partial(size_t len);
/* True if a statement needed a page that the partial image lacks. */
bool temp_image_missed(const struct db *d);
/* A partial image with the mapped pages that were used. NULL if the whole one is needed or
 * about as small, or memory ran out. */
struct blob *temp_image_used(struct db *d);
/* Whether that result means that main has changed in a way that invalidates the image, for
 * example its encoding. The connection is then unusable. */
bool temp_image_misfits(int rc);
uint64_t temp_image_bytes(struct db *d);
/* Includes uncommitted changes. NULL if it exceeds max_bytes, or memory ran out. */
struct blob *temp_image_save(struct db *d, uint64_t max_bytes);
int temp_image_list(struct db *d, temp_visitor *visit, void *arg);
/* Extend a table set by all that its views of main read. TABLE_SET_ALL after an error. */
uint64_t temp_image_resolve_views(struct db_conn *c, uint64_t tables);

#endif
