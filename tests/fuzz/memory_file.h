/* SPDX-License-Identifier: MIT */
/* A fuzzer's input as a struct file_reader. */
#ifndef TESTS_FUZZ_MEMORY_FILE_H
#define TESTS_FUZZ_MEMORY_FILE_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

struct memory_file {
    const uint8_t *data;
    size_t size;
};

static inline bool memory_file_read(void *context, void *out, size_t len, uint64_t offset)
{
    const struct memory_file *file = context;

    if (offset > file->size || len > file->size - offset) return false;
    memcpy(out, file->data + offset, len);
    return true;
}

#endif
