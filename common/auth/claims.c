#include "common/auth/claims.h"

#include <jansson.h>

#include "common/auth/users.h"
#include "common/base/scan.h"
#include "common/json/read.h"
#include "common/mail/text.h"

enum { SKEW_S = 60 };

/* Is the word one of a list, which may be an array or a text with blanks between the words? */
static bool lists(const json_t *list, const char *word)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (lists(json_array_get(list, i), word))
            return true;
    return pr_has_word(pr_slice_str(json_string_value(list)), pr_slice_str(word));
}

static const char *check_time(const json_t *claims, bool required, int64_t now_s)
{
    const json_t *end = json_object_get(claims, "exp"), *start = json_object_get(claims, "nbf");
    if (end == NULL && required)
        return "the token has no expiry";
    if (end != NULL && (!json_is_number(end) || json_number_value(end) + (double)SKEW_S <= (double)now_s))
        return "the token has expired";
    return start == NULL || (json_is_number(start) && json_number_value(start) - (double)SKEW_S <= (double)now_s) ? NULL : "the token is not valid yet";
}

static const char *check(const json_t *claims, const struct pr_claims_rules *r, int64_t now_s)
{
    const char *issuer = json_string_value(json_object_get(claims, "iss"));
    if (r->introspected && !json_is_true(json_object_get(claims, "active")))
        return "the token is not valid";
    if (r->issuer != NULL && (issuer == NULL || strcmp(issuer, r->issuer) != 0))
        return "the token is from another issuer";
    const json_t *audience = json_object_get(claims, "aud");
    if (r->audience != NULL && !lists(audience, r->audience) && !(audience == NULL && r->may_lack_audience))
        return "the token is for another audience";
    if (r->scope != NULL && !lists(json_object_get(claims, "scope"), r->scope) && !lists(json_object_get(claims, "scp"), r->scope))
        return "the token lacks the scope";
    return check_time(claims, !r->introspected, now_s);
}

/* NULL if NAME_verified says that only the user vouches for the claim (OpenID Connect Core 5.1). Some providers omit
 * that boolean, and some write it as a text or a number. */
static const json_t *trusted_claim(const json_t *object, struct pr_slice name)
{
    struct pr_buf key = {0};
    pr_buf_printf(&key, "%.*s_verified", (int)name.len, name.ptr);
    const json_t *verified = json_object_get(object, pr_buf_cstr(&key));
    pr_buf_fini(&key);
    struct pr_slice text = pr_slice_str(json_string_value(verified));
    if (json_is_false(verified) || (json_is_number(verified) && json_number_value(verified) == 0) ||
        pr_slice_ieq_str(text, "false") || pr_slice_eq_str(text, "0"))
        return NULL;
    return json_object_getn(object, name.ptr, name.len);
}

const char *pr_claims_login(struct pr_slice json, const struct pr_claims_rules *r, pr_wall now, struct pr_buf *ret_login)
{
    json_t *claims = pr_tree_read(json, JSON_REJECT_DUPLICATES, NULL);
    const char *why = json_is_object(claims) ? check(claims, r, (int64_t)(now.ms / 1000)) : "the claims are not JSON";
    struct pr_slice login = {0};
    for (size_t i = 0; i < r->n_login && login.len == 0; i++) {
        login = pr_slice_str(json_string_value(trusted_claim(claims, pr_slice_str(r->login[i]))));
        if (r->only_shown && (login.len > PR_LOGIN_MAX || !pr_mail_text_valid(login)))
            login.len = 0;
    }
    if (why == NULL && (r->only_shown ? login.len == 0 : !pr_login_valid(login)))
        why = "the token names no login";
    if (why == NULL)
        pr_buf_add(ret_login, login);
    json_decref(claims);
    return why;
}

static const json_t *claim_at(const json_t *object, struct pr_slice path)
{
    const json_t *whole = trusted_claim(object, path);
    struct pr_slice rest, first = pr_slice_cut(path, '.', &rest);
    return whole != NULL || rest.len == 0 ? whole : claim_at(json_object_getn(object, first.ptr, first.len), rest);
}

void pr_claims_each(struct pr_slice json, const char *name, void (*each)(void *data, const char *value), void *data)
{
    json_t *claims = pr_tree_read(json, JSON_REJECT_DUPLICATES, NULL);
    const json_t *claim = claim_at(claims, pr_slice_str(name));
    if (json_is_string(claim))
        each(data, json_string_value(claim));
    for (size_t i = 0; i < json_array_size(claim); i++)
        if (json_is_string(json_array_get(claim, i)))
            each(data, json_string_value(json_array_get(claim, i)));
    json_decref(claims);
}
