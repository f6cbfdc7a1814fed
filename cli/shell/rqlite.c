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

#include "cli/logins.h"
#include "cli/man.h"
#include "cli/terminal/cancel.h"
#include "cli/client/client.h"
#include "cli/shell/commands.h"
#include "cli/terminal/line.h"
#include "cli/shell/loop.h"
#include "cli/shell/options.h"
#include "cli/shell/session.h"
#include "cli/terminal/streams.h"
#include "cli/text/json_pool.h"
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
        "Connects to a node (host[:port] or a URL) and runs statements from the "
        "arguments, the terminal or standard input. A statement ends with a "
        "semicolon, or with go or / on a line of its own. Input without semicolons "
        "runs line by line if every line is a complete statement. Between statements,"
        " # starts a comment line.");
    man_text(out,
             "At a terminal, queries, PRAGMAs, transaction "
             "statements, and one-line CREATE TABLE and INSERT ... VALUES run at Enter. "
             "Other schema changes, and those writes once you have typed an optional "
             "semicolon, run when a command or another statement "
             "follows. UPDATE, DELETE and INSERT ... SELECT always wait for a semicolon, "
             "as does ROLLBACK while a savepoint is open.");
    man_text(
        out,
        "An error skips the rest of its "
        "line or paste. A script continues unless -bail is given, but always stops at"
        " a failed command, a failed transaction, or a statement that only rqlited "
        "rejects.");
    man_text(out,
             "Errors go to standard error, unless both input and output are a terminal. "
             "The exit status is 1 if an option is invalid, no node is reachable, or a "
             "script had an error. Otherwise it is 0, or the argument of .exit.");
    man_section(out, "TRANSACTIONS");
    man_text(out, "BEGIN or SAVEPOINT opens a transaction, and exiting the shell rolls "
                  "it back. Other clients, .backup and .dump see its changes only after "
                  "COMMIT. .import, .restore and .boot are rejected inside it. The end "
                  "of the prompt shows its state:");
    man_item(out, ">", NULL, "No transaction. Each statement commits by itself.");
    man_item(out, "*>", NULL,
             "Open. Statements run immediately, and a failed one leaves it open.");
    man_item(out, "!>", NULL,
             "Aborted: it was lost or rolled back, COMMIT conflicted, BEGIN failed, or a "
             "statement failed within a line, paste or file. Nothing was applied. "
             "Nothing runs until ROLLBACK, or a valid BEGIN after a failed one.");
    man_item(out, "?>", NULL,
             "COMMIT got no response. Repeat it to learn the outcome; it is never "
             "applied twice.");
    man_text(out,
             "In a script, an error inside a transaction rolls it back and stops the "
             "script. rqlite has one connection for all its clients, so the shell "
             "refuses BEGIN and SAVEPOINT there.");
    man_section(out, "OPTIONS");
    options_man(out);
    man_section(out, "COMMANDS");
    man_text(out,
             "Any other input is SQL. Tab completes commands, their arguments, and SQL "
             "keywords and names. .backup, .dump, .import, .restore and .boot show "
             "progress on a terminal.");
    commands_man(out);
    man_section(out, "ENVIRONMENT");
    man_item(out, "RQLITE_HOST", NULL,
             "Node to connect to, [http:|https:]//[user:password@]host[:port], unless an "
             "address, -H, -p or -s is given. Percent-encode /, ?, # and % in the login. "
             "Prefer this to -u: other local users can see an argument while the shell "
             "starts.");
    man_item(out, "RQLITE_HISTFILESIZE", NULL,
             "Commands kept in ~/.rqlite_history (default 100); 0 removes the file.");
    man_item(out, "HTTP_PROXY, HTTPS_PROXY, NO_PROXY", NULL,
             "Proxy to use. Local addresses always bypass it.");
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

static enum err rqlite_set_style(struct session *s, const struct options *o,
                                 struct why *why)
{
    struct render_style *style = &s->style;

    if (o->separator) {
        if (strlen(o->separator) >= sizeof style->separator)
            return why_set(why, ERR_INVALID, "the separator is too long");
        memcpy(style->separator, o->separator, strlen(o->separator) + 1);
        style->has_separator = true;
        style->mode = RENDER_LIST;
    }
    if (o->mode && !render_mode_find(&style->mode, o->mode))
        return why_set(why, ERR_INVALID, "invalid mode '%s'", o->mode);
    style->table_name = "table";
    style->null_text = o->null_text;
    style->headers_said = o->header || o->no_header;
    style->no_headers = o->no_header;
    s->mode_chosen = o->mode != NULL;
    s->echo = o->echo;
    return ERR_OK;
}

/* The statements given, or commands as they come. */
static enum err rqlite_run(struct session *s, const struct options *o,
                           enum session_end *how, struct why *why)
{
    enum err e = ERR_OK;

    s->goes_on = o->n_statements > 0;
    if (*o->file || o->n_statements == 0) {
        if (!files_convert_stdin(s, *o->file ? o->file : "the input")) {
            *how = SESSION_FAILED;
            return ERR_OK;
        }
        e = session_run(s, how, why);
    }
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

static int rqlite_main(int argc, char **argv)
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

    json_pool_install();
    rqlite_set_locale();
    signal(SIGPIPE, SIG_IGN);
    e = streams_open(o.file, &why);
    session_init(&session, NULL);
    session.quiet = o.quiet || *o.file || o.n_statements > 0;
    session.bail = o.bail;
    /* Failover needs a timeout. */
    session.is_patient = !o.timeout_given && !*o.alternatives;
    session.of_file = *o.file != '\0';
    if (o.n_statements > 0 || !line_is_terminal()) session.errors = stderr;
    if (!e) e = rqlite_set_style(&session, &o, &why);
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

int main(int argc, char **argv)
{
    char **words = logins_hide(argc, argv);

    if (!words) {
        fputs("out of memory\n", stderr);
        return 1;
    }
    const int status = rqlite_main(argc, words);

    free(words);
    return status;
}
