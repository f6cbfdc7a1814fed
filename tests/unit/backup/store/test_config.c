/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "core/backup/store/config.h"
#include "core/backup/store/xml.h"

static struct archive_config c;
static struct why why;

/* With ' for ". */
static enum err parse(const char *text, enum archive_use use)
{
    char json[1024] = "";

    for (size_t i = 0; text[i]; i++) json[i] = text[i] == '\'' ? '"' : text[i];
    archive_config_fini(&c);
    return archive_config_parse(&c, json, use, &why);
}

static int free_config(void **state)
{
    (void)state;
    archive_config_fini(&c);
    return 0;
}

#define FILE_SUB "'type':'file','sub':{'dir':'/b','name':'n'}"

static void variables_come_from_the_environment(void **state)
{
    (void)state;
    setenv("KEY_1", "k$X", 1);
    unsetenv("UNSET");
    assert_int_equal(
        parse("{'TYPE':'s3','Interval':5000,'other':[1],'vacuum':null,'sub':{"
              "'bucket':'b','access_key_id':'$KEY_1-${KEY_1}x$UNSET',"
              "'path':'a$1b$$c$?d$ e${}f$'}}",
              ARCHIVE_BACKUP),
        ERR_OK);
    assert_string_equal(c.store.access_key_id, "k$X-k$Xx");
    assert_string_equal(c.name, "abcd$ ef$");
    assert_int_equal(c.interval_ns, 5000);
}

static void a_restore_has_its_defaults(void **state)
{
    (void)state;
    assert_int_equal(parse("{'type':'file','sub':{'dir':'/b'}}", ARCHIVE_RESTORE),
                     ERR_OK);
    assert_int_equal(c.timeout_ns, 0);
    assert_int_equal(c.mode, ARCHIVE_FULL);
    assert_false(c.continue_on_failure);
    assert_int_equal(parse("{'timeout':'0s'," FILE_SUB "}", ARCHIVE_RESTORE),
                     ERR_INVALID);
}

static void a_bad_file_is_told_what_is_wrong(void **state)
{
    static const char *const cases[][2] = {
        {"", "invalid JSON"},
        {"{'sub':{'secret_access_key': hunter2}}", "invalid JSON in line 1"},
        {"[]", "not a JSON object"},
        {"{'version':2,'interval':1," FILE_SUB "}", "invalid version"},
        {"{'interval':1,'type':'ftp','sub':{}}", "unsupported storage type"},
        {"{'interval':1,'type':'s3'}", "\"sub\" must be"},
        {"{" FILE_SUB "}", "invalid interval"},
        {"{'interval':'-1s'," FILE_SUB "}", "invalid interval"},
        {"{'interval':'daily'," FILE_SUB "}", "invalid interval"},
        {"{'interval':1,'vacuum':'yes'," FILE_SUB "}",
         "\"vacuum\" must be true or false"},
        {"{'interval':1,'mode':'some'," FILE_SUB "}", "\"mode\" is"},
        {"{'interval':1,'type':'s3','sub':{'bucket':'b'}}", "needs a \"path\""},
        {"{'interval':1,'type':'s3','sub':{'bucket':'b\\n','path':'p'}}", "line break"},
        {"{'interval':1,'type':'s3','sub':{'bucket':'b','path':'p','part_size':9}}",
         "5 MiB"},
        {"{'interval':1,'type':'gcs','sub':{'bucket':'b','name':'p'}}",
         "credentials_path"},
        {"{'interval':1,'type':'file','sub':{'dir':'b','name':'n'}}",
         "must be absolute: b"},
        {"{'interval':1,'type':'file','sub':{'dir':'/b','name':'../n'}}",
         "simple filename"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(parse(cases[i][0], ARCHIVE_BACKUP), ERR_INVALID);
        if (!strstr(why.text, cases[i][1]) || strstr(why.text, "hunter"))
            fail_msg("%s: %s", cases[i][0], why.text);
    }
}

static void a_bucket_is_named_as_the_reference_does(void **state)
{
    static const char *const cases[][2] = {
        {"", "s3://b/p"},
        {"s3.eu-west-1.amazonaws.com", "s3://b/p"},
        {"s3.wasabisys.com", "https://s3.wasabisys.com/b/p"},
        {"http://minio:9000/", "http://minio:9000/b/p"},
        {"https://user:password@host", NULL},
        {"ftp://host", NULL}};
    char where[STORE_WHERE_MAX];
    struct store *s;

    (void)state;
    assert_int_equal(
        parse("{'type':'s3','sub':{'bucket':'b','path':'p'}}", ARCHIVE_RESTORE), ERR_OK);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        c.store.endpoint = cases[i][0];
        assert_int_equal(store_open(&s, &c.store, NULL, &why),
                         cases[i][1] ? ERR_OK : ERR_INVALID);
        if (!s) continue;
        store_where(s, c.name, where);
        assert_string_equal(where, cases[i][1]);
        store_close(s);
    }
}

static void xml_is_read_within_its_bounds(void **state)
{
    static const char text[] =
        "<KeyCount>1</KeyCount><E/><Key a=\"b\">&#34;&#x20AC;&amp;&lt;</Key>"
        "<Bad>&nope;</Bad>";
    struct xml all = {text, text + strlen(text)};
    char out[7];

    (void)state;
    assert_true(xml_text(all, "Key", out, sizeof out));
    assert_string_equal(out, "\"€&<");
    assert_false(xml_text(all, "Key", out, sizeof out - 1));
    assert_true(xml_text(all, "E", out, sizeof out));
    assert_false(xml_text(all, "Bad", out, sizeof out));
    for (size_t n = 0; n < (size_t)(strstr(text, "<Bad") - text); n++) {
        char *cut = memcpy(malloc(n + !n), text, n);

        assert_false(xml_text((struct xml){cut, cut + n}, "Key", out, sizeof out));
        free(cut);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(variables_come_from_the_environment),
        cmocka_unit_test(a_restore_has_its_defaults),
        cmocka_unit_test(a_bad_file_is_told_what_is_wrong),
        cmocka_unit_test(a_bucket_is_named_as_the_reference_does),
        cmocka_unit_test(xml_is_read_within_its_bounds),
    };

    return cmocka_run_group_tests(tests, NULL, free_config);
}
