/* SPDX-License-Identifier: MIT */
#include "cli/terminal/line.h"

#include <errno.h>
#include <histedit.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "cli/terminal/cancel.h"
#include "cli/terminal/histfile.h"
#include "core/base/buf.h"

struct line {
    bool pasting;     /* between the marks that a terminal puts around what is pasted */
    bool pasted;      /* the line read last, behind the one before */
    bool entered;     /* a paste ended within it */
    struct buf paste; /* the rest of it, taken from the terminal ... */
    size_t paste_at;  /* ... and given to the editor up to here */
    const char *prompt;
    struct line_words words;
    char *text; /* owned; the line read */
    int unread; /* a byte that is not part of the character before it; -1 = none */

    EditLine *el;              /* owned */
    History *recall;           /* owned; what the arrow keys walk through */
    struct histfile kept;      /* the same, for the file */
    char *histfile_path;       /* owned; NULL without a home */
    struct sigaction old_stop; /* what Ctrl-Z does outside of editing */
    sigset_t old_mask;         /* signals blocked outside of editing */
};

/* --- editing ---------------------------------------------------------------------- */

static struct line *line_of(EditLine *el)
{
    void *l = NULL;

    el_get(el, EL_CLIENTDATA, &l);
    return l;
}

static char *line_on_prompt(EditLine *el)
{
    /* libedit only reads it, but its type says otherwise. */
    return (char *)(uintptr_t)line_of(el)->prompt;
}

/* Terminals that are asked to (xterm's "bracketed paste") put marks around a paste. */
static const char PASTE_ASK[] = "\033[?2004h", PASTE_LEAVE[] = "\033[?2004l";
static const char *const PASTE_MARKS[] = {"\033[200~", "\033[201~"};

static void line_tell_terminal(const char *sequence)
{
    fputs(sequence, stdout);
    fflush(stdout);
}

/* Ctrl-Z and a new window size while a line is edited.  libedit's own handling would take
 * Ctrl-C from cancel.c as well, so the two are seen to here: as in cancel.c, a handler
 * needs globals. */
static volatile sig_atomic_t stop_wished, resized;

static void line_on_signal(int sig)
{
    if (sig == SIGTSTP)
        stop_wished = 1;
    else
        resized = 1;
}

static void line_heed_signals(EditLine *el)
{
    if (resized) {
        resized = 0;
        el_resize(el);
    }
    if (stop_wished) {
        struct sigaction ours;
        stop_wished = 0;
        el_set(el, EL_PREP_TERM, 0);
        line_tell_terminal(PASTE_LEAVE);
        /* Not SIGSTOP: where no shell could wake us, the kernel drops this one. */
        sigset_t waiting;
        sigaction(SIGTSTP, &line_of(el)->old_stop, &ours);
        raise(SIGTSTP);
        sigprocmask(SIG_SETMASK, &line_of(el)->old_mask, &waiting); /* here it stops */
        sigprocmask(SIG_SETMASK, &waiting, NULL);
        sigaction(SIGTSTP, &ours, NULL);
        line_tell_terminal(PASTE_ASK);
        el_set(el, EL_PREP_TERM, 1);
        el_set(el, EL_REFRESH);
    }
}

/* 1; 0 at the end of the input; -1 after Ctrl-C. */
static int line_next_byte(EditLine *el, unsigned char *out)
{
    struct line *l = line_of(el);

    if (l->unread >= 0) {
        *out = (unsigned char)l->unread;
        l->unread = -1;
        return 1;
    }
    if (l->paste_at < l->paste.len) {
        *out = l->paste.data[l->paste_at++];
        return cancel_wished() ? -1 : 1;
    }
    for (;;) {
        struct pollfd fds[2] = {{.fd = STDIN_FILENO, .events = POLLIN},
                                {.fd = cancel_fd(), .events = POLLIN}};

        /* The signals come only while it waits here, so none is missed between looking
         * and waiting. */
        if (ppoll(fds, 2, NULL, &l->old_mask) < 0) {
            if (errno != EINTR) return -1;
            fds[0].revents = 0;
        }
        if (cancel_wished()) return -1;
        line_heed_signals(el);
        if (!(fds[0].revents & (POLLIN | POLLHUP | POLLERR))) continue;
        if (read(STDIN_FILENO, out, 1) > 0) return 1;
        return errno == EINTR ? -1 : 0;
    }
}

void line_drop_paste(struct line *l)
{
    buf_clear(&l->paste);
    l->paste_at = 0;
    l->pasting = false;
}

/* Is the mark of its end the last that was taken of the paste? */
static bool line_has_whole_paste(const struct line *l)
{
    size_t n = strlen(PASTE_MARKS[1]);

    return l->paste.len - l->paste_at >= n &&
           memcmp(l->paste.data + l->paste.len - n, PASTE_MARKS[1], n) == 0;
}

/* A line of a paste ends.  Take its rest from the terminal, so that none of it answers a
 * question, and it is known whether there is any. */
static void line_take_paste(struct line *l)
{
    enum { PATIENCE_MS = 2000 }; /* with a terminal that does not send the mark */
    struct pollfd in = {.fd = STDIN_FILENO, .events = POLLIN};
    uint8_t byte;

    while (!line_has_whole_paste(l) && !cancel_wished() && buf_reserve(&l->paste, 1) &&
           poll(&in, 1, PATIENCE_MS) > 0 && read(STDIN_FILENO, &byte, 1) == 1)
        buf_append_u8(&l->paste, byte);
    if (line_has_whole_paste(l) && l->paste.len - l->paste_at == strlen(PASTE_MARKS[1]))
        line_drop_paste(l);
}

/* Stands for bytes that are no character, as of a terminal that sends Latin-1: a number
 * that Unicode has promised to give to none.  The line is not UTF-8 then. */
static const wchar_t no_character = 0xffff;

static void line_mark_foreign(char *text)
{
    static const char mark[] = "\xef\xbf\xbf";
    size_t len = sizeof mark - 1;

    for (char *at = text; (at = strstr(at, mark)) != NULL; at++) {
        *at = '\xff';
        memmove(at + 1, at + len, strlen(at + len) + 1);
    }
}

/* A character from the terminal.  Ctrl-C makes it fail, which ends el_gets(). */
static int line_on_getc(EditLine *el, wchar_t *out)
{
    unsigned char bytes[8];
    mbstate_t state;

    for (size_t n = 0; n < sizeof bytes;) {
        int got = line_next_byte(el, &bytes[n]);
        size_t used;

        if (got <= 0) return got;
        if (line_of(el)->pasting && (bytes[n] == '\r' || bytes[n] == '\n'))
            line_take_paste(line_of(el));
        n++;
        memset(&state, 0, sizeof state);
        used = mbrtowc(out, (char *)bytes, n, &state);
        if (used == (size_t)-2) continue; /* more bytes of it to come */
        if (used != (size_t)-1) return 1;
        if (n > 1) line_of(el)->unread = bytes[n - 1];
        break;
    }
    *out = no_character;
    return 1;
}

/* As far as it is certain; where nothing is, show what it may be. */
static unsigned char line_take_choice(EditLine *el, const struct choice *choice)
{
    size_t len;
    const char *certain = choice_rest(choice, &len);
    char *rest = len > 0 ? strndup(certain, len) : NULL;
    bool inserted = rest && el_insertstr(el, rest) == 0;

    free(rest);
    if (len > 0 || choice->n < 2) return inserted ? CC_REFRESH : CC_ERROR;
    putchar('\n');
    choice_show(choice, stdout);
    fflush(stdout);
    return CC_REDISPLAY;
}

/* Tab. */
static unsigned char line_on_complete(EditLine *el, wint_t ch)
{
    const LineInfo *info = el_line(el);
    const struct line_words *known = &line_of(el)->words;
    struct choice choice;
    unsigned char done;
    char *before;

    (void)ch;
    /* One that was pasted belongs to the text. */
    if (line_has_more(line_of(el)))
        return el_insertstr(el, "\t") == 0 ? CC_REFRESH : CC_ERROR;
    before = strndup(info->buffer, (size_t)(info->cursor - info->buffer));
    if (!before) return CC_ERROR;
    choice_init(&choice);
    known->offer(&choice, before, known->arg);
    done = line_take_choice(el, &choice);
    choice_fini(&choice);
    free(before);
    return done;
}

static unsigned char line_on_paste_begin(EditLine *el, wint_t ch)
{
    (void)ch;
    line_of(el)->pasting = true;
    return CC_NORM;
}

static unsigned char line_on_paste_end(EditLine *el, wint_t ch)
{
    (void)ch;
    line_of(el)->pasting = false;
    line_of(el)->entered = true;
    return CC_NORM;
}

/* What a readline user's fingers expect, beyond libedit's own emacs keys. */
static void line_bind_keys(EditLine *el)
{
    static const char *const KEYS[][2] = {
        {"^R", "em-inc-search-prev"},  {"^W", "ed-delete-prev-word"},
        {"^U", "vi-kill-line-prev"},   {"\033[3~", "ed-delete-next-char"},
        {"\033[H", "ed-move-to-beg"},  {"\033[F", "ed-move-to-end"},
        {"\033[1~", "ed-move-to-beg"}, {"\033[4~", "ed-move-to-end"},
        {"\033OH", "ed-move-to-beg"},  {"\033OF", "ed-move-to-end"},
        {"\033[1;5C", "em-next-word"}, {"\033[1;5D", "ed-prev-word"},
    };

    el_set(el, EL_EDITOR, "emacs");
    for (size_t i = 0; i < sizeof(KEYS) / sizeof(KEYS[0]); i++)
        el_set(el, EL_BIND, KEYS[i][0], KEYS[i][1], NULL);
    /* The wide form, since libedit never frees the copies that the other makes. */
    el_wset(el, EL_ADDFN, L"rq-complete", L"complete a command", line_on_complete);
    el_set(el, EL_BIND, "^I", "rq-complete", NULL);
    el_wset(el, EL_ADDFN, L"rq-paste-begin", L"a paste begins", line_on_paste_begin);
    el_wset(el, EL_ADDFN, L"rq-paste-end", L"a paste ends", line_on_paste_end);
    el_set(el, EL_BIND, PASTE_MARKS[0], "rq-paste-begin", NULL);
    el_set(el, EL_BIND, PASTE_MARKS[1], "rq-paste-end", NULL);
}

/* --- opening ---------------------------------------------------------------------- */

static void line_recall_add(struct line *l, const char *text)
{
    HistEvent event;

    history(l->recall, &event, H_ENTER, text);
}

static enum err line_open_history(struct line *l, struct why *why)
{
    const char *home = getenv("HOME");
    HistEvent event;

    histfile_init(&l->kept, histfile_limit(getenv("RQLITE_HISTFILESIZE")));
    l->recall = history_init();
    if (!l->recall) return why_set(why, ERR_NOMEM, "out of memory");
    history(l->recall, &event, H_SETSIZE,
            l->kept.limit > 0 ? (int)l->kept.limit : HISTFILE_DEFAULT);
    history(l->recall, &event, H_SETUNIQUE, 1);
    if (!home || *home == '\0') return ERR_OK;
    if (asprintf(&l->histfile_path, "%s/.rqlite_history", home) < 0) {
        l->histfile_path = NULL;
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    histfile_load(&l->kept, l->histfile_path);
    for (size_t i = 0; i < l->kept.n; i++) line_recall_add(l, l->kept.lines[i]);
    return ERR_OK;
}

static enum err line_open_editor(struct line *l, struct why *why)
{
    enum err e = line_open_history(l, why);

    if (e) return e;
    l->el = el_init("rqlite", stdin, stdout, stderr);
    if (!l->el) return why_set(why, ERR_IO, "cannot set up the terminal");
    el_set(l->el, EL_CLIENTDATA, l);
    el_set(l->el, EL_PROMPT, line_on_prompt);
    el_set(l->el, EL_GETCFN, line_on_getc);
    el_set(l->el, EL_SIGNAL,
           1); /* Ctrl-Z and resizing; Ctrl-C is handed on to cancel.c */
    el_set(l->el, EL_HIST, history, l->recall);
    line_bind_keys(l->el);
    line_tell_terminal(PASTE_ASK);
    return ERR_OK;
}

enum err line_open(struct line **out, const struct line_words *words, struct why *why)
{
    struct line *l = calloc(1, sizeof(*l));
    enum err e;

    if (!l) return why_set(why, ERR_NOMEM, "out of memory");
    l->words = *words;
    l->unread = -1;
    buf_init(&l->paste, 0);
    e = line_open_editor(l, why);
    if (e)
        line_close(l);
    else
        *out = l;
    return e;
}

void line_close(struct line *l)
{
    struct why why;

    if (!l) return;
    if (l->el) {
        line_tell_terminal(PASTE_LEAVE);
        el_end(l->el);
        if (l->histfile_path && histfile_save(&l->kept, l->histfile_path, &why))
            fprintf(stderr, "rqlite: history not saved: %s\n", why.text);
    }
    if (l->recall) history_end(l->recall);
    histfile_fini(&l->kept);
    free(l->histfile_path);
    free(l->text);
    buf_fini(&l->paste);
    free(l);
}

bool line_is_terminal(void)
{
    return isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);
}

/* --- reading ---------------------------------------------------------------------- */

static enum line_event line_read_edited(struct line *l)
{
    const struct sigaction action = {.sa_handler = line_on_signal};
    struct sigaction old_resize;
    const char *typed;
    sigset_t ours;
    int n = 0;

    sigemptyset(&ours);
    sigaddset(&ours, SIGTSTP);
    sigaddset(&ours, SIGWINCH);
    sigprocmask(SIG_BLOCK, &ours, &l->old_mask);
    sigaction(SIGTSTP, &action, &l->old_stop);
    sigaction(SIGWINCH, &action, &old_resize);
    el_resize(l->el);               /* it may have changed while a request ran */
    el_set(l->el, EL_PREP_TERM, 1); /* before the prompt: libedit does it after, and keys
                                       typed between get lost */
    typed = el_gets(l->el, &n);
    sigaction(SIGTSTP, &l->old_stop, NULL);
    sigaction(SIGWINCH, &old_resize, NULL);
    sigprocmask(SIG_SETMASK, &l->old_mask, NULL);

    if (cancel_wished()) {
        cancel_clear();
        line_drop_paste(l);
        el_reset(l->el);
        fputs("^C\n", stdout);
        return LINE_CANCELLED;
    }
    if (!typed || n <= 0) {
        putchar('\n');
        return LINE_END;
    }
    free(l->text);
    l->text = strdup(typed);
    return l->text ? LINE_READ : LINE_END;
}

enum line_event line_next(struct line *l, const char *prompt, const char **out)
{
    enum line_event event;
    size_t len;

    l->prompt = prompt;
    l->pasted = line_has_more(l); /* a line that begins in a paste belongs to it */
    l->entered = false;
    event = line_read_edited(l);
    if (event != LINE_READ) return event;
    len = strlen(l->text);
    if (len > 0 && l->text[len - 1] == '\n') l->text[len - 1] = '\0';
    line_mark_foreign(l->text);
    *out = l->text;
    /* .user takes no password, but people type one. */
    if (strcasestr(*out, ".user ") == *out + strspn(*out, " \t") ||
        histfile_add(&l->kept, *out))
        line_recall_add(l, *out);
    return LINE_READ;
}

bool line_has_more(const struct line *l)
{
    struct pollfd in = {.fd = STDIN_FILENO, .events = POLLIN};

    return l->pasting || poll(&in, 1, 0) > 0;
}

bool line_is_pasted(const struct line *l)
{
    return l->pasted;
}

bool line_was_entered(const struct line *l)
{
    return l->entered;
}

bool line_confirm(const char *question)
{
    char answer[256];
    bool ok;

    fputs(question, stdout);
    fflush(stdout);
    ok = fgets(answer, sizeof(answer), stdin) != NULL && !cancel_wished();
    if (!ok) putchar('\n');
    clearerr(stdin); /* Ctrl-D was the answer, not the end */
    return ok && (*answer == 'y' || *answer == 'Y');
}

bool line_password(const char *prompt, char *out, size_t size)
{
    struct termios before, silent;
    bool ok;

    if (!isatty(STDIN_FILENO) || tcgetattr(STDIN_FILENO, &before) < 0) return false;
    silent = before;
    silent.c_lflag &= ~(tcflag_t)ECHO;
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
    fputs(prompt, stdout);
    fflush(stdout);
    ok = fgets(out, (int)size, stdin) != NULL && !cancel_wished();
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
    putchar('\n');
    if (ok) out[strcspn(out, "\r\n")] = '\0';
    return ok;
}
