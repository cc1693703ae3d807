/* show.c - writes the effective configuration as YAML or JSON. */
#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/conf/conditions.h"
#include "common/conf/tools/changed.h"
#include "common/conf/impl.h"
#include "common/conf/load.h"
#include "common/conf/schema/schema.h"
#include "common/conf/parse/value.h"

struct show {
    const struct pr_config *c;
    const struct pr_map *origins;
    bool non_default, json, marks;
};

static const void *field_of(const void *base, size_t offset) { return (const char *)base + offset; }

static void indent(struct pr_buf *out, unsigned depth)
{
    for (unsigned i = 0; i < depth; i++)
        pr_buf_str(out, "  ");
}

bool pr_conf_plain_is_safe(struct pr_slice s)
{
    static const char *const words[] = {"yes", "no", "on", "off", "true", "false", "null", "y", "n"};
    if (s.len == 0 || !(pr_is_alpha(s.ptr[0]) || s.ptr[0] == '/'))
        return false;
    for (size_t i = 0; i < s.len; i++)
        if (!pr_is_alnum(s.ptr[i]) && strchr("._/-:%@+", s.ptr[i]) == NULL)
            return false;
    for (size_t i = 0; i < PR_ARRAY_LEN(words); i++)
        if (pr_slice_ieq_str(s, words[i]))
            return false;
    return s.ptr[s.len - 1] != ':';
}

/* A JSON string is also a YAML string; ${ must be escaped, because it would begin a substitution. */
static void quoted(struct pr_slice s, bool escape_dollar, struct pr_buf *out)
{
    struct pr_buf b = {0};
    for (size_t i = 0; i < s.len; i++) {
        if (escape_dollar && s.ptr[i] == '$' && i + 1 < s.len && s.ptr[i + 1] == '{')
            pr_buf_char(&b, '$');
        pr_buf_char(&b, s.ptr[i]);
    }
    pr_buf_json(out, pr_buf_slice(&b));
    pr_buf_fini(&b);
}

/* Types whose text YAML parsers always read as text, even if it begins with a digit. */
static bool is_bare(enum conf_type type)
{
    return type == CONF_BOOL || type == CONF_UINT || type == CONF_DURATION || type == CONF_SIZE ||
           type == CONF_BYTE_RATE || type == CONF_RATE || type == CONF_PERCENT;
}

static void show_text(const struct show *s, const struct conf_item *item, struct pr_slice text, struct pr_buf *out)
{
    bool number = item->type == CONF_BOOL || (item->type == CONF_UINT && !pr_slice_eq_str(text, "auto"));
    if (s->json && number)
        pr_buf_add(out, text);
    else if (s->json)
        quoted(text, false, out);
    else if (is_bare(item->type) || pr_conf_plain_is_safe(text))
        pr_buf_add(out, text);
    else
        quoted(text, true, out);
}

/* False if there is no value. */
static bool show_scalar(const struct show *s, const struct conf_item *item, const void *element, const void *field, struct pr_buf *out)
{
    struct pr_buf text = {0};
    const struct pr_conf_lost *lost = pr_conf_lost_find(s->c, item, element);
    bool any = lost != NULL || (pr_conf_value_text(item, field, &text) && !pr_conf_item_is_silent(item, pr_buf_slice(&text)));
    if (lost != NULL) {
        pr_buf_clear(&text);
        pr_buf_str(&text, lost->written == NULL ? "(redacted)" : lost->written);
    } else if (any && s->marks && item->type == CONF_SECRET) {
        pr_buf_clear(&text);
        pr_conf_secret_mark(*(char *const *)field, &text);
    }
    if (any)
        show_text(s, item, pr_buf_slice(&text), out);
    pr_buf_fini(&text);
    return any;
}

void pr_conf_list_text(const struct conf_item *item, const void *base, struct pr_buf *out)
{
    const char *array = *(char *const *)field_of(base, item->offset);
    size_t n = *(const size_t *)field_of(base, item->offset_n);
    for (size_t i = 0; i < n; i++) {
        if (i > 0)
            pr_buf_str(out, ", ");
        (void)pr_conf_value_text(item, array + i * item->size, out);
    }
}

static bool is_default(const struct conf_item *item, const void *base)
{
    struct pr_buf text = {0};
    if (item->flags & CONF_F_LIST)
        pr_conf_list_text(item, base, &text);
    else if (!pr_conf_value_text(item, field_of(base, item->offset), &text))
        return true;
    bool same = item->def != NULL && pr_slice_eq_str(pr_buf_slice(&text), item->def);
    pr_buf_fini(&text);
    return same;
}

bool pr_config_changes(const struct pr_config *c, const char *path, const void *element)
{
    const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, path);
    return item != NULL && pr_conf_origin_find(&conf_impl(c)->origins, item, element) != NULL &&
           (item->type == CONF_ENTRIES || !is_default(item, element != NULL ? element : c));
}

/* Writes the values of a list on one line, because they are short. */
static void show_list(const struct show *s, const struct conf_item *item, const void *base, const void *element, struct pr_buf *out)
{
    bool secret = pr_conf_is_secret(s->c, item, element);
    const char *array = *(char *const *)field_of(base, item->offset);
    size_t n = *(const size_t *)field_of(base, item->offset_n);
    pr_buf_char(out, '[');
    for (size_t i = 0; i < n; i++) {
        if (i > 0)
            pr_buf_str(out, ", ");
        struct pr_buf text = {0};
        if (secret)
            pr_conf_secret_entry_text(*(char *const *)field_of(array, i * item->size), s->marks, &text);
        else
            (void)pr_conf_value_text(item, array + i * item->size, &text);
        /* Inside [ ] more characters have a special meaning. */
        if (!s->json && !is_bare(item->type))
            quoted(pr_buf_slice(&text), true, out);
        else
            show_text(s, item, pr_buf_slice(&text), out);
        pr_buf_fini(&text);
    }
    pr_buf_char(out, ']');
}

static void show_group(const struct show *s, const struct conf_item *parent, const void *base, const void *element,
                       unsigned depth, struct pr_buf *out);

/* Set by the configuration, and not by the built-in providers. */
static bool is_own(const struct show *s, const struct conf_item *item, const void *element)
{
    const struct conf_origin *o = pr_conf_origin_find(s->origins, item, element);
    return o != NULL && !pr_slice_eq_str(pr_slice_str(o->mark.file), CONF_SHIPPED);
}

static void show_entries(const struct show *s, const struct conf_item *item, const void *base, unsigned depth,
                         struct pr_buf *out)
{
    const char *array = *(char *const *)field_of(base, item->offset);
    size_t n = *(const size_t *)field_of(base, item->offset_n);
    while (s->non_default && n > 0 && !is_own(s, item, array + (n - 1) * item->size)) /* built-in ones come last */
        n--;
    if (n == 0 || s->json)
        pr_buf_char(out, '[');
    for (size_t i = 0; i < n; i++) {
        const void *element = array + i * item->size;
        struct pr_buf entry = {0};
        show_group(s, item, element, element, depth + 2, &entry);
        if (s->json) {
            pr_buf_str(out, i == 0 ? "\n" : ",\n");
            indent(out, depth + 1);
            pr_buf_str(out, "{\n");
            pr_buf_add(out, pr_buf_slice(&entry));
            pr_buf_char(out, '\n');
            indent(out, depth + 1);
            pr_buf_char(out, '}');
        } else {
            pr_buf_char(out, '\n');
            indent(out, depth + 1);
            pr_buf_str(out, "- ");
            pr_buf_add(out, pr_slice_from(pr_buf_slice(&entry), 2 * (size_t)(depth + 2)));
        }
        pr_buf_fini(&entry);
    }
    if (n > 0 && s->json) {
        pr_buf_char(out, '\n');
        indent(out, depth);
    }
    if (n == 0 || s->json)
        pr_buf_char(out, ']');
}

/* Leaves out the proxy settings of a source without a proxy, and the calendar of one that is not new; otherwise the output would require
 * a proxy address, and a first day, when loaded. */
static bool is_left_out(const struct conf_item *item, const void *element)
{
    const struct pr_conf_source *s = element;
    if (strcmp(item->path, "sources[].warmup") == 0)
        return s->warmup.start == NULL;
    return strcmp(item->path, "sources[].proxy") == 0 && s->proxy.address.host == NULL && s->proxy.login == NULL;
}

/* What a rule of this kind may not say, and its code where the condition decides. */
static bool is_not_of_rule(const struct conf_item *item, const void *element)
{
    const struct pr_conf_rule *r = element;
    if (r == NULL || !pr_slice_starts(pr_slice_str(item->path), PR_SLICE_LIT("ingress.restrictions.")))
        return false;
    const char *key = pr_conf_item_key(item);
    if (strcmp(key, "results") == 0)
        return pr_conditions[r->if_].results == NULL;
    if (strcmp(key, "score") == 0)
        return !pr_conditions[r->if_].score || r->zone != NULL;
    return strcmp(key, "code") == 0 && r->code == 0;
}

/* The text after the key; empty if there is nothing to show. */
static void show_value(const struct show *s, const struct conf_item *item, const void *base, const void *element,
                       unsigned depth, struct pr_buf *out)
{
    if (strcmp(item->path, "include") == 0) /* what the files say is shown instead */
        return;
    /* Written out, this default would apply always. */
    bool reserve = strcmp(item->path, "tenants[].quota_reserve") == 0;
    if (reserve && !s->json && pr_conf_origin_find(s->origins, item, element) == NULL)
        return;
    if (item->type == CONF_SECTION ? is_left_out(item, element) : is_not_of_rule(item, element))
        return;
    if (item->type == CONF_SECTION) {
        struct pr_buf inner = {0};
        show_group(s, item, base, element, depth + 1, &inner);
        if (inner.len > 0) {
            pr_buf_str(out, s->json ? "{\n" : "\n");
            pr_buf_add(out, pr_buf_slice(&inner));
        }
        if (inner.len > 0 && s->json) {
            pr_buf_char(out, '\n');
            indent(out, depth);
            pr_buf_char(out, '}');
        }
        pr_buf_fini(&inner);
        return;
    }
    if (s->non_default && !(item->flags & CONF_F_KEY) &&
        (!is_own(s, item, element) || (item->type != CONF_ENTRIES && !reserve && is_default(item, base))))
        return;
    if (item->type == CONF_ENTRIES)
        show_entries(s, item, base, depth, out);
    else if (item->flags & CONF_F_LIST) {
        /* A list that is not set differs from an empty one. */
        if (*(char *const *)field_of(base, item->offset) != NULL)
            show_list(s, item, base, element, out);
    } else
        (void)show_scalar(s, item, element, field_of(base, item->offset), out);
}

/* A comment with the included file that the line comes from: for an entry on its first line, for a list only if one file has it all. */
static void show_part(const struct show *s, const struct conf_item *item, const void *base, const void *element, struct pr_buf *out)
{
    const struct conf_origin *o = pr_conf_origin_find(s->origins, item, element);
    if (o == NULL || o->mark.part == NULL || s->json || s->marks || (item->type == CONF_ENTRIES && element == NULL))
        return;
    for (size_t i = 0; o->member_marks != NULL && i < *(const size_t *)field_of(base, item->offset_n); i++)
        if (o->member_marks[i].part != o->mark.part)
            return;
    pr_buf_printf(out, "  # %s:%u", o->mark.part->name, o->mark.line);
}

/* Writes the lines of the group without a final line break. */
static void show_group(const struct show *s, const struct conf_item *parent, const void *base, const void *element,
                       unsigned depth, struct pr_buf *out)
{
    bool first = true;
    for (const struct conf_item *item = NULL; (item = pr_conf_next_child(&pr_conf_schema, parent, item)) != NULL;) {
        struct pr_buf value = {0};
        show_value(s, item, base, element, depth, &value);
        if (value.len > 0) {
            pr_buf_str(out, first ? "" : s->json ? ",\n" : "\n");
            indent(out, depth);
            if (s->json)
                pr_json(out, J_KEY(pr_slice_str(pr_conf_item_key(item))));
            else
                pr_buf_printf(out, "%s:", pr_conf_item_key(item));
            if (value.ptr[0] != '\n')
                pr_buf_char(out, ' ');
            pr_buf_add(out, pr_buf_slice(&value));
            if (element == NULL || (first && parent->type == CONF_ENTRIES && item->type != CONF_SECTION))
                show_part(s, element == NULL ? item : parent, base, element, out);
            first = false;
        }
        pr_buf_fini(&value);
    }
}

void pr_config_show(const struct pr_config *c, unsigned flags, struct pr_buf *out)
{
    struct show s = {c, &conf_impl(c)->origins, (flags & PR_CONF_SHOW_NON_DEFAULT) != 0, (flags & PR_CONF_SHOW_JSON) != 0,
                     (flags & PR_CONF_SHOW_MARKS) != 0};
    struct pr_buf all = {0};
    show_group(&s, NULL, c, NULL, s.json ? 1 : 0, &all);
    if (s.json)
        pr_buf_str(out, all.len > 0 ? "{\n" : "{");
    pr_buf_add(out, pr_buf_slice(&all));
    if (s.json)
        pr_buf_str(out, all.len > 0 ? "\n}\n" : "}\n");
    else if (all.len > 0)
        pr_buf_char(out, '\n');
    pr_buf_fini(&all);
}
