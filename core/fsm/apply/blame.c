/* SPDX-License-Identifier: MIT */
#include "core/fsm/apply/blame.h"

#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/crc32c.h"
#include "core/base/io.h"

#define FILE_NAME "applied"

enum {
    SURE_TIMES = 2,
    STACK_BYTES = 64 << 10 /* for the handler: the thread's own may be what is full */
};

static const uint64_t MAGIC = 0x6465696c70706101;

struct record { /* as it lies in the file, in this machine's byte order */
    struct applied {
        uint64_t index,
            opposite; /* of index: what the disk has changed is not believed */
    } applied;
    struct note {
        uint64_t magic, identity; /* of the file: a copy is of another time */
        uint64_t index, term;     /* the entry that ended the process; 0 = none */
        uint32_t times;
        uint32_t endless; /* it did not crash */
        char mount[40];   /* during which this was written (mount.h) */
        char version[40]; /* and the build that wrote it */
        uint32_t crc;     /* of all before it */
    } note;
};
struct last { /* behind it; files of older versions end before */
    uint64_t index, term;
    uint64_t opposite; /* of both */
};

struct blame {
    struct io *io;
    struct io_file *file;
    struct io_file *witness; /* may be NULL */
    struct note note;        /* as it was found */
    struct last found, last;
    atomic_bool forgotten;  /* last is of another cluster */
    _Atomic uint32_t times; /* note.times, until the entry has been applied */
    _Atomic uint64_t applied, index, term;
    char stack[STACK_BYTES];
};

/* --- the file --------------------------------------------------------------------- */

static enum err blame_write_applied(const struct blame *b, uint64_t index,
                                    struct why *why)
{
    const struct applied a = {index, ~index};

    return b->io->ops->note(b->file, 0, &a, sizeof a, why);
}

/* Also in a signal handler, where io_real() does no more than pwrite(). */
static enum err blame_write_note(const struct blame *b, struct note *n, struct why *why)
{
    n->crc = crc32c(0, n, offsetof(struct note, crc));
    return b->io->ops->write(b->file, offsetof(struct record, note), n, sizeof *n, why);
}

static bool blame_last_is_sound(const struct last *l)
{
    return l->opposite == ~(l->index ^ l->term);
}

static struct last blame_read_last(struct io *io, struct io_file *file, uint64_t at)
{
    struct last l;
    size_t got;

    if (io->ops->read(file, at, &l, sizeof l, &got, NULL) || got < sizeof l ||
        !blame_last_is_sound(&l))
        l = (struct last){.opposite = ~UINT64_C(0)};
    return l;
}

static bool blame_is_sound(const struct record *r)
{
    return r->note.magic == MAGIC && r->applied.index == ~r->applied.opposite &&
           r->note.crc == crc32c(0, &r->note, offsetof(struct note, crc));
}

static enum err blame_begin(struct blame *b, const char *version, uint64_t last,
                            struct why *why)
{
    const uint64_t identity = b->io->ops->identity(b->file);
    struct record r = {0};
    char mount[MOUNT_ID + 1] = "";
    size_t got;
    bool known;
    enum err e = b->io->ops->read(b->file, 0, &r, sizeof r, &got, why);

    if (e) return e;
    b->found = b->last = blame_read_last(b->io, b->file, sizeof r);
    b->io->ops->mount_id(b->file, mount);
    if (got < sizeof r || !blame_is_sound(&r)) r = (struct record){0};
    /* The newest may be lost with what the kernel had not written yet.  But who ended at an
     * entry has not gone past it since. */
    known = r.note.identity == identity &&
            (r.note.times > 0 || (mount[0] && strcmp(mount, r.note.mount) == 0));
    if (!known && r.applied.index < last) r.applied.index = last;
    if (r.note.times >= SURE_TIMES &&
        strncmp(version, r.note.version, sizeof r.note.version - 1) != 0)
        r.note.times = SURE_TIMES - 1; /* another build may be mended */
    r.note.magic = MAGIC;
    r.note.identity = identity;
    memcpy(r.note.mount, mount, sizeof mount);
    snprintf(r.note.version, sizeof r.note.version, "%s", version);
    b->note = r.note;
    atomic_store(&b->times, r.note.times);
    atomic_store(&b->applied, r.applied.index);
    e = blame_write_note(b, &r.note, why); /* so that there is room for the others */
    if (!e) e = b->io->ops->write(b->file, sizeof r, &b->last, sizeof b->last, why);
    if (!e) e = blame_write_applied(b, r.applied.index, why);
    return e ? e : b->io->ops->sync(b->file, why);
}

static void blame_name_file(char out[4200], const char *data_dir)
{
    snprintf(out, 4200, "%.4100s/" FILE_NAME, data_dir);
}

enum err blame_open(struct blame **out, struct io *io, const char *data_dir,
                    const char *version, uint64_t last, struct why *why)
{
    struct blame *b = calloc(1, sizeof *b);
    char path[4200];
    enum err e;

    if (b == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    b->io = io;
    blame_name_file(path, data_dir);
    e = io->ops->open(io, &b->file, path, IO_CREATE, why);
    if (!e) e = blame_begin(b, version, last, why);
    if (!e) e = io_sync_parent(io, path, why);
    if (e)
        blame_close(b);
    else
        *out = b;
    return e;
}

enum err blame_add_witness(struct blame *b, const char *path, struct why *why)
{
    struct io_file *file = NULL;
    struct last was;
    enum err e;

    if (b == NULL) return ERR_OK;
    e = b->io->ops->open(b->io, &file, path, IO_CREATE, why);
    if (!e) was = blame_read_last(b->io, file, 0);
    if (!e)
        e = b->io->ops->write(file, 0, &was, sizeof was, why); /* so that it has room */
    if (e)
        b->io->ops->close(file);
    else
        b->witness = file;
    return e;
}

/* This thread's, which applies. */
static _Thread_local struct blame *here;
static _Thread_local const struct blame *stack_owner; /* of this thread's signal stack */

void blame_close(struct blame *b)
{
    if (b == NULL) return;
    if (stack_owner == b) { /* one thread does everything, and goes on */
        (void)sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL);
        stack_owner = here = NULL;
    }
    b->io->ops->close(b->witness);
    b->io->ops->close(b->file);
    free(b);
}

/* --- what is applied -------------------------------------------------------------- */

void blame_at(struct blame *b, uint64_t index, uint64_t term)
{
    if (b == NULL) return;
    atomic_store_explicit(&b->term, term, memory_order_relaxed);
    atomic_store_explicit(&b->index, index, memory_order_relaxed);
}

/* It was not that entry's fault, or it is skipped now.  Before anybody hears of it: a
 * note that comes back with the power would say that it was never applied. */
static void blame_acquit(struct blame *b)
{
    struct note n = b->note;

    n.index = n.term = n.times = 0;
    atomic_store(&b->times, 0);
    (void)!blame_write_note(b, &n, NULL);
    (void)!b->io->ops->sync(b->file, NULL);
}

void blame_applied(struct blame *b, uint64_t index, uint64_t term)
{
    const struct last now = {index, term, ~(index ^ term)};

    if (b == NULL) return;
    if (b->witness && term)
        (void)!b->io->ops->note(b->witness, 0, &now, sizeof now, NULL);
    if (atomic_load_explicit(&b->forgotten, memory_order_relaxed)) {
        atomic_store(&b->forgotten, false);
        b->last.index = 0;
    }
    if (term && index > b->last.index) {
        b->last = now;
        (void)!b->io->ops->note(b->file, sizeof(struct record), &b->last, sizeof b->last,
                                NULL);
    }
    if (index > atomic_load_explicit(&b->applied, memory_order_relaxed)) {
        atomic_store_explicit(&b->applied, index, memory_order_relaxed);
        (void)!blame_write_applied(b, index, NULL);
    }
    if (atomic_load_explicit(&b->times, memory_order_relaxed) && index >= b->note.index)
        blame_acquit(b);
}

void blame_last(const struct blame *b, uint64_t *index, uint64_t *term)
{
    *index = b ? b->found.index : 0;
    *term = b ? b->found.term : 0;
}

enum err blame_forget_last(struct blame *b, struct why *why)
{
    const struct last none = {.opposite = ~UINT64_C(0)};
    enum err e;

    if (b == NULL) return ERR_OK;
    atomic_store(&b->forgotten, true);
    e = b->io->ops->note(b->file, sizeof(struct record), &none, sizeof none, why);
    return e ? e : b->io->ops->sync(b->file, why);
}

static void blame_look_in(struct io *io, const char *path, uint64_t at, uint64_t *index,
                          uint64_t *term)
{
    struct last l = {0};
    struct io_file *file;

    if (io->ops->open(io, &file, path, IO_READ, NULL) == ERR_OK) {
        l = blame_read_last(io, file, at);
        io->ops->close(file);
    }
    *index = l.index;
    *term = l.term;
}

void blame_look(struct io *io, const char *data_dir, uint64_t *index, uint64_t *term)
{
    char path[4200];

    blame_name_file(path, data_dir);
    blame_look_in(io, path, sizeof(struct record), index, term);
}

bool blame_is_damaged(struct io *io, const char *data_dir)
{
    struct last l;
    struct io_file *file;
    char path[4200];
    size_t got;
    bool damaged;
    enum err e;

    blame_name_file(path, data_dir);
    e = io->ops->open(io, &file, path, IO_READ, NULL);
    if (e) return e != ERR_NOT_FOUND;
    damaged = io->ops->read(file, sizeof(struct record), &l, sizeof l, &got, NULL) ||
              got < sizeof l || !blame_last_is_sound(&l);
    io->ops->close(file);
    return damaged;
}

void blame_ask_witness(struct io *io, const char *path, uint64_t *index, uint64_t *term)
{
    blame_look_in(io, path, 0, index, term);
}

uint64_t blame_suspect(const struct blame *b)
{
    return b && atomic_load(&b->times) ? b->note.index : 0;
}

uint64_t blame_culprit(const struct blame *b)
{
    return b && atomic_load(&b->times) >= SURE_TIMES ? b->note.index : 0;
}

bool blame_is_sure(const struct blame *b, uint64_t index, uint64_t term, struct why *why)
{
    if (!b || blame_culprit(b) != index || b->note.term != term) return false;
    (void)why_set(why, ERR_UNSUPPORTED, "%s",
                  b->note.endless ? "it does not end"
                                  : "it has crashed this process twice");
    return true;
}

bool blame_never_applied(const struct blame *b, uint64_t index)
{
    return b && index > atomic_load(&b->applied);
}

/* --- its end ---------------------------------------------------------------------- */

static void blame_accuse(const struct blame *b, bool endless)
{
    struct note n = b->note;
    uint64_t index = atomic_load(&b->index), term = atomic_load(&b->term);
    bool again = blame_suspect(b) == index && n.term == term;

    if (index == 0) return;
    n.times = again ? n.times + 1 : 1;
    n.index = index;
    n.term = term;
    n.endless = endless;
    (void)!blame_write_note(b, &n, NULL);
}

void blame_endless(const struct blame *b)
{
    if (b) blame_accuse(b, true);
}

/* Not SIGBUS: that is a disk that does not give what it should. */
static const int signals[] = {SIGSEGV, SIGFPE, SIGILL, SIGABRT};
static struct sigaction before[sizeof signals / sizeof signals[0]];

static void blame_on_crash(int number, siginfo_t *info, void *unused)
{
    (void)unused;
    if (here && info->si_code != SI_USER)
        blame_accuse(here, false); /* or else somebody's kill */
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++)
        if (signals[i] == number) sigaction(number, &before[i], NULL);
    if (info->si_code <= 0) (void)raise(number); /* a fault comes again by itself */
}

static void blame_catch_crashes(void)
{
    const struct sigaction action = {.sa_sigaction = blame_on_crash,
                                     .sa_flags = SA_SIGINFO | SA_ONSTACK};

    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++)
        sigaction(signals[i], &action, &before[i]);
}

void blame_watch(struct blame *b)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    stack_t stack = {.ss_size = STACK_BYTES};

    here = b;
    if (b == NULL || b == stack_owner) return;
    stack.ss_sp = b->stack;
    (void)sigaltstack(&stack, NULL);
    stack_owner = b;
    pthread_once(&once, blame_catch_crashes);
}
