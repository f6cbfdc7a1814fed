/* SPDX-License-Identifier: MIT */
/* An uploaded database file with any page size. It is either refused with a reason, or
 * converted to a file that a second conversion leaves unchanged. */
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/base/bytes.h"
#include "core/base/io.h"
#include "core/db/file/internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* https://www.sqlite.org/fileformat2.html, 1.3 */
enum {
    AT_PAGE_SIZE = 16,
    AT_RESERVED = 20,
    AT_PAGES = 28,
    PAGE_MIN = 512,
    USABLE_MIN = 480
};

/* Returns the converted file, which the caller frees, or NULL if the input is refused. */
static uint8_t *convert(const uint8_t *data, size_t size, size_t *converted_size)
{
    if (size < PAGE_MIN) return NULL;
    uint32_t page_bytes = (uint32_t)data[AT_PAGE_SIZE] << 8 | data[AT_PAGE_SIZE + 1];

    /* load.c makes these checks before it converts a file. */
    if (page_bytes == 1) page_bytes = 65536;
    if (page_bytes < PAGE_MIN || (page_bytes & (page_bytes - 1)) || size < page_bytes ||
        page_bytes - data[AT_RESERVED] < USABLE_MIN)
        return NULL;

    int from = memfd_create("from", 0), to = memfd_create("to", 0);
    struct db_allowance unlimited = {0};
    struct why why = {0};
    uint8_t *converted = NULL;

    CHECK(from >= 0 && to >= 0 && io_write_all(from, 0, data, size));
    enum err e = dbfile_repage(from, page_bytes, data[AT_RESERVED],
                               (uint32_t)(size / page_bytes), to, &unlimited, &why);
    if (e) {
        CHECK(e == ERR_INVALID && why.text[0]);
    } else {
        *converted_size = (size_t)lseek(to, 0, SEEK_END);
        converted = malloc(*converted_size);
        CHECK(converted && io_read_all(to, 0, converted, *converted_size) >= DB_PAGE);
        CHECK((size_t)get_be32(converted + AT_PAGES) * DB_PAGE == *converted_size);
    }
    close(from);
    close(to);
    return converted;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    size_t first_size = 0, second_size = 0;
    uint8_t *first = convert(data, size, &first_size);

    if (!first) return 0;
    uint8_t *second = convert(first, first_size, &second_size);

    CHECK(second && second_size == first_size && memcmp(first, second, first_size) == 0);
    free(first);
    free(second);
    return 0;
}
