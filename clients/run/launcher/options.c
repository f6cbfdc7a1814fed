/* SPDX-License-Identifier: MIT */
/* The command line, its help and the manual page. */
#include <getopt.h>
#include <stdlib.h>
#include <string.h>

#include "cli/man.h"
#include "clients/run/launcher/launcher.h"
#include "version.h"

enum { OPTION_IMPORT = CONFIG_KEYS, OPTION_HELP, OPTION_MAN, OPTION_VERSION, OPTIONS };

static const char PURPOSE[] =
    "run an unmodified SQLite application on an rqlited cluster";
static const char USAGE[] =
    "rqlite-run --nodes HOST:PORT,... --db FILE [OPTION...] -- COMMAND...";

static const struct config_option *options_get(int index)
{
    static const struct config_option actions[] = {
        {.flag = "import",
         .help = "Load FILE into an empty cluster, and keep it as FILE.imported."},
        {.flag = "help", .help = "Print this list."},
        {.flag = "man", .help = "Print the manual page."},
        {.flag = "version", .help = "Print the version."},
    };

    return index < CONFIG_KEYS ? &config_options[index] : &actions[index - CONFIG_KEYS];
}

static void options_print_help(void)
{
    printf("rqlite-run: %s\n\nUsage: %s\n\n", PURPOSE, USAGE);
    for (int i = 0; i < OPTIONS; i++) {
        const struct config_option *o = options_get(i);

        printf("  --%s", o->flag);
        if (o->argument) printf(" %s", o->argument);
        if (o->variable) printf("  (%s)", o->variable);
        printf("\n        %s\n", o->help);
    }
}

static void options_print_man(void)
{
    FILE *out = man_open();

    man_begin(out, "rqlite-run", RQ_VERSION, PURPOSE);
    man_section(out, "SYNOPSIS");
    man_text(out, USAGE);
    man_section(out, "OPTIONS");
    for (int i = 0; i < OPTIONS; i++) {
        const struct config_option *o = options_get(i);
        char flag[32], text[256];

        snprintf(flag, sizeof flag, "--%s", o->flag);
        snprintf(text, sizeof text, o->variable ? "%s Environment: %s." : "%s", o->help,
                 o->variable);
        man_item(out, flag, o->argument, text);
    }
    man_section(out, "EXIT STATUS");
    man_text(out, "That of COMMAND; 125 if rqlite-run fails or a driver bypasses it; 126 "
                  "if COMMAND cannot run; 127 if it is not found.");
    man_close(out);
}

/* The application may change its directory. */
static enum err options_resolve_files(struct why *why)
{
    for (int key = 0; key < CONFIG_KEYS; key++) {
        const struct config_option *o = &config_options[key];
        const char *value = getenv(o->variable);
        char path[PATH_MAX];

        if (!value || !*value || !o->argument || strcmp(o->argument, "FILE") != 0)
            continue;
        if (!placeholder_resolve(value, path) || setenv(o->variable, path, 1))
            return why_errno(why, "--%s %s", o->flag, value);
    }
    return ERR_OK;
}

/* Read here, because the application may drop the privileges that the file requires. */
static enum err options_read_user(struct why *why)
{
    const char *path = getenv(config_options[CONFIG_USER_FILE].variable);
    char line[4096];

    if (!path || !*path) return ERR_OK;
    FILE *file = fopen(path, "re");

    if (!file) return why_errno(why, "--user-file %s", path);
    if (!fgets(line, sizeof line, file)) *line = 0;
    fclose(file);
    line[strcspn(line, "\r\n")] = 0;
    if (!*line) return why_set(why, ERR_INVALID, "--user-file %s is empty", path);
    unsetenv(config_options[CONFIG_USER_FILE].variable);
    return setenv(config_options[CONFIG_USER].variable, line, 1)
               ? why_errno(why, "--user-file")
               : ERR_OK;
}

enum err options_parse(struct options *out, int argc, char **argv, struct why *why)
{
    struct option known[OPTIONS + 1] = {0};

    for (int i = 0; i < OPTIONS; i++)
        known[i] = (struct option){options_get(i)->flag, options_get(i)->argument != NULL,
                                   NULL, i};
    for (int key; (key = getopt_long(argc, argv, "+h", known, NULL)) >= 0;) {
        switch (key) {
        case '?': return why_set(why, ERR_INVALID, "see rqlite-run --help");
        case 'h':
        case OPTION_HELP: options_print_help(); exit(0);
        case OPTION_MAN: options_print_man(); exit(0);
        case OPTION_VERSION: puts("rqlite-run " RQ_VERSION); exit(0);
        case OPTION_IMPORT: out->import = true; break;
        default:
            if (key == CONFIG_USER) unsetenv(config_options[CONFIG_USER_FILE].variable);
            if (setenv(config_options[key].variable, optarg ? optarg : "1", 1))
                return why_errno(why, "--%s", config_options[key].flag);
        }
    }
    out->command = argv + optind;
    if (!*out->command && !out->import)
        return why_set(why, ERR_INVALID, "no command; usage: %s", USAGE);
    if (options_read_user(why) || options_resolve_files(why)) return why->code;
    return config_load(why);
}
