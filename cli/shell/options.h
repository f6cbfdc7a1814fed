/* SPDX-License-Identifier: MIT */
/*
 * options: the command line and environment of the shell, from one table.  Pure.
 */
#ifndef CLI_SHELL_OPTIONS_H
#define CLI_SHELL_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "core/base/err.h"

struct options {
    const char *alternatives; /* "host:port,host:port" */
    const char *scheme;       /* "http" or "https" */
    const char *host;         /* IPv6 without brackets */
    int64_t port;
    const char *prefix;
    const char *ca_cert, *client_cert, *client_key; /* "" = none */
    const char *user;                               /* "name:password"; "" = none */
    int64_t http_timeout_ns;
    bool timeout_given;
    bool insecure, quiet;
    const char *file;        /* read commands from there; "" = standard input */
    bool bail;               /* end a script at its first error */
    bool help, version, man; /* print and do nothing else */
    char **statements;       /* to run instead of reading commands */
    int n_statements;

    /* Output options of sqlite3; NULL if not given. */
    const char *mode, *separator, *null_text;
    bool header, no_header, echo;

    char address_host[256]; /* what host and user point to when they were in an address */
    char address_user[256];
};

/*
 * Fill *o from the words after argv[0] and, unless an address or one of -H, -p, -s is
 * there, from the value of RQLITE_HOST (may be NULL).  Words that are no options move to
 * the front of argv.  Strings are borrowed from argv and from *o itself, which must not
 * be moved.  ERR_INVALID with the sentence to print.
 */
MUST_USE enum err options_parse(struct options *o, int argc, char **argv,
                                const char *rqlite_host, struct why *why);

void options_help(FILE *out);

/* The options part of the manual page. */
void options_man(FILE *out);

#endif
