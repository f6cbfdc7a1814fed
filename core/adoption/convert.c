/* SPDX-License-Identifier: MIT */
#include "core/adoption/convert.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/adoption/choice.h"
#include "core/adoption/evidence.h"
#include "core/base/arena.h"
#include "core/base/io.h"
#include "core/base/logger.h"
#include "core/base/progress.h"

static const char SQLITE_MAGIC[] = "SQLite format 3";
enum { SQLITE_HEADER_BYTES = 100, EMPTY_DATABASE_BYTES = 4096 };

/* The texts end with a zero byte. */
struct differences {
    struct buf rows, volatile_values;
    bool has_foreign_key;
};

struct conversion {
    const struct adoption_source *source;
    const struct convert_options *o;
    struct verdict *verdict;
    unsigned facts;

    /* The current pass over the log: the replay, and then the rest. */
    struct tail_options pass;
    struct tail *tail;
    struct progress progress;
    uint64_t index;

    struct diff *diff; /* NULL without a readable file */
    struct evidence evidence;
    struct tail_risks risks;
    bool has_writes, has_recent_writes;
    bool has_same_base; /* the main file is the snapshot, or the last loaded file */
    bool
        had_same_base; /* it also equals an earlier one of those, whose writes may be in its WAL */
    uint64_t last_load;
    struct differences of_replay, of_rest; /* from the file */
};

/* --- rqlite's file --------------------------------------------------------------------- */

/* Opening a file in WAL mode rewrites its header, and gives an empty file one page. */
static bool convert_has_same_base(const struct conversion *c)
{
    return path_bytes(c->pass.path) == 0
               ? path_bytes(c->o->file) <= EMPTY_DATABASE_BYTES
               : path_same_bytes(c->pass.path, c->o->file, SQLITE_HEADER_BYTES);
}

/* After a power cut, a WAL from before the last checkpoint can reappear. */
static bool convert_wal_is_older(const char *file)
{
    struct stat db, wal;

    if (stat(PATH("%s-wal", file), &wal) != 0 || wal.st_size == 0) return false;
    if (stat(file, &db) != 0) return true;
    return wal.st_mtim.tv_sec != db.st_mtim.tv_sec
               ? wal.st_mtim.tv_sec < db.st_mtim.tv_sec
               : wal.st_mtim.tv_nsec < db.st_mtim.tv_nsec;
}

static bool convert_describe(struct diff *d, struct differences *out)
{
    out->has_foreign_key = diff_describe(d, false, &out->rows);
    diff_describe(d, true, &out->volatile_values);
    buf_append_u8(&out->rows, 0);
    buf_append_u8(&out->volatile_values, 0);
    return !buf_error(&out->rows) && !buf_error(&out->volatile_values);
}

static bool convert_differs(const struct differences *d)
{
    return d->rows.len > 1 || d->volatile_values.len > 1;
}

/* --- the replay ------------------------------------------------------------------------ */

static void convert_on_commit(void *arg, const struct tail_commit *commit)
{
    struct conversion *c = arg;

    evidence_add_commit(&c->evidence, commit,
                        c->diff ? diff_counts(c->diff) : (struct diff_counts){0});
}

static void convert_on_doubt(void *arg, const char *what, bool is_feature)
{
    struct conversion *c = arg;

    evidence_add_doubt(&c->evidence, c->index, what, is_feature);
}

/* Starts from the snapshot, or from a loaded file. */
static enum err convert_open(struct conversion *c, struct why *why)
{
    const struct tail_position here = {.index = c->last_load,
                                       .foreign_keys = c->pass.foreign_keys};

    c->had_same_base |= c->has_same_base && c->has_writes;
    c->has_same_base = c->diff && convert_has_same_base(c);
    enum err e = tail_open(&c->tail, &c->pass, why);

    if (e || !c->diff) return e;
    diff_attach(c->diff, DIFF_REPLAY, c->pass.path, false);
    diff_begin(c->diff, !c->last_load && c->has_same_base &&
                            path_bytes(PATH("%s-wal", c->o->file)) == 0);
    if (!c->last_load || (c->has_same_base && !c->had_same_base))
        evidence_move(&c->evidence, here, diff_counts(c->diff));
    else
        convert_on_commit(c, &(struct tail_commit){.end = here});
    return ERR_OK;
}

static enum err convert_close(struct conversion *c, enum err e, struct why *why)
{
    if (!e) e = tail_finish(c->tail, why);
    tail_close(c->tail);
    c->tail = NULL;
    return e;
}

static enum err convert_load(struct conversion *c, struct bolt_bytes file,
                             struct why *why)
{
    /* rqlite rejects other files. */
    if (file.len < sizeof SQLITE_MAGIC ||
        memcmp(file.data, SQLITE_MAGIC, sizeof SQLITE_MAGIC) != 0)
        return ERR_OK;
    if (c->diff) diff_attach(c->diff, DIFF_REPLAY, NULL, false);
    enum err e = convert_close(c, ERR_OK, why);

    if (e) return e;
    int fd = open(c->pass.path, O_WRONLY | O_TRUNC | O_CLOEXEC);

    if (fd < 0 || !io_write_all(fd, 0, file.data, file.len)) e = why_errno(why, "write");
    if (fd >= 0 && close(fd) != 0 && !e) e = why_errno(why, "write");
    c->last_load = c->index;
    return e ? e : convert_open(c, why);
}

static enum err convert_apply(void *arg, const struct decoded_entry *entry,
                              struct why *why)
{
    struct conversion *c = arg;
    struct decoded_command command;
    struct arena arena;

    if (entry->kind != DECODED_COMMAND || entry->index < c->pass.start.index ||
        entry->index <= c->last_load)
        return ERR_OK;
    arena_init(&arena, 0);
    enum err e = decode_command(&command, &arena, entry->data, why);

    command.request.index = c->index = entry->index;
    command.request.time_s = entry->time_s;
    command.request.time_ms = entry->time_ms;
    c->has_writes |= command.kind == DECODED_WRITE;
    c->has_recent_writes |= command.request.is_recent;
    if (!e && command.kind == DECODED_WRITE)
        e = tail_execute(c->tail, &command.request, why);
    if (!e && command.kind == DECODED_LOAD) e = convert_load(c, command.file, why);
    arena_fini(&arena);
    progress_add(&c->progress, entry->data.len);
    return e;
}

static enum err convert_replay(struct conversion *c, struct why *why)
{
    enum err e = chain_restore(&c->source->snapshot, c->pass.path, c->pass.logger, why);

    if (!e && path_exists(c->o->file)) {
        c->diff = diff_new(&c->pass, PATH("%s.diff", c->pass.path));
        if (!c->diff) return why_set(why, ERR_NOMEM, "out of memory");
        diff_attach(c->diff, DIFF_FILE, c->o->file, true);
    }
    c->pass.observer =
        (struct tail_observer){{c->diff}, convert_on_commit, convert_on_doubt, c};
    progress_begin(&c->progress, c->pass.logger, "replaying rqlite's log", 0);
    if (!e) e = convert_open(c, why);
    if (!e) e = source_each(c->source, convert_apply, c, why);
    e = convert_close(c, e, why);
    progress_end(&c->progress);
    if (e || !c->diff) return e;
    if (!convert_describe(c->diff, &c->of_replay))
        return why_set(why, ERR_NOMEM, "out of memory");
    e = diff_error(c->diff, why);
    if (!e) return ERR_OK;
    if (e != ERR_CORRUPT && !(c->facts & CHOICE_FORCED_LOG))
        return err_wrap(
            why, e, "comparing its database file, which -adopt-from=log does not need");
    verdict_warn(c->verdict, "rqlite's database file cannot be read: %s", why->text);
    diff_free(c->diff);
    c->diff = NULL;
    return ERR_OK;
}

/* --- the facts ------------------------------------------------------------------------- */

static bool convert_was_served(const struct conversion *c)
{
    const struct evidence *ev = &c->evidence;
    /* An in-memory v7 can have a file from an earlier run. */
    const bool may_be_left_over = c->pass.release == TAIL_V7 && !c->o->on_disk;

    if (!c->has_writes || ev->position.index < c->last_load) return false;
    if (!ev->read_clock && !ev->drew_random && !may_be_left_over) return true;
    if (!c->o->led) return false;
    /* Without a write in its term, the leader has still served reads from a complete file. */
    return ev->position.index >= c->source->term_start ||
           (!may_be_left_over && !*c->of_replay.rows.data);
}

static unsigned convert_gather_facts(const struct conversion *c)
{
    const struct evidence *ev = &c->evidence;
    unsigned facts = 0;

    if (!c->diff) return ev->n_doubts ? CHOICE_DOUBT_OPEN : 0;
    if (convert_was_served(c)) facts |= CHOICE_SERVED;
    if (c->has_same_base && !convert_wal_is_older(c->o->file)) facts |= CHOICE_INTACT;
    if (!ev->is_matched) facts |= CHOICE_DIVERGED;
    if (ev->is_matched && ev->rest.has_missed_row) facts |= CHOICE_MISSED_ROW;
    if (c->pass.release == TAIL_V7 && c->o->on_disk && c->risks.rolled_back)
        facts |= CHOICE_V7_OPEN;
    if (evidence_find_open(ev)) facts |= CHOICE_DOUBT_OPEN;
    if (evidence_find_suspect(ev)) facts |= CHOICE_DOUBT_DIFFERS;
    return facts;
}

/* Executes the statements after the position on the copy. c->diff then compares that with the
 * replay, and `changes` with rqlite's file. */
static enum err convert_run_rest(struct conversion *c, const char *copy,
                                 struct diff *changes, struct why *why)
{
    struct tail_risks risks = {0};

    c->pass.path = copy;
    c->pass.risks = &risks;
    c->pass.start = c->evidence.position;
    c->pass.observer = (struct tail_observer){.diffs = {c->diff, changes}};
    enum err e = tail_open(&c->tail, &c->pass, why);

    diff_attach(c->diff, DIFF_FILE, copy, false);
    diff_attach(changes, DIFF_REPLAY, copy, false);
    diff_attach(changes, DIFF_FILE, c->o->file, true);
    diff_begin(c->diff, true);
    diff_begin(changes, true);
    progress_begin(&c->progress, c->pass.logger, "completing rqlite's database file", 0);
    if (!e) e = source_each(c->source, convert_apply, c, why);
    progress_end(&c->progress);
    e = convert_close(c, e, why);
    c->pass.risks = NULL;
    return e;
}

static enum err convert_try_file(struct conversion *c, const char *copy, struct why *why)
{
    const struct evidence_rest *rest = &c->evidence.rest;
    const bool is_intact = c->facts & CHOICE_INTACT;
    struct diff *changes = diff_new(&c->pass, PATH("%s.diff", copy));

    if (!changes) return why_set(why, ERR_NOMEM, "out of memory");
    /* A rollback and a lost commit leave the same file. */
    c->pass.rolls_back_partial = is_intact && rest->partial_write && !rest->write;
    if (c->pass.rolls_back_partial) c->facts |= CHOICE_DIVERGED;
    enum err e = tail_copy(&c->pass, c->o->file, copy, why);

    if (!e && !is_intact) e = tail_check_integrity(&c->pass, copy, why);
    if (!e) e = convert_run_rest(c, copy, changes, why);
    /* A value that the rest changed must be the replay's, or a write may have been applied twice. */
    const bool is_valid = !e && !diff_overlaps(changes, c->diff);

    if (is_valid && !convert_describe(changes, &c->of_rest))
        e = why_set(why, ERR_NOMEM, "out of memory");
    if (!e) e = diff_error(changes, why);
    if (!e) e = diff_error(c->diff, why);
    if (!e && is_valid) {
        const struct diff_counts left = diff_counts(c->diff);

        if (!left.rows[GRADE_OTHER]) c->facts |= CHOICE_CONVERGES;
        if (!is_intact && !left.rows[GRADE_VOLATILE]) c->facts |= CHOICE_PLAUSIBLE;
        if (!diff_counts(changes).rows[GRADE_OTHER]) c->facts |= CHOICE_COMPLETE;
    }
    diff_free(changes);
    /* These failures only show that the file is of no use. */
    return e == ERR_CORRUPT || e == ERR_SQL || e == ERR_UNSUPPORTED ? ERR_OK : e;
}

/* --- the report ------------------------------------------------------------------------ */

#define UNCONFIRMED "no database file of rqlite's confirms the replayed log"

static const struct evidence_doubt *convert_find_doubt(const struct conversion *c)
{
    if (!c->diff) return c->evidence.n_doubts ? c->evidence.doubts : NULL;
    return c->facts & CHOICE_DOUBT_OPEN ? evidence_find_open(&c->evidence)
                                        : evidence_find_suspect(&c->evidence);
}

/* The first entry that the file may lack, wholly or in part. */
static uint64_t convert_first_unseen(const struct conversion *c)
{
    return MAX(c->evidence.position.index, c->source->snapshot.index + 1);
}

/* What the replay had to guess, where the file does not show the result. */
static void convert_warn_of_guesses(const struct conversion *c)
{
    if (*c->risks.json_column)
        verdict_warn(
            c->verdict,
            "rqlite's log reads %s. Older releases number JSON elements and quote their "
            "paths differently: check any rows that store them",
            c->risks.json_column);
    if (*c->risks.compound_table)
        verdict_warn(c->verdict,
                     "rqlite's log creates a table from a compound view. If the view "
                     "mixes types in "
                     "a column, early v7 and v8 chose another affinity: %s",
                     c->risks.compound_table);
    if (c->pass.had_extensions)
        verdict_warn(
            c->verdict,
            "if rqlite's log calls extension functions such as uuid4() or time_now(), "
            "those values change, as they would at a restart of rqlite");
}

static void convert_report_unconfirmed(const struct conversion *c)
{
    c->verdict->result = VERDICT_UNCONFIRMED;
    if (!c->has_writes) return;
    verdict_warn(c->verdict, UNCONFIRMED "%s",
                 c->pass.release != TAIL_V10 || c->has_recent_writes
                     ? ""
                     : ", which may convert reals to text. If you ran exactly v10.0.0, "
                       "such text had 15 digits and now has up to 17");
    if (c->evidence.read_clock || c->evidence.drew_random)
        verdict_warn(c->verdict, "clock or random values were computed again, as they "
                                 "would be at a restart of rqlite");
    convert_warn_of_guesses(c);
}

static void convert_report_differences(const struct conversion *c, bool uses_file)
{
    const struct differences *d = uses_file ? &c->of_rest : &c->of_replay;
    const bool has_diverged =
        c->facts & CHOICE_DIVERGED && !(c->facts & CHOICE_CONVERGES);
    const struct evidence_rest *rest = &c->evidence.rest;
    struct verdict *v = c->verdict;

    v->result = convert_differs(d) ? VERDICT_DIFFERS : VERDICT_EQUAL;
    if (has_diverged)
        verdict_warn(v,
                     "rqlite's database file and the replayed log disagree, and the %s "
                     "was used (see -adopt-from): %s",
                     uses_file ? "file" : "replay", c->of_replay.rows.data);
    else if (*d->rows.data)
        verdict_warn(v,
                     "writes were taken from the log, between entries %" PRIu64
                     " and %" PRIu64 ". rqlite's database file had not received them, or "
                     "rqlite had rejected them: %s",
                     convert_first_unseen(c), c->source->index, d->rows.data);
    if (!has_diverged && *d->rows.data && c->evidence.drew_random)
        verdict_warn(
            v, "those writes may have new random values. If a client deleted a "
               "row by such a value, as with a generated UUID, the row exists again");
    if (*d->volatile_values.data)
        verdict_warn(v, "%s: %s",
                     c->evidence.read_clock || c->evidence.drew_random
                         ? "clock or random values were computed again"
                         : "values were taken from the snapshot and the log",
                     d->volatile_values.data);
    if (rest->partial_write)
        verdict_warn(
            v,
            "log entry %" PRIu64
            " is a transaction with a statement that does not prepare. Only some "
            "releases of v10 commit its other statements; here they were %s",
            rest->partial_write,
            uses_file && c->pass.rolls_back_partial ? "rolled back, as in the file"
                                                    : "committed");
    if (rest->rejection)
        verdict_warn(v,
                     "a foreign key rejected a write in log entry %" PRIu64
                     ", which the file does not confirm. "
                     "If rqlite ran without -fk, that write is missing",
                     rest->rejection);
    if (*d->rows.data && c->has_writes) convert_warn_of_guesses(c);
}

/* The replay cannot distinguish an edited clock or random value from rqlite's own. */
static void convert_warn_of_checkpoint(const struct conversion *c)
{
    const uint8_t *values = c->of_replay.volatile_values.data;

    if (c->evidence.read_clock || c->evidence.drew_random)
        verdict_warn(c->verdict,
                     "rqlite's database file was checkpointed after the last snapshot. "
                     "Its clock and random values were kept, including any that another "
                     "program edited%s%s",
                     *values ? ". Compared with the replayed log, " : "", values);
}

static void convert_report(const struct conversion *c, bool uses_file)
{
    const struct evidence_doubt *doubt = convert_find_doubt(c);
    const bool fk = c->pass.foreign_keys;

    c->verdict->source = uses_file ? VERDICT_FILE : VERDICT_LOG;
    if (c->diff)
        convert_report_differences(c, uses_file);
    else
        convert_report_unconfirmed(c);
    if (uses_file && !(c->facts & CHOICE_INTACT)) convert_warn_of_checkpoint(c);
    if (c->risks.rolled_back)
        verdict_warn(c->verdict, "rqlite's log ends inside an open transaction, whose "
                                 "writes were rolled back");
    if (uses_file && !fk && c->facts & CHOICE_DIVERGED && c->of_replay.has_foreign_key)
        verdict_warn(c->verdict, "foreign keys are not enforced. If rqlite ran with -fk, "
                                 "or a client had set PRAGMA foreign_keys, "
                                 "the rows are right, but later writes need that too");
    if (uses_file) return;
    if (c->risks.foreign_keys &&
        (!c->diff || (c->facts & CHOICE_DIVERGED && c->of_replay.has_foreign_key)))
        verdict_warn(c->verdict,
                     "the replay ran %s -fk on a schema with foreign keys. If rqlite ran "
                     "%s -fk, or a client "
                     "had set PRAGMA foreign_keys, the data may differ",
                     fk ? "with" : "without", fk ? "without" : "with");
    if (doubt)
        verdict_warn(
            c->verdict,
            "log entry %" PRIu64
            " was executed, although it has %s, whose result in rqlite is unknown",
            doubt->index, doubt->what);
}

static void convert_advise_choice(const struct conversion *c, bool can_replay)
{
    logger_error(
        c->pass.logger, "adoption", "%s%sSee " VERDICT_PAGE "#choose-the-source",
        c->diff
            ? "-adopt-from=file adopts rqlite's database file as it is: choose that on "
              "the last leader, "
              "unless it lost power, was starting, or the file was edited. "
            : "-adopt-from=file needs a readable database file, which this node lacks. ",
        can_replay ? "-adopt-from=log adopts the replay, which has every logged write, "
                     "but may give it another result than rqlite did. "
                   : "");
}

/* /snapshot exists since v8.26, and v10 skips a snapshot if the database is unchanged. */
static void convert_advise_snapshot(const struct conversion *c)
{
#define BY_ROUTE ", change any row, send POST /snapshot to each node, and stop it"
#define BY_FLAGS                                                                         \
    " with -raft-snap=1 -raft-snap-int=1s, and stop it once each has logged \"snapshot " \
    "complete\""
    static const char *const ways[] = {[TAIL_V7] = BY_FLAGS,
                                       [TAIL_V8_OR_V9] =
                                           BY_ROUTE ". Before v8.26, start it" BY_FLAGS,
                                       [TAIL_V10] = BY_ROUTE};

    logger_error(
        c->pass.logger, "adoption",
        "rqlite's log cannot be replayed, but a snapshot makes that unnecessary. "
        "Stop your clients, start rqlite on all nodes%s. Then start rqlited again",
        ways[c->pass.release]);
}

static enum err convert_refuse(const struct conversion *c, enum choice_source source,
                               struct why *why)
{
    const struct evidence_doubt *doubt = convert_find_doubt(c);

    if (c->diff && *c->of_replay.rows.data)
        logger_error(c->pass.logger, "adoption",
                     "rqlite's database file may lack writes of entries %" PRIu64
                     " to %" PRIu64 ". Compared with the replayed log, %s",
                     convert_first_unseen(c), c->source->index, c->of_replay.rows.data);
    convert_advise_choice(c, true);
    if (source == CHOICE_REFUSE_CONFLICT || !doubt)
        return why_set(
            why, ERR_CONFLICT,
            "its database file and its log disagree. Restart this node with "
            "-adopt-from=file or "
            "-adopt-from=log; its log lists the differences, and says how to choose");
    convert_advise_snapshot(c);
    return why_set(why, ERR_UNSUPPORTED,
                   "log entry %" PRIu64 ": it has %s, whose result in rqlite is unknown",
                   doubt->index, doubt->what);
}

/* --- choosing -------------------------------------------------------------------------- */

static enum err convert_choose(struct conversion *c, const char *copy, bool *uses_file,
                               struct why *why)
{
    enum err e = convert_replay(c, why);

    if (e && e != ERR_NO_SPACE && c->index) {
        convert_advise_choice(c, false);
        convert_advise_snapshot(c);
    }
    if (e) return e;
    c->facts |= convert_gather_facts(c);
    /* A replay that equals the file in every value serves as well. */
    if (convert_differs(&c->of_replay) &&
        choice_needs_rest(c->facts | (c->evidence.is_plausible ? CHOICE_PLAUSIBLE : 0)))
        e = convert_try_file(c, copy, why);
    if (e) return e;
    const struct choice choice = choice_decide(c->facts);

    logger_debug(c->pass.logger, "adoption", "facts %#x select row %u", c->facts,
                 choice.row);
    *uses_file = choice.source == CHOICE_FILE;
    if (!*uses_file && choice.source != CHOICE_REPLAY)
        return convert_refuse(c, choice.source, why);
    convert_report(c, *uses_file);
    return ERR_OK;
}

static enum err convert_take_file(const struct conversion *c, struct why *why)
{
    enum err e = path_bytes(c->o->file)
                     ? tail_copy(&c->pass, c->o->file, c->pass.path, why)
                     : why_set(why, ERR_NOT_FOUND, "it is missing or empty");

    if (!e) e = tail_check_integrity(&c->pass, c->pass.path, why);
    if (e) return err_wrap(why, e, "-adopt-from=file cannot use rqlite's database file");
    c->verdict->result = VERDICT_EQUAL;
    c->verdict->source = VERDICT_FILE;
    verdict_warn(c->verdict, "-adopt-from=file: the log was not replayed, so any write "
                             "that the file had not received is missing");
    return ERR_OK;
}

enum err convert_run(const struct adoption_source *source,
                     const struct convert_options *o, struct verdict *verdict,
                     struct why *why)
{
    struct conversion c = {.source = source, .o = o, .verdict = verdict, .pass = o->tail};
    const char *copy = PATH("%s.file", o->tail.path);
    bool uses_file = false;

    c.pass.release = source->snapshot.release;
    c.pass.had_extensions = source->had_extensions;
    c.pass.risks = &c.risks;
    c.pass.random_key = keystream_new_key();
    if (strcmp(o->from, "file") == 0) return convert_take_file(&c, why);
    if (strcmp(o->from, "log") == 0) c.facts = CHOICE_FORCED_LOG;
    enum err e = convert_choose(&c, copy, &uses_file, why);

    diff_free(c.diff);
    if (!e && uses_file && (unlink(o->tail.path) != 0 || rename(copy, o->tail.path) != 0))
        e = why_errno(why, "rename %s", copy);
    unlink(copy);
    buf_fini(&c.of_replay.rows);
    buf_fini(&c.of_replay.volatile_values);
    buf_fini(&c.of_rest.rows);
    buf_fini(&c.of_rest.volatile_values);
    return e;
}
