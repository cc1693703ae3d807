#include "deploy/cli/base/yaml.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "deploy/cli/base/child.h"

static void text(struct pr_slice s, struct pr_buf *out)
{
    /* A JSON string is a YAML string too. */
    if (pr_conf_plain_is_safe(s))
        pr_buf_add(out, s);
    else
        pr_buf_json(out, s);
}

static bool is_empty(const json_t *v)
{
    return json_is_object(v) ? json_object_size(v) == 0 : json_is_array(v) && json_array_size(v) == 0;
}

static void scalar(const json_t *v, struct pr_buf *out)
{
    if (json_is_string(v)) {
        text(pr_slice(json_string_value(v), json_string_length(v)), out);
        return;
    }
    char *s = json_dumps(v, JSON_ENCODE_ANY | JSON_COMPACT);
    pr_buf_str(out, s == NULL ? "null" : s);
    pr_free(s);
}

static void block(const json_t *v, unsigned depth, bool first_in_place, struct pr_buf *out);

/* Writes a value after "key:" or "-". */
static void value(const json_t *v, unsigned depth, bool in_list, struct pr_buf *out)
{
    bool nested = (json_is_object(v) || json_is_array(v)) && !is_empty(v);
    if (!nested) {
        pr_buf_char(out, ' ');
        scalar(v, out);
        pr_buf_char(out, '\n');
    } else if (in_list) {
        pr_buf_char(out, ' ');
        block(v, depth + 1, true, out);
    } else {
        pr_buf_char(out, '\n');
        block(v, depth + 1, false, out);
    }
}

static void indent(unsigned depth, struct pr_buf *out)
{
    for (unsigned i = 0; i < depth; i++)
        pr_buf_str(out, "  ");
}

/* first_in_place: the first line continues the present one, after a "- ". */
static void block(const json_t *v, unsigned depth, bool first_in_place, struct pr_buf *out)
{
    const char *key;
    json_t *member;
    size_t i;
    json_object_foreach((json_t *)(uintptr_t)v, key, member) {
        if (!first_in_place)
            indent(depth, out);
        first_in_place = false;
        text(pr_slice_str(key), out);
        pr_buf_char(out, ':');
        value(member, depth, false, out);
    }
    json_array_foreach(v, i, member) {
        if (!first_in_place)
            indent(depth, out);
        first_in_place = false;
        pr_buf_char(out, '-');
        value(member, depth, true, out);
    }
}

void cli_yaml(const json_t *v, struct pr_buf *out)
{
    if ((json_is_object(v) || json_is_array(v)) && !is_empty(v)) {
        block(v, 0, false, out);
    } else {
        scalar(v, out);
        pr_buf_char(out, '\n');
    }
}

/* ---- configuration files ---- */

enum { FLOW_MAX = 110 /* octets of a list or entry on one line */ };

/* Writes a value on one line. False: that leaves out comments. */
static bool flow(json_t *v, struct pr_buf *out)
{
    const char *key, *comma = "";
    json_t *member;
    size_t i;
    bool whole = true;
    if (!json_is_object(v) && !json_is_array(v)) {
        struct pr_buf b = {0};
        scalar(v, &b);
        for (const char *c = pr_buf_cstr(&b); *c != '\0'; c++)
            pr_buf_printf(out, "%s%c", c[0] == '$' && c[1] == '{' ? "$" : "", *c);
        pr_buf_fini(&b);
        return true;
    }
    pr_buf_char(out, json_is_object(v) ? '{' : '[');
    json_object_foreach(v, key, member) {
        if (key[0] == '#') {
            whole = whole && key[1] == '\0';
            continue;
        }
        pr_buf_str(out, comma);
        text(pr_slice_str(key), out);
        pr_buf_str(out, ": ");
        whole = flow(member, out) && whole;
        comma = ", ";
    }
    json_array_foreach(v, i, member) {
        pr_buf_str(out, i == 0 ? "" : ", ");
        whole = flow(member, out) && !json_is_object(member) && whole;
    }
    pr_buf_char(out, json_is_object(v) ? '}' : ']');
    return whole;
}

static void end_line(const json_t *comment, struct pr_buf *out)
{
    pr_buf_str(out, comment == NULL ? "" : "  # ");
    for (const char *c = json_string_value(comment); c != NULL && *c != '\0'; c++)
        pr_buf_char(out, pr_is_ctl(*c) || (*c & 0x80) != 0 ? '?' : *c); /* YAML has line breaks beyond ASCII */
    pr_buf_char(out, '\n');
}

static void config_block(json_t *v, unsigned depth, bool first_in_place, struct pr_buf *out);

static void config_value(json_t *v, const json_t *comment, unsigned depth, bool in_list, struct pr_buf *out)
{
    size_t start = out->len;
    bool nested = (json_is_object(v) || json_is_array(v)) && !is_empty(v), in_place = in_list && comment == NULL;
    pr_buf_char(out, ' ');
    bool fits = flow(v, out) && out->len - start <= FLOW_MAX && (in_list || json_is_array(v));
    if (fits || !nested) {
        end_line(comment, out);
        return;
    }
    out->len = start + in_place;
    if (!in_place)
        end_line(comment, out);
    config_block(v, depth + 1, in_place, out);
}

static void config_block(json_t *v, unsigned depth, bool first_in_place, struct pr_buf *out)
{
    struct pr_buf comment = {0};
    const char *key;
    json_t *member;
    size_t i;
    json_object_foreach(v, key, member) {
        if (key[0] == '#')
            continue;
        pr_buf_str(out, depth == 0 ? "\n" : "");
        indent(first_in_place ? 0 : depth, out);
        first_in_place = false;
        text(pr_slice_str(key), out);
        pr_buf_char(out, ':');
        pr_buf_clear(&comment);
        pr_buf_printf(&comment, "#%s", key);
        config_value(member, json_object_get(v, pr_buf_cstr(&comment)), depth, false, out);
    }
    json_array_foreach(v, i, member) {
        indent(first_in_place && i == 0 ? 0 : depth, out);
        pr_buf_char(out, '-');
        config_value(member, json_object_get(member, "#"), depth, true, out);
    }
    pr_buf_fini(&comment);
}

void cli_yaml_config(json_t *map, struct pr_buf *out) { config_block(map, 0, false, out); }

/* ---- -o yaml ---- */

/* Skips white space between two values; returns the next character, or EOF. */
static int next_character(FILE *in)
{
    int c = getc(in);
    while (c == ' ' || c == '\n' || c == '\t' || c == '\r')
        c = getc(in);
    if (c != EOF)
        (void)ungetc(c, in);
    return c;
}

static int convert(FILE *in)
{
    struct pr_buf out = {0};
    int code = CLI_OK;
    bool several = false;
    for (int c; code == CLI_OK && (c = next_character(in)) != EOF; several = true) {
        json_t *v = c == '{' || c == '[' ? json_loadf(in, JSON_DISABLE_EOF_CHECK, NULL) : NULL;
        if (v != NULL) {
            pr_buf_str(&out, several ? "---\n" : "");
            cli_yaml(v, &out);
        } else {
            for (c = getc(in); c != EOF; c = getc(in))
                pr_buf_char(&out, (char)c);
        }
        json_decref(v);
        code = cli_print(&out);
    }
    return code;
}

int cli_run_yaml(struct cli *c)
{
    struct cli_child child;
    int code = cli_child_start(c, c->command->run, false, &child);
    if (code != CLI_OK)
        return code;
    code = convert(child.out);
    int end = cli_child_end(&child);
    return code == CLI_OK ? end : code;
}
