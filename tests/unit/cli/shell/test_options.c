/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "cli/shell/options.h"

#define COUNT(rows) (sizeof(rows) / sizeof *(rows))

/* Words separated by single blanks. */
static enum err parse(struct options *o, const char *words, const char *env,
                      struct why *why)
{
    static char space[512];
    char *argv[16] = {(char[]){"rqlite"}};
    int argc = 1;

    snprintf(space, sizeof(space), "%s", words);
    for (char *word = strtok(space, " "); word; word = strtok(NULL, " "))
        argv[argc++] = word;
    return options_parse(o, argc, argv, env, why);
}

static void defaults(void **state)
{
    struct options o;

    (void)state;
    assert_int_equal(parse(&o, "", NULL, NULL), ERR_OK);
    assert_string_equal(o.host, "127.0.0.1");
    assert_string_equal(o.scheme, "http");
    assert_string_equal(o.prefix, "/");
    assert_string_equal(o.user, "");
    assert_int_equal(o.port, 4001);
    assert_int_equal(o.http_timeout_ns, 30000000000);
    assert_false(o.insecure || o.quiet || o.help || o.version || o.man);
}

static void a_port_can_be_written_in_five_ways(void **state)
{
    static const char *const rows[] = {"-p 4003", "-p4003", "-p=4003", "--port 4003",
                                       "--port=4003"};

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct options o;
        assert_int_equal(parse(&o, rows[i], NULL, NULL), ERR_OK);
        assert_int_equal(o.port, 4003);
    }
}

static void a_boolean_can_be_written_in_many_ways(void **state)
{
    static const struct {
        const char *words;
        bool on;
    } rows[] = {
        {"-i", true},
        {"-i=true", true},
        {"-i true", true},
        {"--insecure", true},
        {"-i=false", false},
        {"-i false", false},
        {"--insecure=false", false},
        {"-qi", true},
        {"-iq", true},
        {"-i nonsense", true},
        {"", false},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct options o;
        assert_int_equal(parse(&o, rows[i].words, NULL, NULL), ERR_OK);
        assert_int_equal(o.insecure, rows[i].on);
    }
}

static void a_timeout_without_unit_is_in_seconds(void **state)
{
    struct options o;

    (void)state;
    assert_int_equal(parse(&o, "-t 5", NULL, NULL), ERR_OK);
    assert_int_equal(o.http_timeout_ns, 5000000000);
    assert_int_equal(parse(&o, "--http-timeout=250ms", NULL, NULL), ERR_OK);
    assert_int_equal(o.http_timeout_ns, 250000000);
}

static void errors_are_sentences(void **state)
{
    static const struct {
        const char *words, *text;
    } rows[] = {
        {"--bogus", "undefined option --bogus"},
        {"--bogus=1", "undefined option --bogus"},
        {"-z", "undefined option -z"},
        {"-p abc", "`abc' couldn't converted to an uint"},
        {"-p 65536", "`65536' couldn't converted to an uint"},
        {"-p -1", "`-1' couldn't converted to an uint"},
        {"-p=", "`' couldn't converted to an uint"},
        {"-ip", "each fold option should be boolean, but -p not"},
        {"-t x", "`x' couldn't converted to a duration"},
        {"-t -1s", "`-1s' couldn't converted to a duration"},
        {"-i=maybe", "`maybe' couldn't converted to a bool"},
        {"-H", "option -H needs an argument"},
        {"-s ftp", "unsupported protocol ftp"},
        {"-f a -f b", "-f takes one file: run the next by a word behind it, '.read b'"},
        {"VACUUM release-db:4001",
         "neither a statement nor an address in front of them all: release-db:4001"},
        {"http:h:4001", "invalid port in the address: http:h:4001"},
        {"-H a b", "two hosts were given: a and b"},
        {"b --host=me:secret@a", "two hosts were given: ***@a and b"},
        {"-p 4005 h:4003", "two ports were given: 4005 and 4003"},
        {"-H http://h:4003 -p 4005", "two ports were given: 4005 and 4003"},
        {"-s https http://h", "two schemes were given: https and http"},
        {"-H https://h -s http", "two schemes were given: http and https"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct options o;
        struct why why = {0};
        assert_int_equal(parse(&o, rows[i].words, NULL, &why), ERR_INVALID);
        assert_string_equal(why.text, rows[i].text);
    }
}

static void the_environment_names_a_host(void **state)
{
    static const struct {
        const char *value, *scheme, *host;
        int port;
    } rows[] = {
        {"http://h:1", "http", "h", 1},
        {"https://h:1", "https", "h", 1},
        {"//h:1", "http", "h", 1},
        {"//h", "http", "h", 4001},
        {"//h:", "http", "h", 4001},
        {"http://[::1]:5", "http", "::1", 5},
        {"//[::1]", "http", "::1", 4001},
        {"http://h:1/path?x", "http", "h", 1},
        {"http://bob:secret@h:1", "http", "h", 1},
        {"h", "http", "h", 4001},
        {"10.0.0.1:4003", "http", "10.0.0.1", 4003},
        {"", "http", "127.0.0.1", 4001},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct options o;
        assert_int_equal(parse(&o, "-q", rows[i].value, NULL), ERR_OK);
        assert_string_equal(o.scheme, rows[i].scheme);
        assert_string_equal(o.host, rows[i].host);
        assert_int_equal(o.port, rows[i].port);
    }
}

static void an_address_option_hides_the_environment(void **state)
{
    static const char *const rows[] = {"-H 127.0.0.1", "-p 4001", "-s http",
                                       "--port=4001"};

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct options o;
        assert_int_equal(parse(&o, rows[i], "https://other:9", NULL), ERR_OK);
        assert_string_equal(o.host, "127.0.0.1");
        assert_string_equal(o.scheme, "http");
        assert_int_equal(o.port, 4001);
    }
}

static void a_bad_environment_is_refused(void **state)
{
    static const struct {
        const char *value, *text;
    } rows[] = {
        {"ftp://h", "unsupported protocol ftp"},
        {"http://", "RQLITE_HOST does not contain a hostname"},
        {"//:4001", "RQLITE_HOST does not contain a hostname"},
        {"//h:x", "invalid port in RQLITE_HOST: h:x"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct options o;
        struct why why = {0};
        assert_int_equal(parse(&o, "", rows[i].value, &why), ERR_INVALID);
        assert_string_equal(why.text, rows[i].text);
    }
}

static void an_address_may_stand_anywhere(void **state)
{
    static const struct {
        const char *words, *scheme, *host;
        int port;
        const char *user;
    } rows[] = {
        {"localhost:5101", "http", "localhost", 5101, ""},
        {"db1", "http", "db1", 4001, ""},
        {"https://h:5/x", "https", "h", 5, ""},
        {"http://bob:a%3ab%20@h", "http", "h", 4001, "bob:a:b "},
        {"-u eve:1 http://bob:2@h", "http", "h", 4001, "eve:1"},
        {"-H http://h:4003", "http", "h", 4003, ""},
        {"-H https://h", "https", "h", 4001, ""},
        {"-s https -H h:4003", "https", "h", 4003, ""},
        {"-p 4003 -s http -H h:4003 h:4003", "http", "h", 4003, ""},
        {"[::1]:5", "http", "::1", 5, ""},
        {"-H ::1 -p 5", "http", "::1", 5, ""},
        {"-q ::1", "http", "::1", 4001, ""},
        {"-f a.sql release-db:5", "http", "release-db", 5, ""},
        {"-f a.sql update.example.com", "http", "update.example.com", 4001, ""},
        {"select", "http", "select", 4001, ""},
        {"me:secret@h:5", "http", "h", 5, "me:secret"},
        {"update:s(cret;@h:5", "http", "h", 5, "update:s(cret;"},
        {"h:5/", "http", "h", 5, ""},
        {"[fe80::1%lo]:5", "http", "fe80::1%lo", 5, ""},
        {"fe80::1%lo", "http", "fe80::1%lo", 4001, ""},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct options o;
        assert_int_equal(parse(&o, rows[i].words, "https://other:9", NULL), ERR_OK);
        assert_string_equal(o.host, rows[i].host);
        assert_string_equal(o.scheme, rows[i].scheme);
        assert_int_equal(o.port, rows[i].port);
        assert_string_equal(o.user, rows[i].user);
        assert_int_equal(o.n_statements, 0);
    }
}

static void statements_are_told_from_an_address(void **state)
{
    static const char *const rows[] = {
        "SELECT 1",  "VACUUM",           "vacuum;", ".tables", "SELECT(1);",
        "VALUES(1)", "/* x */ SELECT 1", "# x",     "BEGIN",   "SELECT'a'"};
    char *argv[] = {(char[]){"rqlite"},  (char[]){"SELECT 1"}, (char[]){"-q"},
                    (char[]){".read a"}, (char[]){"-- x"},     (char[]){"-bail"}};
    struct options o;

    (void)state;
    assert_int_equal(options_parse(&o, 6, argv, NULL, NULL), ERR_OK);
    assert_true(o.quiet && o.bail);
    assert_string_equal(o.host, "127.0.0.1");
    assert_int_equal(o.n_statements, 3);
    assert_string_equal(o.statements[0], "SELECT 1");
    assert_string_equal(o.statements[1], ".read a");
    assert_string_equal(o.statements[2], "-- x");
    for (size_t i = 0; i < COUNT(rows); i++) {
        char *one[] = {argv[0], strdup(rows[i])};
        assert_int_equal(options_parse(&o, 2, one, NULL, NULL), ERR_OK);
        assert_int_equal(o.n_statements, 1);
        free(one[1]);
    }
    argv[1] = (char[]){"h:1 .tables"};
    assert_int_equal(options_parse(&o, 2, argv, NULL, NULL), ERR_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(defaults),
        cmocka_unit_test(a_port_can_be_written_in_five_ways),
        cmocka_unit_test(a_boolean_can_be_written_in_many_ways),
        cmocka_unit_test(a_timeout_without_unit_is_in_seconds),
        cmocka_unit_test(errors_are_sentences),
        cmocka_unit_test(the_environment_names_a_host),
        cmocka_unit_test(an_address_option_hides_the_environment),
        cmocka_unit_test(a_bad_environment_is_refused),
        cmocka_unit_test(an_address_may_stand_anywhere),
        cmocka_unit_test(statements_are_told_from_an_address),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
