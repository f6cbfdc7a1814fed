/* SPDX-License-Identifier: MIT */
/* Bytes as the remembered answers of a snapshot: refused, or the same bytes come back. */
#include <stdlib.h>
#include <string.h>

#include "core/fsm/apply/remember.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const uint64_t AGE = UINT64_C(1) << 60;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct blob *in = blob_copy(data, size), *out;
    struct remember *r;

    if (in == NULL || remember_new(&r) != ERR_OK) abort();
    if (remember_decode(r, in, AGE, NULL) == ERR_OK) {
        CHECK(remember_encode(r, AGE, &out) == ERR_OK);
        if (out && data[0] == 1) { /* the first version comes back as the present one */
            CHECK(out->len == size);
        } else if (out) {
            CHECK(out->len == size);
            CHECK(memcmp(out->data, data, size) == 0);
        } else {
            CHECK(size == 1);
        }
        blob_unref(out);
    } else {
        CHECK(remember_count(r) == 0);
    }
    remember_free(r);
    blob_unref(in);
    return 0;
}
