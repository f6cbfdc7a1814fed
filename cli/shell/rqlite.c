/* SPDX-License-Identifier: MIT */
/*
 * rqlite: the interactive shell.
 */
#include <langinfo.h>
#include <locale.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/man.h"
#include "cli/terminal/cancel.h"
#include "cli/client/client.h"
#include "cli/shell/commands.h"
#include "cli/terminal/line.h"
#include "cli/shell/options.h"
#include "cli/shell/session.h"
#include "cli/terminal/streams.h"
#include "version.h"

static void rqlite_print_man(void)
{
    FILE *out = man_open();

    man_begin(out, "rqlite", RQ_VERSION, "command-line shell for rqlite");
    man_section(out, "SYNOPSIS");
    man_text(out, "rqlite [options] [address] [statement ...]");
    man_section(out, "DESCRIPTION");
    man_text(
        out,
        "Connects to a node of a cluster, host[:port] or a URL, and runs the statements "
        "given, or those typed, "
        "or read from standard input. A statement ends with a semicolon, and what ends "
        "so is never cut at a line break. Text in which none comes before the input, the "
        "paste or a command ends it is run line by line if every line is a whole "
        "statement, and otherwise as one. On a terminal a statement that only "
        "reads runs as soon as it is complete; so do PRAGMA, which may set something, "
        "and BEGIN, COMMIT and the like. What changes rows or tables always waits for "
        "its semicolon, as does ROLLBACK while a savepoint is open. "
        "As in the sqlite3 shell a line between statements that begins with # is a "
        "comment, "
        "and go or / in a line of its own ends a statement. "
        "When a statement fails, the rest of its line is not run. A script goes on "
        "behind "
        "it, as in the sqlite3 shell, unless -bail is given. But it ends where a command "
        "or a transaction has failed, or what only a node refuses, as its rest may count "
        "on a copy that was not made; so does what was pasted.");
    man_text(
        out,
        "Errors go to standard error, unless both input and output are a terminal. "
        "The exit status is 1 when the options are "
        "wrong, no node could be reached, or something in a script failed, otherwise 0; "
        "or what .exit says.");
    man_section(out, "TRANSACTIONS");
    man_text(
        out,
        "BEGIN or SAVEPOINT at a terminal opens a transaction at the server, and the "
        "prompt "
        "ends in *>. Each statement runs at once and sees those before it, as do "
        ".tables, "
        ".schema and what .read runs; others, and .backup and .dump, see nothing of it "
        "before COMMIT. Nobody waits for it, also behind BEGIN IMMEDIATE. A statement "
        "that "
        "fails leaves it open. .import, .restore and .boot are refused within it, and "
        "leaving the shell rolls it back.");
    man_text(
        out,
        "The prompt ends in !> when it is lost, when COMMIT has met a conflict, or when "
        "something failed amid a line, or what was pasted or read: nothing of it is "
        "done, "
        "and no statement is run until ROLLBACK. So it does behind a BEGIN that failed "
        "or "
        "was mistyped, where a right one will do, too. It ends in ?> when COMMIT got no "
        "answer: "
        "another "
        "COMMIT asks what has become of it, and never does it twice.");
    man_text(
        out,
        "In a script, behind .gather on (which temporary tables and PRAGMAs that set "
        "something need), and where the server is too old for that, "
        "what stands between BEGIN and COMMIT, or between SAVEPOINT and its RELEASE, "
        "is gathered and sent as one request at the end, which does all of it or "
        "nothing. So a SELECT within it answers at COMMIT, and a command that would come "
        "too late or too early for that is refused. ROLLBACK drops what was gathered; a "
        "script is told first what it would have done. The end of the input drops it, "
        "too. On a terminal a statement with a "
        "syntax error is refused at once, and when COMMIT fails and nothing was done the "
        "transaction stays open, without the statement that failed, if that was the "
        "last: "
        "COMMIT can be said again, and BEGIN gives it up. If an earlier one failed, all "
        "is dropped. Where more lines were pasted "
        "behind an error, nothing of the transaction is done, as in a script.");
    man_section(out, "OPTIONS");
    options_man(out);
    man_section(out, "COMMANDS");
    man_text(
        out,
        "Every line that does not begin with one of these is sent as SQL. Tab completes "
        "commands and what they take (files, modes, tables), and in SQL keywords, "
        "functions, tables and columns. .backup, .dump, .restore and .boot show on a "
        "terminal how far they are, how fast, and how long it will take.");
    commands_man(out);
    man_section(out, "ENVIRONMENT");
    man_item(
        out, "RQLITE_HOST", NULL,
        "Node to connect to, [http:|https:]//host[:port], unless -H, -p or -s is given.");
    man_item(out, "RQLITE_HISTFILESIZE", NULL,
             "Commands kept in ~/.rqlite_history (default 100); 0 removes the file.");
    man_item(out, "HTTP_PROXY, HTTPS_PROXY, NO_PROXY", NULL,
             "Proxy to use. Addresses of this machine are never asked through one.");
    man_item(out, "NO_COLOR", NULL,
             "If set and not empty, nothing is printed in colour.");
    man_section(out, "SEE ALSO");
    man_text(out, "rqbench(1), rqlited(8)");
    man_close(out);
}

/* -h, -v, --man: true if one of them was all there is to do. */
static bool rqlite_print_and_done(const struct options *o)
{
    if (o->help)
        options_help(stdout);
    else if (o->version)
        printf("Version %s, commit %s, built on unknown\n", RQ_VERSION, RQ_COMMIT);
    else if (o->man)
        rqlite_print_man();
    return o->help || o->version || o->man;
}

/* Name and password; a name alone gets its password from the terminal. */
static enum err rqlite_credentials(char **out, const struct options *o, struct why *why)
{
    char password[256] = "";
    int n;

    if (*o->user && !strchr(o->user, ':') &&
        !line_password("Password: ", password, sizeof(password)))
        password[0] = '\0';
    if (cancel_wished()) return why_set(why, ERR_CANCELLED, "canceled");
    n = asprintf(out, "%s%s%s", o->user, *o->user && !strchr(o->user, ':') ? ":" : "",
                 password);
    explicit_bzero(password, sizeof(password));
    if (n < 0) *out = NULL;
    return n < 0 ? why_set(why, ERR_NOMEM, "out of memory") : ERR_OK;
}

static enum err rqlite_connect_as(struct client **out, const struct options *o,
                                  struct why *why)
{
    struct client_config config = {.scheme = o->scheme,
                                   .host = o->host,
                                   .port = (uint16_t)o->port,
                                   .alternatives = o->alternatives,
                                   .prefix = o->prefix,
                                   .ca_cert = o->ca_cert,
                                   .client_cert = o->client_cert,
                                   .client_key = o->client_key,
                                   .insecure = o->insecure,
                                   .timeout_ms =
                                       (uint64_t)(o->http_timeout_ns + 999999) / 1000000};
    char *user = NULL;
    enum err e = rqlite_credentials(&user, o, why);

    config.credentials = user;
    if (!e) e = client_open(out, &config, why);
    free(user);
    return e;
}

/* Cells are aligned by what a terminal shows, so the text must be understood even in the
 * C locale. */
static void rqlite_set_locale(void)
{
    setlocale(LC_CTYPE, "");
    if (strcmp(nl_langinfo(CODESET), "UTF-8") != 0) setlocale(LC_CTYPE, "C.UTF-8");
}

/* The statements given, or commands as they come. */
static enum err rqlite_run(struct session *s, const struct options *o,
                           enum session_end *how, struct why *why)
{
    enum err e = ERR_OK;

    s->goes_on = o->n_statements > 0;
    if (*o->file || o->n_statements == 0) e = session_run(s, how, why);
    if (!e && *how != SESSION_INTERRUPTED && s->exit_status == 0 && o->n_statements > 0)
        *how = session_run_words(s, o->statements, (size_t)o->n_statements);
    return e;
}

/* Who leaves a pipe wants no more of it, but a file has to be whole. */
static bool rqlite_output_is_cut(void)
{
    bool failed = fflush(stdout) != 0 || ferror(stdout);
    struct stat out;

    if (!failed || fstat(STDOUT_FILENO, &out) != 0 || S_ISFIFO(out.st_mode) ||
        S_ISSOCK(out.st_mode))
        return false;
    fputs("ERR! not all of the output could be written: is the disk full?\n", stderr);
    return true;
}

int main(int argc, char **argv)
{
    struct options o;
    struct client *client = NULL;
    struct session session;
    enum session_end how = SESSION_ENDED;
    struct why why;
    enum err e = options_parse(&o, argc, argv, getenv("RQLITE_HOST"), &why);

    if (e) {
        fprintf(stderr, "ERR! %s\n", why.text);
        return 1;
    }
    if (rqlite_print_and_done(&o)) return rqlite_output_is_cut();

    rqlite_set_locale();
    signal(SIGPIPE, SIG_IGN);
    e = streams_open(o.file, &why);
    session_init(&session, NULL);
    session.quiet = o.quiet || *o.file || o.n_statements > 0;
    session.bail = o.bail;
    session.of_file = *o.file != '\0';
    if (o.n_statements > 0 || !line_is_terminal()) session.errors = stderr;
    if (!e) e = cancel_init(&why);
    if (!e) e = rqlite_connect_as(&client, &o, &why);
    session.client = client;
    if (!e) e = session_connect(&session, &why);
    if (!e) e = rqlite_run(&session, &o, &how, &why);
    if (e) session_fail(&session, "%s", why.text);
    session_fini(&session);
    client_close(client);
    if (rqlite_output_is_cut()) return 1;
    if (session.exit_status != 0) return session.exit_status;
    return e || how == SESSION_FAILED ? 1 : how == SESSION_INTERRUPTED ? 128 + SIGINT : 0;
}
