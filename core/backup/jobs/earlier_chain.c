/* SPDX-License-Identifier: MIT */
#include "core/backup/jobs/earlier_chain.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/base/child.h"
#include "core/base/logger.h"
#include "core/node/duties/past.h"
#include "core/node/runtime/node.h"

/* Logs the child's output, and keeps its last line. Closes the descriptor. */
static void earlier_chain_relay(int output, struct logger *logger, struct why *last)
{
    FILE *lines = lseek(output, 0, SEEK_SET) == 0 ? fdopen(output, "r") : NULL;
    char line[sizeof last->text];

    while (lines && fgets(line, sizeof line, lines)) {
        line[strcspn(line, "\n")] = '\0';
        logger_info(logger, "restore", "frozen program: %s", line);
        (void)why_set(last, ERR_IO, "%s", line);
    }
    (void)(lines ? fclose(lines) : close(output));
}

enum err earlier_chain_fetch(const struct restorer_fetch *f, struct why *why)
{
    const struct node_options *node = past_options(node_past(f->chore->node));
    char dir[PATH_MAX], result[PATH_MAX + sizeof RESTORE_FILE], extensions[PATH_MAX] = "";
    char history[sizeof "0123456789abcdef"];
    const char *const argv[] = {
        "rqlited", "restore",          "-from",    f->config_path, "-history",
        history,   "-extensions-path", extensions, "--",           dir,
        NULL};
    struct why last = {.text = "it printed nothing"};

    snprintf(history, sizeof history, "%016" PRIx64, f->history);
    if (node->n_extensions)
        snprintf(extensions, sizeof extensions, "%.4000s/extensions", node->data_dir);
    /* The child of a node that was killed may still be writing to its own directory. */
    snprintf(dir, sizeof dir, "%.4000s.XXXXXX", f->path);
    const int output = mkdtemp(dir) ? memfd_create("restore", MFD_CLOEXEC) : -1;

    if (output < 0) return why_errno(why, "prepare %s", dir);
    const enum err e = child_run(argv, STDIN_FILENO, output, &f->chore->stop, why);

    earlier_chain_relay(output, f->chore->logger, &last);
    if (e) return e;
    snprintf(result, sizeof result, "%s/" RESTORE_FILE, dir);
    const bool is_restored = rename(result, f->path) == 0;

    rmdir(dir);
    return is_restored
               ? ERR_OK
               : why_set(why, ERR_IO, "the frozen program ended without a result: %s",
                         last.text);
}
