/* SPDX-License-Identifier: MIT */
/*
 * A login, from auth_ask():
 *
 *     HMAC of name and password -> the user's own, known -> granted at once
 *                               -> refused a moment ago  -> refused at once
 *                               -> a job for a hasher; the same password again joins it
 *     hasher: crypt_r() -> the HMAC is kept as known or as refused -> done()
 *
 * Where the file has a hash, every refusal costs one, also that of a name nobody has; and
 * none is told sooner than after the time of the slowest kind of hash.
 */
#include "core/net/auth/auth.h"

#include <crypt.h>
#include <errno.h>
#include <netinet/in.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <pthread.h>
#include <search.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "core/net/auth/file.h"
#include "core/net/auth/guard.h"
#include "core/net/auth/join_keys.h"
#include "core/net/auth/users.h"
#include "core/base/buf.h"
#include "core/base/bytes.h"
#include "core/base/clock.h"
#include "core/base/list.h"
#include "core/base/logger.h"
#include "core/base/process.h"
#include "core/base/rand.h"
#include "core/net/tls/seal.h"

enum {
    DIGEST = 32,
    REFUSED = 256,  /* wrong passwords remembered, so that a client that repeats one over
                      and over costs no more hashes */
    JOBS_MAX = 512, /* different passwords waiting to be hashed */
    HASHERS_MAX = 4,
    LOOK_S = 1,         /* between looks at the file */
    HASH_MAX_MS = 1000, /* a slower one is not waited for in refusals of others */
    NICENESS = 5,
    REPORTS_PER_S = 10,
    JOIN_CALLS = AUTH_JOIN | AUTH_JOIN_READ_ONLY | AUTH_REMOVE
};

struct digest {
    uint8_t bytes[DIGEST];
    bool set;
};

struct auth_job { /* a password to be hashed */
    struct list link;
    uint64_t from; /* where it came from first: auth_address_of() */
    unsigned turn; /* see auth_enqueue() */
    uint32_t took_ms;
    struct digest digest;
    char *user, *password; /* owned */
    struct list logins;
    bool begun;
};

struct auth {
    char *path; /* owned */
    struct logger *logger;
    struct {                    /* auth_report() */
        uint64_t second, named; /* a bit for each user that has had a line in it */
        unsigned lines, left_out;
    } reports;
    uint8_t key[DIGEST]; /* of this process */

    /* Not a mailbox: every asker reads what the hashers and the watcher write now and
     * then.  Held for a look-up and a comparison, never while hashing or reading. */
    pthread_mutex_t lock;
    pthread_cond_t work, look; /* for the hashers; for the watcher */
    struct auth_users *users;  /* owned */
    struct digest *known;      /* owned; of each user, by index */
    const char **grants;       /* owned; likewise, from all_grants */
    struct digest refused[REFUSED];
    _Atomic uint64_t generation;  /* of users */
    struct list waiting, hashing; /* the first by turn */
    size_t n_waiting;
    uint32_t slowest_ms; /* hash so far */
    struct guard guard;
    bool stopping, reload;

    uint8_t file_digest[AUTH_DIGEST_BYTES];
    atomic_bool has_stored;
    _Atomic enum auth_currency currency;

    pthread_mutex_t building; /* of the next four; taken before the lock */
    struct auth_source source;
    struct auth_text file;
    void *all_grants; /* of tsearch(): every text so far, since requests outlive a file */
    _Atomic uint64_t stored_version;

    struct auth_stamp stamp; /* the watcher's */
    pthread_t watcher, hashers[HASHERS_MAX];
    size_t n_hashers;
    bool watches;
};

/* --- what is remembered ----------------------------------------------------------- */

static struct digest auth_digest_of(const struct auth *a, const char *user,
                                    const char *password)
{
    uint8_t text[AUTH_USER_MAX + AUTH_PASSWORD_MAX + 2];
    size_t n_user = strlen(user) + 1, n = n_user + strlen(password);
    struct digest d = {.set = true};

    memcpy(text, user, n_user); /* with its zero, which neither can hold */
    memcpy(text + n_user, password, n - n_user);
    CHECK(HMAC(EVP_sha256(), a->key, sizeof a->key, text, n, d.bytes, NULL) != NULL);
    OPENSSL_cleanse(text, n);
    return d;
}

static bool auth_same(const struct digest *a, const struct digest *b)
{
    return CRYPTO_memcmp(a->bytes, b->bytes, DIGEST) == 0 && a->set && b->set;
}

static struct digest *auth_refused_slot(struct auth *a, const struct digest *d)
{
    return &a->refused[d->bytes[0] % REFUSED];
}

/* A clear password is known from the start. */
static struct digest *auth_known_of(const struct auth *a, const struct auth_users *users)
{
    size_t n = auth_users_count(users);
    struct digest *known = calloc(n ? n : 1, sizeof *known);

    for (size_t i = 0; known && i < n; i++) {
        const struct auth_user *u = auth_users_at(users, i);

        if (u->name && u->password && !u->hashed)
            known[i] = auth_digest_of(a, u->name, u->password);
    }
    return known;
}

/* And one that was found for a hash, as long as that stays the same.  Under the lock. */
static void auth_keep_known(const struct auth *a, const struct auth_users *users,
                            struct digest *known)
{
    for (size_t i = 0; i < auth_users_count(users); i++) {
        const struct auth_user *u = auth_users_at(users, i), *old;

        if (!u->hashed || !u->name) continue;
        old = auth_users_find(a->users, u->name);
        if (old && old->hashed && strcmp(old->password, u->password) == 0)
            known[i] = a->known[old->index];
    }
}

static int auth_compare_grants(const void *a, const void *b)
{
    return strcmp(a, b);
}

/* NULL when out of memory. */
static const char *auth_intern(struct auth *a, const char *grants)
{
    char **found = tfind(grants, &a->all_grants, auth_compare_grants);
    char *copy = found ? NULL : strdup(grants);

    if (copy && !(found = tsearch(copy, &a->all_grants, auth_compare_grants))) free(copy);
    return found ? *found : NULL;
}

/* NULL when out of memory. */
static const char **auth_intern_all(struct auth *a, const struct auth_users *users)
{
    size_t n = auth_users_count(users);
    const char **grants = calloc(n ? n : 1, sizeof *grants);

    for (size_t i = 0; grants && i < n; i++) {
        const char *text = auth_users_at(users, i)->grants;

        if (text && !(grants[i] = auth_intern(a, text))) {
            free(grants);
            return NULL;
        }
    }
    return grants;
}

/* --- the users in force ----------------------------------------------------------- */

/* The order of the entries does not count, nor does the file's layout. */
static void auth_digest_file(const struct auth_users *users,
                             uint8_t out[AUTH_DIGEST_BYTES])
{
    memset(out, 0, AUTH_DIGEST_BYTES);
    for (size_t i = 0; i < auth_users_count(users); i++) {
        const struct auth_user *u = auth_users_at(users, i);
        uint8_t one[AUTH_DIGEST_BYTES] = {};

        if (u->is_stored || !u->name ||
            (u != auth_users_find(users, u->name) && u != auth_users_anonymous(users)))
            continue;
        const char *texts[] = {u->name, u->password, u->grants};

        put_le32(one, u->permissions);
        for (size_t t = 0; t < sizeof texts / sizeof *texts; t++)
            seal_mac(one, one, texts[t] ? texts[t] : "", texts[t] ? strlen(texts[t]) : 0);
        for (size_t b = 0; b < sizeof one; b++) out[b] ^= one[b];
    }
}

/* Takes the users. Under building, as the next two. */
static enum err auth_install(struct auth *a, struct auth_users *users, struct why *why)
{
    struct digest *known = auth_known_of(a, users), *old_known;
    const char **grants = auth_intern_all(a, users);
    const size_t n = auth_users_count(users);
    uint8_t file_digest[AUTH_DIGEST_BYTES];
    struct auth_users *old;

    if (known == NULL || grants == NULL) {
        free(known);
        free(grants);
        auth_users_free(users);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    auth_digest_file(users, file_digest);
    pthread_mutex_lock(&a->lock);
    if (a->users) auth_keep_known(a, users, known);
    old = a->users;
    old_known = a->known;
    a->users = users;
    a->known = known;
    free(a->grants);
    a->grants = grants;
    a->has_stored = n > 0 && auth_users_at(users, n - 1)->is_stored;
    memcpy(a->file_digest, file_digest, sizeof file_digest);
    a->generation++;
    memset(a->refused, 0, sizeof a->refused);
    pthread_mutex_unlock(&a->lock);
    auth_users_free(old);
    free(old_known);
    return ERR_OK;
}

/* From this file and the cluster's present users. */
static enum err auth_build(struct auth *a, const struct auth_text *file, struct why *why)
{
    struct auth_users *users;
    struct buf stored;

    buf_init(&stored, 0);
    const uint64_t version = a->source.read ? a->source.read(a->source.arg, &stored) : 0;
    enum err e = buf_error(&stored)
                     ? why_set(why, ERR_NOMEM, "out of memory")
                     : auth_users_merge(&users, file->bytes, file->len,
                                        (const char *)stored.data, time(NULL), why);

    buf_fini(&stored);
    if (!e) e = auth_install(a, users, why);
    if (e) return e;
    a->stored_version = version;
    if (auth_users_invalid(users)[0])
        logger_warn(a->logger, "http",
                    "one of the cluster's users cannot log in here: %s",
                    auth_users_invalid(users));
    return ERR_OK;
}

static bool auth_is_superseded(const struct auth *a)
{
    return a->source.version && a->source.version(a->source.arg) != a->stored_version;
}

static void auth_follow_source(struct auth *a)
{
    pthread_mutex_lock(&a->building);
    enum auth_currency now =
        a->source.currency ? a->source.currency(a->source.arg) : AUTH_CURRENT;

    if ((auth_is_superseded(a) || time(NULL) >= auth_users_next_expiry(a->users)) &&
        auth_build(a, &a->file, NULL))
        now = AUTH_BEHIND;
    if (atomic_exchange(&a->currency, now) != now) a->generation++;
    pthread_mutex_unlock(&a->building);
}

static bool auth_is_in_file(struct auth *a, const char *name)
{
    pthread_mutex_lock(&a->lock);
    const struct auth_user *u = auth_users_find(a->users, name);
    const bool is_in_file = u && !u->is_stored;
    pthread_mutex_unlock(&a->lock);
    return is_in_file;
}

/* A change holds for the very next request, and so does catching up. A rebuild takes time for each
 * user, so an administrator who adds thousands leaves it to the watcher. */
static void auth_refresh(struct auth *a, const char *user)
{
    if (a->currency != AUTH_CURRENT ||
        (auth_is_superseded(a) && user && !auth_is_in_file(a, user)))
        auth_follow_source(a);
}

void auth_attach(struct auth *a, const struct auth_source *source)
{
    pthread_mutex_lock(&a->building);
    a->source = *source;
    pthread_mutex_unlock(&a->building);
    auth_follow_source(a);
}

void auth_file_digest(struct auth *a, uint8_t out[AUTH_DIGEST_BYTES])
{
    memset(out, 0, AUTH_DIGEST_BYTES);
    if (!a) return;
    pthread_mutex_lock(&a->lock);
    memcpy(out, a->file_digest, AUTH_DIGEST_BYTES);
    pthread_mutex_unlock(&a->lock);
}

enum err auth_check_name(struct auth *a, const char *name, struct why *why)
{
    return a && auth_is_in_file(a, name)
               ? why_set(
                     why, ERR_CONFLICT,
                     "user \"%s\" is in the users file; change or remove it there, on "
                     "every node",
                     name)
               : ERR_OK;
}

enum err auth_check_record(struct auth *a, const char *record, struct why *why)
{
    struct auth_users *users;
    char *list;

    if (asprintf(&list, "[%s]", record) < 0)
        return why_set(why, ERR_NOMEM, "out of memory");
    pthread_mutex_lock(&a->building);
    enum err e = auth_users_merge(&users, a->file.bytes, a->file.len, list, 0, why);
    pthread_mutex_unlock(&a->building);

    free(list);
    if (e) return e;
    if (auth_users_invalid(users)[0])
        e = why_set(why, ERR_INVALID, "%s", auth_users_invalid(users));
    auth_users_free(users);
    return e;
}

const char *auth_busy_text(const struct auth *a)
{
    return a->currency == AUTH_CURRENT ? "too many passwords are being checked"
                                       : "this node cannot check the cluster's users "
                                         "until it has caught up with a "
                                         "leader; retry on another node";
}

struct why auth_why_no_more(struct auth *a)
{
    struct why why;

    if (a->currency >= AUTH_BEHIND && a->has_stored)
        (void)why_set(&why, ERR_CLOSED, "%s", auth_busy_text(a));
    else
        (void)why_set(&why, ERR_UNAUTHORIZED, "unauthorized: the users have changed");
    return why;
}

/* --- a login, under the lock ------------------------------------------------------ */

enum outcome { RIGHT, WRONG, UNKNOWN };

static enum outcome auth_look_up(struct auth *a, const char *user, const struct digest *d)
{
    static const struct digest none;
    const struct auth_user *u = auth_users_find(a->users, user);

    if (auth_same(d, u ? &a->known[u->index] : &none)) return RIGHT;
    if (auth_users_any_hash(a->users) == NULL || auth_same(d, auth_refused_slot(a, d)))
        return WRONG;
    return UNKNOWN;
}

/* NULL if the client has not logged in. */
static const struct auth_user *auth_user_of(const struct auth *a, const char *user,
                                            enum outcome o)
{
    const struct auth_user *u = o == RIGHT ? auth_users_find(a->users, user) : NULL;

    return u && u->is_stored && a->currency >= AUTH_BEHIND ? NULL : u;
}

static uint32_t auth_granted(const struct auth *a, const char *user, enum outcome o)
{
    const struct auth_user *u = auth_user_of(a, user, o);

    return auth_users_everybody(a->users) | (u ? u->permissions : 0);
}

/* u is NULL for a client that has not logged in. */
static const char *auth_grants_of(const struct auth *a, const struct auth_user *u)
{
    if (!u) u = auth_users_anonymous(a->users);
    return u ? a->grants[u->index] : NULL;
}

static void auth_set_outcome(const struct auth *a, const char *user, enum outcome o,
                             struct auth_login *l)
{
    const struct auth_user *u = auth_user_of(a, user, o);

    /* Clients take a refusal as final, but another node may know this user. Nodes join as users
     * of the file. */
    l->busy = !u && o != UNKNOWN && a->currency != AUTH_CURRENT &&
              (a->has_stored || a->currency == AUTH_STARTING) &&
              !(l->wanted & AUTH_JOIN && !(l->wanted & ~JOIN_CALLS));
    l->granted = l->wanted & auth_granted(a, user, o);
    l->grants = auth_grants_of(a, u);
    l->right = u != NULL;
    l->place = u ? u->index : 0;
    l->generation = a->generation;
}

static struct auth_job *auth_find_job(struct list *jobs, const struct digest *d)
{
    for (struct list *l = jobs->next; l != jobs; l = l->next) {
        struct auth_job *j = LIST_ITEM(l, struct auth_job, link);

        if (auth_same(&j->digest, d)) return j;
    }
    return NULL;
}

static void auth_job_free(struct auth_job *j)
{
    if (j == NULL) return;
    if (j->password) explicit_bzero(j->password, strlen(j->password));
    free(j->password);
    free(j->user);
    free(j);
}

static struct auth_job *auth_job_new(const char *user, const char *password,
                                     const struct digest *d)
{
    struct auth_job *j = calloc(1, sizeof *j);

    if (j == NULL) return NULL;
    list_init(&j->link);
    list_init(&j->logins);
    j->digest = *d;
    j->user = strdup(user);
    j->password = strdup(password);
    if (j->user && j->password) return j;
    auth_job_free(j);
    return NULL;
}

/* A number that nobody outside can choose, for an auth_from(); 0 stays. */
static uint64_t auth_address_of(const struct auth *a, uint64_t from)
{
    return from ? rand_mix(from ^ get_le64(a->key)) : 0;
}

static void auth_take_out(struct auth *a, struct auth_job *j)
{
    list_remove(&j->link);
    a->n_waiting--;
}

/* Under the lock: its logins are told now, and cannot leave any more. */
static void auth_let_go(struct auth_job *j)
{
    for (struct list *l = j->logins.next; l != &j->logins; l = l->next)
        LIST_ITEM(l, struct auth_login, link)->job = NULL;
}

/* Who has cost least is first: a job's turn is how many wrong passwords of its address were
 * hashed of late, and one behind the latest that waits from there.  Of equal ones the newest
 * is first: who comes after hundreds that begin to guess does not wait for all of them.  When
 * there are too many, the last one goes.  So nobody who asks for little waits for, or loses his place to,
 * somebody who asks for much, nor to hundreds of addresses that guess. */
static bool auth_enqueue(struct auth *a, struct auth_job *j, struct auth_job **out)
{
    struct list *at = a->waiting.prev;

    j->turn = j->from ? guard_costs(&a->guard, j->from, clock_real_ms()) : 0;
    for (struct list *l = a->waiting.next; l != &a->waiting; l = l->next) {
        const struct auth_job *other = LIST_ITEM(l, struct auth_job, link);

        if (other->from == j->from && other->turn >= j->turn) j->turn = other->turn + 1;
    }
    if (a->n_waiting >= JOBS_MAX) {
        struct auth_job *last = LIST_ITEM(at, struct auth_job, link);

        if (last->turn < j->turn) return false;
        at = at->prev;
        auth_take_out(a, last);
        auth_let_go(last);
        *out = last;
    }
    while (at != &a->waiting && LIST_ITEM(at, struct auth_job, link)->turn >= j->turn)
        at = at->prev;
    list_insert(at, &j->link, at->next);
    a->n_waiting++;
    pthread_cond_signal(&a->work);
    return true;
}

/* Have it hashed; *out: a job that had to make room. */
static bool auth_join(struct auth *a, const char *user, const char *password,
                      const struct digest *d, struct auth_login *login,
                      struct auth_job **out)
{
    struct auth_job *j;

    if (a->stopping) return false;
    j = auth_find_job(&a->waiting, d);
    if (j == NULL) j = auth_find_job(&a->hashing, d);
    if (j == NULL) {
        j = auth_job_new(user, password, d);
        if (j == NULL) return false;
        j->from = auth_address_of(a, login->from);
        if (!auth_enqueue(a, j, out)) {
            auth_job_free(j);
            return false;
        }
    }
    login->job = j;
    list_push_back(&j->logins, &login->link);
    return true;
}

/* Not under the lock. */
static void auth_turn_away(struct auth_job *j)
{
    struct list *l;

    if (j == NULL) return;
    while ((l = list_pop_front(&j->logins)) != NULL) {
        struct auth_login *login = LIST_ITEM(l, struct auth_login, link);

        login->busy = true;
        login->done(login);
    }
    auth_job_free(j);
}

void auth_leave(struct auth *a, struct auth_login *login)
{
    struct auth_job *j, *unwanted = NULL;

    if (a == NULL) return;
    pthread_mutex_lock(&a->lock);
    j = login->job;
    if (j) {
        login->job = NULL;
        list_remove(&login->link);
        if (list_empty(&j->logins) && !j->begun) {
            auth_take_out(a, j);
            unwanted = j;
        }
    }
    pthread_mutex_unlock(&a->lock);
    auth_job_free(unwanted);
    if (j == NULL) return;
    login->busy = true;
    login->done(login);
}

/* --- who is kept waiting, under the lock ------------------------------------------ */

uint64_t auth_from(const struct sockaddr *a)
{
    const struct sockaddr_in *four = (const void *)a;
    const struct sockaddr_in6 *six = (const void *)a;
    uint8_t bytes[8] = {0xff, 0xff};
    uint64_t from;

    if (a->sa_family == AF_INET)
        memcpy(bytes + 4, &four->sin_addr, 4);
    else if (a->sa_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&six->sin6_addr))
        memcpy(bytes + 4, six->sin6_addr.s6_addr + 12, 4);
    else if (a->sa_family == AF_INET6)
        memcpy(bytes, &six->sin6_addr, 8); /* what one customer has */
    else
        return 0;
    from = rand_mix(get_le64(bytes));
    return from ? from : 1;
}

/* A number for the guard: digests have a secret in them. */
static uint64_t auth_name_of(const struct digest *d, uint64_t from)
{
    return get_le64(d->bytes) ^ from * UINT64_C(0x9e3779b97f4a7c15);
}

static uint64_t auth_who_of(const struct auth *a, const char *user, uint64_t from)
{
    struct digest d = auth_digest_of(a, user, "");

    return auth_name_of(&d, from);
}

/* A login from that address whose identical password is still being checked; NULL if none. */
static const struct auth_login *auth_find_twin(struct auth *a, const struct digest *d,
                                               uint64_t from)
{
    struct auth_job *j = auth_find_job(&a->waiting, d);

    if (j == NULL) j = auth_find_job(&a->hashing, d);
    if (j == NULL) return NULL;
    for (struct list *l = j->logins.prev; l != &j->logins; l = l->prev)
        if (LIST_ITEM(l, struct auth_login, link)->from == from)
            return LIST_ITEM(l, struct auth_login, link);
    return NULL;
}

/* Before the outcome is told.  False: nobody is to look. */
static bool auth_guard_admits(struct auth *a, const char *user, const struct digest *d,
                              enum outcome o, struct auth_login *l)
{
    struct guard *g = &a->guard;
    uint64_t now = clock_real_ms(), login = auth_name_of(d, l->from), who;

    if (l->from == 0) return true;
    if (o == RIGHT && (!guard_is_on(g, now) || guard_was(g, login, GUARD_RIGHT))) {
        guard_note(g, login, GUARD_RIGHT, now);
        return true;
    }
    if (o != RIGHT && guard_was(g, login, GUARD_WRONG)) return true;
    const struct auth_login *twin = o == UNKNOWN ? auth_find_twin(a, d, l->from) : NULL;
    if (twin) { /* the same guess again */
        l->wait_ms = twin->wait_ms;
        return true;
    }
    who = auth_who_of(a, user, l->from);
    if (!guard_try(g, auth_address_of(a, l->from), who, now, &l->wait_ms)) return false;
    if (o == RIGHT) guard_take_back(g, auth_address_of(a, l->from), who, now);
    if (o != UNKNOWN) guard_note(g, login, o == RIGHT ? GUARD_RIGHT : GUARD_WRONG, now);
    return true;
}

/* A password had to be tried. */
static void auth_guard_learns(struct auth *a, const struct auth_job *j, enum outcome o,
                              const struct auth_login *l)
{
    uint64_t now = clock_real_ms(), login = auth_name_of(&j->digest, l->from);

    if (l->from == 0 || o == UNKNOWN) return;
    if (o == RIGHT && !guard_was(&a->guard, login, GUARD_RIGHT)) /* once for all twins */
        guard_take_back(&a->guard, auth_address_of(a, l->from),
                        auth_who_of(a, j->user, l->from), now);
    guard_note(&a->guard, login, o == RIGHT ? GUARD_RIGHT : GUARD_WRONG, now);
}

static bool auth_possible(const char *user, const char *password)
{
    return user != NULL && user[0] != '\0' && strcmp(user, "*") != 0 &&
           strlen(user) <= AUTH_USER_MAX && strlen(password) <= AUTH_PASSWORD_MAX;
}

/* A login that is possible, under the lock. */
static enum auth_answer auth_try_login(struct auth *a, const char *user,
                                       const char *password, const struct digest *d,
                                       struct auth_login *l, struct auth_job **out)
{
    enum outcome o = auth_look_up(a, user, d);

    l->granted = l->wanted & auth_granted(a, user, UNKNOWN);
    if (!auth_guard_admits(a, user, d, o, l)) return AUTH_SLOWED;
    auth_set_outcome(a, user, o, l);
    l->wrong = o == WRONG;
    if (o != UNKNOWN) return l->busy ? AUTH_BUSY : AUTH_NOW;
    return auth_join(a, user, password, d, l, out) ? AUTH_LATER : AUTH_BUSY;
}

enum auth_answer auth_ask(struct auth *a, const char *user, const char *password,
                          uint32_t wanted, uint32_t *out, struct auth_login *login)
{
    enum auth_answer answer = AUTH_NOW;
    struct auth_job *dropped = NULL;
    struct digest d;
    bool login_possible;

    *out = wanted;
    if (a == NULL) return AUTH_NOW;
    auth_refresh(a, user);
    if (password == NULL) password = "";
    login_possible = auth_possible(user, password);
    if (login_possible) d = auth_digest_of(a, user, password);
    login->credentials = login_possible ? get_le64(d.bytes) : 0;
    login->wanted = wanted;
    login->wait_ms = 0;
    login->busy = login->wrong = login->right = false;
    login->job = NULL;
    pthread_mutex_lock(&a->lock);
    login->granted = wanted & auth_users_everybody(a->users);
    login->grants = auth_grants_of(a, NULL);
    login->generation = a->generation;
    if (login_possible) /* also if everybody may do it: his name is used */
        answer = auth_try_login(a, user, password, &d, login, &dropped);
    if (answer != AUTH_LATER) *out = login->granted; /* else it may be told already */
    pthread_mutex_unlock(&a->lock);
    if (answer == AUTH_LATER) *out = 0;
    auth_turn_away(dropped);
    return answer;
}

bool auth_still_may(struct auth *a, const char *user, const char *password,
                    uint32_t wanted, const char *grants, uint64_t *seen)
{
    struct digest d = {0};

    if (a == NULL) return true;
    auth_refresh(a, user);
    if (*seen == a->generation) return true;
    if (password == NULL) password = "";
    if (auth_possible(user, password)) d = auth_digest_of(a, user, password);
    pthread_mutex_lock(&a->lock);
    enum outcome o = d.set ? auth_look_up(a, user, &d) : WRONG;
    bool may = (auth_granted(a, user, o) & wanted) == wanted &&
               auth_grants_of(a, auth_user_of(a, user, o)) == grants;
    if (may) *seen = a->generation;
    pthread_mutex_unlock(&a->lock);
    return may;
}

/* Under the lock.  False: there have been enough lines in this second.  A user who exists has one
 * in any case, so that invented names do not hide who tries his password. */
static bool auth_may_report(struct auth *a, const char *user, unsigned *left_out)
{
    const struct auth_user *u = user ? auth_users_find(a->users, user) : NULL;
    uint64_t second = clock_real_ms() / 1000, his = u ? UINT64_C(1) << u->index % 64 : 0;

    if (second != a->reports.second) a->reports.named = a->reports.lines = 0;
    a->reports.second = second;
    if (a->reports.lines >= REPORTS_PER_S && !(his & ~a->reports.named)) {
        a->reports.left_out++;
        return false;
    }
    a->reports.named |= his;
    a->reports.lines++;
    *left_out = a->reports.left_out;
    a->reports.left_out = 0;
    return true;
}

void auth_report(struct auth *a, const char *component, const char *what,
                 const char *user, const char *client)
{
    unsigned left_out;
    bool may;

    pthread_mutex_lock(&a->lock);
    may = auth_may_report(a, user, &left_out);
    pthread_mutex_unlock(&a->lock);
    if (!may) return;
    const struct logger_field fields[] = {
        {.key = "user", .text = user, .len = user ? strlen(user) : 0},
        {.key = "client", .text = client, .len = strlen(client)},
        {.key = "left_out", .type = LOGGER_NUMBER, .number = left_out}};

    logger_event(a->logger, LOGGER_WARN, component, what, fields, left_out > 0 ? 3 : 2);
}

uint32_t auth_everybody(struct auth *a)
{
    uint32_t bits;

    if (a == NULL) return AUTH_EVERYTHING;
    pthread_mutex_lock(&a->lock);
    bits = auth_users_everybody(a->users);
    pthread_mutex_unlock(&a->lock);
    return bits;
}

enum err auth_password(struct auth *a, const char *user, char out[AUTH_PASSWORD_MAX + 1])
{
    const struct auth_user *u;
    enum err e = ERR_NOT_FOUND;

    pthread_mutex_lock(&a->lock);
    u = auth_users_find(a->users, user);
    if (u && u->hashed) {
        e = ERR_UNSUPPORTED;
    } else if (u && u->password) {
        memcpy(out, u->password, strlen(u->password) + 1);
        e = ERR_OK;
    }
    pthread_mutex_unlock(&a->lock);
    return e;
}

void auth_visit_users(struct auth *a,
                      void (*visit)(void *arg, const struct auth_users *users), void *arg)
{
    pthread_mutex_lock(&a->lock);
    visit(arg, a->users);
    pthread_mutex_unlock(&a->lock);
}

/* --- hashing ---------------------------------------------------------------------- */

/* Does the password have this hash?  Takes its time. */
static bool auth_verify(const char *password, const char *hash, struct crypt_data *data)
{
    const char *found = crypt_r(password, hash, data);
    size_t n = strlen(hash);

    return found && strlen(found) == n && CRYPTO_memcmp(found, hash, n) == 0;
}

/* The hash to try j's password with; malloc'd, NULL when out of memory.  *theirs: it is
 * that user's, and not one to pass the time with. */
static char *auth_hash_for(struct auth *a, const struct auth_job *j, bool *theirs)
{
    const struct auth_user *u = auth_users_find(a->users, j->user);

    *theirs = u && u->hashed;
    return strdup(*theirs ? u->password : auth_users_any_hash(a->users));
}

static void auth_remember(struct auth *a, const struct auth_job *j, bool right)
{
    const struct auth_user *u = auth_users_find(a->users, j->user);

    if (right && u)
        a->known[u->index] = j->digest;
    else
        *auth_refused_slot(a, &j->digest) = j->digest;
}

/* What this thread has worked: that does not grow while others have the processor. */
static uint64_t auth_thread_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

/* Under the lock, which is let go of while hashing. */
static enum outcome auth_carry_out(struct auth *a, struct auth_job *j,
                                   struct crypt_data *data)
{
    enum outcome o;

    while ((o = auth_look_up(a, j->user, &j->digest)) == UNKNOWN && !a->stopping) {
        uint64_t generation = a->generation, begun_ms;
        bool theirs, right;
        char *hash = auth_hash_for(a, j, &theirs);

        if (hash == NULL) return WRONG;
        pthread_mutex_unlock(&a->lock);
        begun_ms = auth_thread_ms();
        right = auth_verify(j->password, hash, data) && theirs;
        j->took_ms = (uint32_t)(auth_thread_ms() - begun_ms);
        explicit_bzero(hash, strlen(hash));
        free(hash);
        pthread_mutex_lock(&a->lock);
        if (j->took_ms > a->slowest_ms && j->took_ms <= HASH_MAX_MS)
            a->slowest_ms = j->took_ms;
        if (generation != a->generation) continue; /* there are other users now */
        auth_remember(a, j, right);
        return right ? RIGHT : WRONG;
    }
    return o;
}

/* Under the lock, which is let go of while they are told. */
static void auth_answer_job(struct auth *a, struct auth_job *j, enum outcome o)
{
    struct list *l;
    uint32_t missing_ms = 0;

    list_remove(&j->link); /* nobody joins it any more */
    auth_let_go(j);
    for (l = j->logins.next; l != &j->logins; l = l->next) {
        struct auth_login *login = LIST_ITEM(l, struct auth_login, link);

        auth_guard_learns(a, j, o, login);
        auth_set_outcome(a, j->user, o, login);
    }
    if (o == WRONG && j->from) guard_cost(&a->guard, j->from, clock_real_ms());
    /* Kinds of hashes differ by a factor; the rest is chance. */
    if (o != RIGHT && j->took_ms < a->slowest_ms / 4 * 3)
        missing_ms = a->slowest_ms - j->took_ms;
    pthread_mutex_unlock(&a->lock);
    while ((l = list_pop_front(&j->logins)) != NULL) {
        struct auth_login *login = LIST_ITEM(l, struct auth_login, link);

        login->wrong = o != RIGHT;
        if (login->wait_ms < missing_ms) login->wait_ms = missing_ms;
        login->done(login);
    }
    auth_job_free(j);
    pthread_mutex_lock(&a->lock);
}

static void *auth_hasher_main(void *arg)
{
    struct auth *a = arg;
    struct crypt_data *data = calloc(1, sizeof *data);

    (void)setpriority(PRIO_PROCESS, (id_t)gettid(), NICENESS);
    CHECK(data != NULL); /* at the start, before anything is served */
    pthread_mutex_lock(&a->lock);
    for (;;) {
        struct list *l = list_pop_front(&a->waiting);

        if (l) {
            struct auth_job *j = LIST_ITEM(l, struct auth_job, link);

            a->n_waiting--;
            j->begun = true;
            list_push_back(&a->hashing, &j->link);
            auth_answer_job(a, j, auth_carry_out(a, j, data));
        } else if (a->stopping) {
            break;
        } else {
            pthread_cond_wait(&a->work, &a->lock);
        }
    }
    pthread_mutex_unlock(&a->lock);
    explicit_bzero(data, sizeof *data);
    free(data);
    return NULL;
}

/* --- reloading -------------------------------------------------------------------- */

static enum err auth_take(struct auth *a, struct why *why)
{
    struct auth_text file;
    enum err e = auth_file_read(&file, a->path, &a->stamp, why);

    pthread_mutex_lock(&a->building);
    if (!e && (e = auth_build(a, &file, why))) (void)err_wrap(why, e, "%s", a->path);
    if (!e && auth_users_unknown_keys(a->users)[0])
        logger_warn(a->logger, "http",
                    "%s has unknown keys, which are ignored: %s; the keys are: %s",
                    a->path, auth_users_unknown_keys(a->users), AUTH_USER_KEYS);
    if (!e && auth_users_doubt(a->users)[0])
        logger_warn(a->logger, "http", "%s: %s", a->path, auth_users_doubt(a->users));
    auth_text_wipe(e ? &file : &a->file);
    if (!e) a->file = file;
    pthread_mutex_unlock(&a->building);
    return e;
}

static void auth_take_again(struct auth *a)
{
    struct why why = {0};

    if (auth_take(a, &why) == ERR_OK)
        logger_info(a->logger, "http", "credentials read again from %s", a->path);
    else
        logger_error(a->logger, "http",
                     "credentials not read again, those from before stay in force: %s",
                     why.text);
}

static void *auth_watcher_main(void *arg)
{
    struct auth *a = arg;

    pthread_mutex_lock(&a->lock);
    while (!a->stopping) {
        struct timespec until;
        bool reload;

        clock_gettime(CLOCK_MONOTONIC, &until);
        until.tv_sec += LOOK_S;
        while (!a->stopping && !a->reload &&
               pthread_cond_timedwait(&a->look, &a->lock, &until) != ETIMEDOUT) {
        }
        if (a->stopping) break;
        reload = a->reload;
        a->reload = false;
        pthread_mutex_unlock(&a->lock);
        if (reload || auth_file_changed(a->path, &a->stamp)) auth_take_again(a);
        auth_follow_source(a);
        pthread_mutex_lock(&a->lock);
    }
    pthread_mutex_unlock(&a->lock);
    return NULL;
}

void auth_reload(struct auth *a)
{
    pthread_mutex_lock(&a->lock);
    a->reload = true;
    pthread_cond_signal(&a->look);
    pthread_mutex_unlock(&a->lock);
}

/* --- opening and closing ---------------------------------------------------------- */

static bool auth_start(pthread_t *id, void *(*run)(void *), struct auth *a)
{
    sigset_t all, before;
    int e;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    e = pthread_create(id, NULL, run, a);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return e == 0;
}

static size_t auth_hashers_wanted(void)
{
    size_t n = process_cores() / 2;

    return n < 1 ? 1 : n > HASHERS_MAX ? HASHERS_MAX : n;
}

static enum err auth_start_threads(struct auth *a, struct why *why)
{
    size_t n = auth_hashers_wanted();

    a->watches = auth_start(&a->watcher, auth_watcher_main, a);
    while (a->watches && a->n_hashers < n &&
           auth_start(&a->hashers[a->n_hashers], auth_hasher_main, a))
        a->n_hashers++;
    return a->n_hashers == n ? ERR_OK
                             : why_set(why, ERR_NOMEM, "failed to start a thread");
}

enum err auth_open(struct auth **out, const char *path, struct logger *logger,
                   struct why *why)
{
    struct auth *a = calloc(1, sizeof *a);
    enum err e;

    *out = NULL;
    if (a == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    a->logger = logger;
    for (size_t i = 0; i < DIGEST; i += sizeof(uint64_t)) {
        uint64_t r = rand_entropy();

        memcpy(a->key + i, &r, sizeof r);
    }
    list_init(&a->waiting);
    list_init(&a->hashing);
    pthread_mutex_init(&a->lock, NULL);
    pthread_mutex_init(&a->building, NULL);
    pthread_cond_init(&a->work, NULL);
    clock_cond_init(&a->look);
    a->path = strdup(path);
    e = a->path ? auth_take(a, why) : why_set(why, ERR_NOMEM, "out of memory");
    if (!e) e = auth_start_threads(a, why);
    if (e) {
        auth_free(a);
        return e;
    }
    *out = a;
    return ERR_OK;
}

void auth_stop(struct auth *a)
{
    if (a == NULL) return;
    pthread_mutex_lock(&a->lock);
    a->stopping = true;
    pthread_cond_broadcast(&a->work);
    pthread_cond_signal(&a->look);
    pthread_mutex_unlock(&a->lock);
    if (a->watches) pthread_join(a->watcher, NULL);
    a->watches = false;
    while (a->n_hashers > 0) pthread_join(a->hashers[--a->n_hashers], NULL);
}

void auth_free(struct auth *a)
{
    if (a == NULL) return;
    auth_stop(a);
    auth_users_free(a->users);
    free(a->known);
    free(a->grants);
    tdestroy(a->all_grants, free);
    pthread_cond_destroy(&a->look);
    pthread_cond_destroy(&a->work);
    pthread_mutex_destroy(&a->lock);
    pthread_mutex_destroy(&a->building);
    auth_text_wipe(&a->file);
    free(a->path);
    explicit_bzero(a, sizeof *a);
    free(a);
}
