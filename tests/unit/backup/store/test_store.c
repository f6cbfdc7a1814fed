/* SPDX-License-Identifier: MIT */
/* What every kind of store promises: of a directory, or of the one that the -auto-backup file
 * in STORE_CONFIG names (tests/e2e/backup/test_backups.py). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "core/backup/store/config.h"
#include "core/backup/store/names.h"
#include "core/backup/store/packing.h"
#include "core/base/buf.h"
#include "core/base/crc32c.h"
#include "core/base/io.h"
#include "core/base/rand.h"

static struct archive_config config;
static struct store *store;
static atomic_bool stop;
static struct why why;

#define assert_gives(call, e)                                                            \
    do {                                                                                 \
        enum err got = (call);                                                           \
        if (got != (e)) fail_msg("%s: %s", err_name(got), got ? why.text : "");          \
    } while (0)

static int open_store(void **state)
{
    const char *path = getenv("STORE_CONFIG");
    char here[2048], text[4096];

    (void)state;
    snprintf(
        text, sizeof text,
        "{\"type\":\"file\",\"interval\":1,\"sub\":{\"dir\":\"%s/s\",\"name\":\"n\"}}",
        getcwd(here, sizeof here));
    return (path ? archive_config_read(&config, path, ARCHIVE_BACKUP, &why)
                 : archive_config_parse(&config, text, ARCHIVE_BACKUP, &why)) ||
           store_open(&store, &config.store, &stop, &why);
}

static int close_store(void **state)
{
    (void)state;
    store_close(store);
    archive_config_fini(&config);
    return 0;
}

static enum err put(const char *name, const char *text, bool if_absent)
{
    struct store_put p = {
        .name = name, .data = text, .size = strlen(text), .if_absent = if_absent};

    return store_put(store, &p, &why);
}

static enum err store_take_buf(void *arg, const void *data, size_t len,
                               struct why *reason)
{
    struct buf *b = arg;

    buf_append(b, data, len);
    if (!buf_error(b)) return ERR_OK;
    return why_set(reason, buf_error(b), "the object is too large to be held in memory");
}

static enum err store_get_buf(struct store *s, const char *name, struct buf *out,
                              struct why *reason)
{
    return store_get(s, name, &(struct store_sink){store_take_buf, out}, reason);
}

static void assert_holds(const char *name, const char *text)
{
    struct buf b;

    buf_init(&b, 0);
    assert_gives(store_get_buf(store, name, &b, &why), ERR_OK);
    buf_append_u8(&b, 0);
    assert_string_equal((char *)b.data, text);
    buf_fini(&b);
}

static void an_object_is_replaced_only_if_that_is_wanted(void **state)
{
    (void)state;
    assert_gives(put("a/one", "first", true), ERR_OK);
    assert_gives(put("a/one", "first", true), ERR_OK);
    assert_gives(put("a/one", "other", true), ERR_EXISTS);
    assert_gives(put("a/one", "firs", true), ERR_EXISTS);
    assert_gives(put("a/one", "firsts", true), ERR_EXISTS);
    assert_holds("a/one", "first");
    assert_gives(put("a/one", "", false), ERR_OK);
    assert_holds("a/one", "");
}

static void only_the_version_that_was_seen_is_replaced(void **state)
{
    char first[STORE_VERSION_MAX], second[STORE_VERSION_MAX], none[STORE_VERSION_MAX];
    struct store_put p = {.name = "seen", .data = "one", .size = 3};

    (void)state;
    assert_gives(store_version(store, p.name, none, &why), ERR_NOT_FOUND);
    assert_gives(store_replace(store, &p, "", first, &why), ERR_OK);
    p.data = "two";
    assert_gives(store_replace(store, &p, "", none, &why), ERR_EXISTS);
    assert_gives(store_replace(store, &p, first, second, &why), ERR_OK);
    assert_gives(store_replace(store, &p, first, second, &why), ERR_OK); /* repeated */
    assert_string_not_equal(first, second);
    p.data = "six";
    assert_gives(store_replace(store, &p, first, none, &why), ERR_EXISTS);
    assert_holds(p.name, "two");
    assert_gives(store_version(store, p.name, first, &why), ERR_OK);
    assert_string_equal(first, second);
}

static void what_is_missing_is_told_apart(void **state)
{
    char id[STORE_ID_MAX + 1];
    struct buf b;

    (void)state;
    buf_init(&b, 2);
    assert_gives(put("gone", "abc", false), ERR_OK);
    assert_gives(store_get_buf(store, "gone", &b, &why), ERR_TOO_BIG);
    assert_gives(store_delete(store, "gone", &why), ERR_OK);
    assert_gives(store_delete(store, "gone", &why), ERR_OK);
    assert_gives(store_get_buf(store, "gone", &b, &why), ERR_NOT_FOUND);
    assert_gives(store_id(store, "gone", id, &why), ERR_NOT_FOUND);
    buf_fini(&b);
}

static void an_id_is_kept(void **state)
{
    struct store_put p = {.name = "with-id", .data = "x", .size = 1, .id = "42"};
    char id[STORE_ID_MAX + 1];

    (void)state;
    assert_gives(store_put(store, &p, &why), ERR_OK);
    assert_gives(store_id(store, p.name, id, &why), ERR_OK);
    assert_string_equal(id, "42");
}

static enum err note(void *arg, const struct store_object *o, struct why *w)
{
    (void)w;
    assert_int_equal(o->size, strlen(o->name));
    buf_printf(arg, "|%s|", o->name);
    return ERR_OK;
}

static void assert_lists(const char *prefix, const char *const *names, size_t n)
{
    size_t len = 0;
    struct buf b;

    buf_init(&b, 0);
    assert_gives(store_list(store, prefix, "", &(struct store_lister){note, &b}, &why),
                 ERR_OK);
    for (size_t i = 0; i < n; i++) {
        assert_non_null(memmem(b.data, b.len, names[i], strlen(names[i])));
        len += strlen(names[i]) + 2;
    }
    assert_int_equal(b.len, len);
    buf_fini(&b);
}

static void any_name_is_listed_by_its_beginning(void **state)
{
    static const char *const names[] = {
        "l i/a b+c&<d>=\"'%41?#", "l i/ab/ü€/x", "l i/b", "l i/c", "l i/d", "l i2"};

    (void)state;
    for (size_t i = 0; i < 6; i++) assert_gives(put(names[i], names[i], true), ERR_OK);
    assert_lists("l i", names, 6);
    assert_lists("l i/", names, 5);
    assert_lists("l i/a", names, 2);
    assert_lists("l i/ab/ü", names + 1, 1);
    assert_lists("nothing/here", names, 0);
}

static void no_name_leads_elsewhere(void **state)
{
    static const char *const names[] = {"",      "..", "../x", "a/../../x",
                                        "a/./x", "a/", "a\n"};

    (void)state;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        assert_gives(put(names[i], "x", false), ERR_INVALID);
}

static void nothing_is_done_after_the_end(void **state)
{
    (void)state;
    atomic_store(&stop, true);
    assert_gives(put("late", "x", false), ERR_CANCELLED);
    atomic_store(&stop, false);
    store_set_timeout(store, 1);
    assert_gives(put("late", "x", false), ERR_TIMEOUT);
    store_set_timeout(store, 0);
}

static void the_newest_is_found_by_its_time(void **state)
{
    struct archive_config c = {.name = "t/db.gz", .timestamp = true};
    char name[STORE_NAME_MAX + 1];

    (void)state;
    assert_gives(names_newest(store, &c, "", name, &why), ERR_NOT_FOUND);
    assert_gives(names_now(&c, UINT64_C(1795239952000000000), "", name, &why), ERR_OK);
    assert_string_equal(name, "t/20261121054552_db.gz");
    assert_gives(put(name, "x", false), ERR_OK);
    assert_gives(put("t/20251121054552_db.gz", "x", false), ERR_OK);
    assert_gives(put("t/20271121054552_other_db.gz", "x", false), ERR_OK);
    assert_gives(names_newest(store, &c, "", name, &why), ERR_OK);
    assert_string_equal(name, "t/20261121054552_db.gz");
    assert_gives(names_now(&c, 0, "t/20271231235959_db.gz", name, &why), ERR_OK);
    assert_string_equal(name, "t/20280101000000_db.gz");
}

static enum err append(void *arg, const void *data, size_t len, struct why *w)
{
    (void)w;
    buf_append(arg, data, len);
    return ERR_OK;
}

static enum err unpacked(const struct store_put *p, struct buf *into)
{
    buf_clear(into);
    assert_gives(store_put(store, p, &why), ERR_OK);
    return packing_get(store, p->name, &(struct store_sink){append, into}, NULL, &why);
}

static void what_is_packed_comes_back_whole_or_not_at_all(void **state)
{
    static uint8_t plain[512 << 10]; /* ends exactly where a piece does */
    FILE *from = tmpfile(), *to = tmpfile();
    struct packing_file packed = {.fd = fileno(to), .dir = "."};
    struct store_put p = {.name = "packed", .fd = packed.fd};
    struct rand r;
    struct buf b;

    (void)state;
    rand_init(&r, 1);
    rand_fill(&r, plain, 20000);
    assert_true(io_write_all(fileno(from), 0, plain, sizeof plain));
    assert_gives(packing_pack(&packed, (struct readable){.fd = fileno(from)},
                              sizeof plain, true, NULL, &why),
                 ERR_OK);
    buf_init(&b, 0);
    p.size = packed.size;
    assert_gives(unpacked(&p, &b), ERR_OK);
    assert_int_equal(b.len, sizeof plain);
    assert_memory_equal(b.data, plain, sizeof plain);
    assert_int_equal(io_read_all(packed.fd, 0, b.data, p.size), p.size);
    assert_int_equal(packed.crc32c, crc32c(0, b.data, p.size));
    p.size--;
    assert_gives(unpacked(&p, &b), ERR_CORRUPT);

    assert_gives(
        packing_pack(&packed, (struct readable){.fd = fileno(from)}, 7, true, NULL, &why),
        ERR_OK); /* a second member */
    p.size = packed.size;
    assert_gives(unpacked(&p, &b), ERR_OK);
    assert_int_equal(b.len, sizeof plain + 7);
    assert_true(io_write_all(packed.fd, 5000, "rot", 3));
    assert_gives(unpacked(&p, &b), ERR_CORRUPT);
    buf_fini(&b);
    fclose(from);
    fclose(to);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_object_is_replaced_only_if_that_is_wanted),
        cmocka_unit_test(only_the_version_that_was_seen_is_replaced),
        cmocka_unit_test(what_is_missing_is_told_apart),
        cmocka_unit_test(an_id_is_kept),
        cmocka_unit_test(any_name_is_listed_by_its_beginning),
        cmocka_unit_test(no_name_leads_elsewhere),
        cmocka_unit_test(nothing_is_done_after_the_end),
        cmocka_unit_test(the_newest_is_found_by_its_time),
        cmocka_unit_test(what_is_packed_comes_back_whole_or_not_at_all),
    };

    return cmocka_run_group_tests(tests, open_store, close_store);
}
