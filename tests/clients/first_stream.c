/* SPDX-License-Identifier: MIT */
/* A preload that starts each HTTP/2 client connection at the stream ID FIRST_STREAM. It
 * appends a byte to the file "connections" for each. */
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>

int nghttp2_session_client_new(nghttp2_session **session_ptr,
                               const nghttp2_session_callbacks *callbacks,
                               void *user_data)
{
    const char *first = getenv("FIRST_STREAM");
    FILE *log = fopen("connections", "a");

    if (!first || !log || fputc('.', log) == EOF || fclose(log)) abort();
    int error = nghttp2_session_client_new2(session_ptr, callbacks, user_data, NULL);

    return error ? error
                 : nghttp2_session_set_next_stream_id(*session_ptr,
                                                      (int32_t)strtol(first, NULL, 10));
}
