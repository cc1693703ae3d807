#include "ingress/dialects/literals.h"

#include "common/base/alloc.h"
#include "common/json/tree.h"
#include "common/mail/mime/compose.h"
#include "common/mail/suppression.h"

enum { EFFORT_FREE = 16 << 20, EFFORT_PER_OCTET = 16, GROWTH_FREE = 1 << 20 };

/* The name of a lone brace. Keys have numbers. */
#define BRACE "brace"

const struct ing_asm_tag ing_asm_tags[ING_ASM_TAG_NR] = {
    {"<%asm_group_unsubscribe_raw_url%>", NULL, ""},
    {"<%asm_global_unsubscribe_raw_url%>", NULL, MAIL_ALL_QUERY},
    {"<%asm_preferences_raw_url%>", NULL, MAIL_LISTS_QUERY},
    {"<%asm_group_unsubscribe_url%>", "Unsubscribe From This List", ""},
    {"<%asm_global_unsubscribe_url%>", "Unsubscribe From All Emails", MAIL_ALL_QUERY},
    {"<%asm_preferences_url%>", "Manage Email Preferences", MAIL_LISTS_QUERY}};

void ing_literals_init(struct ing_literals *l, struct ing_translation *t)
{
    *l = (struct ing_literals){
        .t = t, .names = json_object(), .links = json_array(), .effort = EFFORT_FREE, .room = GROWTH_FREE};
    pr_tree_put(t->request, "substitute_headers", json_true());
    pr_tree_put(ing_dialect_object(t->request, "substitutions"), BRACE, json_string("{"));
}

void ing_literals_fini(struct ing_literals *l)
{
    json_decref(l->names);
    json_decref(l->links);
}

static const char *query_of(struct pr_slice key, struct pr_slice name)
{
    if (!pr_slice_eq_str(name, "unsubscribe_url"))
        return "";
    for (size_t i = 0; i < ING_ASM_TAG_NR; i++)
        if (pr_slice_eq_str(key, ing_asm_tags[i].key))
            return ing_asm_tags[i].query;
    return pr_slice_eq_str(key, MAIL_TAG_PLACEHOLDER) ? MAIL_TAG_QUERY : "";
}

static void note_key(struct ing_literals *l, struct pr_slice key)
{
    l->begins[(unsigned char)key.ptr[0]] = l->has_length[key.len] = true;
    l->follows[(unsigned char)key.ptr[key.len > 1]] = true;
}

static bool add_key(struct ing_literals *l, struct pr_slice key, struct pr_slice name)
{
    if (key.len == 0 || key.len > ING_LITERAL_MAX || json_object_size(l->names) == ING_LITERALS_MAX)
        return ing_dialect_fail(l->t, "a request may replace %d different keys of 1 to %d octets", ING_LITERALS_MAX,
                                ING_LITERAL_MAX);
    note_key(l, key);
    return ing_dialect_put(l->t, l->names, key, name);
}

static struct pr_slice name_of(const struct ing_literals *l, struct pr_slice key)
{
    return ing_dialect_text(key.len == 0 ? NULL : json_object_getn(l->names, key.ptr, key.len));
}

/* A value is not a template, but it may bring a footer with the link. */
static bool rewrite_links(struct ing_literals *l, json_t *value)
{
    const struct pr_slice ours = PR_SLICE_LIT("{{unsubscribe_url}}");
    for (size_t i = 0; i < json_array_size(l->links); i++) {
        struct pr_slice key = ing_dialect_text(json_array_get(l->links, i)), rest = ing_dialect_text(value);
        struct pr_buf text = {0};
        for (size_t at; l->room > 0 && (at = pr_slice_find_slice(rest, key)) != SIZE_MAX;) {
            pr_buf_add(&text, pr_slice_head(rest, at));
            pr_buf_add(&text, ours);
            pr_buf_str(&text, query_of(key, name_of(l, key)));
            rest = pr_slice_from(rest, at + key.len);
            l->room -= PR_MIN(l->room, ours.len);
        }
        if (text.len > 0) {
            pr_buf_add(&text, rest);
            (void)json_string_setn_nocheck(value, text.ptr, text.len);
        }
        pr_buf_fini(&text);
    }
    return l->room > 0 || ing_dialect_fail(l->t, "the unsubscribe link occurs too often in the substitutions");
}

bool ing_literals_set(struct ing_literals *l, json_t *entry, struct pr_slice key, struct pr_slice value)
{
    struct pr_buf number = {0};
    bool ok = true;
    if (name_of(l, key).len == 0) {
        pr_buf_u64(&number, json_object_size(l->names));
        ok = add_key(l, key, pr_buf_slice(&number)) &&
             ing_dialect_put(l->t, ing_dialect_object(l->t->request, "substitutions"), pr_buf_slice(&number), key);
    }
    pr_buf_fini(&number);
    json_t *values = ing_dialect_object(entry, "substitutions");
    struct pr_slice name = name_of(l, key);
    return ok && ing_dialect_put(l->t, values, name, value) &&
           rewrite_links(l, json_object_getn(values, name.ptr, name.len));
}

bool ing_literals_link(struct ing_literals *l, struct pr_slice key)
{
    return add_key(l, key, PR_SLICE_LIT("unsubscribe_url")) && ing_dialect_put(l->t, l->links, key, key);
}

/* The length of the longest key that the text begins with, or 0. */
static size_t match(struct ing_literals *l, struct pr_slice text)
{
    if (text.len == 0 || !l->begins[(unsigned char)text.ptr[0]])
        return 0;
    if (!l->has_length[1] && !l->follows[(unsigned char)text.ptr[text.len > 1]])
        return 0;
    for (size_t n = PR_MIN(text.len, (size_t)ING_LITERAL_MAX); n > 0; n--) {
        size_t cost = l->has_length[n] ? n : (size_t)(n % EFFORT_PER_OCTET == 0);
        l->effort -= PR_MIN(l->effort, cost);
        if (l->has_length[n] && name_of(l, pr_slice_head(text, n)).len > 0)
            return n;
    }
    return 0;
}

/* NULL: the key stands for the address alone, as it does in an attribute. */
static const char *words_of_link(struct pr_slice before, struct pr_slice key)
{
    if (pr_slice_iends(before, PR_SLICE_LIT("=\"")) || pr_slice_iends(before, PR_SLICE_LIT("='")))
        return NULL;
    for (size_t i = 0; i < ING_ASM_TAG_NR; i++)
        if (pr_slice_eq_str(key, ing_asm_tags[i].key))
            return ing_asm_tags[i].words;
    return NULL;
}

static bool rewrite(struct ing_literals *l, struct pr_slice text, bool handlebars, struct pr_buf *out)
{
    size_t copied = 0;
    l->room += text.len;
    l->effort += EFFORT_PER_OCTET * text.len;
    for (size_t at = 0; at < text.len;) {
        while (at + 1 < text.len && !l->begins[(unsigned char)text.ptr[at]] && text.ptr[at] != '{')
            at++;
        size_t n = match(l, pr_slice_from(text, at));
        struct pr_slice next = pr_slice_from(text, at + 1);
        bool brace = n == 0 && text.ptr[at] == '{' &&
                     ((!handlebars && pr_slice_starts(next, PR_SLICE_LIT("{"))) || match(l, next) > 0);
        if (l->effort == 0 || l->room == 0)
            return ing_dialect_fail(
                l->t, "the keys of the substitutions occur too often in the text: use keys like %%name%%");
        if (n == 0 && !brace) {
            at++;
            continue;
        }
        struct pr_slice name = brace ? PR_SLICE_LIT(BRACE) : name_of(l, pr_slice(text.ptr + at, n));
        pr_buf_append(out, text.ptr + copied, at - copied);
        bool is_link = pr_slice_eq_str(name, "unsubscribe_url");
        const char *words =
            is_link && l->in_html ? words_of_link(pr_slice_head(text, at), pr_slice(text.ptr + at, n)) : NULL;
        if (words != NULL)
            pr_buf_printf(out, "<a href=\"{{{unsubscribe_url}}}%s\">%s</a>", query_of(pr_slice(text.ptr + at, n), name),
                          words);
        else if (handlebars && !is_link)
            pr_buf_printf(out, "{{{[%c%.*s]}}}", ING_LITERAL_SIGN, PR_SLICE_ARG(name));
        else
            pr_buf_printf(out, "{{{%.*s}}}%s", PR_SLICE_ARG(name), query_of(pr_slice(text.ptr + at, n), name));
        l->room -= PR_MIN(l->room, name.len + strlen("{{{}}}"));
        copied = at += brace ? 1 : n;
    }
    pr_buf_add(out, pr_slice_from(text, copied));
    return true;
}

bool ing_literals_rewrite(struct ing_literals *l, struct pr_slice text, struct pr_buf *out)
{
    return rewrite(l, text, false, out);
}

bool ing_literals_rewrite_stored(struct ing_translation *t, struct pr_slice *text, bool html, struct pr_arena *arena)
{
    struct ing_literals l = {.t = t, .names = t->keys, .in_html = html, .effort = EFFORT_FREE, .room = GROWTH_FREE};
    struct pr_buf out = {0};
    const char *key;
    json_t *name;
    json_object_foreach (t->keys, key, name)
        note_key(&l, pr_slice_str(key));
    bool ok = rewrite(&l, *text, true, &out);
    *text = pr_arena_take(arena, &out);
    return ok;
}

/* With a stored template, the request's own subject and content are Handlebars too. */
static bool rewrite_string(struct ing_literals *l, json_t *string, bool is_content)
{
    struct pr_buf text = {0};
    bool ok =
        rewrite(l, ing_dialect_text(string), is_content && json_object_get(l->t->request, "template") != NULL, &text);
    if (ok && text.len > 0)
        (void)json_string_setn_nocheck(string, text.ptr, text.len);
    pr_buf_fini(&text);
    return ok;
}

static bool rewrite_mailbox(struct ing_literals *l, json_t *mailbox)
{
    return rewrite_string(l, json_is_object(mailbox) ? json_object_get(mailbox, "name") : mailbox, false);
}

static bool rewrite_header(struct ing_literals *l, json_t *o)
{
    const char *name;
    json_t *value;
    json_object_foreach (json_object_get(o, "headers"), name, value)
        if (!rewrite_string(l, value, false))
            return false;
    json_object_foreach (json_object_get(json_object_get(o, "substitutions"), ING_TEMPLATE_DATA), name, value)
        if (!rewrite_links(l, value))
            return false;
    return rewrite_string(l, json_object_get(o, "subject"), true);
}

bool ing_literals_finish(struct ing_literals *l)
{
    json_t *request = l->t->request, *one;
    size_t i;
    l->t->keys = json_incref(l->names);
    json_array_foreach (json_object_get(request, "recipients"), i, one)
        if (!rewrite_header(l, one))
            return false;
    json_array_foreach (json_object_get(request, "reply_to"), i, one)
        if (!rewrite_mailbox(l, one))
            return false;
    bool ok = rewrite_header(l, request) && rewrite_mailbox(l, json_object_get(request, "from")) &&
              rewrite_string(l, json_object_get(request, "text"), true);
    l->in_html = true;
    return ok && rewrite_string(l, json_object_get(request, "html"), true);
}

static struct pr_slice value_of(void *data, struct pr_slice name)
{
    const json_t *const *sets = data;
    const json_t *own = json_object_getn(sets[0], name.ptr, name.len);
    const json_t *value = own != NULL ? own : json_object_getn(sets[1], name.ptr, name.len);
    return value != NULL ? ing_dialect_text(value) : PR_SLICE_LIT("");
}

bool ing_literals_fill(const struct ing_literals *l, const json_t *entry, struct pr_slice template, size_t max,
                       struct pr_buf *out)
{
    const json_t *sets[] = {json_object_get(entry, "substitutions"), json_object_get(l->t->request, "substitutions")};
    struct pr_slice missing;
    return pr_mail_substitute(template, false, max, value_of, sets, out, &missing) == 0;
}
