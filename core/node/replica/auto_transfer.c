/* SPDX-License-Identifier: MIT */
#include "core/node/replica/auto_transfer.h"

#include "core/fsm/request/request.h"
#include "core/node/replica/member.h"

void auto_transfer_begin(struct auto_transfer *t, const char *id, uint64_t now_ms)
{
    if (t->is_active) return;
    t->is_active = true;
    if (member_transfer(t->member, id, now_ms) != ERR_OK) auto_transfer_end(t, false);
}

void auto_transfer_enqueue(struct auto_transfer *t, struct request *write)
{
    write->next = NULL;
    *(t->newest ? &t->newest->next : &t->oldest) = write;
    t->newest = write;
}

bool auto_transfer_hold(struct auto_transfer *t, struct request *write)
{
    if (t->is_active) auto_transfer_enqueue(t, write);
    return t->is_active;
}

void auto_transfer_release(struct auto_transfer *t)
{
    if (!t->is_active) auto_transfer_end(t, false);
}

void auto_transfer_end(struct auto_transfer *t, bool is_closing)
{
    struct request *write = t->oldest;

    t->is_active = false;
    t->oldest = t->newest = NULL;
    for (struct request *next; write; write = next) {
        next = write->next;
        if (is_closing)
            request_fail(write, ERR_NOT_OPEN, "store not open");
        else if (raft_role(t->raft) != RAFT_LEADER)
            request_fail(write, ERR_NOT_LEADER, "not leader");
        else
            (void)!t->post(t->host, &write->mail, write->mail.deliver);
    }
}
