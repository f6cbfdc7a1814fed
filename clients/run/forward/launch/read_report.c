/* SPDX-License-Identifier: MIT */
/* The file of --replica-report. */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "clients/run/common/read_counts.h"
#include "clients/run/forward/launch/launch.h"

enum { REPORT_BYTES = READ_ROUTES * 40 };

static const char *const NAMES[READ_ROUTES] = {[READ_LOCAL] = "local",
                                               [READ_NO_LEASE] = "no_lease",
                                               [READ_BEHIND] = "behind",
                                               [READ_TRANSACTION] = "transaction",
                                               [READ_CONNECTION] = "connection",
                                               [READ_STATEMENT] = "statement",
                                               [READ_INDEX] = "index",
                                               [READ_WAL_SIZE] = "wal_size",
                                               [READ_ERROR] = "error"};

static int report_fd = -1;

bool read_report_update(void)
{
    static char written[REPORT_BYTES];
    char text[REPORT_BYTES] = "";
    size_t len = 0;

    if (report_fd < 0) return false;
    for (enum read_route route = 0; route < READ_ROUTES; route++)
        len += (size_t)snprintf(text + len, sizeof text - len, "%-11s %12" PRIu64 "\n",
                                NAMES[route], read_counts_get(route));
    if (!strcmp(text, written)) return true;
    if (pwrite(report_fd, text, len, 0) != (ssize_t)len) return false;
    memcpy(written, text, sizeof text);
    return true;
}

enum err read_report_open(const char *path, struct why *why)
{
    enum placeholder_state state = placeholder_inspect(path);

    if (state == PLACEHOLDER_PRESENT || state == PLACEHOLDER_DATABASE ||
        !strcmp(path, config.text[CONFIG_DB]))
        return why_set(why, ERR_EXISTS,
                       "--replica-report: %s is a database; it was not changed", path);
    /* A launcher under this one adds to the same counts. */
    unsetenv(config_options[CONFIG_REPLICA_REPORT].variable);
    report_fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
    if (!read_report_update())
        return why_errno(why, "--replica-report: cannot write %s", path);
    return read_counts_create(why);
}
