/* SPDX-License-Identifier: MIT */
/* A rollback journal or a database header. What --pages finds in it lies within the file. */
#include <stdlib.h>

#include "clients/run/pages/commit/format.h"
#include "tests/fuzz/memory_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct journal {
    struct journal_header header;
    size_t size;
};

static void on_page(void *context, uint32_t page, uint64_t offset)
{
    const struct journal *journal = context;

    if (page == 0 || page > journal->header.db_pages ||
        offset + journal->header.page_size > journal->size)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct memory_file file = {data, size};
    struct file_reader reader = {memory_file_read, &file};
    struct journal journal = {.size = size};
    struct db_size db = format_db_size(reader, size, 0);
    char super[SUPER_JOURNAL_NAME_MAX];

    if (db.page_size < PAGE_SIZE_MIN || db.page_size > PAGE_SIZE_MAX ||
        (db.is_complete && (uint64_t)db.pages * db.page_size > size))
        abort();
    if (format_journal_super(reader, size, super) && (!*super || strlen(super) >= size))
        abort();
    (void)format_journal_header(reader, &journal.header);
    format_journal_pages(reader, on_page, &journal);
    return 0;
}
