/* SPDX-License-Identifier: MIT */
#include "gateway/common/load_file.h"

#include "core/base/text.h"
#include "gateway/common/backend.h"

static const char magic[] = "SQLite format";

bool load_is_sqlite(const char *head, ssize_t n)
{
    return n > (ssize_t)strlen(magic) && memcmp(head, magic, strlen(magic)) == 0;
}

/* What is encrypted looks like noise: some of its bytes are signs that no text has beside a
 * zero, except in UTF-16. */
static bool load_is_noise(const char *head, size_t n)
{
    size_t zeros = 0, controls = 0;

    for (size_t i = 0; i < n; i++) {
        zeros += head[i] == '\0';
        controls += head[i] > '\0' && head[i] < '\t';
    }
    return n == LOAD_HEAD && zeros > 0 && zeros < LOAD_HEAD / 32 &&
           controls > LOAD_HEAD / 64 && !text_is_utf16(head, n);
}

/* An encrypted backup starts with a text header, so it may not look like noise. */
static bool load_is_age(const char *head, size_t n)
{
    static const char prefix[] = "age-encryption.org/";

    return n >= strlen(prefix) && memcmp(head, prefix, strlen(prefix)) == 0;
}

/* Neither SQL nor a database, but something that people have beside one, or made of it. */
bool load_refuse_other(struct http_exchange *x, const char *head, ssize_t n)
{
#define BESIDE                                                                           \
    "the data is what SQLite keeps beside a database in use: load a copy of the "        \
    "database, made by sqlite3 FILE '.backup copy.db'"
    static const struct {
        const char *begin, *what;
    } others[] = {
        {"\x1f\x8b", "invalid gzip data, or compressed twice: check it with gunzip"},
        {"PK\x03\x04", "the data is a zip archive: unpack it first"},
        {"\xfd\x37zXZ", "the data is compressed: unpack it first, with unxz"},
        {"\x28\xb5\x2f\xfd", "the data is compressed: unpack it first, with unzstd"},
        {"\x37\x7f\x06\x82", BESIDE},
        {"\x37\x7f\x06\x83", BESIDE},
        {"\xd9\xd5\x05\xf9\x20\xa1\x63\xd7", BESIDE},
        {"** This file contains an SQLite 2",
         "the data is a database of SQLite 2: load the text that sqlite FILE .dump makes "
         "of it"},
    };

    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        size_t len = strlen(others[i].begin);
        if (n < (ssize_t)len || memcmp(head, others[i].begin, len) != 0) continue;
        http_respond_text(x, 400, others[i].what);
        return true;
    }
    /* The first page of a database may look so, too. */
    if (n < 0 || load_is_sqlite(head, n)) return false;
    if (!load_is_age(head, (size_t)n) && !load_is_noise(head, (size_t)n)) return false;
    http_respond_text(x, 400,
                      "the data is neither a SQLite database nor SQL text: if it is a "
                      "database that is encrypted, load a copy that is not");
    return true;
}

bool load_afford_script(struct http_exchange *x)
{
    /* It may take nearly all there is.  Who may load may replace everything anyway. */
    budget_share_move(&x->memory, &x->thread->gateway->budget);
    if (!http_afford(x, request_script_memory(x->request.body_size))) {
        http_respond_no_memory(x);
        return false;
    }
    return true;
}
