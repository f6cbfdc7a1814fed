/* SPDX-License-Identifier: MIT */
/*
 * A host's first start, when both it and the cluster have a database. One of the two is
 * usually unused, as an installation creates it. If that one was imported, the application
 * must not go on with it. Thread: the main one.
 */
#ifndef CLIENTS_RUN_PAGES_FIRST_START_H
#define CLIENTS_RUN_PAGES_FIRST_START_H

#include "clients/run/pages/application.h"

/* ERR_EXISTS: the file was never replicated, and has more rows than the cluster's copy, or
 * twice as many once that has changed. It may download that copy. Encrypted files are compared
 * by size. A copy of the imported file passes, and so does any file if the cluster has not
 * recorded that one. */
MUST_USE enum err first_start_check(struct application *app, size_t file,
                                    struct why *why);

#endif
