/* SPDX-License-Identifier: MIT */
/*
 * Parsers for the headers of SQLite's files, and for rollback journals
 * (https://sqlite.org/fileformat.html). They keep no state and accept any bytes.
 */
#ifndef CLIENTS_RUN_PAGES_COMMIT_FORMAT_H
#define CLIENTS_RUN_PAGES_COMMIT_FORMAT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    PAGE_SIZE_MIN = 512,
    PAGE_SIZE_MAX = 65536,
    WAL_HEADER_BYTES = 32,
    WAL_FRAME_HEADER_BYTES = 24,
    SUPER_JOURNAL_NAME_MAX = 4096,
    /* The bytes that SQLite locks: two of its own, then a range for readers. */
    DB_LOCK_OFFSET = 0x40000000,
    DB_LOCK_BYTES = 512,
    SHM_WRITE_LOCK_OFFSET = 120
};

struct file_reader {
    /* False unless all bytes could be read. */
    bool (*read)(void *context, void *out, size_t len, uint64_t offset);
    void *context;
};

/* Reads the descriptor, which may be -1, at the address. */
struct file_reader format_reader(int *fd);

struct db_size {
    uint32_t page_size, pages;
    bool has_header;  /* false for an empty or encrypted file */
    bool has_count;   /* of pages; false if part of the header is encrypted */
    bool is_complete; /* the file has all these pages */
};

/*
 * The size of a database. SQLite shrinks a file only after the commit, so its header
 * counts. Without one, the whole file does, in pages of `usual_page_size` if they fit.
 */
struct db_size format_db_size(struct file_reader db, uint64_t file_bytes,
                              uint32_t usual_page_size);

/* Returns 0 unless this is the header of a WAL. */
uint32_t format_wal_page_size(const uint8_t header[WAL_HEADER_BYTES]);

/* Does the frame at this offset continue the checksum of what precedes it? */
bool format_wal_frame_is_valid(struct file_reader wal,
                               const uint8_t header[WAL_HEADER_BYTES], uint64_t offset);

/* The end of the last transaction, as the -shm file has it. */
struct wal_end {
    uint32_t frames, commits;
};

/* False if the file is being updated, or describes another WAL. */
bool format_wal_end(struct file_reader shm, const uint8_t header[WAL_HEADER_BYTES],
                    struct wal_end *out);

struct journal_header {
    uint32_t records, nonce, db_pages, sector_size, page_size;
};

/* Could SQLite write these bytes at the start of a journal? */
bool format_is_journal_start(const uint8_t *bytes, size_t len);
/* False unless the journal is hot, which it is while the database is being changed. */
bool format_journal_header(struct file_reader journal, struct journal_header *out);
/* The path of the super-journal, which only a transaction on several files has. */
bool format_journal_super(struct file_reader journal, uint64_t file_bytes,
                          char out[SUPER_JOURNAL_NAME_MAX]);
/* Reports where a synced journal has the original content of each page. */
void format_journal_pages(struct file_reader journal,
                          void (*on_page)(void *context, uint32_t page, uint64_t offset),
                          void *context);

#endif
