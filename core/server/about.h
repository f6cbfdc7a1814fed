/* SPDX-License-Identifier: MIT */
/* about: what this build is, in the words of -version, the log and the first screen. */
#ifndef CORE_SERVER_ABOUT_H
#define CORE_SERVER_ABOUT_H

struct buf;
struct logger;

/* Append a word of the command line as it may be shown: without secrets (core/base/mask.h). */
void about_put_word(struct buf *out, const char *word);
/* All of argv so.  NULL when out of memory; for about_words_free(), which takes NULL. */
const char **about_words(const char *const *argv);
void about_words_free(const char **words);

#ifdef __clang__
#define ABOUT_COMPILER "clang"
#else
#define ABOUT_COMPILER "gcc"
#endif

/* Before any thread starts. A frozen program reports the release that it is linked into. */
void about_set_release(const char *version, const char *commit);
/* "v1.0.0". */
const char *about_version(void);
/* "gcc-12.2" and the like. */
const char *about_toolchain(void);
/* "amd64", "arm64" and the like. */
const char *about_architecture(void);
const char *about_commit(void);

/* The line of -version, and a second one if SQLite is plain; with newlines; static. */
const char *about_line(void);

/* The logo for stdout, and the first lines of the log, with about_words(). */
void about_greet(struct logger *logger, const char *const *words);

#endif
