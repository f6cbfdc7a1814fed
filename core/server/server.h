/* SPDX-License-Identifier: MIT */
/*
 * server: the parts of a running rqlited, made and ended in one place.
 *
 * main() calls the steps below in their order; each finds what the earlier ones made.  A
 * step that fails has said nothing: the words are in why.  ERR_CANCELLED means that a
 * signal ended the start.
 *
 * Owner: the main thread.
 */
#ifndef CORE_SERVER_SERVER_H
#define CORE_SERVER_SERVER_H

#include "core/base/err.h"
#include "core/base/repeats.h"
#include "core/server/datadir.h"
#include "core/server/extensions.h"
#include "core/server/status.h"
#include "gateway/common/backend.h"

struct adoption;
struct auth;
struct cdc;
struct discover;
struct router;
struct gateway;
struct logger;
struct metrics;
struct node;
struct options;
struct otlp;
struct program_caller;
struct restorer;
struct signals;
struct tls;
struct uploader;

struct comeback { /* of a node that was told to join (server_come_back()) */
    bool wanted;
    bool left;    /* the cluster, when it last ended: it says so until it is back */
    bool served;  /* it has been a member since told_ms */
    bool joined;  /* a leader has admitted it since then */
    bool refused; /* somebody has removed it for good */
    uint64_t told_ms, next_ms, pause_ms;
    struct repeats said;
};

struct server {
    const struct options *opt;           /* borrowed */
    char *const *argv;                   /* borrowed, too */
    const struct program_caller *caller; /* borrowed */
    const char **words;                  /* of the command line, to be shown; owned */
    struct logger *logger;               /* owned, and so on */
    struct metrics *metrics;
    struct signals *signals;
    struct adoption *adoption;
    struct datadir dir;
    struct extensions extensions;
    struct auth *auth;         /* NULL without -auth */
    struct discover *discover; /* NULL without -disco-mode */
    struct status_source status;
    struct tls *http_tls, *node_tls; /* NULL = clear text */
    struct backend backend;
    struct gateway *gateway;
    struct node *node;
    _Atomic(struct node *) users_node; /* the same, once other threads may use it */
    uint64_t users_opened_ms;
    struct router *router;     /* the node among others */
    struct uploader *uploader; /* NULL without -auto-backup */
    struct restorer *restorer; /* NULL without -auto-restore */
    struct cdc *cdc;           /* NULL without -cdc-config */
    bool chores_started;
    struct otlp *otlp;    /* NULL without -otlp-endpoint */
    char raft_bound[128]; /* where the Raft port really is */
    struct comeback comeback;
    int raft_fd;  /* holds the Raft port until the node listens on it */
    int http_fd;  /* listens on the HTTP port across a switch; 0 = none */
    int fatal_fd; /* readable once the node must not go on */
    bool serving; /* the start is over */
    bool http_stopped;
    atomic_bool switches; /* the directory names another program, which is to follow */
    atomic_bool failed;   /* the first to set it says why */
    struct why fatal;     /* why; written before fatal_fd */
};

/* Instead of all that follows, with -skip-entry.  Says on stdout what it has done. */
MUST_USE enum err server_skip_entry(const struct options *opt, struct why *why);

/* Everything that works before there is a data directory: signals, log, counters, the
 * banner. */
MUST_USE enum err server_begin(struct server *s, const struct options *opt,
                               const char *const *argv,
                               const struct program_caller *caller, struct why *why);

/* The certificates of both ports. */
MUST_USE enum err server_load_certificates(struct server *s, struct why *why);

/* The files of -auto-backup and -auto-restore. */
MUST_USE enum err server_plan_backups(struct server *s, struct why *why);

/* That of -cdc-config. */
MUST_USE enum err server_plan_capture(struct server *s, struct why *why);

/* The files of -otlp-endpoint, if that is given. */
MUST_USE enum err server_plan_telemetry(struct server *s, struct why *why);

/* The configuration of -disco-mode, if that is given. */
MUST_USE enum err server_open_discovery(struct server *s, struct why *why);

/* Make, lock and recognise the data directory. */
MUST_USE enum err server_take_data_dir(struct server *s, struct why *why);

/* The Raft port. */
MUST_USE enum err server_listen_peers(struct server *s, struct why *why);

/* Who may do what: the users of -auth, if it is given. */
MUST_USE enum err server_open_auth(struct server *s, struct why *why);

/* The HTTP port.  Until the node is open, requests are answered by "not open". */
MUST_USE enum err server_listen_http(struct server *s, struct why *why);

/* Recover the node from the data directory. */
MUST_USE enum err server_open_node(struct server *s, struct why *why);

/* With -auto-restore, for a node without data.  This may take long. */
MUST_USE enum err server_fetch_backup(struct server *s, struct why *why);

/* Start the node's threads, then become part of a cluster: a new one of this node alone
 * or of a group, or an existing one.  This may take long; HTTP is served meanwhile. */
MUST_USE enum err server_form_cluster(struct server *s, struct why *why);

/* While it runs: a node that was started with -join or -disco-mode, and has no leader, asks
 * to be let in again.  It may have been taken out for its silence, or have left when it ended.  Returns
 * after one round, with the time until the next call in ms; -1 = none is needed. */
int server_come_back(struct server *s);

/* What the node does of its own accord: restoring, backing up, sending changes. */
MUST_USE enum err server_start_chores(struct server *s, struct why *why);

/* From now on samples are taken, and metrics go to -otlp-endpoint; the last ones in server_close(). */
MUST_USE enum err server_start_telemetry(struct server *s, struct why *why);

/* Say that the node is there, then wait for a signal (ERR_OK) or for the node's end. */
MUST_USE enum err server_run(struct server *s, struct why *why);

/* Stop serving and, as the flags have it, leave the cluster or hand leadership over.  On
 * an error the shutdown goes on all the same. */
MUST_USE enum err server_leave(struct server *s, struct why *why);

/* Instead of that, if s->switches: the node stays a member, and ends its requests at once. False if
 * a signal has come, so that the process is to exit. */
bool server_prepare_switch(struct server *s);
/* After server_close(): passes the HTTP port to the next program. */
void server_pass_port(const struct server *s);

/* The reverse order; safe after any step, or none.  False: some thread goes on, so nothing
 * was freed, and nothing may follow but _exit(). */
bool server_close(struct server *s);

/* --- for the files of this module ------------------------------------------------- */

/* users.c. The first is called once there is s->auth, and the second once there is s->node. */
void server_expect_users(struct server *s);
void server_offer_users(struct server *s);

/* Running requests end, within limits; safe to call twice. */
void server_stop_http(struct server *s);

/* Before the node starts, and after it has stopped. A failure is only logged. */
void server_load_samples(struct server *s);
void server_save_samples(struct server *s);

/* A sole voter has no successor that would upload its last writes. */
void server_finish_backup(struct server *s, uint64_t signalled_ms);
/* False: one goes on for now.  Safe to call twice. */
bool server_stop_chores(struct server *s);
void server_free_chores(struct server *s);

/* Any thread: the node must not go on.  arg: the server. */
void server_on_fatal(void *arg, const struct why *why);

/* Any thread: replaces the process with a new run of the same command line. */
void server_restart(struct server *s);

/* e, unless a signal came meanwhile: ERR_CANCELLED. */
MUST_USE enum err server_step_end(struct server *s, enum err e, struct why *why);

#endif
