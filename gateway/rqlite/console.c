/* SPDX-License-Identifier: MIT */
/* /, /console/ and /licenses [http-api#status].  The page's files are in
 * gateway/console/; it speaks to the same endpoints as everybody else. */
#include <stdio.h>
#include <string.h>

#include "core/base/crc32c.h"
#include "gateway/rqlite/api.h"

static const unsigned char console_activity_js[] = {
#embed "../console/activity.js"
};
static const unsigned char console_applications_js[] = {
#embed "../console/applications.js"
};
static const unsigned char console_backup_js[] = {
#embed "../console/backup.js"
};
static const unsigned char console_charts_js[] = {
#embed "../console/charts.js"
};
static const unsigned char console_console_css[] = {
#embed "../console/console.css"
};
static const unsigned char console_console_js[] = {
#embed "../console/console.js"
};
static const unsigned char console_editor_js[] = {
#embed "../console/editor.js"
};
static const unsigned char console_icon_svg[] = {
#embed "../console/icon.svg"
};
static const unsigned char console_index_html[] = {
#embed "../console/index.html"
};
static const unsigned char console_live_js[] = {
#embed "../console/live.js"
};
static const unsigned char console_login_js[] = {
#embed "../console/login.js"
};
static const unsigned char console_sql_js[] = {
#embed "../console/sql.js"
};
static const unsigned char console_status_js[] = {
#embed "../console/status.js"
};
static const unsigned char console_theme_js[] = {
#embed "../console/theme.js"
};
static const unsigned char console_transaction_js[] = {
#embed "../console/transaction.js"
};
static const unsigned char console_users_js[] = {
#embed "../console/users.js"
};

struct file {
    const char *path, *type;
    const unsigned char *data;
    size_t len;
};

#define FILE_OF(name, type, data) {"/console/" name, type, data, sizeof data}
static const struct file files[] = {
    FILE_OF("", "text/html; charset=utf-8", console_index_html),
    FILE_OF("static/activity.js", "text/javascript; charset=utf-8", console_activity_js),
    FILE_OF("static/applications.js", "text/javascript; charset=utf-8",
            console_applications_js),
    FILE_OF("static/backup.js", "text/javascript; charset=utf-8", console_backup_js),
    FILE_OF("static/charts.js", "text/javascript; charset=utf-8", console_charts_js),
    FILE_OF("static/console.css", "text/css; charset=utf-8", console_console_css),
    FILE_OF("static/console.js", "text/javascript; charset=utf-8", console_console_js),
    FILE_OF("static/editor.js", "text/javascript; charset=utf-8", console_editor_js),
    FILE_OF("static/live.js", "text/javascript; charset=utf-8", console_live_js),
    FILE_OF("static/login.js", "text/javascript; charset=utf-8", console_login_js),
    FILE_OF("static/sql.js", "text/javascript; charset=utf-8", console_sql_js),
    FILE_OF("static/status.js", "text/javascript; charset=utf-8", console_status_js),
    FILE_OF("static/theme.js", "text/javascript; charset=utf-8", console_theme_js),
    FILE_OF("static/transaction.js", "text/javascript; charset=utf-8",
            console_transaction_js),
    FILE_OF("static/users.js", "text/javascript; charset=utf-8", console_users_js),
    FILE_OF("static/icon.svg", "image/svg+xml", console_icon_svg),
};
#undef FILE_OF

static const char licences[] =
    "rqlited (MIT)\n"
    "\n"
    "Permission is hereby granted, free of charge, to any person obtaining a copy of "
    "this software and\n"
    "associated documentation files (the \"Software\"), to deal in the Software without "
    "restriction,\n"
    "including without limitation the rights to use, copy, modify, merge, publish, "
    "distribute,\n"
    "sublicense, and/or sell copies of the Software, and to permit persons to whom the "
    "Software is\n"
    "furnished to do so, subject to the following conditions:\n"
    "\n"
    "The above copyright notice and this permission notice shall be included in all "
    "copies or\n"
    "substantial portions of the Software.\n"
    "\n"
    "THE SOFTWARE IS PROVIDED \"AS IS\", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR "
    "IMPLIED, INCLUDING BUT\n"
    "NOT LIMITED TO THE WARRANTIES OF MERCHANTABILITY, FITNESS FOR A PARTICULAR PURPOSE "
    "AND\n"
    "NONINFRINGEMENT. IN NO EVENT SHALL THE AUTHORS OR COPYRIGHT HOLDERS BE LIABLE FOR "
    "ANY CLAIM,\n"
    "DAMAGES OR OTHER LIABILITY, WHETHER IN AN ACTION OF CONTRACT, TORT OR OTHERWISE, "
    "ARISING FROM, OUT\n"
    "OF OR IN CONNECTION WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN THE "
    "SOFTWARE.\n"
    "\n"
    "It is linked with\n"
    "\n"
    "SQLite             public domain                 https://sqlite.org/copyright.html\n"
    "protobuf-c         BSD 2-clause                  "
    "https://github.com/protobuf-c/protobuf-c\n"
    "libevent           BSD 3-clause                  https://libevent.org\n"
    "nghttp2            MIT                           https://nghttp2.org\n"
    "llhttp             MIT                           https://github.com/nodejs/llhttp\n"
    "libcurl            curl (MIT-like)               "
    "https://curl.se/docs/copyright.html\n"
    "jansson            MIT                           "
    "https://github.com/akheron/jansson\n"
    "OpenSSL            Apache 2.0                    https://www.openssl.org\n"
    "zlib               zlib                          https://zlib.net\n"
    "Zstandard          BSD 3-clause                  https://github.com/facebook/zstd\n"
    "PCRE2              BSD 3-clause                  https://www.pcre.org\n"
    "libarchive         BSD 2-clause                  https://libarchive.org\n"
    "libxcrypt          LGPL 2.1                      "
    "https://github.com/besser82/libxcrypt\n"
    "GNU C library      LGPL 2.1                      https://www.gnu.org/software/libc\n"
    "\n"
    "Their full texts are in /usr/share/doc/<package>/copyright on Debian.\n";

/* The page may load what stands here and talk to this node, no more. */
#define POLICY                                                                           \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "          \
    "connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

static void console_respond(struct http_exchange *x, const struct file *f)
{
    const char *known = http_header(&x->request, "If-None-Match");
    struct http_response r = {.status = 200, .content_type = f->type};
    struct buf body;
    char tag[16];

    snprintf(tag, sizeof tag, "\"%08x\"", crc32c(0, f->data, f->len));
    r.headers[r.n_headers++] = (struct http_header){"Content-Security-Policy", POLICY};
    r.headers[r.n_headers++] = (struct http_header){"X-Content-Type-Options", "nosniff"};
    /* With "no-referrer" some browsers give the page's own requests the origin "null". */
    r.headers[r.n_headers++] = (struct http_header){"Referrer-Policy", "same-origin"};
    r.headers[r.n_headers++] = (struct http_header){"Cache-Control", "no-cache"};
    r.headers[r.n_headers++] = (struct http_header){"ETag", tag};
    buf_init(&body, 0);
    if (known && strcmp(known, tag) == 0) {
        r.status = 304;
        r.content_type = NULL;
    } else {
        buf_append(&body, f->data, f->len);
    }
    http_respond(x, &r, &body);
    buf_fini(&body);
}

static void console_move_to(struct http_exchange *x, int status, const char *word,
                            const char *location)
{
    bool get = x->request.method == HTTP_GET, head = x->request.method == HTTP_HEAD;
    struct http_response r = {.status = status,
                              .content_type =
                                  get || head ? "text/html; charset=utf-8" : NULL};
    struct buf body;

    r.headers[r.n_headers++] = (struct http_header){"Location", location};
    buf_init(&body, 0);
    if (get) buf_printf(&body, "<a href=\"%s\">%s</a>.\n\n", location, word);
    http_respond(x, &r, &body);
    buf_fini(&body);
}

/* "/", "" and "/console". */
void api_root(struct http_exchange *x, const struct params *p)
{
    (void)p;
    if (x->request.path_len > 1)
        console_move_to(x, 301, "Moved Permanently", "/console/");
    else
        console_move_to(x, 302, "Found", "/console/");
}

void api_console(struct http_exchange *x, const struct params *p)
{
    const char *path = x->request.path;

    (void)p;
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (strcmp(path, files[i].path) == 0) {
            console_respond(x, &files[i]);
            return;
        }
    }
    if (strcmp(path, "/console/index.html") == 0)
        console_move_to(x, 301, "Moved Permanently", "./");
    else if (strcmp(path, "/console/user") == 0)
        http_respond_text(x, 200, x->proved ? x->user : "");
    else
        http_respond_text(x, 404, "404 page not found");
}

void api_licenses(struct http_exchange *x, const struct params *p)
{
    const struct http_response r = {.status = 200, .content_type = API_TEXT};
    struct buf body;

    (void)p;
    buf_init(&body, 0);
    buf_append_str(&body, licences);
    http_respond(x, &r, &body);
    buf_fini(&body);
}
