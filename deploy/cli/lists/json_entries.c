#include "deploy/cli/lists/json_entries.h"

#include "common/base/text.h"
#include "common/json/read.h"
#include "deploy/cli/lists/cells.h"
#include "deploy/cli/lists/column_names.h"
#include "deploy/cli/lists/consent.h"

enum { DEPTH_MAX = 6 };

bool cli_json_begins(struct pr_slice text)
{
    size_t at = 0;
    for (unsigned signs = 0; signs < 2; signs++, at++) {
        while (at < text.len && (unsigned char)text.ptr[at] <= ' ')
            at++;
        if (at == text.len || strchr(signs == 0 ? "{[" : "{[\"]}", text.ptr[at]) == NULL)
            return false;
    }
    return true;
}

json_t *cli_json_take(struct pr_slice *text, json_error_t *reterr)
{
    json_t *v = pr_tree_read(*text, JSON_DISABLE_EOF_CHECK, reterr);
    if (v == NULL && json_error_code(reterr) == json_error_numeric_overflow) /* it matters only if it is used */
        v = pr_tree_read(*text, JSON_DISABLE_EOF_CHECK | JSON_DECODE_INT_AS_REAL, reterr);
    if (v != NULL) {
        *text = pr_slice_from(*text, (size_t)reterr->position);
        return v;
    }
    struct pr_slice line;
    while (pr_text_line(text, &line) && !pr_slice_starts(*text, PR_SLICE_LIT("{")))
        continue;
    return NULL;
}

static bool has_address(json_t *v)
{
    const char *key;
    json_t *field;
    json_object_foreach (v, key, field)
        if ((json_is_string(field) || json_is_null(field)) && cli_column_may_hold_address(pr_slice_str(key)))
            return true;
    return false;
}

json_t *cli_json_fields(json_t *entry)
{
    static const char *const wrappers[] = {"attributes", "fields", "properties"};
    for (size_t i = 0; i < sizeof wrappers / sizeof wrappers[0]; i++)
        if (has_address(json_object_get(entry, wrappers[i])) && !has_address(entry))
            return json_object_get(entry, wrappers[i]);
    return entry;
}

/* The object around a list may name the account. Under another key, the addresses are those of other people. */
bool cli_json_is_entry(json_t *value)
{
    const char *key;
    json_t *field;
    json_object_foreach (value, key, field) {
        if (!json_is_array(field) || !has_address(cli_json_fields(json_array_get(field, 0))))
            continue;
        struct cli_word word = cli_cell_word(pr_slice_str(key));
        if (cli_word_in(&word, " items data result results entries records members contacts subscribers suppressions "
                               "bounces complaints unsubscribes "))
            return false;
    }
    return has_address(cli_json_fields(value));
}

static bool is_list(json_t *array, bool strings)
{
    const char *key;
    json_t *item, *field;
    size_t i;
    json_array_foreach (array, i, item) {
        if (strings ? json_is_string(item) && strchr(json_string_value(item), '@') != NULL : cli_json_is_entry(item))
            return true;
        json_object_foreach (item, key, field)
            if (has_address(field))
                return true;
    }
    return false;
}

/* In {"subscribed": [...], "unsubscribed": [...]} the key is the status of its entries. */
static void add_list(json_t *array, const char *key, json_t *out)
{
    bool is_status = cli_consent_read(CLI_CONSENT_UNNAMED, pr_slice_str(key)) >= CLI_SAYS_NO_MAIL;
    json_t *item;
    size_t i;
    json_array_foreach (array, i, item) {
        json_t *entry = is_status && json_is_string(item) ? json_pack("{s:O}", "email", item) : json_incref(item);
        if (is_status)
            (void)json_object_set_new(cli_json_fields(entry), "listed under", json_string(key));
        (void)json_array_append_new(out, entry);
    }
}

/* strings: look for arrays of bare addresses, not for objects. */
static void collect(json_t *v, const char *name, bool strings, unsigned depth, json_t *out)
{
    const char *key;
    json_t *inner;
    size_t i;
    if (depth > DEPTH_MAX || cli_column_holds(pr_slice_str(name)) == CLI_HOLDS_SENDER)
        return;
    if (is_list(v, strings)) {
        add_list(v, name, out);
        return;
    }
    json_object_foreach (v, key, inner)
        collect(inner, key, strings, depth + 1, out);
    json_array_foreach (v, i, inner)
        collect(inner, name, strings, depth + 1, out);
}

static bool has_empty_list(json_t *v)
{
    const char *key;
    json_t *field;
    json_object_foreach (v, key, field)
        if (json_is_array(field) && json_array_size(field) == 0)
            return true;
    return false;
}

json_t *cli_json_entries(json_t *value)
{
    json_t *out = json_array();
    collect(value, "", false, 0, out);
    if (json_array_size(out) == 0)
        collect(value, "", true, 0, out);
    if (json_array_size(out) == 0 && json_is_array(value))
        (void)json_array_extend(out, value);
    else if (json_array_size(out) == 0 && !has_empty_list(value))
        (void)json_array_append(out, value);
    return out;
}
