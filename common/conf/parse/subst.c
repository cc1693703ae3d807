/* subst.c - ${env:...} and ${file:...} in values. */
#include <errno.h>
#include <stdlib.h>

#include "common/base/scan.h"
#include "common/sys/file.h"
#include "common/conf/parse/yaml_tree.h"

struct subst {
    const char *dir;
    struct pr_arena *arena;
    struct pr_conf_report *report;
};

const char *pr_conf_path_in(const char *dir, struct pr_slice path, struct pr_arena *arena)
{
    struct pr_buf name = {0};
    if (dir != NULL && path.len > 0 && path.ptr[0] != '/')
        pr_buf_printf(&name, "%s/", dir);
    pr_buf_add(&name, path);
    return pr_arena_take_cstr(arena, &name);
}

/* Also drops empty lines at the end. Blanks behind the value itself may belong to it. */
static void drop_last_breaks(struct pr_buf *text)
{
    for (;;) {
        size_t n = text->len;
        while (n > 0 && (text->ptr[n - 1] == ' ' || text->ptr[n - 1] == '\t'))
            n--;
        if (n == 0 || (text->ptr[n - 1] != '\n' && text->ptr[n - 1] != '\r'))
            return;
        text->len = n - 1;
    }
}

int pr_conf_read_value_file(const char *dir, struct pr_slice path, struct pr_buf *out)
{
    struct pr_buf name = {0}, text = {0};
    struct pr_text_fault fault;
    if (dir != NULL && path.len > 0 && path.ptr[0] != '/')
        pr_buf_printf(&name, "%s/", dir);
    pr_buf_add(&name, path);
    int err = pr_file_read_text(pr_buf_cstr(&name), CONF_VALUE_FILE_MAX, &text, &fault);
    pr_buf_fini(&name);
    drop_last_breaks(&text);
    bool good = err == 0 && pr_slice_find(pr_buf_slice(&text), '\0') == SIZE_MAX;
    if (good)
        pr_buf_add(out, pr_buf_slice(&text));
    pr_buf_wipe(&text);
    if (good)
        return PR_OK;
    return err == 0 || err == EILSEQ           ? PR_EPARSE
           : err == ENOENT || err == ENOTDIR   ? PR_ENOTFOUND
           : err == EACCES                     ? PR_EDENIED
           : err == EFBIG                      ? PR_ETOOBIG
                                               : PR_EIO;
}

static bool env_name_valid(struct pr_slice name)
{
    return pr_all_alnum(name, "_") && name.len > 0 && !pr_is_digit(name.ptr[0]);
}

/* Returns false, like the callers. */
static bool lose(const struct subst *s, struct conf_node *n, const char *hint, const char *fmt, ...) PR_PRINTF(4, 5);
static bool lose(const struct subst *s, struct conf_node *n, const char *hint, const char *fmt, ...)
{
    struct pr_buf b = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&b, fmt, ap);
    va_end(ap);
    n->lost = pr_arena_cstr(s->arena, pr_buf_slice(&b));
    n->hint = hint;
    pr_buf_fini(&b);
    return false;
}

static bool subst_env(struct subst *s, struct conf_node *n, struct pr_slice body, struct pr_buf *out)
{
    size_t fallback = pr_slice_find_slice(body, PR_SLICE_LIT(":-"));
    size_t at = PR_MIN(fallback, pr_slice_find_slice(body, PR_SLICE_LIT(":+")));
    struct pr_slice name = at == SIZE_MAX ? body : pr_slice_head(body, at);
    if (!env_name_valid(name)) {
        conf_error(s->report, n->mark, "${env:NAME} or ${env:NAME:-default}", "\"%.*s\" is not a valid variable name",
                   PR_SLICE_ARG(name));
        return false;
    }
    n->from = pr_arena_cstr(s->arena, name);
    n->by_variable = true;
    const char *value = getenv(n->from);
    bool is_set = value != NULL && *value != '\0';
    if (at != fallback) { /* :+ */
        if (is_set)
            pr_buf_add(out, pr_slice_from(body, at + 2));
        return true;
    }
    if (at != SIZE_MAX && !is_set) {
        pr_buf_add(out, pr_slice_from(body, at + 2));
        return true;
    }
    if (value == NULL)
        return lose(s, n, "set it, or give a default: ${env:NAME:-default}", "the environment variable %s is not set", n->from);
    if (strlen(value) > CONF_VALUE_FILE_MAX || !pr_utf8_valid(pr_slice_str(value)))
        return lose(s, n, NULL, "the environment variable %s is too long or not UTF-8", n->from);
    pr_buf_str(out, value);
    return true;
}

static bool subst_file(struct subst *s, struct conf_node *n, struct pr_slice path, struct pr_buf *out)
{
    size_t start = out->len;
    n->from = pr_conf_path_in(s->dir, path, s->arena);
    struct conf_source *file = pr_arena_zalloc(s->arena, sizeof *file);
    *file = (struct conf_source){.path = n->from, .next = n->files};
    n->files = file;
    pr_conf_report_file(s->report, s->dir, path);
    int rc = pr_conf_read_value_file(s->dir, path, out);
    if (rc == PR_OK && !pr_utf8_valid(pr_slice(out->ptr + start, out->len - start)))
        rc = PR_EPARSE;
    if (rc == PR_OK)
        return true;
    return lose(s, n, CONF_VALUE_FILE_HINT, "cannot read \"%.*s\": %s", PR_SLICE_ARG(path), pr_strerror(rc));
}

/* Replaces one ${...}; rest begins after the "${". False: an error was reported. */
static bool subst_one(struct subst *s, struct conf_node *n, struct pr_slice *rest, struct pr_buf *out)
{
    size_t end = pr_slice_find(*rest, '}');
    if (end == SIZE_MAX) {
        conf_error(s->report, n->mark, "close it with }, or write $${ for a literal ${", "\"${\" is not closed");
        return false;
    }
    struct pr_slice body = pr_slice_head(*rest, end);
    *rest = pr_slice_from(*rest, end + 1);
    if (pr_slice_starts(body, PR_SLICE_LIT("env:")))
        return subst_env(s, n, pr_slice_from(body, 4), out);
    if (pr_slice_starts(body, PR_SLICE_LIT("file:")))
        return subst_file(s, n, pr_slice_from(body, 5), out);
    struct pr_buf hint = {0};
    if (env_name_valid(body))
        pr_buf_printf(&hint, "${env:%.*s} of the environment; $${ for a literal ${", PR_SLICE_ARG(body));
    else
        pr_buf_str(&hint, "${env:NAME}, ${env:NAME:-default}, ${file:PATH}; $${ for a literal ${");
    conf_error(s->report, n->mark, pr_buf_cstr(&hint), "\"${%.*s}\" is not known", PR_SLICE_ARG(body));
    pr_buf_fini(&hint);
    return false;
}

static void subst_scalar(struct subst *s, struct conf_node *n)
{
    if (pr_slice_find_slice(n->text, PR_SLICE_LIT("${")) == SIZE_MAX)
        return;
    struct pr_buf out = {0};
    struct pr_slice rest = n->text;
    n->written = pr_arena_cstr(s->arena, n->text);
    for (size_t at; (at = pr_slice_find_slice(rest, PR_SLICE_LIT("${"))) != SIZE_MAX;) {
        if (at > 0 && rest.ptr[at - 1] == '$') {
            pr_buf_add(&out, pr_slice_head(rest, at - 1));
            pr_buf_str(&out, "${");
            rest = pr_slice_from(rest, at + 2);
            continue;
        }
        pr_buf_add(&out, pr_slice_head(rest, at));
        rest = pr_slice_from(rest, at + 2);
        bool good = subst_one(s, n, &rest, &out);
        if (good && out.len > CONF_VALUE_FILE_MAX)
            good = lose(s, n, NULL, "the value is longer than %d KiB", CONF_VALUE_FILE_MAX >> 10);
        /* After an error the value stays empty but counts as given, so that there is only one message. */
        if (!good) {
            n->failed = true;
            break;
        }
        n->substituted = true;
    }
    pr_buf_add(&out, rest);
    n->text = pr_slice(pr_arena_cstr(s->arena, pr_buf_slice(&out)), out.len);
    pr_buf_fini(&out);
}

static void subst_tree(struct subst *s, struct conf_node *n)
{
    if (n->kind == CONF_NODE_SCALAR)
        subst_scalar(s, n);
    for (struct conf_node *child = n->first; child != NULL; child = child->next)
        subst_tree(s, child);
}

void pr_conf_node_substitute(struct conf_node *root, const char *dir, struct pr_arena *arena,
                             struct pr_conf_report *report)
{
    subst_tree(&(struct subst){dir, arena, report}, root);
}
