/* SPDX-License-Identifier: MIT */
#include "core/db/sql/changed.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/bytes.h"

void changed_begin(struct db_changed *c, uint32_t most)
{
    enum { KEPT_BYTES = 64 << 10 };

    for (size_t i = 0; i < c->n; i++) c->bits[get_le32(c->set.data + 4 * i) / 8] = 0;
    if (c->set.len > KEPT_BYTES) buf_fini(&c->set);
    buf_clear(&c->set);
    c->n = c->pages = 0;
    c->over = false;
    c->most = most;
}

void changed_fini(struct db_changed *c)
{
    free(c->bits);
    buf_fini(&c->set);
}

static bool changed_cover(struct db_changed *c, uint32_t pages)
{
    uint32_t n_bytes = pages / 8 + 1;
    uint8_t *bits;

    if (n_bytes > c->n_bytes) {
        n_bytes += n_bytes / 4;
        if ((bits = calloc(n_bytes, 1)) == NULL) return false;
        free(c->bits); /* none is set */
        c->bits = bits;
        c->n_bytes = n_bytes;
    }
    c->pages = pages;
    return true;
}

enum err changed_add(struct db_changed *c, uint32_t page, uint32_t pages)
{
    uint8_t bit = (uint8_t)(1 << page % 8), number[4];

    if (c->most == 0) return ERR_OK;
    if (c->over) return ERR_NO_SPACE;
    if (c->pages == 0 && !changed_cover(c, pages)) return ERR_NOMEM;
    if (page > c->pages || (c->bits[page / 8] & bit)) return ERR_OK;
    c->over = c->n == c->most;
    if (c->over) return ERR_NO_SPACE;
    put_le32(number, page);
    buf_append(&c->set, number, sizeof number);
    if (buf_error(&c->set)) return ERR_NOMEM;
    c->bits[page / 8] |= bit;
    c->n++;
    return ERR_OK;
}
