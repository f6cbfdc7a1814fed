/* SPDX-License-Identifier: MIT */
#include "core/backup/store/aws.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "core/backup/store/aws_settings.h"
#include "core/base/fields.h"
#include "core/backup/store/xml.h"
#include "core/base/clock.h"
#include "core/base/text.h"

/* Keys that expire are replaced where they come from at least five minutes before. */
#define KEEP_NS UINT64_C(120000000000)

#define HOP_LIMIT "a container on EC2 needs a metadata hop limit of 2"

enum { NEAR_CONNECT_MS = 1000, NEAR_MS = 5000, STS_MS = 30000 };

/* Each source gives ERR_NOT_FOUND if it is not the one; c is for its request and its texts. */
struct asking {
    struct aws_keys *keys;
    struct bucket *bucket;
    const char *region;
    struct aws_profile profile;
    struct why unreadable; /* from loading the profile */
    struct bucket_call c;
};

static enum err aws_take(struct aws_keys *k, const char *id, const char *secret,
                         const char *token, struct why *why)
{
    if (!*id || !*secret) return why_set(why, ERR_NOT_FOUND, "there are no keys");
    if (strlen(id) >= sizeof k->id || strlen(secret) >= sizeof k->secret ||
        strlen(token) >= sizeof k->token || !text_is_plain(id) ||
        !text_is_plain(secret) || !text_is_plain(token))
        return why_set(why, ERR_INVALID, "a key is too long, or has a line break in it");
    strcpy(k->id, id);
    strcpy(k->secret, secret);
    strcpy(k->token, token);
    return ERR_OK;
}

static enum err aws_from_config(struct asking *a, struct why *why)
{
    const struct store_options *o = a->bucket->store->o;

    return aws_take(a->keys, o->access_key_id, o->secret_access_key, "", why);
}

static enum err aws_from_environment(struct asking *a, struct why *why)
{
    return aws_take(a->keys, aws_variable("AWS_ACCESS_KEY_ID"),
                    aws_variable("AWS_SECRET_ACCESS_KEY"),
                    aws_variable("AWS_SESSION_TOKEN"), why);
}

/* --- services --------------------------------------------------------------------- */

/* A source that is named must have keys: others would be somebody else's. */
bool aws_is_transient(const char *code)
{
    return !fnmatch(
        "?(KMS.)@(*Throttl*|SlowDown|TooManyRequests|*LimitExceeded|"
        "ProvisionedThroughputExceeded|PriorRequestNotComplete|RequestTimeout|"
        "OperationAborted|ConditionalRequestConflict|InternalError|KMSInternal|"
        "ServiceUnavailable|DependencyTimeout|KeyUnavailable|"
        "IDPCommunicationError)?(Exception)",
        code, FNM_EXTMATCH);
}

static enum err aws_must(enum err e)
{
    return e == ERR_NOT_FOUND ? ERR_UNAUTHORIZED : e;
}

static enum err aws_take_xml(struct asking *a, struct why *why)
{
    const char *body = (const char *)a->c.a.body.data;
    struct xml x = {body, body + a->c.a.body.len};
    struct aws_keys k;

    if (a->c.a.status != 200) {
        (void)xml_text(x, "Message", k.token, sizeof k.token);
        (void)xml_text(x, "Code", k.id, sizeof k.id);
        enum err e = bucket_refused(&a->c, k.token, why);

        if (aws_is_transient(k.id)) e = ERR_UNREACHABLE;
        if (why) why->code = e;
        return e;
    }
    (void)xml_text(x, "AccessKeyId", k.id, sizeof k.id);
    (void)xml_text(x, "SecretAccessKey", k.secret, sizeof k.secret);
    (void)xml_text(x, "SessionToken", k.token, sizeof k.token);
    return aws_take(a->keys, k.id, k.secret, k.token, why);
}

static enum err aws_assume_role(struct asking *a, const char *path, const char *role,
                                const char *session, struct why *why)
{
    struct bucket_call *c = &a->c;
    char *token;
    enum err e;

    if (!*path || !*role) return ERR_NOT_FOUND;
    e = fields_read_file(&token, &c->arena, path, why);
    if (e) return aws_must(e);
    c->q.method = "POST";
    c->q.url = aws_custom_endpoint(&a->profile, "sts");
    if (!*c->q.url) c->q.url = aws_default_endpoint(&a->profile, "sts", a->region);
    c->q.body =
        bucket_text(c,
                    "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=%s"
                    "&RoleSessionName=%s&WebIdentityToken=%s",
                    bucket_escaped(c, role, NULL),
                    bucket_escaped(c, *session ? session : "rqlited", NULL),
                    bucket_escaped(c, aws_trim(token), NULL));
    c->q.body_bytes = strlen(c->q.body);
    c->q.tls.with_system_cas = true;
    c->q.total_ms = STS_MS;
    bucket_header(c, "Content-Type: application/x-www-form-urlencoded");
    e = bucket_exchange(a->bucket, c, false, why);
    return aws_must(e ? e : aws_take_xml(a, why));
}

static enum err aws_from_web_identity(struct asking *a, struct why *why)
{
    return aws_assume_role(a, aws_variable("AWS_WEB_IDENTITY_TOKEN_FILE"),
                           aws_variable("AWS_ROLE_ARN"),
                           aws_variable("AWS_ROLE_SESSION_NAME"), why);
}

/* A profile that cannot be used is an error: the machine's role is another identity. */
static enum err aws_from_profile(struct asking *a, struct why *why)
{
    static const char *const unsupported[] = {"role_arn", "credential_process",
                                              "sso_session", "sso_start_url"};
    const struct doc *v = a->profile.values;
    const char *name = a->profile.name;
    enum err e = aws_take(a->keys, fields_text_of(v, "aws_access_key_id"),
                          fields_text_of(v, "aws_secret_access_key"),
                          fields_text_of(v, "aws_session_token"), why);

    if (e == ERR_NOT_FOUND)
        e = aws_assume_role(a, fields_text_of(v, "web_identity_token_file"),
                            fields_text_of(v, "role_arn"),
                            fields_text_of(v, "role_session_name"), why);
    if (e != ERR_NOT_FOUND) return e;
    if (a->unreadable.code)
        return why_set(why, a->unreadable.code, "%s", a->unreadable.text);
    if (!a->profile.found && strcmp(name, "default") != 0)
        return why_set(why, ERR_UNAUTHORIZED,
                       "profile \"%s\" does not exist: check AWS_PROFILE", name);
    for (size_t i = 0; i < sizeof unsupported / sizeof *unsupported; i++)
        if (fields_get(v, unsupported[i]))
            return why_set(why, ERR_UNAUTHORIZED,
                           "profile \"%s\" uses %s, which is not supported: use access "
                           "keys or a web identity",
                           name, unsupported[i]);
    return ERR_NOT_FOUND;
}

/* What answers on this machine, or for it. */
static enum err aws_ask_near(struct asking *a, const char *method, const char *url,
                             const char *header, struct why *why)
{
    struct bucket_call *c = &a->c;
    enum err e;

    c->q = (struct web_request){
        .method = method, .url = url, .connect_ms = NEAR_CONNECT_MS, .total_ms = NEAR_MS};
    c->n_headers = 0;
    if (header) bucket_header(c, header);
    e = bucket_exchange(a->bucket, c, true, why);
    return e || c->a.status == 200 ? e : bucket_refused(c, "", why);
}

static enum err aws_take_json(struct asking *a, struct why *why)
{
    const struct buf *body = &a->c.a.body;
    const struct doc *d;
    enum err e = fields_parse(&d, &a->c.arena, body->data, body->len, why);

    return e ? e
             : aws_take(a->keys, fields_text_of(d, "AccessKeyId"),
                        fields_text_of(d, "SecretAccessKey"), fields_text_of(d, "Token"),
                        why);
}

static enum err aws_from_container(struct asking *a, struct why *why)
{
    const char *relative = aws_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    const char *url = aws_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    const char *path = aws_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    const char *token = aws_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    char *text;
    enum err e;

    if (*relative) url = bucket_text(&a->c, "http://169.254.170.2%s", relative);
    if (!*url) return ERR_NOT_FOUND;
    if (*path) {
        e = fields_read_file(&text, &a->c.arena, path, why);
        if (e) return aws_must(e);
        token = aws_trim(text);
    }
    e = aws_ask_near(a, "GET", url,
                     *token ? bucket_text(&a->c, "Authorization: %s", token) : NULL, why);
    return aws_must(e ? e : aws_take_json(a, why));
}

static enum err aws_from_instance(struct asking *a, struct why *why)
{
    const char *at = aws_variable("AWS_EC2_METADATA_SERVICE_ENDPOINT"), *token, *roles;
    struct bucket_call *c = &a->c;
    int len;
    enum err e;

    if (strcasecmp(aws_variable("AWS_EC2_METADATA_DISABLED"), "true") == 0)
        return ERR_NOT_FOUND;
    if (!*at) at = "http://169.254.169.254";
    len = (int)strlen(at) - (at[strlen(at) - 1] == '/');
    e = aws_ask_near(a, "PUT", bucket_text(c, "%.*s/latest/api/token", len, at),
                     "X-aws-ec2-metadata-token-ttl-seconds: 300", why);
    const bool token_refused = e == ERR_UNREACHABLE && c->a.status != 0;

    /* With a hop limit of 1 the token never reaches a container; IMDSv1 needs none. */
    if (e && aws_setting_is_true(&a->profile, "AWS_EC2_METADATA_V1_DISABLED",
                                 "ec2_metadata_v1_disabled"))
        return ERR_NOT_FOUND;
    token = e ? NULL
              : bucket_text(c, "X-aws-ec2-metadata-token: %s",
                            aws_trim((char *)c->a.body.data));
    roles = bucket_text(c, "%.*s/latest/meta-data/iam/security-credentials/", len, at);
    e = aws_ask_near(a, "GET", roles, token, why);
    if (!token && c->a.status == 401) {
        a->bucket->misconfigured = !token_refused;
        return why_set(
            why, ERR_UNREACHABLE,
            "the metadata service requires a token, but none arrived; " HOP_LIMIT);
    }
    if (e) return c->a.status == 404 || !token ? ERR_NOT_FOUND : e;
    c->a.body.data[strcspn((char *)c->a.body.data, "\r\n")] = '\0';
    e = aws_ask_near(
        a, "GET",
        bucket_text(c, "%s%s", roles, bucket_escaped(c, (char *)c->a.body.data, "+=,@")),
        token, why);
    return aws_must(e ? e : aws_take_json(a, why));
}

enum err aws_find_keys(struct aws_keys *k, struct bucket *b, const char *region,
                       struct why *why)
{
    static const struct {
        const char *name;
        enum err (*ask)(struct asking *a, struct why *why);
    } sources[] = {{"\"sub\"", aws_from_config},
                   {"the environment", aws_from_environment},
                   {"the web identity", aws_from_web_identity},
                   {"the credentials file", aws_from_profile},
                   {"the container", aws_from_container},
                   {"the instance", aws_from_instance}};
    uint64_t now_ns = clock_mono_ns(clock_real());
    struct asking a = {.keys = k, .bucket = b, .region = region};
    enum err e = ERR_NOT_FOUND;
    struct arena arena;

    if (now_ns < k->until_ns) return ERR_OK;
    arena_init(&arena, 0);
    a.unreadable.code = aws_profile_load(&a.profile, &arena, &a.unreadable);
    if (arena_failed(&arena)) e = why_set(why, ERR_NOMEM, "out of memory");
    for (size_t i = 0; e == ERR_NOT_FOUND && i < sizeof sources / sizeof *sources; i++) {
        bucket_call_init(&a.c, NULL);
        e = sources[i].ask(&a, why);
        bucket_call_fini(&a.c);
        if (e && e != ERR_NOT_FOUND) err_wrap(why, e, "keys of %s", sources[i].name);
    }
    arena_fini(&arena);
    /* An unreachable metadata service looks like a machine without one, and STS throttles
     * with status 400. */
    k->overdue = *k->id && (e == ERR_UNREACHABLE || e == ERR_TIMEOUT ||
                            (*k->token && (e == ERR_NOT_FOUND || e == ERR_INVALID)));
    if (k->overdue) e = ERR_OK;
    if (!e) k->until_ns = now_ns + KEEP_NS;
    if (e != ERR_NOT_FOUND) return e;
    return why_set(
        why, ERR_UNAUTHORIZED,
        "no credentials: give \"access_key_id\" and \"secret_access_key\", set "
        "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give the node a "
        "role; " HOP_LIMIT);
}
