/* SPDX-License-Identifier: MIT */
#include "core/backup/store/aws_settings.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "core/base/fields.h"

const char *aws_variable(const char *name)
{
    const char *value = getenv(name);

    return value ? value : "";
}

char *aws_trim(char *text)
{
    size_t len = strlen(text);

    while (len > 0 && isspace((unsigned char)text[len - 1])) text[--len] = '\0';
    return text + strspn(text, " \t");
}

/* Is this line "[name]" or "[kind name]"? */
static bool aws_is_section(char *line, const char *kind, const char *name)
{
    size_t n = strlen(kind);

    line[strcspn(line, "]")] = '\0';
    line = aws_trim(line + 1);
    if (strncmp(line, kind, n) == 0 && isblank((unsigned char)line[n])) line += n;
    return strcmp(aws_trim(line), name) == 0;
}

static char *aws_strip_comment(char *line)
{
    for (char *c = line; *c; c++) {
        if (!strchr("#;", *c) || (c > line && !isblank((unsigned char)c[-1]))) continue;
        *c = '\0';
        break;
    }
    return aws_trim(line);
}

static char *aws_unquote(char *value)
{
    size_t len = strlen(value);

    if (len < 2 || !strchr("\"'", *value) || value[len - 1] != *value) return value;
    value[len - 1] = '\0';
    return value + 1;
}

/* Add the keys of one INI section. A key without a value opens an indented block. */
static void aws_parse_section(struct aws_profile *p, char *text, const char *kind,
                              const char *name)
{
    const char *block = "";
    size_t block_indent = 0;
    bool inside = false;
    char *rest, key[128];

    for (char *line = strtok_r(text, "\r\n", &rest); line;
         line = strtok_r(NULL, "\r\n", &rest)) {
        size_t indent = strspn(line, " \t");
        char *value;

        line = aws_strip_comment(line);
        if (*line == '[') {
            inside = aws_is_section(line, kind, name);
            p->found |= inside;
            block = "";
            continue;
        }
        value = strchr(line, '=');
        if (!inside || !value) continue;
        *value++ = '\0';
        if (indent <= block_indent) block = "";
        snprintf(key, sizeof key, "%s%s%s", block, *block ? "." : "", aws_trim(line));
        if (*value) {
            doc_add_text(p->values, key, aws_unquote(aws_trim(value)));
        } else if (!*block) {
            block = line;
            block_indent = indent;
        }
    }
}

static enum err aws_read_section(struct aws_profile *p, const char *variable,
                                 const char *file, const char *kind, const char *name,
                                 struct why *why)
{
    const char *named = aws_variable(variable);
    char path[4096], *text;
    enum err e;

    snprintf(path, sizeof path, "%s/.aws/%s", aws_variable("HOME"), file);
    e = fields_read_file(&text, p->arena, *named ? named : path, why);
    if (!e) aws_parse_section(p, text, kind, name);
    return *named && e != ERR_NOT_FOUND ? e : ERR_OK; /* a service may have no home */
}

enum err aws_profile_load(struct aws_profile *p, struct arena *a, struct why *why)
{
    const char *name = aws_variable("AWS_PROFILE"), *services;
    const struct doc *id, *token;
    enum err e, credentials;

    if (!*name) name = aws_variable("AWS_DEFAULT_PROFILE");
    if (!*name) name = "default";
    *p = (struct aws_profile){.arena = a, .name = name, .values = doc_object(a)};
    e = aws_read_section(p, "AWS_CONFIG_FILE", "config", "profile", name, why);
    services = fields_text_of(p->values, "services");
    if (*services)
        e = aws_read_section(p, "AWS_CONFIG_FILE", "config", "services", services, why);
    id = fields_get(p->values, "aws_access_key_id");
    token = fields_get(p->values, "aws_session_token");
    /* Of two equal keys the later wins, so the credentials file takes precedence. */
    credentials = aws_read_section(p, "AWS_SHARED_CREDENTIALS_FILE", "credentials",
                                   "profile", name, e ? NULL : why);
    /* A session token is valid only with the access key of the same file. */
    if (id != fields_get(p->values, "aws_access_key_id") &&
        token == fields_get(p->values, "aws_session_token"))
        doc_add_null(p->values, "aws_session_token");
    return e ? e : credentials;
}

const char *aws_setting(const struct aws_profile *p, const char *variable,
                        const char *key)
{
    const char *value = aws_variable(variable);

    return *value ? value : fields_text_of(p->values, key);
}

bool aws_setting_is_true(const struct aws_profile *p, const char *variable,
                         const char *key)
{
    return strcasecmp(aws_setting(p, variable, key), "true") == 0;
}

const char *aws_region(const struct aws_profile *p)
{
    const char *region = aws_variable("AWS_REGION");

    if (!*region) region = aws_setting(p, "AWS_DEFAULT_REGION", "region");
    return *region ? region : "us-east-1";
}

const char *aws_custom_endpoint(const struct aws_profile *p, const char *service)
{
    bool s3 = strcmp(service, "s3") == 0;
    const char *url = aws_variable(s3 ? "AWS_ENDPOINT_URL_S3" : "AWS_ENDPOINT_URL_STS");

    if (aws_setting_is_true(p, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
                            "ignore_configured_endpoint_urls"))
        return "";
    if (!*url) url = aws_variable("AWS_ENDPOINT_URL");
    if (!*url && fields_get(p->values, "services"))
        url = fields_text_of(p->values, s3 ? "s3.endpoint_url" : "sts.endpoint_url");
    return *url ? url : fields_text_of(p->values, "endpoint_url");
}

const char *aws_default_endpoint(const struct aws_profile *p, const char *service,
                                 const char *region)
{
    bool fips = aws_setting_is_true(p, "AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint");
    bool dual =
        aws_setting_is_true(p, "AWS_USE_DUALSTACK_ENDPOINT", "use_dualstack_endpoint");
    bool s3 = strcmp(service, "s3") == 0, china = strncmp(region, "cn-", 3) == 0;
    const char *domain = china ? "amazonaws.com.cn" : "amazonaws.com", *url;

    if (!s3 && dual) domain = china ? "api.amazonwebservices.com.cn" : "api.aws";
    /* In GovCloud the ordinary STS endpoint is the FIPS one. */
    if (!s3 && !dual && strncmp(region, "us-gov-", 7) == 0) fips = false;
    url = arena_printf(p->arena, "https://%s%s%s.%s.%s", service, fips ? "-fips" : "",
                       s3 && dual ? ".dualstack" : "", region, domain);
    return url ? url : "";
}
