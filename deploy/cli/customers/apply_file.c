#include "deploy/cli/customers/apply_file.h"

#include <stdio.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/scan.h"
#include "common/base/text.h"
#include "common/sys/file.h"
#include "deploy/cli/base/cli.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/customers/values.h"

/* A key takes seconds on a busy machine, and a request must end within the command's time. */
enum { ENTRIES_AT_ONCE = 5 };

#define EXAMPLE "begin the file with the lines \"set: NAME\" and \"tenants:\""

static const char *const lists[] = {"domains", "credentials", "webhooks", "templates", "lists"};

static const struct conf_node *member(const struct conf_node *map, struct pr_slice key)
{
    const struct conf_node *n = map->kind == CONF_NODE_MAP ? map->first : NULL;
    while (n != NULL && !pr_slice_eq(n->key, key))
        n = n->next;
    return n;
}

static bool is_null(const struct conf_node *n)
{
    static const char *const words[] = {"", "~", "null", "Null", "NULL"};
    return n->kind == CONF_NODE_SCALAR && n->plain && !n->substituted && PR_IS_ONE_OF(n->text, words);
}

/* These steer one request. With them a second run would not leave the cluster as it is. */
static void check_key(struct apply_file *f, const struct conf_node *n)
{
    static const char *const words[] = {"new_secret", "dry_run",   "reason", "revision",
                                        "applied_by", "take_over", "move"};
    if (PR_IS_ONE_OF(n->key, words))
        conf_error(&f->report, n->key_mark, "remove it", "%.*s cannot be in a file", PR_SLICE_ARG(n->key));
    if (pr_slice_find(n->key, '\0') != SIZE_MAX)
        conf_error(&f->report, n->key_mark, NULL, "a key cannot contain a NUL");
}

/* NOLINTNEXTLINE(misc-no-recursion): at most CONF_DEPTH_MAX levels */
static json_t *to_json(struct apply_file *f, const struct conf_node *n)
{
    if (n->lost != NULL)
        conf_error(&f->report, n->mark, n->hint, "%s", n->lost);
    if (n->kind == CONF_NODE_SCALAR) {
        json_t *value = is_null(n) ? json_null() : cli_customer_value(n->key, pr_text_trim(n->text));
        if (value == NULL)
            conf_error(&f->report, n->mark, NULL, "the value is not UTF-8");
        return value == NULL ? json_null() : value;
    }
    json_t *all = n->kind == CONF_NODE_MAP ? json_object() : json_array();
    for (const struct conf_node *child = n->first; child != NULL; child = child->next) {
        check_key(f, child);
        if (n->kind == CONF_NODE_MAP)
            (void)json_object_setn_new(all, child->key.ptr, child->key.len, to_json(f, child));
        else
            (void)json_array_append_new(all, to_json(f, child));
    }
    return all;
}

/* Returns whether a list goes on after this part. */
static bool add_request(struct apply_file *f, const struct conf_node *node, json_t *whole, size_t first, size_t count)
{
    json_t *body = json_copy(whole);
    bool more = false;
    for (size_t k = 0; k < PR_ARRAY_LEN(lists); k++) {
        const json_t *all = json_object_get(whole, lists[k]);
        if (!json_is_array(all))
            continue;
        json_t *part = json_array();
        for (size_t i = first; i < json_array_size(all) && i < first + count; i++)
            (void)json_array_append(part, json_array_get(all, i));
        (void)json_object_set_new(body, lists[k], part);
        more = more || json_array_size(all) > first + count;
    }
    (void)json_object_set_new(body, "applied_by", json_string(f->set));
    PR_ARRAY_GROW(f->requests, f->n, f->cap, 64);
    f->requests[f->n++] = (struct apply_request){
        .node = node, .tenant = json_string_value(json_object_get(body, "name")), .first = first, .body = body};
    return more;
}

static void read_tenant(struct apply_file *f, const struct conf_node *node)
{
    json_t *whole = to_json(f, node);
    size_t count = json_object_get(whole, "templates") != NULL || json_object_get(whole, "lists") != NULL
                       ? 1
                       : ENTRIES_AT_ONCE; /* two may not fit in a commit */
    if (json_string_length(json_object_get(whole, "name")) == 0)
        conf_error(&f->report, node->mark, "write \"- name: NAME\"", "a tenant needs a name");
    else
        for (size_t first = 0; add_request(f, node, whole, first, count);)
            first += count;
    json_decref(whole);
}

static void read_set(struct apply_file *f, const struct conf_node *root)
{
    const struct conf_node *set = member(root, PR_SLICE_LIT("set"));
    struct pr_slice name = set == NULL || is_null(set) ? PR_SLICE_LIT("") : pr_text_trim(set->text);
    f->set = pr_arena_cstr(&f->arena, name);
    if (set != NULL && set->lost != NULL)
        conf_error(&f->report, set->mark, set->hint, "%s", set->lost);
    else if (name.len == 0)
        conf_error(&f->report, set == NULL ? root->mark : set->key_mark,
                   "add a line like \"set: shop\", with a name that no other file has",
                   "the file needs a set, by which a later run knows what it may remove");
    else if (name.len > 64 || !pr_is_alnum(name.ptr[0]) || !pr_no_controls(name) || !pr_all_alnum(name, "-_."))
        conf_error(&f->report, set->mark, NULL,
                   "set: it must be up to 64 letters, digits, hyphens, dots and underscores");
}

static void read_root(struct apply_file *f, const struct conf_node *root)
{
    const struct conf_node *tenants = root == NULL ? NULL : member(root, PR_SLICE_LIT("tenants"));
    if (root == NULL || root->kind != CONF_NODE_MAP) {
        conf_error(&f->report, CONF_NO_MARK, EXAMPLE, "the file is empty, or has no keys");
        return;
    }
    for (const struct conf_node *n = root->first; n != NULL; n = n->next)
        if (n != tenants && !pr_slice_eq_str(n->key, "set"))
            conf_error(&f->report, n->key_mark,
                       "domains, credentials, webhooks, templates and lists belong below their tenant",
                       "unknown key \"%.*s\"; expected set and tenants", PR_SLICE_ARG(n->key));
    read_set(f, root);
    /* A file that was cut short must not empty the set. */
    if (tenants == NULL || tenants->kind != CONF_NODE_LIST)
        conf_error(&f->report, tenants == NULL ? root->mark : tenants->key_mark,
                   "\"tenants: []\" removes the whole set", "the file needs a list of tenants");
    else
        for (const struct conf_node *n = tenants->first; n != NULL; n = n->next)
            read_tenant(f, n);
}

bool cli_apply_file_open(struct apply_file *f, const char *path)
{
    struct pr_text_fault fault;
    *f = (struct apply_file){.set = NULL};
    int err = cli_read_file(path, CONF_FILE_MAX, &f->text, NULL);
    bool is_text = err == 0 && pr_text_open_buf(&f->text, &fault) == 0;
    pr_conf_report_init(&f->report, strcmp(path, "-") == 0 ? "(standard input)" : path, pr_buf_slice(&f->text));
    if (!is_text) {
        conf_error(&f->report, CONF_NO_MARK, f->text.len > CONF_FILE_MAX ? "split it into sets of at most 4 MiB" : NULL,
                   "cannot read it: %s", err != 0 ? strerrordesc_np(err) : fault.text);
        return false;
    }
    struct conf_node *root = pr_conf_node_parse(pr_buf_slice(&f->text), &f->arena, &f->report);
    char *folder = pr_file_dir_of(path);
    if (root != NULL)
        pr_conf_node_substitute(root, folder, &f->arena, &f->report);
    pr_free(folder);
    if (f->report.errors->n_errors == 0)
        read_root(f, root);
    return f->report.errors->n_errors == 0;
}

void cli_apply_file_close(struct apply_file *f)
{
    struct pr_conf_errors *errors = pr_conf_report_finish(&f->report);
    for (size_t i = 0; i < errors->n; i++) { /* a line may hold a secret, and this ends up in the logs of CI */
        pr_free(errors->items[i].source_line);
        errors->items[i].source_line = NULL;
    }
    cli_print_errors(errors);
    pr_conf_errors_free(errors);
    for (size_t i = 0; i < f->n; i++) {
        json_decref(f->requests[i].body);
        json_decref(f->requests[i].changes);
    }
    pr_free(f->requests);
    pr_arena_fini(&f->arena);
    pr_buf_wipe(&f->text);
}

/* NULL: the text is not like "3]", or there is no such entry. */
static const struct conf_node *entry_of(const struct conf_node *list, struct pr_slice text, size_t first)
{
    const struct conf_node *n = list->first;
    uint32_t i;
    if (text.len < 2 || pr_parse_u32(pr_slice_head(text, text.len - 1), UINT32_MAX, &i) != 0)
        return NULL;
    for (size_t skip = first + i; n != NULL && skip > 0; skip--)
        n = n->next;
    return n;
}

void cli_apply_file_blame(struct apply_file *f, const struct apply_request *r, const char *field, const char *message)
{
    const struct conf_node *at = r->node;
    struct pr_slice text = pr_slice_str(message);
    struct pr_slice key = pr_slice_str(field);
    for (struct pr_slice rest = key; rest.len > 0;) {
        struct pr_slice index;
        key = pr_slice_cut(pr_slice_cut(rest, '.', &rest), '[', &index);
        const struct conf_node *next = member(at, key);
        if (next != NULL && index.ptr != NULL)
            next = entry_of(next, index, r->first);
        at = next == NULL ? at : next;
    }
    /* The message begins with the field, whose numbers count within the request. */
    if (field[0] != '\0' && pr_slice_starts(text, pr_slice_str(field)))
        text = pr_slice_from(text, strlen(field));
    else
        key.len = 0;
    conf_error(&f->report, at->key.len > 0 ? at->key_mark : at->mark, NULL, "%.*s%.*s", PR_SLICE_ARG(key),
               PR_SLICE_ARG(text));
}
