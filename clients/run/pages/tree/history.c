/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/history.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

#include "clients/run/common/array.h"
#include "clients/run/pages/report.h"
#include "core/base/bytes.h"
#include "core/base/io.h"

/* The file is this line, and then records: a number, flags, a version and a key. Number 0
 * marks a position, whose token and serial take the place of the key. */
#define HEADER "rqlite-run directory 1\n"
enum { HEADER_BYTES = sizeof HEADER - 1, RECORD_BYTES = 32, FLAG_MOUNT = 1 };
static const char FILE_NAME[] = "history", NEXT_NAME[] = "history.new";

enum err history_open(struct history *history, const char *path, struct why *why)
{
    *history = (struct history){path, -1, .fd = -1};
    if (!path) return ERR_OK;
    if ((mkdir(path, 0700) && errno != EEXIST) ||
        (history->directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0 ||
        faccessat(AT_FDCWD, path, W_OK, AT_EACCESS))
        return why_errno(why,
                         "--dir needs a writable state directory, which --state can "
                         "name: cannot use %s",
                         path);
    if (!flock(history->directory, LOCK_EX | LOCK_NB)) return ERR_OK;
    if (errno == EWOULDBLOCK) report("waiting for another rqlite-run that uses %s", path);
    return flock(history->directory, LOCK_EX) ? why_errno(why, "cannot lock %s", path)
                                              : ERR_OK;
}

static void history_drop_records(struct history *history)
{
    free(history->records);
    history->records = NULL;
    history->n_records = history->capacity = 0;
    map_fini(&history->by_key);
    map_fini(&history->by_number);
    map_init(&history->by_key, 0);
    map_init(&history->by_number, 0);
}

void history_forget(struct history *history)
{
    history_drop_records(history);
    history->token = history->serial = 0;
    if (history->fd >= 0) close(history->fd);
    history->fd = -1;
    buf_fini(&history->unwritten);
}

void history_close(struct history *history)
{
    history_forget(history);
    if (history->directory >= 0) close(history->directory);
}

static void history_keep(struct history *history, struct history_record record)
{
    tree_check_memory(array_reserve(&history->records, &history->capacity,
                                    history->n_records + 1, sizeof record));
    history->records[history->n_records++] = record;
}

static void history_extend(struct history *history, size_t after_index, int64_t version)
{
    if (after_index && history->records[after_index - 1].version < version)
        history->records[after_index - 1].version = version;
}

/* A record holds until the last position before the next record of its number. */
static void history_read_records(struct history *history, FILE *file)
{
    uint8_t bytes[RECORD_BYTES];
    size_t *last = NULL, capacity = 0; /* by number: the index after its last record */
    int64_t complete = 0;

    while (fread(bytes, sizeof bytes, 1, file) == 1) {
        struct history_record record = {{{get_le64(bytes + 16), get_le64(bytes + 24)}},
                                        get_le32(bytes),
                                        (int64_t)get_le64(bytes + 8)};

        if (record.number > ENTRY_NUMBER_MAX) break;
        if (record.number) {
            tree_check_memory(
                array_reserve(&last, &capacity, record.number + 1, sizeof *last));
            history_extend(history, last[record.number], complete);
            history_keep(history, record);
            last[record.number] = history->n_records;
        } else if (record.key.words[0]) {
            history->token = (int64_t)record.key.words[0];
            history->serial = (int64_t)record.key.words[1];
            history->is_mount = get_le32(bytes + 4) & FLAG_MOUNT;
            if (record.version) complete = record.version;
        }
    }
    for (size_t number = 0; number < capacity; number++)
        history_extend(history, last[number], complete);
    free(last);
    if (!history->token) history_drop_records(history);
}

enum err history_load(struct history *history, struct why *why)
{
    char header[HEADER_BYTES] = "";
    enum err e = ERR_OK;

    history_forget(history);
    if (!history->path) return ERR_OK;
    int fd = openat(history->directory, FILE_NAME, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);

    if (fd < 0)
        return errno == ENOENT
                   ? ERR_OK
                   : why_errno(why, "cannot read %s/%s", history->path, FILE_NAME);
    FILE *file = fdopen(fd, "r");

    tree_check_memory(file);
    if (fread(header, sizeof header, 1, file) == 1 &&
        !memcmp(header, HEADER, HEADER_BYTES))
        history_read_records(history, file);
    else if (*header && strncmp(header, HEADER, strnlen(header, sizeof header)) != 0)
        e = why_set(why, ERR_UNSUPPORTED,
                    "%s/%s is of a later rqlite-run, or of another program; move it away",
                    history->path, FILE_NAME);
    fclose(file);
    return e;
}

void history_index(struct history *history, const struct entries *entries,
                   int64_t version)
{
    size_t n_loaded = history->n_records;

    for (const struct entry *entry = NULL; (entry = entry_next(entries, entry));)
        if (entry->data.type && entry->data.type != ENTRY_DIRECTORY)
            history_keep(history, (struct history_record){entry_key(entry), entry->number,
                                                          version});
    for (size_t i = 0; i < history->n_records; i++) {
        struct history_record *record = &history->records[i];

        tree_check_memory(
            !map_put(&history->by_key, &record->key, sizeof record->key, record, NULL) &&
            (i >= n_loaded || !map_put(&history->by_number, &record->number,
                                       sizeof record->number, record, NULL)));
    }
}

const struct history_record *history_find(const struct history *history,
                                          struct page_hash key)
{
    return map_get(&history->by_key, &key, sizeof key);
}

const struct history_record *history_find_number(const struct history *history,
                                                 uint32_t number)
{
    return map_get(&history->by_number, &number, sizeof number);
}

static void history_append(struct history *history, struct history_record record,
                           uint32_t flags)
{
    uint8_t bytes[RECORD_BYTES];

    if (!history->path) return;
    if (history->fd < 0 && !history->unwritten.len)
        buf_append_str(&history->unwritten, HEADER);
    put_le32(bytes, record.number);
    put_le32(bytes + 4, flags);
    put_le64(bytes + 8, (uint64_t)record.version);
    put_le64(bytes + 16, record.key.words[0]);
    put_le64(bytes + 24, record.key.words[1]);
    buf_append(&history->unwritten, bytes, sizeof bytes);
    history->n_written++;
}

void history_record(struct history *history, const struct entry *entry)
{
    if (entry->data.type && entry->data.type != ENTRY_DIRECTORY)
        history_append(
            history,
            (struct history_record){entry_key(entry), entry->number, entry->held_version},
            0);
}

void history_rewrite(struct history *history, const struct entries *entries)
{
    history_forget(history);
    history->n_written = 0;
    for (const struct entry *entry = NULL; (entry = entry_next(entries, entry));) {
        if (entry->node && !entry->is_pending) history_record(history, entry);
        /* Its file is being brought up to date, and will have no recorded content. */
        if (entry->node && entry->is_pending)
            history_append(
                history,
                (struct history_record){{{0, 0}}, entry->number, entry->held_version}, 0);
    }
}

void history_flush(struct history *history, int64_t token, int64_t serial,
                   int64_t version)
{
    struct buf *unwritten = &history->unwritten;
    bool is_new = history->fd < 0;

    history->token = token;
    history->serial = serial;
    if (!history->path) return;
    history_append(
        history,
        (struct history_record){{{(uint64_t)token, (uint64_t)serial}}, 0, version},
        history->is_mount ? FLAG_MOUNT : 0);
    tree_check_memory(!buf_error(unwritten));
    if (is_new)
        history->fd = openat(history->directory, NEXT_NAME,
                             O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (history->fd < 0 ||
        !io_write_all(history->fd, IO_HERE, unwritten->data, unwritten->len) ||
        (is_new &&
         renameat(history->directory, NEXT_NAME, history->directory, FILE_NAME))) {
        report_warning("cannot write %s/%s: %s", history->path, FILE_NAME,
                       strerror(errno));
        if (history->fd >= 0) close(history->fd);
        history->fd = -1;
    }
    buf_fini(unwritten);
}

bool history_is_long(const struct history *history, const struct entries *entries)
{
    return history->n_written > 2 * (size_t)entries->total.pages + 65536;
}
