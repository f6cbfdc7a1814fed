/* SPDX-License-Identifier: MIT */
/* LD_PRELOAD library: delays OpenSSL's per-thread destructor, as a busy scheduler may,
 * so that in a detached thread it runs after the exit handlers. */
#include <dlfcn.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>

enum { DELAY_US = 200000 };

static void (*openssl_destructor)(void *);

static void destroy_late(void *value)
{
    usleep(DELAY_US);
    openssl_destructor(value);
}

int pthread_key_create(pthread_key_t *key, void (*destructor)(void *))
{
    int (*create)(pthread_key_t *, void (*)(void *)) =
        dlsym(RTLD_NEXT, "pthread_key_create");
    Dl_info owner;

    if (!openssl_destructor && dladdr(destructor, &owner) &&
        strstr(owner.dli_fname, "libcrypto")) {
        openssl_destructor = destructor;
        destructor = destroy_late;
    }
    return create(key, destructor);
}

__attribute__((destructor)) static void wait_for_threads(void)
{
    usleep(2 * DELAY_US);
}
