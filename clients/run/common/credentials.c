/* SPDX-License-Identifier: MIT */
#include "clients/run/common/credentials.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "clients/run/common/config.h"

/* There is no mutex, which a fork could leave locked. */
static _Atomic(const struct credentials *) newest, current;
static credentials_source *fetch;
static struct credentials configured;
static bool expects_change;

static void credentials_init(void)
{
    configured =
        (struct credentials){config.text[CONFIG_USER], config.authorization, NULL};
    if (configured.authorization) current = newest = &configured;
}

void credentials_set_source(credentials_source *source)
{
    fetch = source;
}

const struct credentials *credentials_current(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, credentials_init);
    return current;
}

void credentials_expect_change(void)
{
    expects_change = true;
}

bool credentials_may_change(void)
{
    return credentials_current() && (expects_change || newest->older);
}

/* systemd copies a credential at the start. A file that is mounted by itself, as in a container,
 * stays the same when another is renamed over its original. */
bool credentials_file_is_fixed(const char *path)
{
    const char *copies = getenv("CREDENTIALS_DIRECTORY");
    const size_t len = copies ? strlen(copies) : 0;
    struct statx info;

    if (!path) return false;
    if (len && !strncmp(path, copies, len) && path[len] == '/') return true;
    return !statx(AT_FDCWD, path, 0, 0, &info) &&
           info.stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

void credentials_adopt(const char *user)
{
    if (!credentials_current() || !strchr(user, ':')) return;
    const struct credentials *older = newest;

    if (!strcmp(user, older->user)) return;
    struct credentials *added = malloc(sizeof *added);
    char *copy = strdup(user), *authorization = config_authorization(user);

    if (added) *added = (struct credentials){copy, authorization, older};
    if (added && copy && authorization &&
        atomic_compare_exchange_strong(&newest, &older, added)) {
        current = added;
        return;
    }
    free(authorization);
    free(copy);
    free(added);
}

bool credentials_replace(const struct credentials *refused)
{
    char user[CREDENTIALS_BYTES];

    if (!refused || !fetch) return false;
    if (fetch(user)) credentials_adopt(user);
    const struct credentials *latest = newest, *expected = refused;

    if (latest->older)
        atomic_compare_exchange_strong(&current, &expected,
                                       refused == latest ? latest->older : latest);
    return current != refused;
}
