/* json_schema.c - JSON Schema (draft 2020-12) of the file, for editors and pipelines.
 *
 * It checks what patterns can express; `postrider config check` finds more errors. Every value may be a ${...}
 * substitution. */
#include <string.h>

#include "common/base/json.h"
#include "common/conf/load.h"
#include "common/conf/schema/retired.h"

/* In durations, sizes and rates 0 means "none", if the range allows it. */
static bool takes_zero(const struct conf_item *item)
{
    switch (item->type) {
    case CONF_DURATION:
    case CONF_SIZE:
    case CONF_BYTE_RATE:
    case CONF_RATE:
    case CONF_QUOTA: return item->min == 0;
    case CONF_SECTION:
    case CONF_ENTRIES:
    case CONF_BOOL:
    case CONF_UINT:
    case CONF_PERCENT:
    case CONF_CIDR:
    case CONF_HOSTPORT:
    case CONF_SERVER:
    case CONF_ENDPOINT:
    case CONF_PUBLIC_KEY:
    case CONF_FQDN:
    case CONF_DOMAIN:
    case CONF_PATTERN:
    case CONF_DEST:
    case CONF_ROUTE:
    case CONF_STRING:
    case CONF_PATH:
    case CONF_REGEX:
    case CONF_SECRET:
    case CONF_ENUM:
    case CONF_CHOICE:
    case CONF_TYPE_NR: break;
    }
    return false;
}

/* The alternative forms of one value, separated by commas, for anyOf. */
static void scalar_forms(const struct conf_item *item, struct pr_buf *out)
{
    const struct conf_type_info *info = &pr_conf_types[item->type];
    pr_json_spaced(out, J_OPEN_ARRAY("anyOf"));
    if (item->type == CONF_BOOL) {
        pr_json_spaced(out, J_OBJECT(NULL, J_STR("type", "boolean")),
                       J_OBJECT(NULL, J_ARRAY("enum", J_STR(NULL, "yes"), J_STR(NULL, "no"), J_STR(NULL, "on"), J_STR(NULL, "off"))));
    } else if (item->type == CONF_UINT) {
        pr_json_spaced(out, J_OBJECT(NULL, J_STR("type", "integer"), J_UINT("minimum", item->min),
                                     J_IF(item->max != 0, J_UINT("maximum", item->max))),
                       J_IF((item->flags & CONF_F_AUTO) != 0, J_OBJECT(NULL, J_STR("const", "auto"))));
    } else if (item->choices != NULL) {
        pr_json_spaced(out, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("enum"));
        for (size_t i = 0; pr_conf_choice_at(item->choices, i).len > 0; i++)
            pr_json_spaced(out, J_SLICE(NULL, pr_conf_choice_at(item->choices, i)));
        pr_json_spaced(out, J_CLOSE_ARRAY, J_CLOSE_OBJECT);
    } else {
        pr_json_spaced(out, J_OBJECT(NULL, J_STR("type", "string"), J_IF(info->pattern != NULL, J_STR("pattern", (item->flags & CONF_F_PATTERNS) != 0 ? "^(regexp:|pcre:)?/" : info->pattern)),
                                     J_IF(item->type == CONF_STRING && item->max != 0, J_UINT("maxLength", item->max))));
    }
    pr_json_spaced(out, J_IF(takes_zero(item), J_OBJECT(NULL, J_UINT("const", 0))), J_OBJECT(NULL, J_STR("$ref", "#/$defs/substitution")),
                   J_CLOSE_ARRAY);
}

/* Writes the default as JSON. */
static void scalar_default(const struct conf_item *item, struct pr_slice text, struct pr_buf *out)
{
    bool bare = item->type == CONF_BOOL || item->type == CONF_UINT || (takes_zero(item) && pr_slice_eq_str(text, "0"));
    pr_json_spaced(out, bare ? J_RAW(NULL, text) : J_SLICE(NULL, text));
}

static void default_member(const struct conf_item *item, struct pr_buf *out)
{
    if (item->def == NULL)
        return;
    pr_json_spaced(out, J_KEY(PR_SLICE_LIT("default")));
    if (item->flags & CONF_F_LIST) {
        pr_json_spaced(out, J_OPEN_ARRAY(NULL));
        for (struct pr_slice rest = pr_slice_str(item->def); rest.len > 0;)
            scalar_default(item, pr_slice_trim(pr_slice_cut(rest, ',', &rest)), out);
        pr_json_spaced(out, J_CLOSE_ARRAY);
    } else {
        scalar_default(item, pr_slice_str(item->def), out);
    }
}

static void describe(const struct conf_item *item, struct pr_buf *out)
{
    struct pr_buf text = {0};
    pr_buf_str(&text, item->help);
    if (pr_conf_types[item->type].example != NULL && item->choices == NULL && item->type != CONF_ENTRIES)
        pr_buf_printf(&text, " (%s)", pr_conf_types[item->type].example);
    if (item->def_help != NULL)
        pr_buf_printf(&text, " Default: %s.", item->def_help);
    if (item->reload == PR_CONF_RESTART)
        pr_buf_str(&text, " Takes effect at the next start.");
    pr_json_spaced(out, J_SLICE("description", pr_buf_slice(&text)));
    pr_buf_fini(&text);
}

static void group_body(const struct conf_item *parent, struct pr_buf *out);

static void item_schema(const struct conf_item *item, struct pr_buf *out)
{
    pr_json_spaced(out, J_BREAK, J_OPEN_OBJECT(pr_conf_item_key(item)));
    describe(item, out);
    default_member(item, out);
    if (item->type == CONF_SECTION) {
        pr_json_spaced(out, J_ARRAY("type", J_STR(NULL, "object"), J_STR(NULL, "null")));
        group_body(item, out);
    } else if (item->type == CONF_ENTRIES) {
        pr_json_spaced(out, J_STR("type", "array"), J_UINT("minItems", item->min), J_UINT("maxItems", item->max), J_OPEN_OBJECT("items"),
                       J_STR("type", "object"));
        group_body(item, out);
        pr_json_spaced(out, J_CLOSE_OBJECT);
    } else if (item->flags & CONF_F_LIST) {
        pr_json_spaced(out, J_STR("type", "array"), J_OPEN_OBJECT("items"));
        scalar_forms(item, out);
        pr_json_spaced(out, J_CLOSE_OBJECT);
    } else {
        scalar_forms(item, out);
    }
    pr_json_spaced(out, J_CLOSE_OBJECT);
}

/* A file that has them still loads, so it must pass here too. */
static void retired_members(const struct conf_item *parent, struct pr_buf *out)
{
    struct pr_buf path = {0};
    size_t skip = parent == NULL ? 0 : strlen(parent->path) + 1;
    for (size_t i = 0; i < pr_conf_n_retired; i++) {
        const char *name = pr_conf_retired[i];
        if (parent != NULL && (strncmp(name, parent->path, skip - 1) != 0 || name[skip - 1] != '.'))
            continue;
        struct pr_slice member = pr_slice(name, skip + strcspn(name + skip, "."));
        if (pr_slice_eq(member, pr_buf_slice(&path))) /* the list is sorted */
            continue;
        pr_buf_clear(&path);
        pr_buf_add(&path, member);
        if (pr_conf_is_retired(pr_buf_cstr(&path)))
            pr_json_spaced(out, J_BREAK, J_OBJECT(pr_buf_cstr(&path) + skip, J_BOOL("deprecated", true)));
    }
    pr_buf_fini(&path);
}

static void group_body(const struct conf_item *parent, struct pr_buf *out)
{
    pr_json_spaced(out, J_BOOL("additionalProperties", false), J_OPEN_OBJECT("properties"));
    for (size_t i = 0; i < pr_conf_schema.n; i++)
        if (pr_conf_item_is_child(&pr_conf_schema.items[i], parent))
            item_schema(&pr_conf_schema.items[i], out);
    retired_members(parent, out);
    pr_json_spaced(out, J_CLOSE_OBJECT, J_OPEN_ARRAY("required"));
    for (size_t i = 0; i < pr_conf_schema.n; i++) {
        const struct conf_item *item = &pr_conf_schema.items[i];
        if (pr_conf_item_is_child(item, parent) && conf_item_is_required(item))
            pr_json_spaced(out, J_STR(NULL, pr_conf_item_key(item)));
    }
    pr_json_spaced(out, J_CLOSE_ARRAY);
}

void pr_conf_json_schema(struct pr_buf *out)
{
    pr_json_spaced(out, J_OPEN_OBJECT(NULL), J_STR("$schema", "https://json-schema.org/draft/2020-12/schema"), J_BREAK,
                   J_STR("title", "Postrider configuration"), J_BREAK,
                   J_OBJECT("$defs", J_OBJECT("substitution", J_STR("type", "string"), J_STR("pattern", "\\$\\{(env|file):[^}]+\\}"))),
                   J_BREAK, J_ARRAY("type", J_STR(NULL, "object"), J_STR(NULL, "null")));
    group_body(NULL, out);
    pr_json_spaced(out, J_CLOSE_OBJECT, J_END_LINE);
}
