/* SPDX-License-Identifier: MIT */
/*
 * The client's side of a SQL connection [http-api#connections]: it sends the opaque state
 * with each request, and keeps the one in the response.
 */
#ifndef CLI_CLIENT_CONNECTION_H
#define CLI_CLIENT_CONNECTION_H

#include "cli/client/client.h"

enum connection_failure {
    CONNECTION_NO_REPORT, /* the response, if any, did not describe the connection */
    CONNECTION_OK,        /* a statement may still have failed */
    CONNECTION_ABORTED,   /* the request or transaction was rolled back */
    CONNECTION_LOCKED,
    CONNECTION_NOT_EXECUTED,
    CONNECTION_UNKNOWN /* the request may have been applied */
};

struct connection { /* starts zeroed */
    char *state;    /* owned; NULL unless connection_open() has succeeded */
    bool in_transaction, has_temp;
    bool detach;       /* the next request drops the transaction from the state */
    bool abort;        /* the next request marks the counters as unknown */
    uint64_t settings; /* conn_settings.h */

    /* Of the last request. */
    enum connection_failure failure;
    int sqlite_code; /* primary */
};

/* Fails if the server is too old for connections. If it cannot open one now, a later request does. */
MUST_USE enum err connection_open(struct connection *c, struct client *client,
                                  struct why *why);

/* Frees the transaction and TEMP objects on the server, if it responds promptly. */
void connection_close(struct connection *c, struct client *client);

/* client_send() on the connection, if there is one. option is a connection option, or "". */
MUST_USE enum err connection_send(struct connection *c, struct client *client,
                                  const struct client_request *request,
                                  const char *option, struct client_reply *reply,
                                  struct why *why);

/* Ends the open transaction, if any, even if the server does not respond. */
void connection_rollback(struct connection *c, struct client *client);

#endif
