#include "ingress/dialects/dialect.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/json/dump.h"
#include "common/json/read.h"
#include "common/json/tree.h"
#include "common/mail/mime/lex.h"
#include "common/mail/mime/mime.h"
#include "common/mail/mime/word_decode.h"
#include "common/mail/text.h"
#include "common/mail/timing.h"

enum { SHOWN_MAX = 80, VALUES_MAX = 200000, JOINED_MAX = 2000 };

void ing_translation_init(struct ing_translation *t) { *t = (struct ing_translation){.request = json_object()}; }

void ing_translation_fini(struct ing_translation *t)
{
    json_decref(t->request);
    json_decref(t->keys);
    pr_buf_fini(&t->message);
    pr_buf_fini(&t->error);
}

#define ADDRESS(id, name, ...) &ing_##name,
const struct ing_dialect *const ing_dialects[ING_DIALECT_NR] = {ING_DIALECTS(ADDRESS)};

bool ing_dialect_read_field(struct ing_translation *t, struct pr_slice name, struct pr_slice value)
{
    enum ing_dialect_name owner = 0;
    while (owner < ING_OTHER && ing_option_find(owner, name) == NULL)
        owner++;
    if (owner == ING_OTHER)
        return ing_dialect_admit(t, owner, name, value.len > 0) != NULL;
    return ing_dialects[owner]->read_field(t, name, value);
}

bool ing_dialect_fail(struct ing_translation *t, const char *fmt, ...)
{
    va_list ap;
    pr_buf_clear(&t->error);
    va_start(ap, fmt);
    pr_buf_vprintf(&t->error, fmt, ap);
    va_end(ap);
    return false;
}

const struct ing_option *ing_dialect_admit(struct ing_translation *t, enum ing_dialect_name dialect,
                                           struct pr_slice name, bool on)
{
    const struct ing_option *o = ing_option_find(dialect, name);
    if (o != NULL && (o->treatment != ING_OPTION_REFUSED || !on))
        return o;
    name = pr_utf8_head(name, SHOWN_MAX);
    (void)ing_dialect_fail(t, "%.*s is not supported: %s", PR_SLICE_ARG(name),
                           o == NULL ? "this option is not known" : o->note);
    return NULL;
}

json_t *ing_dialect_object(json_t *o, const char *key)
{
    if (json_object_get(o, key) == NULL)
        pr_tree_put(o, key, json_object());
    return json_object_get(o, key);
}

json_t *ing_dialect_data(json_t *o)
{
    return ing_dialect_object(ing_dialect_object(o, "substitutions"), ING_TEMPLATE_DATA);
}

json_t *ing_dialect_list(json_t *o, const char *key)
{
    if (json_object_get(o, key) == NULL)
        pr_tree_put(o, key, json_array());
    return json_object_get(o, key);
}

bool ing_dialect_put(struct ing_translation *t, json_t *to, struct pr_slice key, struct pr_slice value)
{
    bool has_nul = pr_slice_find(key, '\0') != SIZE_MAX || pr_slice_find(value, '\0') != SIZE_MAX;
    json_t *text =
        has_nul || !pr_utf8_valid(value) ? NULL : json_stringn_nocheck(value.len == 0 ? "" : value.ptr, value.len);
    int rc = json_is_array(to) ? json_array_append_new(to, text)
                               : json_object_setn_new(to, key.len == 0 ? "" : key.ptr, key.len, text);
    return rc == 0 || ing_dialect_fail(t, "%.*s is not text in UTF-8", PR_SLICE_ARG(pr_utf8_head(key, SHOWN_MAX)));
}

bool ing_dialect_put_line(struct ing_translation *t, json_t *to, struct pr_slice key, struct pr_slice value,
                          bool free_text)
{
    struct pr_buf line = {0}, decoded = {0};
    pr_mail_lex_unfold(value, &line);
    value = pr_buf_slice(&line);
    /* Decoding would hide control characters from the check that refuses them. */
    if (free_text && pr_slice_find_slice(value, PR_SLICE_LIT("=?")) != SIZE_MAX && pr_mail_text_valid(value)) {
        pr_mail_words_decode(value, &decoded);
        value = pr_buf_slice(&decoded);
    }
    bool ok = ing_dialect_put(t, to, key, value);
    pr_buf_fini(&line);
    pr_buf_fini(&decoded);
    return ok;
}

bool ing_dialect_put_header(struct ing_translation *t, json_t *to, struct pr_slice name, struct pr_slice value)
{
    /* These describe the message that the client has taken apart, not the one that we compose. */
    static const char *const layout[] = {"MIME-Version", "Content-Type", "Content-Transfer-Encoding",
                                         "Content-Disposition"};
    if (pr_slice_strip(value).len == 0 || PR_IS_ONE_OF(name, layout))
        return true;
    if (to == t->request && pr_slice_ieq_str(name, "Reply-To"))
        return ing_dialect_put_line(t, ing_dialect_list(to, "reply_to"), name, value, false);
    if (to == t->request && pr_slice_ieq_str(name, "Return-Path"))
        return ing_dialect_put_line(t, to, PR_SLICE_LIT("envelope_from"), value, false);
    json_t *headers = ing_dialect_object(to, "headers");
    struct pr_slice before = ing_dialect_text(name.len == 0 ? NULL : json_object_getn(headers, name.ptr, name.len));
    if (name.len == 0 || before.len > JOINED_MAX)
        return ing_dialect_fail(t, "the header field \"%.*s\" has no name, or appears too often",
                                PR_SLICE_ARG(pr_utf8_head(name, SHOWN_MAX)));
    struct pr_buf joined = {0};
    if (before.len > 0 && !pr_slice_eq(before, value))
        pr_buf_printf(&joined, "%.*s, ", PR_SLICE_ARG(before));
    pr_buf_add(&joined, value);
    bool ok = ing_dialect_put_line(t, headers, name, pr_buf_slice(&joined), !pr_mail_field_structured(name));
    pr_buf_fini(&joined);
    return ok;
}

void ing_dialect_put_tracking(struct ing_translation *t, const char *what, bool on)
{
    (void)json_array_append_new(ing_dialect_list(t->request, "options"),
                                json_sprintf("%strack%s", on ? "" : "no-", what));
}

bool ing_dialect_put_time(struct ing_translation *t, json_t *to, pr_wall release)
{
    struct pr_buf text = {0};
    pr_mail_time_format(release, &text);
    bool ok = ing_dialect_put(t, to, PR_SLICE_LIT("release_at"), pr_buf_slice(&text));
    pr_buf_fini(&text);
    return ok;
}

void ing_dialect_add_value(const json_t *value, struct pr_buf *out)
{
    enum { DIGITS = 15 }; /* 19.99, not 19.989999999999998 */
    if (json_is_string(value) || json_is_null(value))
        pr_buf_add(out, ing_dialect_text(value));
    else
        pr_tree_dump(value, JSON_REAL_PRECISION(DIGITS), out);
}

json_t *ing_dialect_parse(struct ing_translation *t, const char *name, struct pr_slice text)
{
    json_error_t error;
    json_t *value = pr_tree_read_limited(text, 0, VALUES_MAX, &error);
    if (json_is_object(value))
        return value;
    if (value == NULL && pr_tree_too_many(&error))
        (void)ing_dialect_fail(t, "%s has more than %d values", name, VALUES_MAX);
    else
        (void)ing_dialect_fail(t, "%s is not a JSON object%s%s", name, value == NULL ? ": " : "",
                               value == NULL ? error.text : "");
    json_decref(value);
    return NULL;
}
