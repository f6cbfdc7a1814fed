/* SPDX-License-Identifier: MIT */
/* logins: keeps passwords on the command line out of ps and /proc/PID/cmdline. */
#ifndef CLI_LOGINS_H
#define CLI_LOGINS_H

/* Overwrites the passwords of -u, --user and URLs in the process's own argv. Returns an
 * unchanged copy to parse instead, which the caller frees with one free(). NULL if out of
 * memory. Call it first: until then, other local users can read the passwords. */
char **logins_hide(int argc, char **argv);

#endif
