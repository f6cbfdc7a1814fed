/* SPDX-License-Identifier: MIT */
/*
 * tx: the requests of a transaction that a server holds open, and what each of them
 * has made of it.
 *
 * Every answer gives the state for the next request.  A state that is used again gets the last
 * answer again, whatever is sent with it.  So a request may be repeated as it is, but behind one
 * that was never answered no other can be sent: it might be taken for done.
 */
#ifndef CLI_CLIENT_TX_H
#define CLI_CLIENT_TX_H

#include <stdbool.h>

#include "cli/client/connection.h"

struct tx {               /* all zero before the first request, which opens it */
    const char *endpoint; /* that this user may take; NULL = not known yet */
};

enum tx_outcome {
    TX_OPEN,    /* it was answered, and goes on */
    TX_OVER,    /* it was answered, and none is open: ended as told, or never opened */
    TX_REFUSED, /* it was not run, and all is as it was */
    TX_LOST,    /* the server has ended it, and nothing of it is done */
    TX_UNKNOWN  /* it may have been run or not */
};

struct tx_request {
    struct connection *connection;
    const char *body;
    const char *flags; /* of the query string, each with its '&' in front */
    bool commits;      /* its answer is worth waiting through an election */
    bool no_timeout;
};

/* The caller ends *reply in any case.  Where its status is 0, why says what happened. */
enum tx_outcome tx_send(struct tx *tx, struct client *c, const struct tx_request *request,
                        struct client_reply *reply, struct why *why);

#endif
