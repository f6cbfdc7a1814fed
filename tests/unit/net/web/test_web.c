/* SPDX-License-Identifier: MIT */
#include "core/net/web/web.h"

#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

static enum err give_zeros(void *given, void *out, size_t cap, size_t *n, struct why *why)
{
    (void)why;
    memset(out, 0, cap);
    *n = cap;
    *(size_t *)given += cap;
    return ERR_OK;
}

/* What the kernel has taken drains unobserved, which counts as silence. */
static void an_upload_runs_little_ahead_of_the_link(void **state)
{
    static const char *const headers[] = {"Expect:", NULL};
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof address;
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0),
              window = 32 << 10;
    struct web_answer answer;
    struct why why = {0};
    size_t given = 0;
    char url[64];

    (void)state;
    assert_int_equal(setsockopt(listener, SOL_SOCKET, SO_RCVBUF, &window, sizeof window),
                     0);
    assert_int_equal(bind(listener, (struct sockaddr *)&address, len), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &len), 0);
    snprintf(url, sizeof url, "http://127.0.0.1:%d/", ntohs(address.sin_port));
    const struct web_request request = {.url = url,
                                        .headers = headers,
                                        .body_bytes = 16 << 20,
                                        .read = give_zeros,
                                        .arg = &given,
                                        .stall_ms = 300};

    assert_int_equal(web_call(NULL, &request, &answer, &why), ERR_TIMEOUT);
    assert_in_range(given, 0, 512 << 10);
    web_answer_fini(&answer);
    close(listener);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_upload_runs_little_ahead_of_the_link),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
