/* SPDX-License-Identifier: MIT */
#include "cli/man.h"

#include <ctype.h>
#include <unistd.h>

FILE *man_open(void)
{
    FILE *shown =
        isatty(STDOUT_FILENO)
            ? popen("if command -v man >/dev/null; then man -l -; else cat; fi", "w")
            : NULL;

    return shown ? shown : stdout;
}

void man_close(FILE *out)
{
    if (out != stdout) pclose(out);
}

/* What roff would take for its own: backslashes, dashes (which would become hyphens that
 * nobody can paste) and a dot or quote at the start of a line. */
static void man_put_escaped(FILE *out, const char *text)
{
    if (*text == '.' || *text == '\'') fputs("\\&", out);
    for (; *text; text++) {
        switch (*text) {
        case '\\': fputs("\\e", out); break;
        case '-': fputs("\\-", out); break;
        default: fputc(*text, out);
        }
    }
}

void man_begin(FILE *out, const char *name, const char *version, const char *purpose)
{
    fputs(".TH ", out);
    for (const char *p = name; *p; p++) fputc(toupper((unsigned char)*p), out);
    fprintf(out, " 1 \"\" \"%s %s\" \"User Commands\"\n", name, version);
    man_section(out, "NAME");
    man_put_escaped(out, name);
    fputs(" \\- ", out);
    man_put_escaped(out, purpose);
    fputc('\n', out);
}

void man_section(FILE *out, const char *title)
{
    fprintf(out, ".SH %s\n", title);
}

void man_item(FILE *out, const char *term, const char *arg, const char *text)
{
    fputs(".TP\n\\fB", out);
    man_put_escaped(out, term);
    fputs("\\fR", out);
    if (arg && *arg) {
        fputs(" \\fI", out);
        man_put_escaped(out, arg);
        fputs("\\fR", out);
    }
    fputc('\n', out);
    man_put_escaped(out, text);
    fputc('\n', out);
}

void man_text(FILE *out, const char *text)
{
    fputs(".PP\n", out);
    man_put_escaped(out, text);
    fputc('\n', out);
}

void man_example(FILE *out, const char *line)
{
    fputs(".PP\n.nf\n.RS\n", out);
    man_put_escaped(out, line);
    fputs("\n.RE\n.fi\n", out);
}
