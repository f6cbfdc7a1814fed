/*
 * The verdict protocol of core/node/duties/cancellation.md, for Spin. Run tests/model/check.
 *
 * Two entries are committed: one with statements 1 and 2, and one with statement 3. The log
 * below holds only their verdicts. Raft and invariant E9 are assumed.
 *
 * Every execution of a statement must have the same result, and both nodes must finish.
 */
#define LAST_OF(s) (s <= 2 -> 2 : 3)
#define DONE 4

mtype = { applied, cancelled };

typedef Verdict { byte statement; byte stop };
typedef Node {
    byte next = 1;   /* the running statement */
    byte first = 1;  /* the first statement after its snapshot */
    byte read;       /* its position in the log */
    byte decided;    /* verdict_table.decided */
    bool stops[DONE];
    byte learned;    /* gate.at.stop, which outlives a cleared table */
    bool foreign;    /* it has another meter than the entries */
    bool restoring
};

Verdict verdicts[9];
Node nodes[2];
byte appended, committed, leader, proposed, faults = 2;
bool is_long[DONE];
mtype results[DONE];

#define ME nodes[id]
#define AWAITS (ME.foreign && MISTAKE != 1)
#define HOLDS (ME.next < DONE && ME.learned != ME.next && (AWAITS || !ME.foreign && is_long[ME.next]))
#define AWAITED (AWAITS -> LAST_OF(ME.next) : ME.next)
#define PENDING (HOLDS && ME.decided < AWAITED)
#define UNREACHABLE (HOLDS && ME.restoring && (MISTAKE != 2 || PENDING))
#define DECIDES (id == leader && PENDING && !ME.restoring && proposed < AWAITED)

#define propose(s, cancels) \
    proposed = s; verdicts[appended].statement = proposed; verdicts[appended].stop = cancels; appended++

inline finish(result) {
    assert(results[ME.next] == 0 || results[ME.next] == result);
    results[ME.next] = result;
    ME.next++
}

inline clear_table() {
    ME.read = 0; ME.decided = 0;
    ME.stops[1] = false; ME.stops[2] = false; ME.stops[3] = false
}

inline load_snapshot() { ME.next = ME.first; ME.learned = 0; ME.restoring = false }

#define READ verdicts[ME.read]
inline read_verdict() {
    if
    :: READ.statement >= ME.first && (READ.statement > ME.decided || MISTAKE == 3 && READ.stop > ME.decided) ->
        ME.stops[READ.stop] = READ.stop > 0;
        ME.decided = (READ.stop -> LAST_OF(READ.statement) : READ.statement)
    :: else
    fi;
    ME.read++
}

inline execute() {
    if
    :: ME.learned == ME.next || ME.stops[ME.next] -> ME.learned = LAST_OF(ME.next); finish(cancelled)
    :: else -> ME.learned = (ME.next == 1 && ME.stops[2] -> 2 : 0); finish(applied)
    fi
}

proctype replica(byte id) {
end:
    do
    :: d_step { ME.read < (MISTAKE == 4 -> appended : committed) -> read_verdict() }
    :: d_step { ME.next < DONE && !PENDING && !UNREACHABLE -> execute() }
    :: d_step { UNREACHABLE || ME.restoring && ME.next >= ME.first -> load_snapshot() }

    :: d_step { DECIDES -> propose(AWAITED, 0) }
    :: d_step { DECIDES && (!ME.foreign || MISTAKE == 5) -> propose(AWAITED, ME.next) }
    :: d_step { DECIDES && !ME.foreign && ME.next == 1 -> propose(1, 2) }
    /* A follower reports that it waits at an entry which the leader has applied. */
    :: d_step { PENDING && !ME.restoring && MISTAKE != 6 && ME.read == appended && nodes[leader].next > LAST_OF(ME.next) ->
        propose(nodes[leader].next - 1, 0) }

    /* An election may discard uncommitted verdicts. */
    :: atomic { faults -> faults--; leader = id; proposed = 0;
        do :: appended > committed -> appended-- :: break od }
    /* A restart, perhaps with another SQLite. */
    :: atomic { faults -> faults--; proposed = (id == leader -> 0 : proposed);
        if :: ME.foreign = true :: skip fi;
        clear_table(); load_snapshot() }
    /* A received snapshot hides the verdicts on the entries in it. */
    :: d_step { faults && nodes[leader].next > LAST_OF(ME.next) && ME.next < DONE && nodes[leader].next > ME.first ->
        faults--; ME.first = nodes[leader].next; ME.restoring = true; clear_table() }
    od
}

init {
    byte s;

    atomic {
        for (s : 1 .. 3) { if :: is_long[s] = true :: skip fi }
        run replica(0);
        run replica(1)
    }
    do
    :: d_step { committed < appended -> committed++ }
    :: d_step { faults -> faults = 0 }
    :: timeout -> break
    od;
    assert(nodes[0].next == DONE && nodes[1].next == DONE)
}
