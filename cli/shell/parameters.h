/* SPDX-License-Identifier: MIT */
/* .parameter: values that the server binds to :name, @name and $name. */
#ifndef CLI_SHELL_PARAMETERS_H
#define CLI_SHELL_PARAMETERS_H

#include "core/base/buf.h"

struct session;

void parameters_command(struct session *s, const char *arg);

/* Appends the statement as an element of a request body, with the values that it names. */
void parameters_append_statement(const struct session *s, struct buf *out,
                                 const char *sql);

#endif
