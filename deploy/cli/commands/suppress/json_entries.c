#include "deploy/cli/commands/suppress/json_entries.h"

#include "common/base/text.h"
#include "deploy/cli/commands/suppress/column_names.h"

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

static bool is_entry(json_t *v)
{
    const char *key;
    json_t *field;
    json_object_foreach (v, key, field) {
        if (json_is_string(field) && cli_column_holds(pr_slice_str(key)) >= CLI_HOLDS_ADDRESS)
            return true;
    }
    return false;
}

/* strings: look for arrays of bare addresses, not for objects. lists: only for what is in an array. */
static void collect(json_t *v, bool strings, bool lists, unsigned depth, json_t *out)
{
    const char *key;
    json_t *inner;
    size_t i, before = json_array_size(out);
    if (depth > DEPTH_MAX)
        return;
    if (strings ? json_is_string(v) && !lists && strchr(json_string_value(v), '@') != NULL : !lists && is_entry(v)) {
        (void)json_array_append(out, v);
        return;
    }
    json_object_foreach (v, key, inner) {
        if (cli_column_holds(pr_slice_str(key)) != CLI_HOLDS_SENDER)
            collect(inner, strings, lists || strings, depth + 1, out);
    }
    json_t *barren = json_array();
    json_array_foreach (v, i, inner) {
        size_t n = json_array_size(out);
        collect(inner, strings, false, depth + 1, out);
        if (json_array_size(out) == n)
            (void)json_array_append(barren, inner);
    }
    if (json_array_size(out) > before) /* they stand among entries, so they are bad ones */
        (void)json_array_extend(out, barren);
    json_decref(barren);
}

static bool has_empty_list(json_t *v)
{
    const char *key;
    json_t *field;
    json_object_foreach (v, key, field) {
        if (json_is_array(field) && json_array_size(field) == 0)
            return true;
    }
    return json_is_array(v) && json_array_size(v) == 0;
}

json_t *cli_json_entries(struct pr_slice *text, json_error_t *reterr)
{
    json_t *v = json_loadb(text->ptr, text->len, JSON_DISABLE_EOF_CHECK | JSON_DECODE_INT_AS_REAL, reterr);
    if (v == NULL) {
        struct pr_slice line;
        while (pr_text_line(text, &line) && !pr_slice_starts(*text, PR_SLICE_LIT("{")))
            continue;
        return NULL;
    }
    *text = pr_slice_from(*text, (size_t)reterr->position);
    json_t *out = json_array();
    /* A list comes first: the object around it may name the account. */
    collect(v, false, true, 0, out);
    if (json_array_size(out) == 0)
        collect(v, false, false, 0, out);
    if (json_array_size(out) == 0)
        collect(v, true, true, 0, out);
    if (json_array_size(out) == 0 && !has_empty_list(v))
        (void)json_array_append(out, v);
    json_decref(v);
    return out;
}
