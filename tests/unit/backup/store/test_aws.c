/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>

#include "core/backup/store/aws_settings.h"
#include "core/backup/store/sigv4.h"

/* No test here sends a request: endpoints are only compared as strings. */

static FILE *use_config(const char *text)
{
    FILE *f = tmpfile();
    char path[64];

    assert_non_null(f);
    fputs(text, f);
    fflush(f);
    snprintf(path, sizeof path, "/proc/self/fd/%d", fileno(f));
    clearenv();
    setenv("AWS_CONFIG_FILE", path, 1);
    setenv("AWS_SHARED_CREDENTIALS_FILE", "/dev/null", 1);
    return f;
}

static void assert_location(const char *endpoint, const char *expected)
{
    const struct store_options o = {.type = STORE_S3,
                                    .bucket = "b",
                                    .endpoint = endpoint,
                                    .region = "",
                                    .ca_file = ""};
    char where[STORE_WHERE_MAX];
    struct store *store;

    assert_int_equal(store_open(&store, &o, NULL, NULL), ERR_OK);
    store_where(store, "k", where);
    store_close(store);
    assert_string_equal(where, expected);
}

static void the_most_specific_endpoint_wins(void **state)
{
    FILE *f = use_config("[default]\r\nendpoint_url = http://profile # comment\r\n"
                         "[profile p]\nendpoint_url = http://no\nservices = s\n"
                         "[services s]\ns3 =\n  endpoint_url = http://services\n"
                         "sts =\n  endpoint_url = http://sts\n");

    (void)state;
    assert_location("", "http://profile/b/k");
    setenv("AWS_PROFILE", "p", 1);
    assert_location("", "http://services/b/k");
    setenv("AWS_ENDPOINT_URL", "http://all/", 1);
    assert_location("", "http://all/b/k");
    setenv("AWS_ENDPOINT_URL_S3", "http://s3", 1);
    assert_location("", "http://s3/b/k");
    assert_location("http://file", "http://file/b/k");
    setenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "true", 1);
    assert_location("", "s3://b/k");
    fclose(f);
}

static void default_endpoints_follow_fips_and_dual_stack(void **state)
{
    static const struct {
        const char *fips, *dual, *service, *region, *url;
    } cases[] = {
        {"", "", "s3", "eu-west-1", "https://s3.eu-west-1.amazonaws.com"},
        {"true", "false", "s3", "us-east-1", "https://s3-fips.us-east-1.amazonaws.com"},
        {"", "TRUE", "s3", "cn-north-1",
         "https://s3.dualstack.cn-north-1.amazonaws.com.cn"},
        {"true", "true", "s3", "us-east-2",
         "https://s3-fips.dualstack.us-east-2.amazonaws.com"},
        {"true", "", "sts", "us-east-1", "https://sts-fips.us-east-1.amazonaws.com"},
        {"true", "", "sts", "us-gov-west-1", "https://sts.us-gov-west-1.amazonaws.com"},
        {"", "true", "sts", "eu-west-1", "https://sts.eu-west-1.api.aws"},
    };
    struct arena arena;
    const struct aws_profile profile = {.arena = &arena};

    (void)state;
    arena_init(&arena, 0);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        setenv("AWS_USE_FIPS_ENDPOINT", cases[i].fips, 1);
        setenv("AWS_USE_DUALSTACK_ENDPOINT", cases[i].dual, 1);
        assert_string_equal(
            aws_default_endpoint(&profile, cases[i].service, cases[i].region),
            cases[i].url);
    }
    arena_fini(&arena);
}

/* The bucket listing example of Amazon's SigV4 documentation. */
static void the_signature_matches_the_published_example(void **state)
{
    static const struct aws_keys keys = {
        .id = "id", .secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"};
    struct bucket_call c;

    (void)state;
    bucket_call_init(&c, "GET");
    c.q.url = "https://examplebucket.s3.amazonaws.com:443/?max-keys=2&prefix=J";
    bucket_header(&c,
                  "X-Amz-Content-Sha256:  "
                  "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855 ");
    assert_int_equal(sigv4_sign(&c, &keys, "us-east-1", 1369353600, NULL), ERR_OK);
    assert_string_equal(
        strrchr(c.headers[c.n_headers - 1], '=') + 1,
        "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
    bucket_call_fini(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_most_specific_endpoint_wins),
        cmocka_unit_test(default_endpoints_follow_fips_and_dual_stack),
        cmocka_unit_test(the_signature_matches_the_published_example),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
