/* SPDX-License-Identifier: MIT */
#include "core/server/opener.h"

#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/base/buf.h"
#include "core/base/child.h"
#include "core/base/file_map.h"
#include "core/base/io.h"
#include "core/db/engine/schema_copy.h"

/* The first byte of the child's output. */
enum { OPENED = '+', REFUSED = '-' };
enum { LIMIT_SECONDS = 30 };

bool opener_run(const void *schema, size_t len, char *report, size_t size)
{
    static const char *const argv[] = {"rqlited", OPENER_FLAG, NULL};
    const int input = memfd_create("schema", MFD_CLOEXEC);
    const int output = memfd_create("report", MFD_CLOEXEC);
    struct why why;
    const enum err e = input >= 0 && output >= 0 && io_write_all(input, 0, schema, len)
                           ? child_run(argv, input, output, NULL, &why)
                           : why_errno(&why, "copy the schema");
    char verdict = 0;

    memset(report, 0, size);
    if (e)
        snprintf(report, size, "%s", why.text);
    else if (io_read_all(output, 0, &verdict, 1) != 1 ||
             (verdict != OPENED && verdict != REFUSED) ||
             io_read_all(output, 1, report, size - 1) < 0)
        snprintf(report, size, "it crashed or timed out on this schema");
    if (input >= 0) close(input);
    if (output >= 0) close(output);
    return verdict == OPENED;
}

int opener_main(void)
{
    const off_t len = lseek(STDIN_FILENO, 0, SEEK_END);
    struct file_map schema;
    struct buf indexes;
    struct why why = {.text = "standard input is not a file"};

    alarm(LIMIT_SECONDS);
    buf_init(&indexes, 0);
    enum err e =
        len > 0 ? file_map_open(&schema, STDIN_FILENO, (size_t)len, &why) : ERR_IO;

    if (!e) {
        e = schema_copy_open(schema.data, (size_t)len, &indexes, &why);
        file_map_close(&schema);
    }
    if (e)
        printf("%c%s", REFUSED, why.text);
    else
        printf("%c%.*s", OPENED, (int)indexes.len,
               indexes.len ? (char *)indexes.data : "");
    buf_fini(&indexes);
    return e != ERR_OK;
}
