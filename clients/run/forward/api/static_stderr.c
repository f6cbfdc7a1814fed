/* SPDX-License-Identifier: MIT */
/* Debian's static libraries are compiled for executables, and can use stderr only if it is
 * a variable of this library. The linker's --wrap gives them this one. */
#include <stdio.h>

extern FILE *__real_stderr;
FILE *__wrap_stderr;

__attribute__((constructor)) static void static_stderr_init(void)
{
    __wrap_stderr = __real_stderr;
}
