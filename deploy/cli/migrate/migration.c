#include "deploy/cli/migrate/migration.h"

#include <errno.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/conf/parse/value.h"
#include "common/json/read.h"
#include "deploy/cli/base/yaml.h"
#include "deploy/cli/check/inspect.h"
#include "deploy/cli/client/api.h"

static const char *const results[MIGRATION_RESULT_NR] = {"carried_over", "not_needed", "not_possible"};

PR_PRINTF(2, 0) static const char *vformat(struct migration *m, const char *fmt, va_list ap)
{
    struct pr_buf b = {0};
    pr_buf_vprintf(&b, fmt, ap);
    return pr_arena_take_cstr(&m->arena, &b);
}

const char *cli_migration_format(struct migration *m, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    const char *text = vformat(m, fmt, ap);
    va_end(ap);
    return text;
}

json_t *cli_migration_string(const char *text)
{
    struct pr_buf b = {0};
    pr_buf_json(&b, pr_slice_str(text));
    json_t *string = pr_tree_read(pr_buf_slice(&b), JSON_DECODE_ANY, NULL);
    pr_buf_fini(&b);
    return string;
}

void cli_migration_init(struct migration *m, const struct cli *c, const char *product, const char *source)
{
    char here[PATH_MAX];
    *m = (struct migration){.cli = c,
                            .product = product,
                            .config = json_object(),
                            .items = json_array(),
                            .steps = json_array(),
                            .files = json_object()};
    cli_migration_set(m->config, "provider_file", json_string("none"), "only the converted limits apply");
    cli_migration_set(m->config, "connections", json_string("fixed"), NULL);
    cli_migration_set(m->config, "suppression.enabled", json_false(), "addresses that have bounced still get mail");
    m->source = pr_arena_cstr(&m->arena, pr_slice_str(source));
    m->into = cli_has(c, CLI_INTO) ? c->values[CLI_INTO] : "/etc/postrider";
    if (m->into[0] != '/' && getcwd(here, sizeof here) != NULL)
        m->into = cli_migration_format(m, "%s/%s", here, m->into);
    if (cli_has(c, CLI_DATA_DIR))
        cli_migration_set(m->config, "data_dir", cli_migration_string(c->values[CLI_DATA_DIR]), NULL);
}

void cli_migration_fini(struct migration *m)
{
    json_decref(m->config);
    json_decref(m->items);
    json_decref(m->steps);
    json_decref(m->files);
    pr_arena_fini(&m->arena);
}

/* ---- the configuration ---- */

static void append_once(json_t *list, json_t *value)
{
    size_t i = 0;
    while (i < json_array_size(list) && !json_equal(json_array_get(list, i), value))
        i++;
    if (i == json_array_size(list))
        json_array_append(list, value);
    json_decref(value);
}

/* Leaves the last key in *path. */
static json_t *parent_of(json_t *map, const char **path, bool create)
{
    for (const char *dot; (dot = strchr(*path, '.')) != NULL; *path = dot + 1) {
        size_t len = (size_t)(dot - *path);
        if (create && json_object_getn(map, *path, len) == NULL)
            json_object_setn_new(map, *path, len, json_object());
        map = json_object_getn(map, *path, len);
    }
    return map;
}

json_t *cli_migration_get(json_t *map, const char *path)
{
    map = parent_of(map, &path, false);
    return json_object_get(map, path);
}

void cli_migration_set(json_t *map, const char *path, json_t *value, const char *comment)
{
    struct pr_buf key = {0};
    map = parent_of(map, &path, true);
    json_object_set_new(map, path, value);
    pr_buf_printf(&key, "#%s", path);
    if (comment != NULL)
        json_object_set_new(map, pr_buf_cstr(&key), cli_migration_string(comment));
    pr_buf_fini(&key);
}

json_t *cli_migration_append(json_t *map, const char *path, json_t *value, const char *comment)
{
    if (cli_migration_get(map, path) == NULL)
        cli_migration_set(map, path, json_array(), json_is_object(value) ? NULL : comment);
    if (json_is_object(value) && comment != NULL)
        json_object_set_new(value, "#", cli_migration_string(comment));
    return json_array_append_new(cli_migration_get(map, path), value) == 0 ? value : NULL;
}

const char *cli_migration_file(struct migration *m, const char *name, struct pr_slice content, bool secret)
{
    char *plain = pr_arena_cstr(&m->arena, pr_slice_str(name));
    for (char *c = plain; *c != '\0'; c++)
        if (!pr_is_alnum(*c) && *c != '.' && *c != '-' && *c != '@')
            *c = '_';
    const char *path = cli_migration_format(m, "%s/%s", m->into, plain);
    for (unsigned n = 2; json_object_get(m->files, path) != NULL; n++)
        path = cli_migration_format(m, "%s/%s.%u", m->into, plain, n);
    json_t *bytes = json_stringn_nocheck(content.len == 0 ? "" : content.ptr, content.len);
    json_object_set_new_nocheck(m->files, path, json_pack("{sosb}", "content", bytes, "secret", secret));
    return path;
}

/* Our lists have no exceptions, so a network is halved until its parts are free of them. */
void cli_migration_add_network(json_t *list, struct pr_cidr net, const struct pr_cidr *exceptions, size_t n,
                               bool only_inner)
{
    struct pr_buf text = {0};
    struct pr_cidr *inner = pr_calloc(n + 1, sizeof *inner);
    size_t n_inner = 0;
    bool covered = false;
    for (size_t i = 0; i < n; i++) {
        covered |= !only_inner && exceptions[i].prefix <= net.prefix && pr_cidr_contains(&exceptions[i], &net.net);
        if (exceptions[i].prefix > net.prefix && pr_cidr_contains(&net, &exceptions[i].net))
            inner[n_inner++] = exceptions[i];
    }
    if (!covered && n_inner > 0) {
        unsigned bit = net.prefix++;
        cli_migration_add_network(list, net, inner, n_inner, false);
        net.net.s6_addr[bit / 8] |= (uint8_t)(0x80U >> (bit % 8));
        cli_migration_add_network(list, net, inner, n_inner, false);
    } else if (!covered) {
        pr_conf_cidr_text(&net, &text);
        append_once(list, json_string(pr_buf_cstr(&text)));
    }
    pr_buf_fini(&text);
    pr_free(inner);
}

/* Tables come before routes, so one in front of them catches all mail. */
static void hold_mail(struct migration *m)
{
    cli_migration_append(m->config, "tables",
                         json_pack("{sssss[s]}", "name", "not-converted", "type", "pcre", "entries",
                                   "/^/ retry:4.3.5 The configuration is not complete"),
                         MIGRATION_MARK);
    cli_migration_append(m->config, "routing.recipient_tables", NULL, NULL);
    json_array_insert_new(cli_migration_get(m->config, "routing.recipient_tables"), 0, json_string("not-converted"));
    cli_migration_step(m, "The table not-converted in routing.recipient_tables keeps all mail waiting. When you have "
                          "settled what is not possible, remove it and run `postrider msg requeue --all`.");
}

/* ---- the report ---- */

void cli_migration_report(struct migration *m, enum migration_result result, const char *where, const char *name,
                          const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    json_array_append_new(m->items, json_pack("{sososssosb}", "name", cli_migration_string(name), "where",
                                              cli_migration_string(where), "result", results[result], "text",
                                              cli_migration_string(vformat(m, fmt, ap)), "changes_mail",
                                              result == MIGRATION_NOT_POSSIBLE && cli_migration_changes_mail(name)));
    va_end(ap);
    m->counts[result]++;
}

void cli_migration_step(struct migration *m, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    append_once(m->steps, cli_migration_string(vformat(m, fmt, ap)));
    va_end(ap);
}

static const char *field(const json_t *item, const char *key) { return json_string_value(json_object_get(item, key)); }

struct closing {
    const struct migration *m;
    const char *file;
    struct pr_buf yaml;
};

static void report_json(const struct closing *k, const struct pr_conf_errors *e, struct pr_buf *out)
{
    struct pr_buf check = {0};
    json_t *all = json_pack("{so}", "source", cli_migration_string(k->m->source));
    for (unsigned r = 0; r < MIGRATION_RESULT_NR; r++)
        json_object_set_new(all, results[r], json_integer(k->m->counts[r]));
    json_object_set(all, "items", k->m->items);
    json_object_set(all, "steps", k->m->steps);
    if (e == NULL) {
        json_object_set_new(all, "configuration", json_stringn(k->yaml.ptr, k->yaml.len));
    } else {
        pr_json(&check, J_OPEN_OBJECT(NULL), J_UINT("errors", e->n_errors), J_UINT("warnings", e->n_warnings),
                J_OPEN_ARRAY("messages"));
        for (size_t i = 0; i < e->n; i++)
            pr_conf_message_json(&e->items[i], &check);
        pr_json(&check, J_CLOSE_ARRAY, J_CLOSE_OBJECT);
        json_object_set_new(all, "file", cli_migration_string(k->file));
        json_object_set_new(all, "check", pr_tree_read(pr_buf_slice(&check), 0, NULL));
    }
    cli_api_dump(all, k->m->cli->output == CLI_JSONL, out);
    json_decref(all);
    pr_buf_fini(&check);
}

/* e is NULL in a dry run. */
static int print_outcome(const struct pr_conf_errors *e, const char *user, void *data)
{
    const struct closing *k = data;
    struct pr_buf out = {0};
    if (k->m->cli->output == CLI_JSON || k->m->cli->output == CLI_JSONL) {
        report_json(k, e, &out);
    } else if (e == NULL) {
        pr_buf_printf(&out, "%.*s\n", PR_SLICE_ARG(k->yaml));
        cli_migration_report_text(k->m, &out);
    } else {
        cli_migration_report_text(k->m, &out);
        pr_conf_errors_render(e, &out);
        pr_buf_printf(
            &out,
            "Wrote %s: %zu error%s, %zu warning%s%s%s. `postrider config check` also connects to your databases.\n",
            k->file, e->n_errors, e->n_errors == 1 ? "" : "s", e->n_warnings, e->n_warnings == 1 ? "" : "s",
            user == NULL ? "" : " for user ", user == NULL ? "" : user);
    }
    if (cli_print(&out) != CLI_OK || (e != NULL && e->n_errors > 0))
        return CLI_FAILED;
    return k->m->counts[MIGRATION_NOT_POSSIBLE] > 0 ? CLI_PARTIAL : CLI_OK;
}

static int write_files(const struct migration *m)
{
    struct cli_node_user daemons, self = {0};
    const char *path;
    json_t *file;
    json_object_foreach (m->files, path, file) {
        if (access(path, F_OK) == 0)
            return cli_fail(CLI_REFUSED,
                            "%s exists, so nothing was written: move it away, or choose another directory with --into",
                            path);
    }
    if (mkdir(m->into, 0755) != 0 && errno != EEXIST)
        return cli_fail(CLI_FAILED, "cannot create %s: %s; choose another directory with --into", m->into,
                        strerrordesc_np(errno));
    int code = cli_daemons_user(m->cli, NULL, &daemons);
    json_object_foreach (m->files, path, file) {
        struct pr_slice content =
            pr_slice(field(file, "content"), json_string_length(json_object_get(file, "content")));
        bool secret = json_is_true(json_object_get(file, "secret"));
        if (code == CLI_OK)
            code = cli_node_create_file(path, content, secret ? 0600 : 0644, secret ? &daemons : &self);
    }
    cli_node_user_fini(&daemons);
    return code;
}

int cli_migration_finish(struct migration *m)
{
    struct closing k = {.m = m};
    struct pr_buf report = {0};
    bool dry = cli_has(m->cli, CLI_DRY_RUN);
    if (m->holds_mail)
        hold_mail(m);
    pr_buf_printf(&k.yaml,
                  "# Converted from %s by `postrider migrate`. Comments name the original settings; see also "
                  "migration-report.txt.\n",
                  m->product);
    cli_yaml_config(m->config, &k.yaml);
    cli_migration_report_text(m, &report);
    k.file = cli_migration_file(m, "postrider.yaml", pr_buf_slice(&k.yaml), false);
    (void)cli_migration_file(m, "migration-report.txt", pr_buf_slice(&report), false);
    int code = dry ? print_outcome(NULL, NULL, &k) : write_files(m);
    if (code == CLI_OK && !dry)
        code = cli_inspect(
            m->cli, &(struct cli_inspection){.file = k.file, .offline = true, .tell = print_outcome, .data = &k});
    pr_buf_fini(&k.yaml);
    pr_buf_fini(&report);
    return code;
}
