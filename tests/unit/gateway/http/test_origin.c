/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "gateway/http/origin.h"
#include "tests/unit/gateway/rqlite/no_router.h"

#define EVIL "http://evil.example"

/* What a browser says of a POST; each may be NULL. */
struct asked {
    const char *host, *origin, *site;
};

static enum err check(const char *allowed, bool open, struct asked a)
{
    struct http_header headers[3];
    struct http_request r = {.method = HTTP_POST, .headers = headers};
    struct origin_rules rules = {allowed, "node1.example.org:4001", false};
    struct why why;
    enum err e;

    if (a.host) headers[r.n_headers++] = (struct http_header){"Host", a.host};
    if (a.origin) headers[r.n_headers++] = (struct http_header){"origin", a.origin};
    if (a.site) headers[r.n_headers++] = (struct http_header){"Sec-Fetch-Site", a.site};
    assert_int_equal(origin_matters(&r), a.origin || a.site);
    if (!origin_matters(&r)) return ERR_OK;
    e = origin_check(&r, &rules, open, &why);
    if (e) assert_non_null(strstr(why.text, "-http-allow-origin"));
    return e;
}

static const char *text(const char *s)
{
    return s ? s : "nothing";
}

static void expect(enum err want, const char *allowed, bool open, struct asked a)
{
    if (check(allowed, open, a) != want)
        fail_msg("%s from %s at %s: not %s", text(a.site), text(a.origin), text(a.host),
                 err_name(want));
}

static void served(const char *allowed, bool open, const char *host, const char *origin,
                   const char *site)
{
    expect(ERR_OK, allowed, open, (struct asked){host, origin, site});
}

static void refused(const char *allowed, bool open, const char *host, const char *origin,
                    const char *site)
{
    expect(ERR_UNAUTHORIZED, allowed, open, (struct asked){host, origin, site});
}

static void t4_programs_are_not_asked(void **state)
{
    struct http_header origin = {"Origin", EVIL};
    struct http_request r = {.headers = &origin, .n_headers = 1};

    (void)state;
    served(NULL, true, "evil.example", NULL, NULL);
    served(NULL, true, NULL, NULL, NULL);
    r.method = HTTP_DELETE;
    assert_true(origin_matters(&r));
    r.method = HTTP_OTHER;
    assert_true(origin_matters(&r));
}

static void t4_a_form_without_origin_says_whose_page_it_is_on(void **state)
{
    static const struct {
        const char *host, *page;
        bool served;
    } forms[] = {
        {"localhost:4001", EVIL "/page?a=http://localhost:4001/", false},
        {"localhost:4001", EVIL, false},
        {"localhost:4001", "about:blank", false},
        {"localhost:4001", "http://localhost:4001/console/", true},
        {"localhost:4001", "http://localhost:4001?a", true},
        {"localhost:4001", "https://app.example.com/a/b", true},
    };
    struct origin_rules rules = {"https://app.example.com", NULL, false};

    (void)state;
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        struct http_header headers[] = {{"Host", forms[i].host},
                                        {"Referer", forms[i].page}};
        struct http_request r = {.method = HTTP_POST, .headers = headers, .n_headers = 2};
        struct why why;

        assert_true(origin_matters(&r));
        if ((origin_check(&r, &rules, true, &why) == ERR_OK) != forms[i].served)
            fail_msg("%s", forms[i].page);
        if (i == 0) assert_non_null(strstr(why.text, "-http-allow-origin " EVIL " if"));
    }
}

/* It chooses the SQL, and sees how long that takes. */
static void t4_what_tells_by_its_time_is_not_for_other_pages(void **state)
{
    static const struct {
        struct http_header said[2];
        bool served;
    } reads[] = {
        {{{"Sec-Fetch-Site", "cross-site"}}, false},
        {{{"Sec-Fetch-Site", "same-site"}}, false},
        {{{"Sec-Fetch-Site", "cross-site"}, {"Referer", EVIL "/"}}, false},
        {{{"Referer", EVIL "/"}}, false},
        {{{"Origin", EVIL}}, false},
        {{{"Sec-Fetch-Site", "none"}}, true},    /* typed by a user */
        {{{"User-Agent", "Mozilla/5.0"}}, true}, /* the same, without encryption */
        {{{"Sec-Fetch-Site", "same-origin"}, {"Referer", "http://10.0.0.5/console/"}},
         true},
        {{{"Referer", "http://10.0.0.5:4001/console/"}}, true},
        {{{"Sec-Fetch-Site", "cross-site"}, {"Origin", "https://app.example.com"}}, true},
    };
    struct origin_rules rules = {.allowed = "https://app.example.com"};

    (void)state;
    for (size_t i = 0; i < 2 * (sizeof reads / sizeof *reads); i++) {
        size_t at = i / 2;
        struct http_header all[] = {
            {"Host", "10.0.0.5:4001"}, reads[at].said[0], reads[at].said[1]};
        struct http_request r = {
            .method = HTTP_GET, .headers = all, .n_headers = all[2].name ? 3 : 2};
        struct why why;

        rules.tells = i % 2;
        assert_true(origin_matters(&r));
        if ((origin_check(&r, &rules, true, &why) == ERR_OK) !=
            (reads[at].served || !rules.tells))
            fail_msg("%s: %s", all[1].name, all[1].value);
    }
}

/* Who asks for a page's data at this host?  Headers as they are sent, but for Host. */
static enum err reads(const char *host, const struct http_header *headers, size_t n)
{
    struct http_header all[8] = {{"Host", host}};
    struct http_request r = {.method = HTTP_GET, .headers = all, .n_headers = n + 1};
    struct origin_rules rules = {"http://db.example.com", "node1.example.org:4001",
                                 false};
    struct why why;

    memcpy(all + 1, headers, n * sizeof *headers);
    return origin_matters(&r) ? origin_check(&r, &rules, true, &why) : ERR_OK;
}

#define READS(host, ...)                                                                 \
    reads(host, (struct http_header[]){__VA_ARGS__},                                     \
          sizeof((struct http_header[]){__VA_ARGS__}) / sizeof(struct http_header))

static void t4_a_browser_reads_by_names_of_this_node_only(void **state)
{
    static const char *const ours[] = {
        "localhost:4001", "10.0.0.5",           "[::1]:4001",
        "node1:4001",     "node1.example.org",  "db.example.com:4001",
        "nas.local:4001", "a.b.localhost:4001", "rqlite.default.svc.cluster.local:4001"};
    static const char *const strange[] = {"evil.example:4001", "local.evil.example",
                                          ".local", "evillocal.example", "evil.locals"};
    const struct http_header agent = {"User-Agent", "Mozilla/5.0 (X11; Linux) Firefox/1"};
    const struct http_header languages = {"Accept-Language", "en"};
    const struct http_header connection = {"Connection", "keep-alive"};
    const struct http_header disguise = {"User-Agent", "curl/8.0"};

    (void)state;
    for (size_t i = 0; i < sizeof ours / sizeof *ours; i++)
        assert_int_equal(READS(ours[i], agent, languages, connection), ERR_OK);
    for (size_t i = 0; i < sizeof strange / sizeof *strange; i++) {
        assert_int_equal(READS(strange[i], agent), ERR_UNAUTHORIZED);
        assert_int_equal(READS(strange[i], {"Sec-Fetch-Site", "none"}), ERR_UNAUTHORIZED);
        assert_int_equal(READS(strange[i], disguise, languages, connection),
                         ERR_UNAUTHORIZED);
    }
    /* Another origin's page gets no answer from its browser. */
    assert_int_equal(READS("localhost", agent, {"Origin", EVIL}), ERR_OK);
}

static void t4_programs_read_by_any_name(void **state)
{
    static const char powershell[] =
        "Mozilla/5.0 (Windows NT 10.0; Microsoft Windows 10.0.19045; en-US) "
        "PowerShell/7.4.0";
    const struct http_header connection = {"Connection", "keep-alive"};
    const struct http_header any = {"Accept-Language", "*"};

    (void)state;
    assert_int_equal(READS("db.corp.example", {"User-Agent", "curl/8.5.0"}), ERR_OK);
    assert_int_equal(
        READS("db.corp.example", {"User-Agent", "python-requests/2.31"}, connection),
        ERR_OK);
    assert_int_equal(READS("db.corp.example", {"User-Agent", powershell}, connection),
                     ERR_OK);
    /* fetch() of Node.js and of Deno */
    assert_int_equal(READS("db.corp.example", {"User-Agent", "node"}, any, connection,
                           {"Sec-Fetch-Mode", "cors"}),
                     ERR_OK);
    assert_int_equal(READS("db.corp.example", {"User-Agent", "Deno/2.0"}, any), ERR_OK);
}

static void t4_what_the_browser_says_of_the_site_decides(void **state)
{
    (void)state;
    served(NULL, true, "localhost:4001", "http://localhost:4001", "same-origin");
    served(NULL, true, "localhost:4001", "http://localhost:4001", "none");
    served(NULL, false, "inner:4001", "https://db.example.com", "same-origin");
    served(NULL, true, "localhost:4001", NULL, "same-origin");
    refused(NULL, true, "localhost:4001", "http://localhost:3000", "same-site");
    refused(NULL, true, "localhost:4001", "http://localhost:4001", "cross-site");
    refused(NULL, true, "localhost:4001", NULL, "cross-site");
    refused(NULL, true, "localhost:4001", "http://localhost:4001", "SAME-ORIGIN");
    refused(NULL, true, "localhost:4001", "http://localhost:4001", "");
}

static void t4_else_the_origin_must_name_the_host(void **state)
{
    (void)state;
    served(NULL, true, "10.0.0.5:4001", "http://10.0.0.5:4001", NULL);
    served(NULL, true, "Node1:4001", "HTTP://node1:4001", NULL);
    served(NULL, true, "[::1]:4001", "http://[::1]:4001", NULL);
    served(NULL, true, "[::1]", "http://[::1]", NULL);
    served(NULL, true, "node1", "https://node1", NULL);
    served(NULL, true, "node1:443", "https://node1", NULL);
    served(NULL, true, "node1:80", "http://node1", NULL);
    refused(NULL, true, "10.0.0.5:4001", "http://10.0.0.5:3000", NULL);
    refused(NULL, true, "10.0.0.5:4001", "http://10.0.0.5", NULL);
    refused(NULL, true, "10.0.0.5:4001", EVIL, NULL);
    refused(NULL, true, "[::1]:4001", "http://[::2]:4001", NULL);
    refused(NULL, true, "node1:4001", "null", NULL);
    refused(NULL, true, "null", "null", NULL);
    refused(NULL, true, "node1", "node1", NULL);
    refused(NULL, true, "node1", "", NULL);
    refused(NULL, true, "", "", NULL);
    refused(NULL, true, "", "http://", NULL);
    refused(NULL, true, NULL, "http://", NULL);
    refused(NULL, true, "node1", "http://node1.evil.example", NULL);
    refused(NULL, true, "node1", "http://evil.example/node1", NULL);
}

static void t4_origins_on_the_list_are_served(void **state)
{
    static const char *const list = "https://app.example.com, http://localhost:3000,null";

    (void)state;
    served("*", true, "localhost:4001", EVIL, "cross-site");
    served("*", true, "evil.example:4001", EVIL, "cross-site");
    served("*", true, "localhost:4001", "null", "cross-site");
    served(list, true, "localhost:4001", "https://APP.example.com", "cross-site");
    served(list, true, "localhost:4001", "https://app.example.com:443", "cross-site");
    served(list, true, "localhost:4001", "http://localhost:3000", "same-site");
    served(list, true, "localhost:4001", "null", NULL);
    refused(list, true, "localhost:4001", "http://app.example.com", "cross-site");
    refused(list, true, "localhost:4001", "https://app.example.com:8443", "cross-site");
    refused(list, true, "localhost:4001", "https://app.example.com.evil.example", NULL);
    refused(list, true, "localhost:4001", "https://xapp.example.com", NULL);
    refused(list, true, "localhost:4001", EVIL, NULL);
    refused("https://app.example.com", true, "localhost:4001", "null", NULL);
}

static void t4_a_name_that_a_stranger_can_make_is_not_ours(void **state)
{
    static const char *const strange[] = {"rebind.evil.example:4001",
                                          "rebind.evil.example",
                                          "127.0.0.1.evil.example:4001",
                                          "1.2.3:4001",
                                          "node1.evil:4001",
                                          "localhost.:4001"};
    static const char *const ours[] = {"127.0.0.1:4001", "localhost", "node1:4001",
                                       "[fe80::1]:4001", "Node1.Example.org:80"};

    (void)state;
    for (size_t i = 0; i < sizeof strange / sizeof *strange; i++) {
        refused(NULL, true, strange[i], EVIL, "same-origin");
        served(NULL, false, strange[i], EVIL, "same-origin"); /* a password is wanted */
    }
    for (size_t i = 0; i < sizeof ours / sizeof *ours; i++)
        served(NULL, true, ours[i], EVIL, "same-origin");
    refused(NULL, true, "", EVIL, "same-origin");
    served("http://db.example.com", true, "db.example.com:4001", "http://db.example.com",
           "same-origin");
    served("db.example.com", true, "db.example.com", "https://db.example.com",
           "same-origin");
}

static void the_target_names_the_host_before_the_header_does(void **state)
{
    struct http_header host = {"Host", "localhost"};
    struct http_request r = {.headers = &host, .n_headers = 1};

    (void)state;
    assert_string_equal(http_host(&r), "localhost");
    r.authority = "evil.example";
    assert_string_equal(http_host(&r), "evil.example");
    r = (struct http_request){0};
    assert_string_equal(http_host(&r), "");
}

static void a_list_is_answered_by_the_origin_that_asked(void **state)
{
    struct http_header origin = {"Origin", "http://b"};
    struct http_request r = {.headers = &origin, .n_headers = 1};

    (void)state;
    assert_false(origin_is_list(NULL));
    assert_false(origin_is_list(""));
    assert_false(origin_is_list("*"));
    assert_false(origin_is_list("http://a, "));
    assert_true(origin_is_list("http://a,http://b"));
    assert_string_equal(origin_allowed(&r, "http://a,http://b"), "http://b");
    origin.value = "http://c";
    assert_null(origin_allowed(&r, "http://a,http://b"));
    r.n_headers = 0;
    assert_null(origin_allowed(&r, "http://a,http://b"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(t4_programs_are_not_asked),
        cmocka_unit_test(t4_a_form_without_origin_says_whose_page_it_is_on),
        cmocka_unit_test(t4_what_tells_by_its_time_is_not_for_other_pages),
        cmocka_unit_test(t4_a_browser_reads_by_names_of_this_node_only),
        cmocka_unit_test(t4_programs_read_by_any_name),
        cmocka_unit_test(t4_what_the_browser_says_of_the_site_decides),
        cmocka_unit_test(t4_else_the_origin_must_name_the_host),
        cmocka_unit_test(t4_origins_on_the_list_are_served),
        cmocka_unit_test(t4_a_name_that_a_stranger_can_make_is_not_ours),
        cmocka_unit_test(the_target_names_the_host_before_the_header_does),
        cmocka_unit_test(a_list_is_answered_by_the_origin_that_asked),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
