/* SPDX-License-Identifier: MIT */
#include <stdlib.h>

#include "core/base/map.h"
#include "core/base/pb.h"
#include "core/base/rand.h"
#include "core/cluster/connection/internal.h"
#include "core/cluster/connection/outline.h"
#include "core/db/stats/stats.h"
#include "core/fsm/apply/statements.h"

#define BIND_LENIENT RQLITE__CONNECTION_OPTIONS__BINDING__LENIENT
#define BIND_EXACT   RQLITE__CONNECTION_OPTIONS__BINDING__EXACT

struct piece { /* a statement of an input string */
    struct piece *next;
    struct outline outline;
};

struct arguments { /* of an input string */
    Rqlite__Parameter **positional;
    size_t n, used;
    struct map named;
    bool shares_numbers; /* $N counts through the whole string */
};

/* Where a statement starts, including a comment since gap that the engine acts on. */
static const char *script_start(const char *gap, const char *statement, bool is_first)
{
    if (is_first && strncmp(gap, "/*+", 3) == 0) return gap; /* such as +commit [sql] */
    if (gap == statement) return statement;
    gap += strspn(gap, "; \t\r\n\f");
    bool matters =
        gap < statement && (strncmp(gap, STATS_SKIP, strlen(STATS_SKIP)) == 0 ||
                            sql_lock_hint(gap, statement));

    return matters && !memchr(gap, ';', (size_t)(statement - gap)) ? gap : statement;
}

/* At least one piece, unless the arena fails. */
static struct piece *script_pieces(char *sql, unsigned loop, struct arena *arena)
{
    const char *at = sql, *gap = sql, *end = sql + strlen(sql);
    struct piece *first = NULL, **link = &first;

    for (size_t len; (len = sql_next_statement(&at, end)) || !first; at += len) {
        struct piece *p = *link = arena_calloc(arena, 1, sizeof *p);

        if (!p) return NULL;
        if (len > 0) {
            const char *start = script_start(gap, at, p == first);

            gap = at + len;
            len = (size_t)(gap - start);
            at = start;
        }
        /* The engine gives no result for an empty string. */
        const char *text = len == 0          ? " "
                           : at + len == end ? at
                                             : arena_strndup(arena, at, len);
        if (!text) return NULL;
        outline_read(&p->outline, text, loop, arena);
        link = &p->next;
    }
    return first;
}

/* N of a parameter such as $N, if there are that many arguments; else 0. */
static size_t script_dollar_number(const struct connection *c, const struct arguments *a,
                                   const char *name)
{
    if (!c->options->dollar_numbers || !name || *name == '?' ||
        name[1 + strspn(name + 1, "0123456789")])
        return 0;
    size_t number = strtoul(name + 1, NULL, 10);
    return number <= a->n ? number : 0;
}

static bool script_has_names(const Rqlite__Statement *s)
{
    for (size_t i = 0; i < s->n_parameters; i++)
        if (*s->parameters[i]->name) return true;
    return false;
}

static Rqlite__Statement *script_unpack(Rqlite__Statement *s, struct arena *arena)
{
    struct blob *packed = pb_pack(&s->base, 0);
    Rqlite__Statement *out = s;

    if (!packed ||
        pb_unpack(&out, s->base.descriptor, arena, packed->data, packed->len, NULL)) {
        arena->failed = true;
        out = s;
    }
    blob_unref(packed);
    return out;
}

static void script_read_arguments(struct arguments *a, Rqlite__Statement *s,
                                  struct arena *arena)
{
    if (statements_blocks(s)) s = script_unpack(s, arena);
    *a = (struct arguments){.positional = s->parameters, .n = s->n_parameters};
    if (!script_has_names(s)) return;
    map_init(&a->named, rand_entropy());
    a->positional = arena_calloc(arena, s->n_parameters, sizeof *a->positional);
    a->n = 0;
    for (size_t i = 0; a->positional && i < s->n_parameters; i++) {
        Rqlite__Parameter *p = s->parameters[i];

        if (!*p->name)
            a->positional[a->n++] = p;
        else if (map_put(&a->named, p->name, strlen(p->name), p, NULL))
            arena->failed = true;
    }
}

/* As a positional argument; NULL if there is none. */
static Rqlite__Parameter *script_named_argument(struct arguments *a, const char *name,
                                                struct arena *arena)
{
    Rqlite__Parameter *p = name && a->named.count > 0
                               ? map_get(&a->named, name + 1, strlen(name + 1))
                               : NULL;

    if (p) p = arena_dup(arena, p, sizeof *p);
    if (p) p->name = (char *)protobuf_c_empty_string;
    return p;
}

static void script_bind_piece(struct connection *c, Rqlite__Statement *out,
                              const struct parameters *wanted, struct arguments *a)
{
    size_t base = a->shares_numbers ? 0 : a->used;

    out->parameters = arena_calloc(c->arena, wanted->n, sizeof *out->parameters);
    out->n_parameters = out->parameters ? wanted->n : 0;
    for (size_t i = 0; i < wanted->n; i++) { /* the others follow the numbered ones */
        size_t number = base + script_dollar_number(c, a, wanted->names[i]);

        if (number > a->used) a->used = number;
    }
    for (size_t i = 0; i < out->n_parameters; i++) {
        const char *name = wanted->names[i];

        out->parameters[i] = script_named_argument(a, name, c->arena);
        if (out->parameters[i]) continue;
        size_t dollar = script_dollar_number(c, a, name);
        size_t number = dollar ? base + dollar : ++a->used;

        if (number <= a->n) out->parameters[i] = a->positional[number - 1];
        if (name && *name != '?' && !dollar && a->named.count > 0 && !c->unbound.code)
            (void)why_set(&c->unbound, ERR_SQL, "no value for the parameter %.256s",
                          name);
    }
}

/* Give each step of an input string its own positional arguments. */
static void script_bind(struct connection *c, struct step *step, struct piece *pieces,
                        Rqlite__Statement *in)
{
    struct arguments a;
    bool valid = true;
    size_t separately = 0; /* arguments needed if each statement counts from $1 */

    script_read_arguments(&a, in, c->arena);
    for (struct piece *p = pieces; p; p = p->next) {
        outline_number_parameters(&p->outline, c->arena);
        valid &=
            p->outline.valid &&
            p->outline.class.verb != SQL_INVALID; /* else SQLite has the better error */
        size_t highest = 0;

        for (size_t i = 0; i < p->outline.parameters.n; i++) {
            const char *name = p->outline.parameters.names[i];
            size_t number = script_dollar_number(c, &a, name);

            if (number > highest) highest = number;
            separately += !name || *name == '?';
        }
        separately += highest;
    }
    a.shares_numbers = separately > a.n;
    for (struct piece *p = pieces; p; p = p->next, step++)
        if (p->outline.valid && p->outline.class.verb != SQL_INVALID)
            script_bind_piece(c, step->message, &p->outline.parameters, &a);
    if (!c->unbound.code &&
        (a.used > a.n || (valid && a.used < a.n && c->options->binding == BIND_EXACT)))
        (void)why_set(&c->unbound, ERR_SQL, "%s args to execute query: want %zu got %zu",
                      a.used > a.n ? "not enough" : "too many", a.used, a.n);
    map_fini(&a.named);
}

/* Whether binding would reproduce the input: one positional argument for each parameter. */
static bool script_is_bound(const struct connection *c, struct outline *o,
                            const Rqlite__Statement *in)
{
    outline_number_parameters(o, c->arena);
    if (!o->valid || o->class.verb == SQL_INVALID ||
        o->parameters.n != in->n_parameters || in->first || in->base.n_unknown_fields > 0)
        return false;
    for (size_t i = 0; c->options->dollar_numbers && i < o->parameters.n; i++)
        if (o->parameters.names[i]) return false;
    return !script_has_names(in);
}

static bool script_needs_binding(const struct connection *c, struct piece *pieces,
                                 const Rqlite__Statement *in)
{
    bool has_arguments = in->n_parameters > 0 || statements_blocks(in);

    if (c->call->in->describe) return false;
    if (c->options->binding == BIND_LENIENT &&
        !(has_arguments && (pieces->next || c->options->dollar_numbers)))
        return false;
    return pieces->next || !script_is_bound(c, &pieces->outline, in);
}

static void script_add_steps(struct connection *c, struct piece *pieces,
                             Rqlite__Statement *in)
{
    struct step *first = &c->steps[c->n_steps];
    bool binds = script_needs_binding(c, pieces, in);

    for (struct piece *p = pieces; p; p = p->next) {
        Rqlite__Statement *m =
            binds || p->outline.sql != in->sql ? arena_dup(c->arena, in, sizeof *in) : in;

        if (!m) return;
        if (binds) rqlite__statement__init(m);
        m->sql = (char *)p->outline.sql;
        m->like_pattern_limit = in->like_pattern_limit;
        m->trigger_depth_limit = in->trigger_depth_limit;
        c->steps[c->n_steps++] =
            (struct step){m, &p->outline.class, p->outline.tables, !p->next};
    }
    if (binds) script_bind(c, first, pieces, in);
    /* Scripts are seldom repeated. */
    if (pieces && !pieces->next && !arena_failed(c->arena))
        outline_remember(&pieces->outline, c->call->loop);
}

static enum err script_attach_calls(struct connection *c, struct why *why)
{
    size_t at = c->n_steps == 2 && connection_verb(c, 0) == SQL_BEGIN;
    enum sql_verb verb = c->n_steps == at + 1 ? connection_verb(c, at) : SQL_EMPTY;

    if (verb != SQL_SELECT && verb != SQL_EXPLAIN && verb != SQL_INSERT &&
        verb != SQL_UPDATE)
        return why_set(why, ERR_INVALID,
                       "application functions need a request with one SELECT, INSERT, "
                       "UPDATE or DELETE; nothing was executed");
    Rqlite__Statement *m = c->steps[at].message;
    size_t own = m->n_parameters, n = own + c->options->n_calls;
    Rqlite__Parameter **all = arena_calloc(c->arena, n, sizeof *all);

    if (!all) return why_set(why, ERR_NOMEM, "out of memory");
    for (size_t i = 0; i < n; i++)
        all[i] = i < own ? m->parameters[i] : c->options->calls[i - own];
    m->parameters = all;
    m->n_parameters = n;
    return ERR_OK;
}

enum err script_split(struct connection *c, struct why *why)
{
    Rqlite__Statement **in = c->call->in->statements;
    size_t n = c->call->in->n_statements, n_steps = 0, bytes = 0;
    struct piece **pieces = arena_calloc(c->arena, n, sizeof *pieces);

    if (!pieces) return why_set(why, ERR_NOMEM, "out of memory");
    for (size_t i = 0; i < n; i++) {
        bool repeats = i > 0 && (in[i]->sql == in[i - 1]->sql ||
                                 strcmp(in[i]->sql, in[i - 1]->sql) == 0);

        pieces[i] =
            repeats ? pieces[i - 1] : script_pieces(in[i]->sql, c->call->loop, c->arena);
        for (const struct piece *p = pieces[i]; p; p = p->next) n_steps++;
        if (request_size_check(n_steps, why)) return why->code;
        /* A front end may share one text between statements, but each request copies it. */
        if (repeats) bytes += strlen(in[i]->sql);
        if (bytes > REQUEST_ENTRY_MAX)
            return why_set(why, ERR_TOO_BIG, "the request is too large for the Raft log");
    }
    if (bytes > 0 && c->arena->afford && !c->arena->afford(c->arena, bytes))
        c->arena->failed = true;
    c->steps = arena_calloc(c->arena, n_steps, sizeof *c->steps);
    for (size_t i = 0; i < n && !arena_failed(c->arena); i++)
        script_add_steps(c, pieces[i], in[i]);
    if (c->options->n_calls > 0 && !arena_failed(c->arena) && script_attach_calls(c, why))
        return why->code;
    return arena_failed(c->arena) ? why_set(why, ERR_NOMEM, "out of memory") : ERR_OK;
}
