/* SPDX-License-Identifier: MIT */
/* Receives the messages of one call of Database.Run into its query and session. */
#ifndef CLIENTS_RUN_FORWARD_SESSION_RESPONSE_H
#define CLIENTS_RUN_FORWARD_SESSION_RESPONSE_H

#include "clients/run/forward/session/session.h"

struct response {
    struct session *session;
    struct query *query;
    size_t statement;          /* of the latest result */
    Pb__Connection connection; /* the latest, of any attempt */
    struct buf state;          /* its state; the caller frees it */
    bool interrupted;          /* the application wants to stop a write */
    bool cancel_sent;          /* in this attempt */
};

/* Discard the results of an earlier attempt. */
void response_restart(struct response *response);
/* The callbacks of struct call. */
bool response_receive(void *response, const void *message);
bool response_is_cancelled(void *response);

#endif
