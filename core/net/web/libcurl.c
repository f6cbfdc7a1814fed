/* SPDX-License-Identifier: MIT */
#include "core/net/web/libcurl.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdbool.h>
#include <string.h>

struct libcurl libcurl;

static enum err libcurl_open(struct why *why)
{
    static const struct {
        const char *symbol;
        void *slot;
    } functions[] = {
#define X(name) {"curl_" #name, (void *)&libcurl.name},
        LIBCURL_FUNCTIONS(X)
#undef X
    };
    void *library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);

    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        void *address = library ? dlsym(library, functions[i].symbol) : NULL;

        if (address == NULL)
            return why_set(why, ERR_UNSUPPORTED,
                           "outgoing HTTP requests need libcurl: install it (%s)",
                           dlerror());
        memcpy(functions[i].slot, (const void *)&address, sizeof address);
    }
    libcurl.has_openssl = trust_find_openssl(&libcurl.openssl, library);
    if (libcurl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        return why_set(why, ERR_NOMEM, "out of memory");
    return ERR_OK;
}

enum err libcurl_load(struct why *why)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static bool loaded;
    enum err e;

    pthread_mutex_lock(&lock);
    e = loaded ? ERR_OK : libcurl_open(why);
    loaded = e == ERR_OK;
    pthread_mutex_unlock(&lock);
    return e;
}
