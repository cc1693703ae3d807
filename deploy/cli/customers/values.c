#include "deploy/cli/customers/values.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/base/text.h"
#include "deploy/cli/base/cli.h"

json_t *cli_customer_value(struct pr_slice field, struct pr_slice text)
{
    static const char *const flags[] = {"may_send", "may_manage", "paused", "claim", "public", "track"};
    static const char *const truths[] = {"false", "true", "no", "yes", "off", "on"};
    static const char *const counts[] = {"connections", "monthly_quota", "queue_messages", "batch_events"};
    uint32_t n;
    struct pr_slice fraction;
    struct pr_slice whole = pr_slice_cut(text, '.', &fraction); /* some programs write 5.0 for 5 */
    if (PR_IS_ONE_OF(field, counts) && (fraction.ptr == NULL || pr_slice_eq_str(fraction, "0")) &&
        pr_parse_u32(whole, UINT32_MAX, &n) == 0)
        return json_integer(n);
    for (size_t i = 0; PR_IS_ONE_OF(field, flags) && i < PR_ARRAY_LEN(truths); i++)
        if (pr_slice_ieq_str(text, truths[i]))
            return json_boolean(i % 2);
    return json_stringn(text.len == 0 ? "" : text.ptr, text.len);
}

json_t *cli_customer_words(struct pr_slice text)
{
    if (!pr_utf8_valid(text))
        return NULL;
    json_t *list = json_array();
    while (text.len > 0) {
        struct pr_slice word = pr_text_trim(pr_slice_cut(text, ',', &text));
        if (word.len > 0)
            (void)json_array_append_new(list, json_stringn(word.ptr, word.len));
    }
    return list;
}

int cli_customer_setting(const char *word, json_t *body)
{
    static const char *const secrets[] = {"secret", "previous_secret", "private_key"};
    static const char *const rights[] = {"may_set", "classes", "protections"};
    static const char *const caps[] = {"monthly_quota", "queue_messages", "queue_size"};
    struct pr_slice text;
    struct pr_slice member;
    struct pr_slice name = pr_slice_cut(pr_slice_str(word), '=', &text);
    struct pr_slice field = pr_slice_cut(name, '.', &member);
    if (text.ptr == NULL || field.len == 0 || !pr_utf8_valid(pr_slice_str(word)))
        return cli_fail(CLI_USAGE, "write each setting as FIELD=VALUE; --help lists the fields");
    if (text.len > 0 && PR_IS_ONE_OF(field, secrets))
        return cli_fail(CLI_USAGE, "other users can read a command line: give the secret with --file");
    json_t *into = body;
    if (member.ptr != NULL) {
        if (json_object_getn(body, field.ptr, field.len) == NULL)
            (void)json_object_setn_new(body, field.ptr, field.len, json_object());
        into = json_object_getn(body, field.ptr, field.len);
        field = member;
    }
    if (!json_is_object(into) || json_object_getn(into, field.ptr, field.len) != NULL)
        return cli_fail(CLI_USAGE, "%.*s is given twice", PR_SLICE_ARG(name));
    json_t *value = json_null();
    if (PR_IS_ONE_OF(field, rights) && text.len > 0)
        value = pr_slice_eq_str(text, "none") ? json_array() : cli_customer_words(text);
    else if (text.len > 0)
        value = pr_slice_eq_str(field, "kinds") ? cli_customer_words(text) : cli_customer_value(field, text);
    if (PR_IS_ONE_OF(field, caps) && pr_slice_eq_str(text, "0"))
        cli_note("%s means no limit; to stop a tenant's mail, use `postrider tenant suspend`", word);
    (void)json_object_setn_new(into, field.ptr, field.len, value);
    return CLI_OK;
}
