/* SPDX-License-Identifier: MIT */
/*
 * A transaction of several calls, as its client knows it.  Each call moves it when it ends:
 *
 *     OPEN --- COMMIT is answered --------------------------> COMMITTED
 *      |  \                                                      ^
 *      |   +-- COMMIT is not ---> IN_DOUBT --- asked again ------+
 *      |                                                         v
 *      +------ a call fails as a whole -----------------------> LOST
 *
 * It is also LOST when the server may still have it: we do not know then what is in it, so we
 * never send its COMMIT, which makes "nothing of it was done" true.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "clients/c/internal.h"
#include "core/base/rand.h"

#define ROLLED_BACK "a statement has rolled it back" /* as the server says it */
#define CONFLICT    "transaction conflict"
#define LOCKED      "database is locked"

enum {
    ROLLBACK_MS =
        1000, /* a courtesy to the leader, which else drops it when it has idled */
    RETRY_ATTEMPTS = 20,
    RETRY_PAUSE_MS = 2,
    RETRY_PAUSE_MAX_MS = 500
};

enum transaction_state { TX_OPEN, TX_IN_DOUBT, TX_COMMITTED, TX_LOST };

struct rqlite_tx {
    struct rqlite *db;
    struct list link; /* db->transactions */
    enum transaction_state state;
    char name[TX_NAME_MAX];   /* until an answer gives one: 32 digits of chance */
    bool named;               /* by an answer */
    bool wrote;               /* some call may have: so its COMMIT is a write, too */
    bool held;                /* the leader may have it open */
    bool lent;                /* to the body of rqlite_transact(), which frees it */
    bool has_begin;           /* its first call began with BEGIN */
    enum rqlite_level level;  /* of its first call */
    struct rqlite_call *call; /* under way; NULL: none */
    struct blob *commit; /* one reference: the COMMIT under way or in doubt; or NULL */
    struct rqlite_error fate; /* why it is lost or in doubt; else a statement's error */
};

/* --- what its calls tell ---------------------------------------------------------- */

void transaction_on_error(struct rqlite_tx *tx, const char *text)
{
    (void)client_set_error(&tx->fate, RQLITE_SQL, "%s", text);
}

static void transaction_on_answer(struct rqlite_tx *tx, const char *name)
{
    tx->held = *name != '\0';
    if (tx->held) { /* after COMMIT, too, if a foreign key is owed */
        snprintf(tx->name, sizeof tx->name, "%s", name);
        tx->named = true;
        tx->state = TX_OPEN;
    } else if (tx->commit) {
        tx->state = tx->fate.code ? TX_LOST : TX_COMMITTED;
    } else {
        tx->state = TX_LOST;
        (void)client_set_error(&tx->fate, RQLITE_INVALID, ROLLED_BACK);
    }
}

void transaction_on_end(struct rqlite_tx *tx, struct rqlite_call *c)
{
    tx->call = NULL;
    if (c->error.code == RQLITE_OK) {
        transaction_on_answer(tx, c->answer.tx);
    } else {
        if (tx->commit == NULL) c->error.unknown = false; /* it will never be committed */
        if (tx->commit && c->error.code == RQLITE_ABORTED) tx->held = false;
        tx->state = c->error.unknown ? TX_IN_DOUBT : TX_LOST;
        tx->fate = c->error;
    }
    if (tx->state == TX_IN_DOUBT) return;
    blob_unref(tx->commit);
    tx->commit = NULL;
}

/* --- calls ------------------------------------------------------------------------ */

/* May another call start?  asks: it is COMMIT and nothing else. */
static enum rqlite_code transaction_admit(const struct rqlite_tx *tx, bool asks,
                                          struct rqlite_error *error)
{
    if (tx->call)
        return client_set_error(
            error, RQLITE_INVALID,
            "a call of the transaction is under way: take it to its end");
    if (tx->state == TX_OPEN || (tx->state == TX_IN_DOUBT && asks)) return RQLITE_OK;
    if (tx->state == TX_COMMITTED)
        return client_set_error(error, RQLITE_INVALID, "the transaction is committed");
    if (tx->state == TX_IN_DOUBT) {
        (void)client_set_error(error, RQLITE_UNKNOWN,
                               "the transaction's COMMIT got no response: commit again");
        if (error) error->unknown = true;
        return RQLITE_UNKNOWN;
    }
    return client_set_error(
        error, RQLITE_ABORTED, "%s%s",
        tx->fate.code == RQLITE_ABORTED ? "" : "transaction lost: ", tx->fate.text);
}

static enum rqlite_code transaction_start(struct rqlite_call **out, struct rqlite_tx *tx,
                                          const struct rqlite_request *r, bool writes,
                                          bool commits, struct rqlite_error *error)
{
    struct request_tx how = {.name = tx->name,
                             .opens = !tx->named,
                             .writes = writes || (commits && tx->wrote),
                             .end = commits ? "COMMIT" : NULL};
    enum rqlite_code code = transaction_admit(tx, commits && !writes, error);
    struct blob *packed = NULL;
    struct rqlite_call *c;

    *out = NULL;
    if (code) return code;
    if (tx->state == TX_IN_DOUBT)
        packed = blob_ref(tx->commit);
    else
        code = request_pack_tx(&packed, tx->db, &how, r, error);
    if (!code) code = client_new_call(out, tx->db, CALL_TRANSACT, packed, r, error);
    if (code) return code;
    c = tx->call = *out;
    c->tx = tx;
    c->may_resume = commits && tx->named;
    c->commits = commits;
    c->sets_counters = writes;
    c->doubt = tx->state == TX_IN_DOUBT;
    if (c->doubt) c->last = tx->fate;
    if (commits && !c->doubt) tx->commit = blob_ref(packed);
    if (how.opens && r) {
        tx->has_begin = request_has_begin(r);
        tx->level = r->level;
    }
    tx->held = true;
    tx->wrote |= writes;
    tx->fate = (struct rqlite_error){0};
    if (how.opens && writes)
        counters_place_in_order(c);
    else
        call_place(c);
    loop_changed(tx->db);
    return RQLITE_OK;
}

enum rqlite_code rqlite_tx_execute(struct rqlite_call **out, struct rqlite_tx *tx,
                                   const struct rqlite_request *request,
                                   struct rqlite_error *error)
{
    return transaction_start(out, tx, request, true, false, error);
}

enum rqlite_code rqlite_tx_query(struct rqlite_call **out, struct rqlite_tx *tx,
                                 const struct rqlite_request *request,
                                 struct rqlite_error *error)
{
    return transaction_start(out, tx, request, false, false, error);
}

enum rqlite_code rqlite_tx_commit(struct rqlite_call **out, struct rqlite_tx *tx,
                                  const struct rqlite_request *request,
                                  struct rqlite_error *error)
{
    return transaction_start(out, tx, request, request && request->n_statements > 0, true,
                             error);
}

enum rqlite_code rqlite_tx_write(struct rqlite_tx *tx, struct rqlite_written *out,
                                 const char *sql, const struct rqlite_param *params,
                                 size_t n_params, struct rqlite_error *error)
{
    struct rqlite_statement s = {.sql = sql, .params = params, .n_params = n_params};
    struct rqlite_request r = {.statements = &s, .n_statements = 1};
    struct rqlite_call *call;
    enum rqlite_code code;

    if (out) *out = (struct rqlite_written){0};
    if (tx->db->telling) return client_cannot_wait(error);
    code = rqlite_tx_execute(&call, tx, &r, error);
    return code ? code : client_finish(call, out, error);
}

/* --- beginning and end ------------------------------------------------------------ */

enum rqlite_code rqlite_begin(struct rqlite_tx **out, struct rqlite *db,
                              struct rqlite_error *error)
{
    struct rqlite_tx *tx = *out = calloc(1, sizeof *tx);

    if (tx == NULL) return client_set_error(error, RQLITE_NOMEM, "out of memory");
    tx->db = db;
    list_push_back(&db->transactions, &tx->link);
    /* Ours, so that a first call that is repeated does not open a second one. */
    snprintf(tx->name, sizeof tx->name, "%016" PRIx64 "%016" PRIx64, rand_entropy(),
             rand_entropy());
    return client_set_error(error, RQLITE_OK, "%s", "");
}

static void transaction_free(struct rqlite_tx *tx)
{
    list_remove(&tx->link);
    blob_unref(tx->commit);
    free(tx);
}

enum rqlite_code rqlite_commit(struct rqlite_tx *tx, struct rqlite_error *error)
{
    bool empty = tx->state == TX_OPEN && !tx->held;
    enum rqlite_code code = client_set_error(error, RQLITE_OK, "%s", "");
    struct rqlite_call *call;

    if (!empty && tx->state != TX_COMMITTED) {
        if (tx->db->telling) return client_cannot_wait(error);
        code = rqlite_tx_commit(&call, tx, NULL, error);
        if (!code) code = client_finish(call, NULL, error);
        if (code) return code;
    }
    tx->state = TX_COMMITTED;
    if (!tx->lent) transaction_free(tx);
    return RQLITE_OK;
}

/* The call that tells the leader, which frees itself unless it is waited for; NULL: none. */
static struct rqlite_call *transaction_give_up(struct rqlite_tx *tx)
{
    const struct rqlite_request r = {.timeout_ms = ROLLBACK_MS,
                                     .on_ready = client_discard};
    char name[TX_NAME_MAX + 4];
    const struct request_tx how = {.name = name, .end = "ROLLBACK"};
    struct rqlite_call *c;
    struct blob *packed;

    if (tx->call) rqlite_cancel(tx->call);
    if (tx->state == TX_OPEN) {
        tx->state = TX_LOST;
        (void)client_set_error(&tx->fate, RQLITE_CANCELLED, "it was rolled back");
    }
    if (!tx->held) return NULL;
    tx->held = false;
    /* To give up, the id is enough (core/fsm/transaction/order.h). */
    snprintf(name, sizeof name, "%s%s", tx->name, tx->named ? "" : "-0-0");
    if (request_pack_tx(&packed, tx->db, &how, &r, NULL) ||
        client_new_call(&c, tx->db, CALL_TRANSACT, packed, &r, NULL))
        return NULL;
    call_place(c);
    loop_changed(tx->db);
    return c;
}

void rqlite_rollback(struct rqlite_tx *tx)
{
    struct rqlite_call *c = tx ? transaction_give_up(tx) : NULL;

    if (tx && !tx->lent) transaction_free(tx);
    client_await_discarded(c);
}

void transaction_end_all(struct rqlite *db)
{
    struct list *l;

    while ((l = list_pop_front(&db->transactions))) {
        struct rqlite_tx *tx = LIST_ITEM(l, struct rqlite_tx, link);

        (void)transaction_give_up(tx);
        transaction_free(tx);
    }
    for (client_tell(db); !list_empty(&db->calls); client_tell(db))
        loop_turn(db, list_empty(&db->ready));
}

/* --- again and again -------------------------------------------------------------- */

static void transaction_on_pause_over(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    *(bool *)arg = true;
}

/* Of a random length up to most_ms, so that who has met once does not meet again.  The client's
 * other calls go on meanwhile.  before: db->interrupts when the first attempt began. */
static enum rqlite_code transaction_pause(struct rqlite *db, int64_t most_ms,
                                          uint64_t before, struct rqlite_error *error)
{
    uint64_t us = rand_entropy() % ((uint64_t)most_ms * 1000);
    struct timeval tv = {.tv_sec = (time_t)(us / 1000000),
                         .tv_usec = (suseconds_t)(us % 1000000)};
    struct event timer;
    bool over = false;

    event_assign(&timer, db->base, -1, 0, transaction_on_pause_over, &over);
    if (event_add(&timer, &tv) != 0)
        return client_set_error(error, RQLITE_NOMEM, "out of memory");
    while (!over && db->interrupts == before) {
        loop_turn(db, true);
        client_tell(db);
    }
    event_del(&timer);
    loop_changed(db);
    if (db->interrupts == before) return RQLITE_OK;
    return client_set_error(error, RQLITE_CANCELLED, "the transaction was cancelled");
}

/* What is reported when the body or the COMMIT has failed with code. */
static void transaction_explain(const struct rqlite_tx *tx, enum rqlite_code code,
                                struct rqlite_error *error)
{
    if (tx->state == TX_LOST || tx->state == TX_IN_DOUBT) {
        *error = tx->fate; /* the cause; the body may have seen only what followed */
        return;
    }
    if (error->code != code)
        (void)client_set_error(error, code, "%s", rqlite_code_text(code));
    error->unknown = tx->state == TX_COMMITTED || tx->commit != NULL;
}

/* How the next attempt begins. */
struct opening {
    bool immediate;
    enum rqlite_level level;
};

static enum rqlite_code transaction_take_lease(struct rqlite_tx *tx,
                                               enum rqlite_level level,
                                               struct rqlite_error *error)
{
    const struct rqlite_statement s = {.sql = "BEGIN IMMEDIATE"};
    const struct rqlite_request r = {.statements = &s, .n_statements = 1, .level = level};
    struct rqlite_call *call;
    enum rqlite_code code = rqlite_tx_execute(&call, tx, &r, error);

    return code ? code : client_finish(call, NULL, error);
}

/* True: another attempt may succeed. */
static bool transaction_attempt(struct rqlite *db, struct rqlite_error *error, void *arg,
                                rqlite_tx_body body, struct opening *opening)
{
    struct rqlite_tx *tx;
    enum rqlite_code code = rqlite_begin(&tx, db, error);
    bool again;

    if (code) return false;
    tx->lent = true;
    if (opening->immediate) code = transaction_take_lease(tx, opening->level, error);
    if (!code) code = body(tx, arg, error);
    if (code == RQLITE_OK || code == RQLITE_DONE) code = rqlite_commit(tx, error);
    if (code) transaction_explain(tx, code, error);
    /* What its own statement has rolled back would end so again. */
    again = tx->state == TX_LOST && tx->fate.code == RQLITE_ABORTED &&
            !strstr(tx->fate.text, ROLLED_BACK);
    if (again && !tx->has_begin && strstr(tx->fate.text, CONFLICT))
        *opening = (struct opening){.immediate = true, .level = tx->level};
    again |= tx->state == TX_LOST && tx->fate.code == RQLITE_BUSY &&
             strstr(tx->fate.text, LOCKED);
    tx->lent = false;
    rqlite_rollback(tx);
    return again;
}

enum rqlite_code rqlite_transact(struct rqlite *db, const struct rqlite_retry *retry,
                                 struct rqlite_error *error, void *arg,
                                 rqlite_tx_body body)
{
    struct rqlite_retry r = retry ? *retry : (struct rqlite_retry){0};
    struct rqlite_error own;
    struct opening opening = {0};
    uint64_t interrupts;

    if (db->telling) return client_cannot_wait(error);
    if (error == NULL) error = &own;
    if (r.attempts <= 0) r.attempts = RETRY_ATTEMPTS;
    if (r.pause_ms <= 0) r.pause_ms = RETRY_PAUSE_MS;
    if (r.pause_max_ms <= 0) r.pause_max_ms = RETRY_PAUSE_MAX_MS;
    if (r.pause_max_ms > INT32_MAX) r.pause_max_ms = INT32_MAX;
    if (list_empty(&db->calls)) loop_forget_interrupt(db); /* it was meant for others */
    interrupts = db->interrupts;
    while (transaction_attempt(db, error, arg, body, &opening) && --r.attempts > 0) {
        if (r.pause_ms > r.pause_max_ms) r.pause_ms = r.pause_max_ms;
        if (transaction_pause(db, r.pause_ms, interrupts, error)) break;
        r.pause_ms *= 2;
    }
    return error->code;
}
