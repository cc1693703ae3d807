/* reference.c - writes the reference page of the configuration from the schema table. */
#include "common/conf/load.h"
#include "common/conf/schema/postfix_names.h"
#include "common/conf/schema/schema.h"
#include "common/conf/parse/value.h"

static bool has_range(const struct conf_item *item)
{
    return item->max != 0 && (item->type == CONF_UINT || item->type == CONF_DURATION || item->type == CONF_SIZE ||
                              item->type == CONF_BYTE_RATE || item->type == CONF_PERCENT);
}

/* Escapes | in a table cell, which would end it. */
static void cell(struct pr_buf *out, const char *text)
{
    for (; *text != '\0'; text++) {
        if (*text == '|')
            pr_buf_char(out, '\\');
        if (*text == '<')
            pr_buf_str(out, "&lt;");
        else
            pr_buf_char(out, *text);
    }
}

/* Leaves out a closing "(Postfix: NAME)" that the page of Postfix's parameters has too. */
static void help_cell(const struct conf_item *item, struct pr_buf *out)
{
    static const char mark[] = " (Postfix: ";
    const char *from = strstr(item->help, mark), *to = from == NULL ? NULL : strstr(from, ").");
    struct pr_slice name = to == NULL ? pr_slice("", 0) : pr_slice_from(pr_slice(from, (size_t)(to - from)), sizeof mark - 1);
    const struct conf_postfix_name *p = to == NULL ? NULL : pr_conf_postfix_name_find(name);
    bool listed = p != NULL && p->ours != NULL && pr_slice_eq_str(name, p->name) && strcmp(p->ours, item->path) == 0;
    struct pr_buf rest = {0};
    if (listed)
        pr_buf_printf(&rest, "%.*s%s", (int)(from - item->help), item->help, to + 1);
    cell(out, listed ? pr_buf_cstr(&rest) : item->help);
    pr_buf_fini(&rest);
}

static void type_cell(const struct conf_item *item, struct pr_buf *out)
{
    if (item->flags & CONF_F_LIST)
        pr_buf_str(out, "list of ");
    if (item->choices != NULL) {
        for (size_t i = 0; pr_conf_choice_at(item->choices, i).len > 0; i++)
            pr_buf_printf(out, "%s`%.*s`", i == 0 ? "" : ", ", PR_SLICE_ARG(pr_conf_choice_at(item->choices, i)));
    } else {
        pr_buf_str(out, pr_conf_types[item->type].name);
    }
    if (has_range(item)) {
        pr_buf_str(out, ", ");
        pr_conf_bound_text(item, item->min, out);
        pr_buf_str(out, " to ");
        pr_conf_bound_text(item, item->max, out);
    }
    if (item->flags & CONF_F_AUTO)
        pr_buf_str(out, ", or `auto`");
}

static void default_cell(const struct conf_item *item, struct pr_buf *out)
{
    if (item->def_help != NULL) {
        cell(out, strcmp(item->def_help, "none") == 0 ? "" : item->def_help);
    } else if (conf_item_is_required(item)) {
        pr_buf_str(out, "required");
    } else if (item->def != NULL && item->def[0] != '\0') {
        pr_buf_char(out, '`');
        cell(out, item->def);
        pr_buf_char(out, '`');
    }
}

static void rows(const struct conf_item *parent, struct pr_buf *out)
{
    for (size_t i = 0; i < pr_conf_schema.n; i++) {
        const struct conf_item *item = &pr_conf_schema.items[i];
        if (!pr_conf_item_is_child(item, parent) || item->type == CONF_SECTION || item->type == CONF_ENTRIES)
            continue;
        pr_buf_printf(out, "| `%s` | ", pr_conf_item_key(item));
        type_cell(item, out);
        pr_buf_str(out, " | ");
        default_cell(item, out);
        pr_buf_str(out, " | ");
        help_cell(item, out);
        pr_buf_str(out, item->reload == PR_CONF_RESTART ? " *Restart.* |\n" : " |\n");
    }
}

/* Rows that repeat the whole table of `earlier` are left out. Returns whether there were such. */
static bool table(const struct conf_item *parent, const struct conf_item *earlier, struct pr_buf *out)
{
    struct pr_buf own = {0}, known = {0};
    rows(parent, &own);
    if (earlier != NULL)
        rows(earlier, &known);
    bool repeats = earlier != NULL && known.len > 0 && pr_slice_find_slice(pr_buf_slice(&own), pr_buf_slice(&known)) == 0;
    size_t skip = repeats ? known.len : 0;
    if (repeats)
        pr_buf_printf(out, "It has the keys of `%s`%s\n", earlier->path, own.len > skip ? ", and also:" : ".");
    if (own.len > skip)
        pr_buf_printf(out, "\n| key | type | default | meaning |\n|---|---|---|---|\n%s", pr_buf_cstr(&own) + skip);
    pr_buf_fini(&own);
    pr_buf_fini(&known);
    return repeats;
}

/* If each key of a section defaults to the same key of another, names the keys and returns true. */
static bool overrides(const struct conf_item *parent, struct pr_buf *out)
{
    size_t start = out->len;
    struct pr_slice other = {0};
    for (size_t i = 0; i < pr_conf_schema.n; i++) {
        const struct conf_item *item = &pr_conf_schema.items[i];
        if (!pr_conf_item_is_child(item, parent))
            continue;
        const char *dot = item->def_help == NULL ? NULL : strrchr(item->def_help, '.');
        if (dot == NULL || strcmp(dot + 1, pr_conf_item_key(item)) != 0 || item->reload == PR_CONF_RESTART) {
            out->len = start;
            return false;
        }
        pr_buf_printf(out, "%s`%s`", other.len == 0 ? "The keys " : ", ", dot + 1);
        other = pr_slice_head(pr_slice_str(item->def_help), (size_t)(dot - item->def_help));
    }
    if (other.len > 0)
        pr_buf_printf(out, " each override the same key of `%.*s`.\n", PR_SLICE_ARG(other));
    return other.len > 0;
}

static void group(const struct conf_item *parent, struct pr_buf *out)
{
    const struct conf_item *earlier = NULL;
    for (size_t i = 0; i < pr_conf_schema.n; i++) {
        const struct conf_item *item = &pr_conf_schema.items[i];
        if (!pr_conf_item_is_child(item, parent) || (item->type != CONF_SECTION && item->type != CONF_ENTRIES))
            continue;
        pr_buf_printf(out, "\n## %s\n\n", item->path);
        help_cell(item, out);
        pr_buf_char(out, '\n');
        if (!overrides(item, out) && !table(item, earlier, out))
            earlier = item;
        group(item, out);
    }
}

void pr_conf_reference(struct pr_buf *out)
{
    pr_buf_str(out, "# Configuration reference\n\n"
                    "One YAML file, read by all daemons. Made by `postrider config reference`; do not edit.\n"
                    "Changes take effect on reload (SIGHUP), those marked *Restart* at the next start. An empty default means none.\n"
                    "[Postfix parameters](reference/postfix-parameters.md) gives the corresponding names in main.cf.\n\n"
                    "| value | write |\n|---|---|\n");
    for (unsigned t = 0; t < CONF_TYPE_NR; t++) {
        if (pr_conf_types[t].example == NULL || t == CONF_CHOICE || t == CONF_ENTRIES)
            continue;
        pr_buf_printf(out, "| %s | ", pr_conf_types[t].name);
        cell(out, pr_conf_types[t].example);
        pr_buf_str(out, " |\n");
    }
    pr_buf_str(out, "\nEvery value may contain `${env:NAME}`, `${env:NAME:-default}`, `${env:NAME:+text}` (the text if the "
                    "variable is set, else nothing) and `${file:PATH}`; `$${` is a literal "
                    "`${`.\n\n"
                    "`postrider config check` and `config apply` reject an invalid value, or one whose file or variable is unreadable. "
                    "Daemons still start if they can safely do without it, and log `value_invalid` or `value_unreadable` with the "
                    "effect: the machine's name is used instead of `hostname`, nobody has access with that token, that listener is "
                    "closed, that source is not used.\n\nNo daemon starts without a valid `data_dir`, `bus` and `cluster` (with its "
                    "keys), or with a misspelt key at the top level. The ingress also needs our domains, restrictions and rates; the "
                    "deliverer needs routes, TLS policies and signatures; the scheduler needs routes and limits. A reload with an "
                    "invalid value changes nothing, and no reload discards a value in use.\n");
    table(NULL, NULL, out);
    group(NULL, out);
}
