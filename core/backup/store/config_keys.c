/* SPDX-License-Identifier: MIT */
#include "core/backup/store/config_keys.h"

#include <fnmatch.h>
#include <string.h>
#include <strings.h>

#include "core/backup/age/keys.h"
#include "core/base/fields.h"
#include "core/base/text.h"

enum { RECIPIENT_LEN = 62, RECIPIENTS_EDITS = 2 };

static bool config_is_empty(const struct doc *d)
{
    return !d || d->type == DOC_NULL || (d->type == DOC_TEXT && d->v.text.n == 0) ||
           (d->type >= DOC_ARRAY && d->v.kids.n == 0);
}

bool config_is_off(const struct doc *d)
{
    static const char *const words[] = {"false", "no", "none", "off", "0"};

    for (size_t i = 0; d->type == DOC_TEXT && i < sizeof words / sizeof *words; i++)
        if (strcasecmp(d->v.text.s, words[i]) == 0) return true;
    return config_is_empty(d) || (d->type == DOC_BOOL && !d->v.b) ||
           (d->type == DOC_INT && d->v.i == 0);
}

static bool config_key_matches(const struct doc *member, const char *pattern)
{
    return member->key && !fnmatch(pattern, member->key, FNM_EXTMATCH | FNM_CASEFOLD);
}

static bool config_has_age_key(const char *text)
{
    for (const char *at = text; (at = strcasestr(at, "age1")); at++)
        if (strcspn(at, " ,/.-_") >= RECIPIENT_LEN) return true;
    return strstr(text, AGE_IDENTITY_PREFIX) != NULL;
}

/* An age key, or the path of an identity, at any depth. */
static bool config_holds_key(const struct doc *member)
{
    if (member->type == DOC_TEXT)
        return config_has_age_key(member->v.text.s) ||
               (config_key_matches(member, "?(age_)iden*file") && member->v.text.n > 0) ||
               (config_key_matches(member, "?(age_)identit*") &&
                member->v.text.s[0] == '/');
    if (member->type < DOC_ARRAY) return false;
    for (const struct doc *d = member->v.kids.first; d; d = d->next)
        if (config_holds_key(d)) return true;
    return false;
}

/* The value, or one in its list, begins like a public key or names a file. An e-mail address
 * does not count. */
static bool config_resembles_key(const struct doc *d)
{
    if (d->type == DOC_TEXT)
        return !strncmp(d->v.text.s, "ssh-", 4) ||
               (!fnmatch("@(age1*|*/*|*.@(pub|key|txt))", d->v.text.s, FNM_EXTMATCH) &&
                !strchr(d->v.text.s, '@'));
    if (d->type < DOC_ARRAY) return false;
    for (const struct doc *item = d->v.kids.first; item; item = item->next)
        if (config_resembles_key(item)) return true;
    return false;
}

/* "recipient" and "recipients_file" do, but not "recipient_email" or "recipe". */
static bool config_names_recipients(const struct doc *member)
{
    return config_key_matches(member, "age_rec[ei]p*") ||
           (config_key_matches(member, "rec[ei]p*") &&
            (text_is_near(member->key, "recipients", RECIPIENTS_EDITS) ||
             text_is_near(member->key, "recipient", RECIPIENTS_EDITS) ||
             config_key_matches(member, "rec[ei]p?(s)") ||
             config_key_matches(member, "*@(file|path|dir|url|from|env|key|pub|list)*") ||
             config_resembles_key(member)));
}

/* Keys such as "server_side_encryption", "encrypted_volume" and "age_days" mean something else. */
bool config_asks_for_encryption(const struct doc *member)
{
    return !config_is_off(member) &&
           (config_holds_key(member) || config_names_recipients(member) ||
            config_key_matches(member, "@(age_key*|encrypt?(ed)|encrypt[i_]*)"));
}

bool config_asks_for_store_encryption(const struct doc *member)
{
    if (config_is_off(member)) return false;
    if (config_key_matches(member, "@(sse?([-_c]*)|*@(kms|cmek|server?([-_])side|"
                                   "customer?([-_])managed)*)"))
        return true;
    if (member->type < DOC_ARRAY) return false;
    for (const struct doc *d = member->v.kids.first; d; d = d->next)
        if (config_asks_for_store_encryption(d)) return true;
    return false;
}

/* The file has no usable encryption setting. */
static enum err config_check_plaintext(const struct archive_config *c,
                                       enum archive_use use, struct why *why)
{
    if (use != ARCHIVE_BACKUP) return ERR_OK;
    if (c->misplaced)
        return why_set(
            why, ERR_INVALID,
            "\"%.40s\" is misspelt or misplaced, so backups would not be encrypted: put "
            "\"recipients\" and \"identity_file\" at the top level with \"version\": 2, "
            "or remove it",
            c->misplaced->key);
    if (fields_get(c->root, "recipients") || fields_get(c->root, "identity_file"))
        return why_set(why, ERR_INVALID,
                       "\"recipients\" or \"identity_file\" is empty, so backups would "
                       "not be encrypted: set it or its variable, or remove it");
    return ERR_OK;
}

static enum err config_read_recipients(struct age_keys *keys, const struct doc *list,
                                       struct why *why)
{
    if (list->type != DOC_ARRAY || list->v.kids.n == 0)
        return why_set(why, ERR_INVALID,
                       "\"recipients\" must be a list of one or more public keys");
    for (const struct doc *d = list->v.kids.first; d; d = d->next) {
        enum err e = age_add_recipient(keys, d->type == DOC_TEXT ? d->v.text.s : "", why);

        if (e)
            return err_wrap(why, e, "\"recipients\", item %zu", keys->n_recipients + 1);
    }
    return ERR_OK;
}

static enum err config_read_identities(struct age_keys *keys, const char *path,
                                       struct why *why)
{
    struct arena arena;
    char *text;
    enum err e;

    /* A key in place of the path must not reach the log. */
    if (!*path || strstr(path, AGE_IDENTITY_PREFIX))
        return why_set(why, ERR_INVALID, "\"identity_file\" must be the path of a file");
    arena_init(&arena, 0);
    e = fields_read_file(&text, &arena, path, why);
    if (!e) {
        e = age_add_identities(keys, text, why);
        if (e) (void)err_wrap(why, e, "%s", path);
        explicit_bzero(text, strlen(text));
    }
    arena_fini(&arena);
    return e ? err_wrap(why, e, "\"identity_file\"") : ERR_OK;
}

/* What the keys lack for this use, or NULL. */
static const char *config_keys_problem(const struct archive_config *c,
                                       enum archive_use use)
{
    const struct age_keys *keys = c->store.keys;

    if (use == ARCHIVE_RESTORE)
        return keys->n_identities ? NULL : "an encrypted restore needs \"identity_file\"";
    if (keys->n_recipients == 0) return "an encrypted backup needs \"recipients\"";
    if (keys->n_identities > 0)
        return age_can_decrypt_own(keys)
                   ? NULL
                   : "no key in \"identity_file\" belongs to one of the \"recipients\"";
    if (c->mode == ARCHIVE_FULL && c->store.no_read_back) return NULL;
    return "\"recipients\" needs \"identity_file\", except for full backups with "
           "\"no_read_back\"";
}

enum err config_read_keys(struct archive_config *c, uint64_t version,
                          enum archive_use use, struct why *why)
{
    const struct doc *recipients = fields_get(c->root, "recipients");
    const struct doc *identity = fields_get(c->root, "identity_file");
    struct age_keys *keys;
    const char *problem;
    enum err e;

    /* Otherwise a misspelt setting would silently upload plaintext. */
    if (version == CONFIG_KEYS_VERSION && !recipients && !identity)
        return why_set(why, ERR_INVALID,
                       "invalid version: 2 needs \"recipients\" or \"identity_file\"");
    if (version != CONFIG_KEYS_VERSION && config_is_empty(recipients) &&
        config_is_empty(identity))
        return config_check_plaintext(c, use, why);
    if (version != CONFIG_KEYS_VERSION)
        return why_set(why, ERR_INVALID,
                       "\"recipients\" and \"identity_file\" need \"version\": 2");
    c->store.keys = keys = arena_calloc(&c->arena, 1, sizeof *keys);
    if (!keys) return why_set(why, ERR_NOMEM, "out of memory");
    e = fields_bool(&c->store.allow_plaintext, c->root, "allow_plaintext", why);
    if (!e && recipients) e = config_read_recipients(keys, recipients, why);
    if (!e && identity)
        e = config_read_identities(keys, fields_text_of(c->root, "identity_file"), why);
    if (e) return e;
    problem = config_keys_problem(c, use);
    return problem ? why_set(why, ERR_INVALID, "%s", problem) : ERR_OK;
}
