/* SPDX-License-Identifier: MIT */
#include "cli/shell/parameters.h"

#include <stdlib.h>
#include <string.h>

#include "cli/shell/commands.h"
#include "cli/shell/session.h"
#include "cli/text/json.h"
#include "cli/text/shown.h"

static const char *parameters_field(const json_t *entry, enum parameter_field field)
{
    const char *text = json_string_value(json_array_get(entry, field));

    return text ? text : "";
}

/* As in sqlite3, a value that is not a valid expression is text. */
static void parameters_append_value(struct session *s, struct buf *out, const char *value)
{
    char *probe;

    if (asprintf(&probe, "SELECT 1, (%s)", value) < 0) {
        out->error = ERR_NOMEM;
        return;
    }
    if (*value == '(' || session_probe(s, probe) == 1)
        buf_append_str(out, value);
    else
        sqltext_quote(out, '\'', value, strlen(value));
    free(probe);
}

static void parameters_set(struct session *s, const char *name, const char *value)
{
    struct buf sql;

    buf_init(&sql, 0);
    buf_append_str(&sql, "WITH p(v) AS MATERIALIZED (SELECT (");
    parameters_append_value(s, &sql, value);
    buf_append_str(&sql, ")) SELECT ");
    sqltext_quote(&sql, '\'', name, strlen(name));
    /* JSON requests take a blob as the string x'...', so they cannot carry such a text. */
    buf_append_str(
        &sql, ", quote(v), CASE WHEN typeof(v)='blob' THEN json_quote(quote(v)) WHEN "
              "typeof(v)='real' THEN quote(v) WHEN trim(v) GLOB '[xX]''*['']' THEN NULL "
              "ELSE json_quote(iif(typeof(v)='text', v||'', v)) END FROM p");
    buf_append_u8(&sql, 0);
    if (!s->parameters) s->parameters = json_object();
    json_t *rows = buf_error(&sql) ? NULL : session_ask(s, (const char *)sql.data);
    json_t *entry = json_array_get(rows, 0);

    if (!*parameters_field(entry, PARAMETER_JSON) ||
        json_object_set(s->parameters, name, entry))
        session_fail(s, "%s was not set; write the value in the statement instead", name);
    json_decref(rows);
    buf_fini(&sql);
}

static void parameters_list(struct session *s)
{
    const char *key;
    json_t *entry;

    json_object_foreach(s->parameters, key, entry)
    {
        const char *name = parameters_field(entry, PARAMETER_NAME),
                   *literal = parameters_field(entry, PARAMETER_LITERAL);

        shown_put(s->output, name, strlen(name));
        putc(' ', s->output);
        shown_put(s->output, literal, strlen(literal));
        putc('\n', s->output);
    }
}

void parameters_command(struct session *s, const char *arg)
{
    char *copy = strdup(arg), *at = copy;

    if (!copy) {
        session_fail(s, "out of memory");
        return;
    }
    const char *verb = commands_word(&at), *name = commands_word(&at);
    bool has_value = at[strspn(at, " \t")];
    const char *value = commands_word(&at);
    bool named = *name && strchr(":@$", *name) && name[1] && !*commands_word(&at);

    if (strcmp(verb, "set") == 0 && named && has_value)
        parameters_set(s, name, value);
    else if (strcmp(verb, "unset") == 0 && named)
        json_object_del(s->parameters, name);
    else if (strcmp(verb, "list") == 0)
        parameters_list(s);
    else if (strcmp(verb, "clear") == 0)
        json_object_clear(s->parameters);
    else if (strcmp(verb, "init") != 0)
        session_fail(s, "usage: .parameter set NAME VALUE, unset NAME, list or clear; "
                        "NAME starts with :, @ or $");
    free(copy);
}
