/* SPDX-License-Identifier: MIT */
/*
 * Settings that the AWS SDKs take from the environment and from the shared profile in
 * ~/.aws/config and ~/.aws/credentials. Never uses the network.
 *
 * Strings live in the profile's arena, which records a failed allocation. None is NULL.
 */
#ifndef CORE_BACKUP_STORE_AWS_SETTINGS_H
#define CORE_BACKUP_STORE_AWS_SETTINGS_H

#include "core/base/doc.h"

struct aws_profile {
    struct arena *arena;
    const char *name; /* AWS_PROFILE, or "default" */
    bool found;
    struct doc *values; /* a nested key is "s3.endpoint_url" */
};

/* Fails if a file that the environment names exists but cannot be read. *p is usable
 * even then. */
enum err aws_profile_load(struct aws_profile *p, struct arena *a, struct why *why);

/* The variable if it is set, else the profile's key, else "". */
const char *aws_setting(const struct aws_profile *p, const char *variable,
                        const char *key);
bool aws_setting_is_true(const struct aws_profile *p, const char *variable,
                         const char *key);
const char *aws_region(const struct aws_profile *p);

/* service is "s3" or "sts". The endpoint that the user has configured, or "". */
const char *aws_custom_endpoint(const struct aws_profile *p, const char *service);
/* Amazon's endpoint, following the FIPS and dual-stack settings. */
const char *aws_default_endpoint(const struct aws_profile *p, const char *service,
                                 const char *region);

/* "" if it is not set. */
const char *aws_variable(const char *name);
/* Remove surrounding white space in place. */
char *aws_trim(char *text);

#endif
