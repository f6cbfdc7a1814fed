/* SPDX-License-Identifier: MIT */
#include "core/net/auth/user_record.h"

#include <crypt.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/text.h"
#include "core/base/timestamp.h"
#include "core/net/auth/auth.h"
#include "core/net/auth/users.h"
#include "core/net/tls/seal.h"

enum {
    PASSWORD_BYTES = 16,
    HASH_ROUNDS = 1000, /* the least that crypt(3) takes: 128 random bits need no more */
    NS_PER_S = 1000000000,
    S_PER_DAY = 86400,
    YEARS_MAX = 200
};

struct change {
    json_t *perms, *grant, *revoke, *expires; /* borrowed; NULL = absent */
    const char *hash, *username;
    int exists, new_password; /* exists is negative if absent */
};

/* Basic authentication ends a name at its first colon, and clients rewrite "/" and ".." in a path. */
static bool user_record_has_valid_name(const char *name)
{
    for (const char *p = name; *p; p++)
        if (*p == ':' || *p == '/' || (unsigned char)*p < ' ') return false;
    return name[strspn(name, ".")] && strcmp(name, "*") != 0 &&
           strlen(name) <= AUTH_USER_MAX;
}

/* The size of the array if it lacks the value. */
static size_t user_record_find(const json_t *array, const json_t *value)
{
    size_t i = 0;

    while (i < json_array_size(array) && !json_equal(json_array_get(array, i), value))
        i++;
    return i;
}

static enum err user_record_set_perms(json_t *user, const struct change *c,
                                      struct why *why)
{
    const json_t *added[] = {c->perms ? c->perms : json_object_get(user, "perms"),
                             c->grant};
    json_t *perms = json_array();
    bool failed = false;

    for (size_t list = 0; list < sizeof added / sizeof *added; list++) {
        for (size_t i = 0; i < json_array_size(added[list]); i++) {
            json_t *one = json_array_get(added[list], i);

            if (user_record_find(perms, one) == json_array_size(perms))
                failed |= json_array_append(perms, one) != 0;
        }
    }
    if (json_object_set_new(user, "perms", perms) || failed)
        return why_set(why, ERR_NOMEM, "out of memory");
    for (size_t i = 0; i < json_array_size(c->revoke); i++) {
        const json_t *one = json_array_get(c->revoke, i);

        /* A typo must not look like a revocation. */
        if (json_array_remove(perms, user_record_find(perms, one)))
            return why_set(why, ERR_INVALID,
                           "the user does not have the permission \"%.80s\"",
                           json_is_string(one) ? json_string_value(one) : "");
    }
    return ERR_OK;
}

static bool user_record_parse_expiry(const char *text, int64_t now_unix, int64_t *at)
{
    char *unit;
    const long days = strtol(text, &unit, 10);
    struct timespec given;
    int64_t ns;

    if (strcmp(unit, "d") == 0 && labs(days) < YEARS_MAX * 366)
        *at = now_unix + days * S_PER_DAY;
    else if (text_parse_duration(text, strlen(text), &ns))
        *at = now_unix + ns / NS_PER_S;
    else if (timestamp_parse(text, true, &given))
        *at = given.tv_sec;
    else
        return false;
    return *at > 0 && *at - now_unix < (int64_t)YEARS_MAX * 366 * S_PER_DAY;
}

static enum err user_record_set_expiry(json_t *user, const struct change *c,
                                       int64_t now_unix, struct why *why)
{
    const json_t *expires = c->expires;
    char text[TEXT_TIME_MAX];
    int64_t at;

    if (json_is_null(expires)) (void)json_object_del(user, "expires");
    if (!expires || json_is_null(expires)) return ERR_OK;
    /* A past time is a typo, except in a saved entry. */
    if (!json_is_string(expires) ||
        !user_record_parse_expiry(json_string_value(expires), now_unix, &at) ||
        (at <= now_unix && !c->hash))
        return why_set(
            why, ERR_INVALID,
            "\"expires\" must be a duration such as 30d or 12h, or a future time "
            "such as 2030-01-31T18:00:00Z");
    const size_t len = text_time(text, (uint64_t)at * NS_PER_S);

    return json_object_set_new(user, "expires", json_stringn(text, len))
               ? why_set(why, ERR_NOMEM, "out of memory")
               : ERR_OK;
}

/* NULL when out of memory. */
static const char *user_record_generate(char *password, struct arena *a)
{
    struct crypt_data *data = arena_calloc(a, 1, sizeof *data);
    char setting[CRYPT_GENSALT_OUTPUT_SIZE];
    uint8_t bytes[PASSWORD_BYTES];

    seal_random(bytes, sizeof bytes);
    text_hex(password, bytes, sizeof bytes);
    if (!data || !crypt_gensalt_rn("$5$", HASH_ROUNDS, NULL, 0, setting, sizeof setting))
        return NULL;
    return crypt_rn(password, setting, data, sizeof *data);
}

static const char *user_record_dump(const json_t *user, struct arena *a)
{
    char *text = json_dumps(user, JSON_COMPACT);
    const char *copy = text ? arena_strdup(a, text) : NULL;

    free(text);
    return copy;
}

/* user ends up as the response. */
static enum err user_record_finish(struct user_edit *out, struct arena *a, json_t *user,
                                   const struct change *c, struct why *why)
{
    char password[2 * PASSWORD_BYTES + 1] = "";
    const bool generates =
        c->new_password || (!c->hash && !json_object_get(user, "password"));
    const char *hash = generates ? user_record_generate(password, a) : c->hash;
    bool failed =
        (generates || hash) && json_object_set_new(user, "password", json_string(hash));

    out->record = user_record_dump(user, a);
    failed |= generates ? json_object_set_new(user, "password", json_string(password))
                        : json_object_del(user, "password");
    out->response = user_record_dump(user, a);
    return failed || !out->record || !out->response
               ? why_set(why, ERR_NOMEM, "out of memory")
               : ERR_OK;
}

static enum err user_record_read_change(struct change *c, json_t *body, const char *name,
                                        struct why *why)
{
    json_error_t error;

    *c = (struct change){.username = name, .exists = -1};
    if (!body) return why_set(why, ERR_INVALID, "the body is not valid JSON");
    if (json_unpack_ex(body, &error, JSON_STRICT, "{s?o s?o s?o s?o s?s s?s s?b s?b}",
                       "perms", &c->perms, "grant", &c->grant, "revoke", &c->revoke,
                       "expires", &c->expires, "password", &c->hash, "username",
                       &c->username, "exists", &c->exists, "new_password",
                       &c->new_password))
        return why_set(
            why, ERR_INVALID,
            "the body must be an object with any of perms, grant, revoke, expires, "
            "password, new_password and exists: %s",
            error.text);
    if ((c->perms && !json_is_array(c->perms)) ||
        (c->grant && !json_is_array(c->grant)) ||
        (c->revoke && !json_is_array(c->revoke)))
        return why_set(why, ERR_INVALID, "perms, grant and revoke must be arrays");
    if (strcmp(c->username, name) != 0)
        return why_set(why, ERR_INVALID,
                       "\"username\" differs from the name in the path");
    if (c->hash && (c->new_password || !auth_users_is_hash(c->hash)))
        return why_set(
            why, ERR_INVALID,
            "\"password\" must be a crypt(3) hash, without \"new_password\"; omit "
            "it to have one generated");
    return ERR_OK;
}

enum err user_record_edit(struct user_edit *out, struct arena *a, const char *name,
                          const char *before, const char *body, int64_t now_unix,
                          struct why *why)
{
    json_t *user =
        *before ? json_loads(before, 0, NULL) : json_pack("{ss}", "username", name);
    json_t *request = json_loads(*body ? body : "{}", JSON_REJECT_DUPLICATES, NULL);
    struct change c;
    enum err e = user_record_read_change(&c, request, name, why);

    if (!user || !user_record_has_valid_name(name))
        e = why_set(
            why, ERR_INVALID,
            "a user's name has 1 to %d bytes of UTF-8 without a colon or a slash, and is "
            "not \"*\" or only dots",
            AUTH_USER_MAX);
    else if (!e && c.exists == 0 && *before)
        e = why_set(why, ERR_CONFLICT, "user \"%s\" already exists", name);
    else if (!e && !*before && (c.exists > 0 || (c.exists < 0 && !c.perms)))
        e = ERR_NOT_FOUND;
    if (!e) e = user_record_set_perms(user, &c, why);
    if (!e) e = user_record_set_expiry(user, &c, now_unix, why);
    if (!e) e = user_record_finish(out, a, user, &c, why);
    json_decref(request);
    json_decref(user);
    return e;
}

const char *user_record_describe(struct arena *a, const char *body)
{
    json_t *request = json_loads(body, 0, NULL), *shown = json_object();
    static const char *const keys[] = {"perms", "grant", "revoke", "expires",
                                       "new_password"};

    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        (void)json_object_set(shown, keys[i], json_object_get(request, keys[i]));
    if (json_object_get(request, "password"))
        (void)json_object_set_new(shown, "new_password", json_true());
    const char *text = user_record_dump(shown, a);

    json_decref(shown);
    json_decref(request);
    return text ? text : "";
}
