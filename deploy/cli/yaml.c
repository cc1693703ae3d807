#include "deploy/cli/yaml.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "deploy/cli/child.h"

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
