/* SPDX-License-Identifier: MIT */
#include "core/adoption/verdict.h"

#include <stdio.h>

#include "core/base/doc.h"
#include "core/base/io.h"
#include "core/base/logger.h"
#include "core/base/smallfile.h"

/* Lines: the version 1, a digit each for the result and the source, and the warnings. */
#define VERDICT_NAME "adoption-verdict"

enum { HEADER_BYTES = 5, WARNING_MAX = 10000, FILE_MAX = 1 << 16 };

static const struct {
    const char *name, *text;
} RESULTS[] = {
    [VERDICT_EQUAL] = {"equal", "the data equals rqlite's database file"},
    [VERDICT_DIFFERS] = {"differs", "the data differs from rqlite's database file"},
    [VERDICT_UNCONFIRMED] =
        {"unconfirmed", "rqlite left no readable database file to compare the data with"},
    [VERDICT_RECEIVED] = {"received", "this node's copy is not used; see the verdict of "
                                      "the node that converted its data"}};
static const char *const SOURCES[] = {
    [VERDICT_LOG] = "log", [VERDICT_FILE] = "file", [VERDICT_CLUSTER] = "cluster"};

void verdict_fini(struct verdict *v)
{
    buf_fini(&v->warnings);
    *v = (struct verdict){0};
}

void verdict_warn(struct verdict *v, const char *format, ...)
{
    char text[WARNING_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    for (char *p = text; (p = strchr(p, '\n'));) *p = ' ';
    buf_printf(&v->warnings, "%s\n", text);
}

enum err verdict_save(const struct verdict *v, const char *dir, struct why *why)
{
    char text[FILE_MAX - SMALLFILE_SUM_BYTES];

    if (buf_error(&v->warnings)) return why_set(why, ERR_NOMEM, "out of memory");
    snprintf(text, sizeof text, "1\n%d%d\n%.*s", (int)v->result, (int)v->source,
             (int)v->warnings.len, v->warnings.len ? (const char *)v->warnings.data : "");
    return smallfile_save(io_real(), dir, VERDICT_NAME, text, why);
}

enum err verdict_load(struct verdict *v, const char *dir, struct why *why)
{
    char text[FILE_MAX];
    struct smallfile f = {.text = text, .size = sizeof text};
    enum err e = smallfile_load(&f, io_real(), dir, VERDICT_NAME, why);

    if (e) return e;
    if (f.bare || f.len < HEADER_BYTES || strncmp(text, "1\n", 2) != 0 ||
        (unsigned)(text[2] - '0') > VERDICT_RECEIVED ||
        (unsigned)(text[3] - '0') > VERDICT_CLUSTER)
        return why_set(why, ERR_CORRUPT,
                       "%s/" VERDICT_NAME " is corrupt, or of a later release", dir);
    v->result = (enum verdict_result)(text[2] - '0');
    v->source = (enum verdict_source)(text[3] - '0');
    buf_append_str(&v->warnings, text + HEADER_BYTES);
    return ERR_OK;
}

/* Of the warning at this offset; 0 at the end. */
static size_t verdict_length(const struct verdict *v, size_t at)
{
    size_t end = at;

    while (end < v->warnings.len && v->warnings.data[end] != '\n') end++;
    return end - at;
}

void verdict_log(const struct verdict *v, struct logger *logger)
{
    if (!v->result) return;
    logger_log(logger, v->warnings.len ? LOGGER_WARN : LOGGER_INFO, "adoption",
               "verdict: %s (source: %s): %s%s", RESULTS[v->result].name,
               SOURCES[v->source], RESULTS[v->result].text,
               v->warnings.len ? ". For the warnings below, see " VERDICT_PAGE : "");
    for (size_t at = 0, len; (len = verdict_length(v, at)); at += len + 1)
        logger_warn(logger, "adoption", "WARNING: %.*s", (int)len, v->warnings.data + at);
}

void verdict_add_status(const struct verdict *v, struct doc *into)
{
    if (!v->result) return;
    doc_add_text(into, "verdict", RESULTS[v->result].name);
    doc_add_text(into, "summary", RESULTS[v->result].text);
    doc_add_text(into, "source", SOURCES[v->source]);
    struct doc *warnings = doc_add_array(into, "warnings");

    for (size_t at = 0, len; (len = verdict_length(v, at)); at += len + 1)
        doc_addf(warnings, NULL, "%.*s", (int)len, v->warnings.data + at);
}
