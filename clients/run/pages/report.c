/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/report.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "clients/run/common/escape.h"
#include "core/base/clock.h"

enum { LINE_BYTES = 2048, REPEAT_MS = 10000, PROGRESS_MS = 1000 };

void report(const char *format, ...)
{
    char line[LINE_BYTES], escaped[LINE_BYTES];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    fprintf(stderr, "rqlite-run: %s\n", escape_text(escaped, sizeof escaped, line));
}

void report_warning(const char *format, ...)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    static char last[LINE_BYTES];
    static uint64_t repeat_at_ms;
    char line[LINE_BYTES];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    pthread_mutex_lock(&mutex);
    if (strcmp(line, last) != 0 || clock_real_ms() >= repeat_at_ms) {
        report("%s", line);
        memcpy(last, line, sizeof last);
        repeat_at_ms = clock_real_ms() + REPEAT_MS;
    }
    pthread_mutex_unlock(&mutex);
}

void report_progress(struct progress *progress, const char *verb, const char *name,
                     uint64_t done_bytes, uint64_t total_bytes)
{
    uint64_t now_ms = clock_coarse_ms();

    if (now_ms < progress->next_ms) return;
    if (progress->next_ms)
        report("%s %s: %" PRIu64 " of %" PRIu64 " MiB%s%s", verb, name, done_bytes >> 20,
               total_bytes >> 20, progress->advice ? "; " : "",
               progress->advice ? progress->advice : "");
    progress->next_ms = now_ms + PROGRESS_MS;
}
