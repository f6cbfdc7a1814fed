/*
 * Read leases (core/raft/consensus/read-lease-protocol.md), rules 2, 3, 4 and 6: one listed holder, a
 * leader with one entry, and its successor. That entry may drop the holder from the configuration.
 *
 * Raft itself is assumed: only the newest leader reaches a quorum, and a successor has what a
 * quorum stored. Each link keeps its latest message, which may arrive late, repeatedly or never.
 * Any node may pause. The simulator covers the other rules, restarts and a leader's own lease.
 *
 * ./check gives the meaning of each MISTAKE.
 */
#define PERIOD 2
#define MARGIN 1
#define TICKS  4
#define holder_clock (time - drift)

typedef Leader {
    byte first;  /* its term's first entry; the old leader's is committed already */
    byte end, on_quorum, committed;
    byte holder_has, waits_until;
    byte requested, confirmed;         /* stamps; 0 = none */
    byte append_reach, append_grant;   /* in flight to the holder */
    byte reply_match, reply_stamp;     /* in flight from it */
    bool dropped                       /* its configuration lacks the holder */
};

Leader leader[2];
bit newest, followed;
byte time = 1, drift;
byte holder_end, published_index, published_until;

#define me leader[_pid]

active [2] proctype lead()
{
end_unelected:
    _pid <= newest;
end:
    do
    :: d_step { me.end == 0 -> me.end = 1 }
    :: d_step { me.end == 0 -> me.end = 1; me.dropped = true }
    :: d_step { _pid == newest -> me.on_quorum = me.end }
    :: d_step {
           time >= me.waits_until || (me.dropped -> MISTAKE == 1 : me.holder_has >= me.on_quorum) ->
           me.committed = me.on_quorum
       }
    :: d_step { me.holder_has < me.reply_match -> me.holder_has = me.reply_match }
    :: d_step { /* accept a request, also of a holder that lags */
           me.reply_stamp && !me.requested && !me.dropped && (me.committed >= me.first || MISTAKE == 2) ->
           me.requested = me.reply_stamp;
           me.waits_until = time + PERIOD
       }
    :: d_step {
           me.requested && (_pid == newest || MISTAKE == 3) ->
           me.confirmed = me.requested;
           me.requested = 0
       }
    :: atomic { /* send an append */
           _pid <= newest ->
           if
           :: me.append_reach = me.end
           :: me.append_reach < me.end
           fi;
           me.append_grant = (me.append_reach >= me.committed || MISTAKE == 4 -> me.confirmed : 0)
       }
    :: d_step { /* the holder receives it */
           _pid >= followed ->
           followed = _pid;
           holder_end = (me.append_reach -> me.append_reach : holder_end);
           published_index = (MISTAKE == 5 -> published_index : holder_end);
           if
           :: me.append_grant && me.append_grant + PERIOD - MARGIN >= published_until ->
              published_until = (MISTAKE == 6 -> holder_clock : me.append_grant) + PERIOD - MARGIN
           :: else
           fi;
           me.reply_match = me.append_reach;
           me.reply_stamp = holder_clock
       }
    od
}

inline elect(inherited)
{
    newest = 1;
    leader[1].first = inherited + 1;
    leader[1].end = inherited + 1;
    leader[1].dropped = inherited && leader[0].dropped;
    /* It forgets a holder whose removal it knows to be committed. */
    leader[1].waits_until = (leader[1].dropped && leader[0].committed || MISTAKE == 7 -> 0 : time + PERIOD)
}

active proctype environment()
{
end:
    do
    :: d_step { time < TICKS -> time++ }
    :: d_step { time < TICKS && drift < MARGIN + (MISTAKE == 8) -> time++; drift++ }
    :: d_step { published_index != holder_end -> published_index = holder_end }
    :: d_step { !newest -> elect(leader[0].on_quorum) }
    :: d_step { !newest -> elect(leader[0].end) }
    :: d_step { /* a read begins */
           holder_clock < published_until ->
           assert(published_index >= leader[0].committed && published_index >= leader[1].committed)
       }
    od
}
