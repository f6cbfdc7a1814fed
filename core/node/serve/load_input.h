/* SPDX-License-Identifier: MIT */
/* load_input: converts an upload to the bytes that go into the log. Blocks. */
#ifndef CORE_NODE_SERVE_LOAD_INPUT_H
#define CORE_NODE_SERVE_LOAD_INPUT_H

#include <stdint.h>

#include "core/base/file_map.h"
#include "core/fsm/request/request.h"

struct load_input {
    int fd;
    uint64_t size;
    bool owns_fd;
    const char *scratch_dir;
    uint64_t max_bytes; /* after decompression; 0 = no limit */
    const atomic_bool *cancelled;
};

/* If the input is gzip-compressed, replace it with its content. */
MUST_USE enum err load_input_decompress(struct load_input *in, struct why *why);
void load_input_fini(struct load_input *in);

struct load_text {
    char *data;
    size_t len;
    int fd; /* of the mapped file; -1 only if len <= REQUEST_SCRIPT_INLINE_MAX */
    struct file_map map;
};

/* The input as UTF-8 SQL with LF line ends, rewritten for the options. The caller frees
 * *out, also after an error. */
MUST_USE enum err load_text_read(struct load_text **out, const struct load_input *in,
                                 const struct script_options *options, struct why *why);
void load_text_free(struct load_text *t); /* NULL is allowed */

/* ERR_TOO_BIG unless that much address space is free. */
MUST_USE enum err load_text_check_address_space(size_t bytes, struct why *why);

#endif
