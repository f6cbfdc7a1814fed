/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/cluster/space.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include "clients/run/common/nodes.h"
#include "core/base/text.h"

enum { SERVER_PAGE_BYTES = 4096, NODE_CHECK_MS = 1100, POLL_MS = 100 };

/* A page that is no larger than the server's takes at least an eighth more as a row. */
static uint64_t space_needed_by(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    off_t end = fd < 0 ? 0 : lseek(fd, 0, SEEK_END);
    struct db_size size =
        format_db_size(format_reader(&fd), end > 0 ? (uint64_t)end : 0, 0);
    uint64_t bytes = (uint64_t)size.pages * size.page_size;

    if (fd >= 0) close(fd);
    return bytes + (size.page_size <= SERVER_PAGE_BYTES ? bytes / 8 : 0);
}

enum err space_check_import(const struct application *app, struct why *why)
{
    char needed_text[TEXT_SIZE_MAX], free_text[TEXT_SIZE_MAX];
    uint64_t needed = 0, reclaimed = 0;
    const char *path = NULL;

    for (size_t i = 0; i < app->n_files; i++) {
        const struct store_file *file = &app->store.files[i];

        if (!file->importing) continue;
        if (!path) path = app->locals[i].path;
        needed += space_needed_by(app->locals[i].path);
        reclaimed +=
            (uint64_t)file->staged * SERVER_PAGE_BYTES; /* of an earlier attempt */
    }
    if (app->directory && app->store.files[app->n_files].importing) {
        uint64_t bytes;

        path = app->directory->tree.path;
        if (directory_measure(app->directory, &bytes, why)) return why->code;
        needed += bytes + bytes / 8;
        reclaimed += (uint64_t)app->store.files[app->n_files].staged * SERVER_PAGE_BYTES;
    }
    uint64_t free_bytes = needed > reclaimed ? nodes_free_bytes() : UINT64_MAX;

    if (free_bytes >= needed - reclaimed) return ERR_OK;
    if (!free_bytes && !reclaimed)
        return why_set(why, ERR_UNREACHABLE, "it has no free space to import %s", path);
    text_size(needed_text, needed);
    text_size(free_text, free_bytes);
    return why_set(
        why, ERR_TOO_BIG,
        "cannot import %s: that needs %s, and the cluster has %s free; nothing "
        "was imported; give the nodes more disk space, or more memory if they lack "
        "-on-disk",
        path, needed_text, free_text);
}

void space_release(void)
{
    struct batch_source source = {0};
    struct batch batch = {
        .source = &source, .stops_when_full = true, .is_not_atomic = true};
    struct catalog catalog = {0};
    struct why why;

    /* A full node checks its space once a second. */
    for (int waited_ms = 0; waited_ms <= NODE_CHECK_MS; waited_ms += POLL_MS) {
        if (nodes_free_bytes() > 0) return;
        poll(NULL, 0, POLL_MS);
    }
    /* VACUUM may change the rowids of other tables. */
    if (!catalog_read(&source, &catalog, &why) && !catalog.has_tables) {
        batch_add(&batch, "VACUUM", "");
        if (!batch_execute_once(&batch, &why)) return;
    }
    report("warning: the pages are deleted, but the cluster may still be full; see "
           "docs/guides/runbooks/out-of-space.md");
}
