/* SPDX-License-Identifier: MIT */
#include "core/backup/store/aws.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/fields.h"
#include "core/backup/store/xml.h"
#include "core/base/clock.h"
#include "core/base/text.h"

/* Keys that expire are replaced where they come from at least five minutes before. */
#define KEEP_NS UINT64_C(120000000000)

enum { NEAR_CONNECT_MS = 1000, NEAR_MS = 5000, STS_MS = 30000 };

/* Each source gives ERR_NOT_FOUND if it is not the one; c is for its request and its texts. */
struct asking {
    struct aws_keys *keys;
    struct bucket *bucket;
    const char *region;
    struct bucket_call c;
};

const char *aws_variable(const char *name)
{
    const char *value = getenv(name);

    return value ? value : "";
}

const char *aws_domain(const char *region)
{
    return strncmp(region, "cn-", 3) == 0 ? "amazonaws.com.cn" : "amazonaws.com";
}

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

static char *aws_trim(char *text)
{
    size_t len = strlen(text);

    while (len > 0 && isspace((unsigned char)text[len - 1])) text[--len] = '\0';
    return text + strspn(text, " \t");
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

/* --- files ------------------------------------------------------------------------ */

static enum err aws_from_file(struct asking *a, const char *variable, const char *name,
                              struct why *why)
{
    static const char *const keys[] = {"aws_access_key_id", "aws_secret_access_key",
                                       "aws_session_token"};
    const char *path = aws_variable(variable), *profile = aws_variable("AWS_PROFILE");
    const char *values[] = {"", "", ""};
    bool named = *path, ours = false;
    char *text, *rest;
    enum err e;

    if (!named) path = bucket_text(&a->c, "%s/.aws/%s", aws_variable("HOME"), name);
    e = fields_read_file(&text, &a->c.arena, path, why);
    if (e) return named ? e : ERR_NOT_FOUND; /* a service may not see any home */
    for (char *line = strtok_r(text, "\n", &rest); line;
         line = strtok_r(NULL, "\n", &rest)) {
        char *end;

        line = aws_trim(line);
        end = strchr(line, *line == '[' ? ']' : '=');
        if (!end) continue;
        *end = '\0';
        if (*line == '[') {
            line = aws_trim(line + 1);
            if (strncmp(line, "profile ", 8) == 0) line = aws_trim(line + 8);
            ours = strcmp(line, *profile ? profile : "default") == 0;
            continue;
        }
        for (size_t i = 0; ours && i < 3; i++)
            if (strcmp(aws_trim(line), keys[i]) == 0) values[i] = aws_trim(end + 1);
    }
    return aws_take(a->keys, values[0], values[1], values[2], why);
}

static enum err aws_from_credentials_file(struct asking *a, struct why *why)
{
    return aws_from_file(a, "AWS_SHARED_CREDENTIALS_FILE", "credentials", why);
}

static enum err aws_from_config_file(struct asking *a, struct why *why)
{
    return aws_from_file(a, "AWS_CONFIG_FILE", "config", why);
}

/* --- services --------------------------------------------------------------------- */

/* A source that is named must have keys: others would be somebody else's. */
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
        return bucket_refused(&a->c, k.token, why);
    }
    (void)xml_text(x, "AccessKeyId", k.id, sizeof k.id);
    (void)xml_text(x, "SecretAccessKey", k.secret, sizeof k.secret);
    (void)xml_text(x, "SessionToken", k.token, sizeof k.token);
    return aws_take(a->keys, k.id, k.secret, k.token, why);
}

static enum err aws_from_web_identity(struct asking *a, struct why *why)
{
    const char *path = aws_variable("AWS_WEB_IDENTITY_TOKEN_FILE");
    const char *role = aws_variable("AWS_ROLE_ARN");
    const char *session = aws_variable("AWS_ROLE_SESSION_NAME");
    struct bucket_call *c = &a->c;
    char *token;
    enum err e;

    if (!*path || !*role) return ERR_NOT_FOUND;
    e = fields_read_file(&token, &c->arena, path, why);
    if (e) return aws_must(e);
    c->q.method = "POST";
    c->q.url = aws_variable("AWS_ENDPOINT_URL_STS");
    if (!*c->q.url)
        c->q.url = bucket_text(c, "https://sts.%s.%s/", a->region, aws_domain(a->region));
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

    if (strcmp(aws_variable("AWS_EC2_METADATA_DISABLED"), "true") == 0)
        return ERR_NOT_FOUND;
    if (!*at) at = "http://169.254.169.254";
    len = (int)strlen(at) - (at[strlen(at) - 1] == '/');
    e = aws_ask_near(a, "PUT", bucket_text(c, "%.*s/latest/api/token", len, at),
                     "X-aws-ec2-metadata-token-ttl-seconds: 300", why);
    if (e) return ERR_NOT_FOUND; /* this is no such machine */
    token =
        bucket_text(c, "X-aws-ec2-metadata-token: %s", aws_trim((char *)c->a.body.data));
    roles = bucket_text(c, "%.*s/latest/meta-data/iam/security-credentials/", len, at);
    e = aws_ask_near(a, "GET", roles, token, why);
    if (e) return c->a.status == 404 ? ERR_NOT_FOUND : e;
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
                   {"the credentials file", aws_from_credentials_file},
                   {"the config file", aws_from_config_file},
                   {"the web identity", aws_from_web_identity},
                   {"the container", aws_from_container},
                   {"the instance", aws_from_instance}};
    uint64_t now_ns = clock_mono_ns(clock_real());
    struct asking a = {.keys = k, .bucket = b, .region = region};

    if (now_ns < k->until_ns) return ERR_OK;
    for (size_t i = 0; i < sizeof sources / sizeof *sources; i++) {
        enum err e;

        bucket_call_init(&a.c, NULL);
        e = sources[i].ask(&a, why);
        bucket_call_fini(&a.c);
        if (!e) k->until_ns = now_ns + KEEP_NS;
        if (e != ERR_NOT_FOUND)
            return e ? err_wrap(why, e, "keys of %s", sources[i].name) : ERR_OK;
    }
    return why_set(
        why, ERR_UNAUTHORIZED,
        "no credentials: give \"access_key_id\" and \"secret_access_key\", set "
        "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give the node a role");
}
