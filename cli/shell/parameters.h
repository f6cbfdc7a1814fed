/* SPDX-License-Identifier: MIT */
/* .parameter: values that the server binds to :name, @name and $name. */
#ifndef CLI_SHELL_PARAMETERS_H
#define CLI_SHELL_PARAMETERS_H

struct session;

void parameters_command(struct session *s, const char *arg);

#endif
