/* edit.c - changes one setting in the text of a YAML file; every other byte stays the same.
 *
 * libyaml gives the positions of keys and values. Only a value on one line, or a list of plain values, can be replaced.
 * A new setting is inserted after the line of its section, or at the end of the file. pr_config_parse must check the
 * result. */
#include <yaml.h>

#include "common/base/scan.h"
#include "common/base/suggest.h"
#include "common/conf/tools/edit_key.h"
#include "common/conf/schema/retired.h"

enum { DEPTH_MAX = 8, INDENT = 2 };

struct edit {
    struct pr_slice text;
    const struct conf_item *item;
    struct pr_slice parts[DEPTH_MAX]; /* of the path */
    size_t n;
    yaml_document_t doc;
    struct pr_buf *error;
};

/* ---- the value as YAML ---- */

/* Between [ and ] more characters have a special meaning. */
static bool is_plain(struct pr_slice s, bool in_list)
{
    static const char first[] = "-?:,[]{}#&*!|>'\"%@`", never[] = "\"\\", listed[] = ",[]{}:";
    if (s.len == 0 || memchr(first, s.ptr[0], sizeof first - 1) != NULL || s.ptr[0] == ' ' || s.ptr[s.len - 1] == ' ' ||
        s.ptr[s.len - 1] == ':')
        return false;
    for (size_t i = 0; i < s.len; i++)
        if (memchr(never, s.ptr[i], sizeof never - 1) != NULL || (in_list && memchr(listed, s.ptr[i], sizeof listed - 1) != NULL) ||
            (i > 0 && s.ptr[i] == '#' && s.ptr[i - 1] == ' ') || (i + 1 < s.len && s.ptr[i] == ':' && s.ptr[i + 1] == ' '))
            return false;
    return true;
}

static void put_scalar(struct pr_slice s, bool in_list, struct pr_buf *out)
{
    if (is_plain(s, in_list)) {
        pr_buf_add(out, s);
        return;
    }
    pr_add_quoted(s, out);
}

/* Commas separate the members of a list; the value may have brackets around them. */
static void put_value(const struct conf_item *item, struct pr_slice value, struct pr_buf *out)
{
    if ((item->flags & CONF_F_LIST) == 0) {
        put_scalar(value, false, out);
        return;
    }
    value = pr_slice_trim(value);
    if (value.len >= 2 && value.ptr[0] == '[' && value.ptr[value.len - 1] == ']')
        value = pr_slice_trim(pr_slice(value.ptr + 1, value.len - 2));
    pr_buf_char(out, '[');
    for (bool first = true; value.len > 0; first = false) {
        pr_buf_str(out, first ? "" : ", ");
        put_scalar(pr_slice_trim(pr_slice_cut(value, ',', &value)), true, out);
    }
    pr_buf_char(out, ']');
}

/* ---- places ---- */

/* Marks count characters, so this converts them to bytes. */
static size_t offset_of(const struct edit *e, const yaml_mark_t *m)
{
    size_t at = 0;
    for (size_t chars = 0; at < e->text.len && chars < m->index; chars++)
        for (at++; at < e->text.len && ((unsigned char)e->text.ptr[at] & 0xC0) == 0x80;)
            at++;
    return at;
}

/* The start of the line after the one with `at`. */
static size_t next_line(const struct edit *e, size_t at)
{
    size_t end = pr_slice_find(pr_slice_from(e->text, at), '\n');
    return end == SIZE_MAX ? e->text.len : at + end + 1;
}

static const yaml_node_pair_t *find_key(struct edit *e, const yaml_node_t *map, struct pr_slice key)
{
    if (map == NULL || map->type != YAML_MAPPING_NODE)
        return NULL;
    for (const yaml_node_pair_t *p = map->data.mapping.pairs.start; p < map->data.mapping.pairs.top; p++) {
        const yaml_node_t *k = yaml_document_get_node(&e->doc, p->key);
        if (k->type == YAML_SCALAR_NODE && pr_slice_eq(pr_slice(k->data.scalar.value, k->data.scalar.length), key))
            return p;
    }
    return NULL;
}

static bool edit_refuse(struct edit *e, const char *why)
{
    pr_buf_printf(e->error, "%s %s: change it in the file", e->item->path, why);
    return false;
}

/* ---- changes ---- */

/* Replaces the text between from and to. */
static void splice(const struct edit *e, size_t from, size_t to, struct pr_slice by, struct pr_buf *out)
{
    pr_buf_add(out, pr_slice_head(e->text, from));
    pr_buf_add(out, by);
    pr_buf_add(out, pr_slice_from(e->text, to));
}

static bool replace(struct edit *e, const yaml_node_t *key, const yaml_node_t *value, struct pr_slice by, struct pr_buf *out)
{
    size_t from = offset_of(e, &value->start_mark), to = offset_of(e, &value->end_mark);
    struct pr_buf text = {0};
    bool block = value->type == YAML_SEQUENCE_NODE && value->data.sequence.style == YAML_BLOCK_SEQUENCE_STYLE;
    if (value->type == YAML_MAPPING_NODE)
        return edit_refuse(e, "has more than plain values");
    if (block) {
        /* libyaml ends a block where the next item begins. Use the last member instead, because comments after it do
         * not belong to the list. */
        const yaml_node_t *last = yaml_document_get_node(&e->doc, value->data.sequence.items.top[-1]);
        from = offset_of(e, &key->end_mark);
        from += pr_slice_find(pr_slice_from(e->text, from), ':') + 1;
        to = offset_of(e, &last->end_mark);
    }
    struct pr_slice old = pr_slice(e->text.ptr + from, to - from);
    if (value->type == YAML_SCALAR_NODE && pr_slice_find(old, '\n') != SIZE_MAX)
        return edit_refuse(e, "spans several lines");
    if (value->type == YAML_SEQUENCE_NODE && pr_slice_find(old, '#') != SIZE_MAX)
        return edit_refuse(e, "is a list with comments in it");
    /* An empty value has no position, so insert after the colon. */
    if (block || from == to)
        pr_buf_char(&text, ' ');
    pr_buf_add(&text, by);
    splice(e, from, to, pr_buf_slice(&text), out);
    pr_buf_fini(&text);
    return true;
}

/* Writes parts[from...] as lines, each indented more than the one before. */
static void put_lines(const struct edit *e, size_t from, size_t indent, struct pr_slice value, struct pr_buf *out)
{
    for (size_t i = from; i < e->n; i++, indent += INDENT) {
        for (size_t k = 0; k < indent; k++)
            pr_buf_char(out, ' ');
        pr_buf_add(out, e->parts[i]);
        pr_buf_char(out, ':');
        if (i + 1 == e->n) {
            pr_buf_char(out, ' ');
            pr_buf_add(out, value);
        }
        pr_buf_char(out, '\n');
    }
}

/* Inserts parts[depth], which `map` does not have; `map` is the value of `key` (NULL: the whole file). */
static bool insert(struct edit *e, size_t depth, const yaml_node_t *key, const yaml_node_t *map, struct pr_slice by,
                   struct pr_buf *out)
{
    struct pr_buf lines = {0};
    size_t at = e->text.len, indent = 0;
    bool empty = map != NULL && map->type == YAML_SCALAR_NODE && map->data.scalar.length == 0;
    if (map != NULL && !empty && (map->type != YAML_MAPPING_NODE || map->data.mapping.style == YAML_FLOW_MAPPING_STYLE))
        return edit_refuse(e, "belongs into { }");
    if (map != NULL && !empty)
        indent = yaml_document_get_node(&e->doc, map->data.mapping.pairs.start->key)->start_mark.column;
    else if (key != NULL)
        indent = key->start_mark.column + INDENT;
    if (key != NULL)
        at = next_line(e, offset_of(e, &key->end_mark));
    if (at == e->text.len && at > 0 && e->text.ptr[at - 1] != '\n')
        pr_buf_char(&lines, '\n');
    put_lines(e, depth, indent, by, &lines);
    splice(e, at, at, pr_buf_slice(&lines), out);
    pr_buf_fini(&lines);
    return true;
}

static bool change(struct edit *e, struct pr_slice by, struct pr_buf *out)
{
    const yaml_node_t *key = NULL, *map = yaml_document_get_root_node(&e->doc);
    for (size_t i = 0; i < e->n; i++) {
        const yaml_node_pair_t *p = find_key(e, map, e->parts[i]);
        if (p == NULL)
            return insert(e, i, key, map, by, out);
        key = yaml_document_get_node(&e->doc, p->key);
        map = yaml_document_get_node(&e->doc, p->value);
    }
    return replace(e, key, map, by, out);
}

static bool find_item(struct edit *e, const char *path)
{
    struct pr_suggest s;
    if (pr_conf_is_retired(path)) {
        pr_buf_printf(e->error, "%s " PR_CONF_RETIRED_TEXT, path);
        return false;
    }
    e->item = pr_conf_schema_find(&pr_conf_schema, path);
    if (e->item == NULL || strstr(path, "[]") != NULL) {
        pr_suggest_init(&s, pr_slice_str(path));
        for (size_t i = 0; i < pr_conf_schema.n; i++)
            if (strstr(pr_conf_schema.items[i].path, "[]") == NULL)
                pr_suggest_try(&s, pr_conf_schema.items[i].path);
        if (strchr(path, '[') != NULL)
            pr_buf_printf(e->error, "%s is in a list of entries: change it in the file", path);
        else {
            pr_buf_printf(e->error, "there is no setting %s", path);
            size_t len = e->error->len;
            pr_buf_str(e->error, ": ");
            if (s.best != NULL)
                pr_buf_printf(e->error, "did you mean %s?", s.best);
            else if (!pr_conf_postfix_hint(pr_slice_str(path), e->error)) {
                e->error->len = len;
                pr_buf_str(e->error, " (postrider config reference has all)");
            }
        }
        return false;
    }
    if (e->item->type == CONF_SECTION || e->item->type == CONF_ENTRIES)
        return edit_refuse(e, e->item->type == CONF_SECTION ? "is a section and has no value" : "is a list of entries");
    for (struct pr_slice rest = pr_slice_str(path); rest.len > 0 && e->n < DEPTH_MAX;)
        e->parts[e->n++] = pr_slice_cut(rest, '.', &rest);
    return true;
}

static bool value_ok(struct edit *e, struct pr_slice value)
{
    for (size_t i = 0; i < value.len; i++)
        if (pr_is_ctl(value.ptr[i])) {
            pr_buf_printf(e->error, "%s takes one line of text", e->item->path);
            return false;
        }
    return true;
}

/* After success the caller deletes e->doc. */
static int load(struct edit *e)
{
    yaml_parser_t parser;
    if (!yaml_parser_initialize(&parser))
        return PR_ENOMEM;
    yaml_parser_set_encoding(&parser, YAML_UTF8_ENCODING);
    yaml_parser_set_input_string(&parser, (const unsigned char *)(e->text.ptr == NULL ? "" : e->text.ptr), e->text.len);
    bool ok = yaml_parser_load(&parser, &e->doc);
    if (!ok)
        pr_buf_printf(e->error, "line %zu: %s", parser.problem_mark.line + 1, parser.problem == NULL ? "not YAML" : parser.problem);
    yaml_parser_delete(&parser);
    return ok ? 0 : PR_EINVAL;
}

int pr_config_edit(struct pr_slice text, const char *path, struct pr_slice value, struct pr_buf *out, struct pr_buf *reterr)
{
    struct edit e = {.text = text, .error = reterr};
    struct pr_buf by = {0};
    int rc = find_item(&e, path) && value_ok(&e, value) ? load(&e) : PR_EINVAL;
    if (rc != 0)
        return rc;
    put_value(e.item, value, &by);
    bool ok = change(&e, pr_buf_slice(&by), out);
    yaml_document_delete(&e.doc);
    pr_buf_fini(&by);
    return ok ? 0 : PR_EINVAL;
}

static const yaml_node_t *value_of(struct edit *e, const yaml_node_t *map, const char *key)
{
    const yaml_node_pair_t *p = find_key(e, map, pr_slice_str(key));
    return p == NULL ? NULL : yaml_document_get_node(&e->doc, p->value);
}

static bool change_key(struct edit *e, size_t index, struct pr_slice by, struct pr_buf *out)
{
    const yaml_node_t *list = value_of(e, value_of(e, yaml_document_get_root_node(&e->doc), "dkim"), "keys");
    const yaml_node_pair_t *p = NULL;
    if (list != NULL && list->type == YAML_SEQUENCE_NODE && index < (size_t)(list->data.sequence.items.top - list->data.sequence.items.start))
        p = find_key(e, yaml_document_get_node(&e->doc, list->data.sequence.items.start[index]), pr_slice_str(pr_conf_item_key(e->item)));
    if (p == NULL)
        return edit_refuse(e, "is not written out");
    return replace(e, yaml_document_get_node(&e->doc, p->key), yaml_document_get_node(&e->doc, p->value), by, out);
}

int pr_config_edit_key(struct pr_slice text, size_t index, const char *path, struct pr_slice value, struct pr_buf *out,
                       struct pr_buf *reterr)
{
    struct edit e = {.text = text, .error = reterr, .item = pr_conf_schema_find(&pr_conf_schema, path)};
    struct pr_buf by = {0};
    int rc = value_ok(&e, value) ? load(&e) : PR_EINVAL;
    if (rc != 0)
        return rc;
    pr_buf_json(&by, value); /* in quotes, which suits every place, and selectors that look like numbers */
    bool ok = change_key(&e, index, pr_buf_slice(&by), out);
    yaml_document_delete(&e.doc);
    pr_buf_fini(&by);
    return ok ? 0 : PR_EINVAL;
}

/* ---- the members of a list ---- */

static const yaml_node_t *member_named(struct edit *e, const yaml_node_t *list, struct pr_slice name)
{
    if (list->type != YAML_SEQUENCE_NODE)
        return NULL;
    for (const yaml_node_item_t *i = list->data.sequence.items.start; i < list->data.sequence.items.top; i++) {
        const yaml_node_pair_t *p = find_key(e, yaml_document_get_node(&e->doc, *i), PR_SLICE_LIT("name"));
        const yaml_node_t *v = p == NULL ? NULL : yaml_document_get_node(&e->doc, p->value);
        if (v != NULL && v->type == YAML_SCALAR_NODE && pr_slice_eq(pr_slice(v->data.scalar.value, v->data.scalar.length), name))
            return yaml_document_get_node(&e->doc, *i);
    }
    return NULL;
}

static const yaml_node_t *last_leaf(struct edit *e, const yaml_node_t *n)
{
    for (;;)
        if (n->type == YAML_MAPPING_NODE && n->data.mapping.style == YAML_BLOCK_MAPPING_STYLE)
            n = yaml_document_get_node(&e->doc, n->data.mapping.pairs.top[-1].value);
        else if (n->type == YAML_SEQUENCE_NODE && n->data.sequence.style == YAML_BLOCK_SEQUENCE_STYLE)
            n = yaml_document_get_node(&e->doc, n->data.sequence.items.top[-1]);
        else
            return n;
}

static void extend(struct edit *e, const yaml_node_t *list, struct pr_slice member, struct pr_buf *out)
{
    struct pr_buf text = {0};
    size_t at = offset_of(e, &list->start_mark) + 1;
    bool empty = list->data.sequence.items.top == list->data.sequence.items.start;
    if (!empty)
        at = offset_of(e, &last_leaf(e, yaml_document_get_node(&e->doc, list->data.sequence.items.top[-1]))->end_mark);
    if (list->data.sequence.style == YAML_FLOW_SEQUENCE_STYLE) {
        pr_buf_printf(&text, "%s%.*s", empty ? "" : ", ", PR_SLICE_ARG(member));
    } else {
        at = next_line(e, at - 1);
        pr_buf_printf(&text, "%s%*s- %.*s\n", e->text.ptr[at - 1] == '\n' ? "" : "\n", (int)list->start_mark.column, "", PR_SLICE_ARG(member));
    }
    splice(e, at, at, pr_buf_slice(&text), out);
    pr_buf_fini(&text);
}

/* A plain member may have a weight behind a colon. */
static bool is_member(struct edit *e, const yaml_node_t *n, const char *key, struct pr_slice value)
{
    const yaml_node_t *v = key[0] == '\0' ? n : value_of(e, n, key);
    if (v == NULL || v->type != YAML_SCALAR_NODE)
        return false;
    const struct pr_slice text = pr_slice(v->data.scalar.value, v->data.scalar.length);
    return pr_slice_eq(v == n ? pr_slice_head(text, pr_slice_find(text, ':')) : text, value);
}

static size_t end_of(struct edit *e, yaml_node_item_t item) { return offset_of(e, &last_leaf(e, yaml_document_get_node(&e->doc, item))->end_mark); }

static size_t start_of(struct edit *e, yaml_node_item_t item) { return offset_of(e, &yaml_document_get_node(&e->doc, item)->start_mark); }

static bool shorten(struct edit *e, const yaml_node_t *name, const yaml_node_t *list, const char *key, struct pr_slice value, struct pr_buf *out)
{
    const yaml_node_item_t *first = list->data.sequence.items.start, *top = list->data.sequence.items.top, *i = first;
    while (i < top && !is_member(e, yaml_document_get_node(&e->doc, *i), key, value))
        i++;
    if (i == top)
        return edit_refuse(e, "does not have it in this file");
    if (top - first == 1)
        return replace(e, name, list, PR_SLICE_LIT("[]"), out);
    size_t from = i == first ? start_of(e, *i) : end_of(e, i[-1]), to = i == first ? start_of(e, i[1]) : end_of(e, *i);
    if (list->data.sequence.style == YAML_BLOCK_SEQUENCE_STYLE) {
        from = pr_slice_rfind(pr_slice_head(e->text, start_of(e, *i)), '\n') + 1;
        to = next_line(e, end_of(e, *i) - 1);
    }
    splice(e, from, to, PR_SLICE_LIT(""), out);
    return true;
}

/* removed_by: NULL to append. */
static bool change_list(struct edit *e, const char *removed_by, struct pr_slice member, struct pr_slice as_list, struct pr_buf *out)
{
    const yaml_node_t *key = NULL, *node = yaml_document_get_root_node(&e->doc);
    for (size_t i = 0; i < e->n; i++) {
        struct pr_slice name, part = pr_slice_cut(e->parts[i], '[', &name);
        const yaml_node_pair_t *p = find_key(e, node, part);
        if (p == NULL)
            return name.len == 0 && removed_by == NULL ? insert(e, i, key, node, as_list, out) : edit_refuse(e, "is not in this file");
        key = yaml_document_get_node(&e->doc, p->key);
        node = yaml_document_get_node(&e->doc, p->value);
        if (name.len > 0 && (node = member_named(e, node, pr_slice_head(name, name.len - 1))) == NULL)
            return edit_refuse(e, "is not in this file");
    }
    if (node == NULL || node->type != YAML_SEQUENCE_NODE)
        return edit_refuse(e, "is not written as a list");
    if (removed_by != NULL)
        return shorten(e, key, node, removed_by, member, out);
    extend(e, node, member, out);
    return true;
}

static int edit_list(struct pr_slice text, struct pr_slice path, const char *removed_by, struct pr_slice member, struct pr_buf *out, struct pr_buf *reterr)
{
    struct pr_buf name = {0}, as_list = {0};
    yaml_parser_t parser;
    pr_buf_add(&name, path);
    pr_buf_printf(&as_list, "[%.*s]", PR_SLICE_ARG(member));
    struct edit e = {.text = text, .item = &(struct conf_item){.path = pr_buf_cstr(&name)}, .error = reterr};
    while (path.len > 0 && e.n < DEPTH_MAX) {
        size_t close = pr_slice_find(path, '[') < pr_slice_find(path, '.') ? pr_slice_find(path, ']') : 0;
        const char *begin = path.ptr;
        e.parts[e.n++] = pr_slice(begin, close + pr_slice_cut(pr_slice_from(path, close), '.', &path).len);
    }
    (void)yaml_parser_initialize(&parser);
    yaml_parser_set_input_string(&parser, (const unsigned char *)(text.len > 0 ? text.ptr : ""), text.len);
    bool loaded = yaml_parser_load(&parser, &e.doc) != 0;
    bool ok = loaded ? change_list(&e, removed_by, member, pr_buf_slice(&as_list), out) : edit_refuse(&e, "is in a file with errors");
    if (loaded)
        yaml_document_delete(&e.doc);
    yaml_parser_delete(&parser);
    pr_buf_fini(&name);
    pr_buf_fini(&as_list);
    return ok ? 0 : PR_EINVAL;
}

int pr_config_append(struct pr_slice text, struct pr_slice path, struct pr_slice member, struct pr_buf *out, struct pr_buf *reterr)
{
    return edit_list(text, path, NULL, member, out, reterr);
}

int pr_config_remove(struct pr_slice text, struct pr_slice path, const char *key, struct pr_slice value, struct pr_buf *out,
                     struct pr_buf *reterr)
{
    return edit_list(text, path, key, value, out, reterr);
}
