/* cmd_config_change.c - config diff (what a reload would change), set (changes the file), and apply (reloads the
 * daemons). */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/conf/files.h"
#include "common/conf/delivery/site.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/check/check_files.h"
#include "deploy/cli/check/inspect.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/output.h"
#include "deploy/cli/commands/config_changes.h"
#include "deploy/cli/customers/conflicts.h"

enum { FILE_MAX = 4 << 20 };

/* entries: check those of tables too. Where secrets are marks, their entries cannot be right. */
static int parse(const char *path, const struct pr_conf_draft *draft, bool entries, struct pr_config **ret)
{
    struct pr_conf_errors *errors = NULL;
    int rc = pr_config_load_draft(path, draft, ret, &errors);
    if (rc == PR_OK && entries)
        cli_check_files(*ret, CLI_CHECK_INLINE, errors);
    if (rc != PR_OK || errors->n_errors > 0)
        cli_print_errors(errors);
    if (rc == PR_OK && errors->n_errors > 0) {
        pr_config_unref(*ret);
        *ret = NULL;
        rc = PR_EPARSE;
    }
    pr_conf_errors_free(errors);
    return rc == PR_OK ? CLI_OK : CLI_FAILED;
}

/* Reads the text that is to replace `file`. If that is a directory, `part` gets the name of the file in it. */
static int read_successor(const char *file, const char *from, struct pr_buf *part, struct pr_buf *text)
{
    int err = cli_read_file(from, FILE_MAX, text, NULL);
    if (err != 0)
        return cli_fail(CLI_FAILED, "cannot read %s: %s", from, strerrordesc_np(err));
    (void)pr_buf_cstr(text);
    if (pr_config_file_in(file, from, part) == PR_EINVAL)
        return cli_fail(CLI_USAGE, "%s would not be read: the name must end with .yaml, and not begin with . # or ~", pr_buf_cstr(part));
    return CLI_OK;
}

/* ---- printing changes ---- */

static json_t *text_or_null(const char *s)
{
    return s == NULL ? json_null() : json_string(s);
}

static json_t *changes_json(const struct pr_conf_diff *d)
{
    json_t *list = json_array();
    for (size_t i = 0; i < d->n; i++)
        (void)json_array_append_new(list, json_pack("{s:s, s:o, s:o, s:s}", "path", d->items[i].path, "old",
                                                    text_or_null(d->items[i].old_value), "new",
                                                    text_or_null(d->items[i].new_value), "effect",
                                                    d->items[i].reload == PR_CONF_RESTART ? "restart" : "reload"));
    return list;
}

/* A list may have thousands of members; JSON has them all. */
static void value_cell(const json_t *value, struct pr_buf *out)
{
    enum { SHOWN_MAX = 200 };
    struct pr_slice text = pr_slice_str(json_is_null(value) ? "-" : json_string_value(value));
    size_t cut = text.len <= SHOWN_MAX ? SIZE_MAX : pr_slice_rfind(pr_slice_head(text, SHOWN_MAX), ' ');
    pr_buf_printf(out, "%.*s%s", PR_SLICE_ARG(pr_slice_head(text, cut)), cut == SIZE_MAX ? "" : " ...");
}

static void effect_cell(const json_t *change, struct pr_buf *out)
{
    pr_buf_str(out, strcmp(cli_api_str(change, "effect"), "restart") == 0 ? "after a restart" : "with a reload");
}

static const struct cli_column columns[] = {
    {"SETTING", "path", cli_as_text},
    {"OLD", "old", value_cell},
    {"NEW", "new", value_cell},
    {"TAKES EFFECT", NULL, effect_cell},
    {0},
};

static void print_changes(const struct cli *c, const json_t *list, struct pr_buf *out)
{
    if (c->output != CLI_TABLE)
        cli_dump_rows(c, list, "path", out);
    else if (json_array_size(list) > 0)
        cli_columns_print(c, columns, list, out);
}

/* ---- diff ---- */

/* Replaces the secrets by marks, as the scheduler does in its own output, so that the two can be compared. */
static int without_secrets(const struct pr_config *c, const char *name, struct pr_config **ret)
{
    struct pr_buf yaml = {0};
    name = name == NULL ? "(defaults)" : name;
    pr_config_show(c, PR_CONF_SHOW_MARKS, &yaml);
    int code = parse(name, &(struct pr_conf_draft){name, pr_buf_slice(&yaml)}, false, ret);
    pr_buf_fini(&yaml);
    return code;
}

static size_t index_of(const json_t *changes, const char *path)
{
    size_t i;
    json_t *x;
    json_array_foreach(changes, i, x) if (strcmp(cli_api_str(x, "path"), path) == 0) return i;
    return SIZE_MAX;
}

/* Adds the changes that wait for a restart since the last reload. The old value is still in use, so a file that has it
 * again changes nothing. */
static void add_waiting(json_t *changes, const json_t *running)
{
    size_t i;
    json_t *x;
    json_array_foreach(json_object_get(running, "restart"), i, x) {
        size_t known = index_of(changes, cli_api_str(x, "path"));
        json_t *change = json_array_get(changes, known);
        if (change == NULL) {
            (void)json_object_set_new(x, "effect", json_string("restart"));
            (void)json_array_append(changes, x);
        } else if (json_equal(json_object_get(x, "old"), json_object_get(change, "new"))) {
            (void)json_array_remove(changes, known);
        } else {
            (void)json_object_set(change, "old", json_object_get(x, "old"));
        }
    }
}

/* What the daemons would read after `config apply`. If they read a directory, a FILE is one of its files. */
static int load_next(const struct cli *c, const char *file, struct pr_config **ret, struct pr_conf_errors **reterr)
{
    struct pr_buf scratch = {0}, part = {0}, text = {0};
    const char *dir = cli_config_path(c, true, &scratch);
    bool is_part = c->n_args > 0 && pr_config_file_in(dir, file, &part) == 0 && cli_read_file(file, FILE_MAX, &text, NULL) == 0;
    int rc = is_part ? pr_config_load_draft(dir, &(struct pr_conf_draft){pr_buf_cstr(&part), pr_buf_slice(&text)}, ret, reterr)
                     : pr_config_load(file, ret, reterr);
    pr_buf_fini(&scratch);
    pr_buf_fini(&part);
    pr_buf_wipe(&text);
    return rc;
}

int cli_config_changes(struct api *a, const struct pr_config *next, const char *file, json_t **ret)
{
    struct pr_config *now = NULL, *marked = NULL;
    json_t *running = NULL;
    int code = cli_api_call(a, "GET", "/api/v1/config", NULL, &running);
    const struct pr_conf_draft draft = {PR_CONF_RUNNING, pr_slice_str(cli_api_str(running, "yaml"))};
    if (code == CLI_OK)
        code = parse(PR_CONF_RUNNING, &draft, false, &now);
    if (code == CLI_OK)
        code = without_secrets(next, file, &marked);
    if (code == CLI_OK) {
        struct pr_conf_diff *d = pr_config_diff(now, marked);
        *ret = changes_json(d);
        pr_conf_diff_free(d);
        add_waiting(*ret, running);
    }
    json_decref(running);
    pr_config_unref(now);
    pr_config_unref(marked);
    return code;
}

int cli_cmd_config_diff(struct cli *c)
{
    struct api a = {0};
    struct pr_buf scratch = {0}, out = {0};
    struct pr_config *next = NULL;
    struct pr_conf_errors *errors = NULL;
    json_t *changes = NULL;
    const char *file = c->n_args > 0 ? c->args[0] : cli_config_path(c, true, &scratch);
    int code = CLI_OK;
    if (load_next(c, file, &next, &errors) == PR_OK)
        cli_check_files(next, CLI_CHECK_INLINE, errors);
    if (errors->n_errors > 0)
        code = CLI_USAGE;
    pr_conf_errors_raise(errors); /* `config apply` will refuse these, too */
    if (errors->n_errors > 0)
        cli_print_errors(errors);
    if (code == CLI_OK)
        code = cli_api_init(&a, c);
    if (code == CLI_OK)
        code = cli_config_changes(&a, next, file, &changes);
    if (code == CLI_OK) {
        cli_warn_of_tenant_conflicts(&a, next);
        print_changes(c, changes, &out);
        code = cli_print(&out);
        if (code == CLI_OK && json_array_size(changes) > 0)
            code = CLI_FAILED; /* like diff(1) */
        else if (c->output == CLI_TABLE)
            cli_note("no difference");
    }
    json_decref(changes);
    pr_conf_errors_free(errors);
    pr_config_unref(next);
    cli_api_fini(&a);
    pr_buf_fini(&scratch);
    return code;
}

/* ---- set ---- */

static bool says(const struct pr_conf_errors *e, const char *message)
{
    for (size_t i = 0; e != NULL && i < e->n; i++)
        if (strcmp(e->items[i].message, message) == 0)
            return true;
    return false;
}

/* Prints the warnings that the old text did not cause. */
static void tell_new_warnings(const char *path, const struct pr_conf_draft *old, const struct pr_conf_draft *now)
{
    struct pr_config *before = NULL, *after = NULL;
    struct pr_conf_errors *known = NULL, *found = NULL;
    (void)!pr_config_load_draft(path, old, &before, &known);
    (void)!pr_config_load_draft(path, now, &after, &found);
    for (size_t i = 0; i < found->n; i++)
        if (!says(known, found->items[i].message))
            cli_note("%s:%u: warning: %s", found->items[i].file, found->items[i].line, found->items[i].message);
    pr_conf_errors_free(known);
    pr_conf_errors_free(found);
    pr_config_unref(before);
    pr_config_unref(after);
}

/* Shows what the change does, and checks the result. old may be a file with errors that this change corrects. */
static int cmd_config_change_verdict(const struct cli *c, const char *path, const struct pr_conf_draft *old, const struct pr_conf_draft *now)
{
    struct pr_config *before = NULL, *after = NULL;
    struct pr_buf out = {0};
    int code = parse(path, now, true, &after);
    if (code != CLI_OK)
        return cli_fail(CLI_FAILED, "%s was not changed", now->file);
    if (pr_config_load_draft(path, old, &before, NULL) == PR_OK) {
        struct pr_conf_diff *d = pr_config_diff(before, after);
        json_t *changes = changes_json(d);
        print_changes(c, changes, &out);
        code = cli_print(&out);
        json_decref(changes);
        pr_conf_diff_free(d);
    }
    tell_new_warnings(path, old, now);
    pr_config_unref(before);
    pr_config_unref(after);
    return code;
}

/* A file's present text and its new text. */
struct edit {
    const char *file;
    char *path; /* with links resolved, so that they stay; owned; NULL: the file does not exist yet */
    struct pr_buf old, now;
    struct stat st;
};

static int edit_open(struct edit *e, const char *file)
{
    *e = (struct edit){.file = file, .path = realpath(file, NULL)};
    int err = cli_read_file(e->path == NULL ? file : e->path, FILE_MAX, &e->old, &e->st);
    return err == 0 || err == ENOENT ? CLI_OK : cli_fail(CLI_FAILED, "cannot read %s: %s", file, strerrordesc_np(err));
}

static int edit_write(const struct edit *e)
{
    int err = cli_replace_file(e->path == NULL ? e->file : e->path, pr_buf_slice(&e->now), e->path == NULL ? NULL : &e->st);
    return err == 0 ? CLI_OK : cli_fail(CLI_FAILED, "cannot write %s: %s", e->file, strerrordesc_np(err));
}

static void edit_close(struct edit *e)
{
    pr_free(e->path);
    pr_buf_wipe(&e->old);
    pr_buf_wipe(&e->now);
}

/* Also accepts the form of postconf -e: KEY=VALUE, or KEY = VALUE. */
static bool has_equals(const struct cli *c, struct pr_buf *key, struct pr_buf *value)
{
    const char *equals = strchr(c->args[0], '=');
    if (equals != NULL) {
        pr_buf_add(key, pr_slice(c->args[0], (size_t)(equals - c->args[0])));
        pr_buf_str(value, equals[1] != '\0' ? equals + 1 : c->n_args > 1 ? c->args[1] : "VALUE");
    } else if (c->n_args > 1 && c->args[1][0] == '=') {
        pr_buf_str(key, c->args[0]);
        pr_buf_str(value, c->args[1][1] != '\0' ? c->args[1] + 1 : c->n_args > 2 ? c->args[2] : "VALUE");
    }
    return key->len > 0;
}

static int refuse_form(const struct cli *c)
{
    struct pr_buf key = {0}, value = {0};
    int code = CLI_OK;
    if (has_equals(c, &key, &value))
        code = cli_fail(CLI_USAGE, "there is no = between them: postrider config set %s '%s'", pr_buf_cstr(&key), pr_buf_cstr(&value));
    else if (c->n_args < 2)
        code = cli_fail(CLI_USAGE, "usage: postrider config set KEY VALUE [FILE]");
    pr_buf_fini(&key);
    pr_buf_fini(&value);
    return code;
}

/* A new file is made for such a name only: any other word is a value too many. */
static bool is_named_yaml(const char *file)
{
    const char *dot = strrchr(file, '.');
    return dot != NULL && (strcmp(dot, ".yaml") == 0 || strcmp(dot, ".yml") == 0);
}

/* A key that ends in [] gets a further member; LIST[]-KEY loses the one whose KEY has that value. */
static int edit_pair(struct pr_slice text, const char *const *pair, struct pr_buf *out, struct pr_buf *why)
{
    struct pr_slice key = pr_slice_str(pair[0]), value = pr_slice_str(pair[1]);
    const char *removed_by = strstr(pair[0], "[]-");
    if (removed_by != NULL)
        return pr_config_remove(text, pr_slice_head(key, (size_t)(removed_by - pair[0])), removed_by + strlen("[]-"), value, out, why);
    return pr_slice_iends(key, PR_SLICE_LIT("[]")) ? pr_config_append(text, pr_slice_head(key, key.len - 2), value, out, why)
                                                   : pr_config_edit(text, pair[0], value, out, why);
}

/* Each change works on the result of the one before. */
static int edit_pairs(const struct cli *c, const char *file, struct edit *e)
{
    struct pr_buf before = {0}, why = {0}, part = {0};
    int code = CLI_OK;
    pr_buf_add(&e->now, pr_buf_slice(&e->old));
    for (unsigned i = 0; code == CLI_OK && i + 1 < c->n_args; i += 2) {
        const char *const pair[] = {c->args[i], c->args[i + 1]};
        pr_buf_clear(&part);
        pr_buf_wipe(&before);
        before = e->now;
        e->now = (struct pr_buf){0};
        if (i > 0 && (pr_config_file_for(file, pair[0], &part) != 0 || strcmp(pr_buf_cstr(&part), e->file) != 0))
            code = cli_fail(CLI_USAGE, "%s does not belong into %s: set it by itself", pair[0], e->file);
        else if (edit_pair(pr_buf_slice(&before), pair, &e->now, &why) != 0)
            code = cli_fail(CLI_USAGE, "%s", pr_buf_cstr(&why));
    }
    pr_buf_wipe(&before);
    pr_buf_fini(&why);
    pr_buf_fini(&part);
    return code;
}

int cli_cmd_config_set(struct cli *c)
{
    int wrong = refuse_form(c);
    if (wrong != CLI_OK)
        return wrong;
    struct pr_buf scratch = {0}, part = {0};
    struct edit e;
    const bool names_file = c->n_args % 2 == 1;
    const char *file = names_file ? c->args[c->n_args - 1] : cli_config_path(c, true, &scratch);
    if (file == NULL)
        return cli_fail(CLI_USAGE, "there is no configuration file yet: name one, postrider config set KEY VALUE FILE");
    bool one = pr_config_file_for(file, c->args[0], &part) == 0;
    int code = edit_open(&e, pr_buf_cstr(&part));
    if (code == CLI_OK && !one)
        code = cli_fail(CLI_USAGE, "%s is given in %s and in another file: change them with an editor", c->args[0], e.file);
    if (code == CLI_OK && e.path == NULL && names_file && !is_named_yaml(file))
        code = cli_fail(CLI_USAGE, "there is no file %s. Separate list items with commas: postrider config set %s '%s,%s'", file,
                        c->args[0], c->args[1], file);
    if (code == CLI_OK)
        code = edit_pairs(c, file, &e);
    if (code == CLI_OK)
        code = cmd_config_change_verdict(c, file, &(struct pr_conf_draft){e.file, pr_buf_slice(&e.old)},
                                         &(struct pr_conf_draft){e.file, pr_buf_slice(&e.now)});
    if (code == CLI_OK && !cli_has(c, CLI_DRY_RUN))
        code = edit_write(&e);
    edit_close(&e);
    pr_buf_fini(&scratch);
    pr_buf_fini(&part);
    return code;
}

int cli_config_set_together(const struct cli *c, const char *const *pairs)
{
    struct pr_buf scratch = {0}, why = {0}, part = {0}, first = {0};
    struct pr_config *after = NULL;
    struct edit e;
    const char *file = cli_config_path(c, true, &scratch);
    pr_buf_add(&first, pr_slice_cut(pr_slice_str(pairs[0]), '[', &(struct pr_slice){0}));
    bool one = pr_config_file_for(file, pr_buf_cstr(&first), &part) == 0;
    int code = edit_open(&e, pr_buf_cstr(&part));
    pr_buf_fini(&first);
    for (const char *const *p = pairs; code == CLI_OK && *p != NULL; p += 2) {
        pr_buf_clear(&e.now);
        if (!one || edit_pair(pr_buf_slice(&e.old), p, &e.now, &why) != 0)
            code = cli_fail(CLI_FAILED, "%s %s with an editor (%.*s). %s", strstr(p[0], "[]-") != NULL ? "remove" : "write", p[1],
                            (int)strcspn(p[0], "-"), p[0], pr_buf_cstr(&why));
        pr_buf_clear(&e.old);
        pr_buf_add(&e.old, pr_buf_slice(&e.now));
    }
    if (code == CLI_OK)
        code = parse(file, &(struct pr_conf_draft){e.file, pr_buf_slice(&e.now)}, true, &after);
    if (code == CLI_OK)
        code = edit_write(&e);
    for (; code == CLI_OK && *pairs != NULL; pairs += 2)
        if (strstr(pairs[0], "[]-") == NULL)
            cli_note("%s now has %s: %s", e.file, pairs[0], pairs[1]);
    pr_config_unref(after);
    edit_close(&e);
    pr_buf_fini(&scratch);
    pr_buf_fini(&why);
    pr_buf_fini(&part);
    return code;
}

/* ---- apply ---- */

enum { APPLY_MS = 30000 };

static void say_messages(const json_t *answer)
{
    size_t i;
    json_t *m;
    json_array_foreach(json_object_get(answer, "messages"), i, m)
        cli_note("%s:%llu: %s: %s", cli_api_str(m, "file"), (unsigned long long)cli_api_num(m, "line"),
                 cli_api_str(m, "severity"), cli_api_str(m, "message"));
}

/* Reloads one daemon of this machine. Adds its answer to `all`, and its changes to those of the others. */
static int apply_to(const struct api *a, const char *role, const struct pr_hostport *at, json_t *body, json_t *all, json_t *changes,
                    json_t *known)
{
    struct http_answer r = {0};
    const char *why = NULL;
    json_t *answer = NULL, *x;
    size_t i;
    char *text = json_dumps(body, JSON_COMPACT);
    int rc = cli_http_request(at, a->config, "POST", "/api/v1/config", pr_slice_str(text),
                              APPLY_MS, &r, &why);
    free(text);
    if (rc == PR_EUNAVAIL) {
        cli_note("no %s runs here", role);
        return CLI_OK;
    }
    int code = rc != PR_OK           ? cli_fail(CLI_FAILED, "%s: %s", role, why != NULL ? why : pr_strerror(rc))
                         : r.status / 100 != 2 ? cli_api_report_error(&r)
                                     : cli_api_parse(&r, &answer);
    pr_buf_fini(&r.body);
    if (code != CLI_OK) {
        cli_note("the %s has not been notified: send it SIGHUP", role);
        return code;
    }
    json_array_foreach(json_object_get(answer, "changes"), i, x) {
        if (!json_equal(json_object_get(known, cli_api_str(x, "path")), x))
            (void)json_array_append(changes, x);
        (void)json_object_set(known, cli_api_str(x, "path"), x);
    }
    (void)json_object_set_new(all, role, answer);
    if (json_object_get(answer, "unconfirmed") != NULL)
        cli_note("the %s has reloaded, but that is not yet confirmed by %s", role, cli_api_str(answer, "unconfirmed"));
    if (cli_api_bool(answer, "ok"))
        return CLI_OK;
    say_messages(answer);
    return cli_fail(CLI_FAILED, "the %s keeps its previous configuration: its log says why", role);
}

/* Reloads all daemons on this machine, even if one refuses. */
static int apply_all(struct cli *c, const struct api *a)
{
    const struct {
        const char *role;
        struct pr_hostport at;
    } roles[] = {{"scheduler", a->config->admin.scheduler},
                 {"ingress", {.unix_path = a->config->admin.ingress_socket}},
                 {"deliverer", {.unix_path = a->config->admin.deliverer_socket}}};
    json_t *all = json_object(), *changes = json_array(), *known = json_object(), *body = json_object();
    struct pr_buf out = {0};
    int code = CLI_OK;
    if (cli_has(c, CLI_REASON))
        (void)json_object_set_new(body, "reason", json_string(c->values[CLI_REASON]));
    for (size_t i = 0; i < PR_ARRAY_LEN(roles); i++) {
        int rc = apply_to(a, roles[i].role, &roles[i].at, body, all, changes, known);
        code = code == CLI_OK ? rc : code;
    }
    if (code == CLI_OK && json_object_size(all) == 0)
        code = cli_fail(CLI_UNAVAILABLE, "no daemon runs here: the next start takes the file as it is");
    if (c->output == CLI_JSON)
        cli_api_dump(all, false, &out);
    else
        print_changes(c, changes, &out);
    int printed = cli_print(&out);
    if (c->output == CLI_TABLE && code == CLI_OK && json_array_size(changes) == 0)
        cli_note("no setting has changed; files that settings name were read again");
    json_decref(all);
    json_decref(changes);
    json_decref(known);
    json_decref(body);
    return code != CLI_OK ? code : printed;
}

static int tell_errors(const struct pr_conf_errors *e, const char *user, void *data)
{
    (void)data;
    if (e->n_errors == 0)
        return CLI_OK;
    cli_print_errors(e);
    return cli_fail(CLI_FAILED, "nothing has been applied%s%s", user == NULL ? "" : "; this is what the daemons would find as user ",
                    user == NULL ? "" : user);
}

/* Replaces `file`, or the file of the same name in that directory, by the text of another file. The text is checked under
 * its new name, so relative paths in it start from there. */
static int take_file(const struct cli *c, const char *file, const char *from)
{
    struct edit e = {0};
    struct pr_buf part = {0}, text = {0};
    int code = read_successor(file, from, &part, &text);
    if (code == CLI_OK)
        code = edit_open(&e, part.len > 0 ? pr_buf_cstr(&part) : file);
    e.now = text;
    if (code == CLI_OK) {
        struct cli_inspection what = {.file = file, .text = pr_buf_slice(&e.now), .part = part.len > 0 ? e.file : NULL,
                                      .errors_only = true, .tell = tell_errors};
        code = cli_inspect(c, &what);
    }
    if (code == CLI_OK)
        code = edit_write(&e);
    edit_close(&e);
    pr_buf_fini(&part);
    return code;
}

int cli_cmd_config_apply(struct cli *c)
{
    struct api a = {0}; /* the addresses before the change, because new ones take effect only after a restart */
    struct pr_buf scratch = {0};
    if (cli_has(c, CLI_DRY_RUN))
        return cli_cmd_config_diff(c);
    const char *file = cli_config_path(c, true, &scratch);
    if (file == NULL)
        return cli_fail(CLI_USAGE, "there is no configuration file: say where it is with --config");
    int code = cli_api_init(&a, c);
    if (code == CLI_OK)
        code = c->n_args > 0 ? take_file(c, file, c->args[0])
                             : cli_inspect(c, &(struct cli_inspection){.file = file, .in_use = true, .errors_only = true, .tell = tell_errors});
    if (code == CLI_OK)
        code = apply_all(c, &a);
    struct pr_config *next = NULL;
    if (code == CLI_OK && pr_config_load(file, &next, NULL) == 0)
        cli_warn_of_tenant_conflicts(&a, next);
    pr_config_unref(next);
    cli_api_fini(&a);
    pr_buf_fini(&scratch);
    return code;
}
