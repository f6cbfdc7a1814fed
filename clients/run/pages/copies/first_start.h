/* SPDX-License-Identifier: MIT */
/*
 * A host's first start, when both it and the cluster have a database. One of the two is
 * usually unused, as an installation creates it. If that one was imported, the application
 * must not go on with it. Thread: the main one.
 */
#ifndef CLIENTS_RUN_PAGES_FIRST_START_H
#define CLIENTS_RUN_PAGES_FIRST_START_H

#include "clients/run/pages/application.h"

/* Before a claim: counts the rows of the small files that it will import. */
void first_start_measure(struct application *app);
/* After the import of a file or the directory: stores that count in the cluster. */
void first_start_record(const struct application *app, size_t file);

/* ERR_EXISTS: the cluster's copy is new, and the file was never replicated and has more rows
 * than that copy has or had at its import; twice as many once the copy has changed. It may
 * download that copy. Encrypted files are compared by size. A copy of the imported file passes,
 * and so does any file if the cluster has not recorded that one. */
MUST_USE enum err first_start_check(struct application *app, size_t file,
                                    struct why *why);
/* The same question for a surveyed directory that was never replicated. It holds more if its
 * databases are larger than the cluster's, if it has clearly more in other files, or more rows:
 * clearly more, unless the cluster's copy is new. Only small databases are downloaded to count rows. */
MUST_USE enum err first_start_compare_directory(struct directory *d,
                                                const struct store *store,
                                                bool *holds_more, struct why *why);

#endif
