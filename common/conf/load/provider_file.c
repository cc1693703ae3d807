/* provider_file.c - adds the providers and limits of provider_file to the tree of the configuration, before that is decoded. So they are
 * checked, shown, compared and reloaded like all others. What the configuration says itself goes first, value by value. */
#include "common/base/embedded.h"
#include "common/base/text.h"
#include "common/conf/delivery/site.h"
#include "common/conf/impl.h"
#include "common/mail/address.h"

extern const struct pr_embedded pr_conf_providers_yaml;

struct pr_slice pr_config_shipped_providers(void) { return pr_slice(pr_conf_providers_yaml.bytes, pr_conf_providers_yaml.len); }

/* ---- trees ---- */

static struct conf_node *child(const struct conf_node *map, struct pr_slice key)
{
    struct conf_node *n = map == NULL || map->kind != CONF_NODE_MAP ? NULL : map->first;
    while (n != NULL && !pr_slice_eq(n->key, key))
        n = n->next;
    return n;
}

static struct conf_node *first_of(const struct conf_node *map, const char *key)
{
    const struct conf_node *list = child(map, pr_slice_str(key));
    return list == NULL || list->kind != CONF_NODE_LIST ? NULL : list->first;
}

static struct pr_slice text_of(const struct conf_node *map, const char *key)
{
    const struct conf_node *n = child(map, pr_slice_str(key));
    return n == NULL || n->kind != CONF_NODE_SCALAR || n->failed || n->contested != NULL ? PR_SLICE_LIT("") : n->text;
}

static void append(struct conf_node *to, const struct conf_node *n, struct pr_arena *arena)
{
    struct conf_node *copy = pr_arena_alloc(arena, sizeof *copy);
    *copy = *n;
    copy->next = NULL;
    *(to->first == NULL ? &to->first : &to->last->next) = copy;
    to->last = copy;
    to->n++;
}

static void mark_all(struct conf_node *n, const char *file)
{
    n->mark.file = n->key_mark.file = file;
    for (struct conf_node *below = n->first; below != NULL; below = below->next)
        mark_all(below, file);
}

static struct conf_node *entry_named(struct conf_node *first, const char *key, struct pr_slice name)
{
    while (first != NULL && (first->mark.file != NULL || !pr_mail_domain_eq(text_of(first, key), name)))
        first = first->next;
    return first;
}

/* ---- adding ---- */

/* The configuration has one of its domains in a provider of another name. */
static bool is_replaced(const struct conf_node *root, const struct conf_node *provider)
{
    for (const struct conf_node *own = first_of(root, "providers"); own != NULL && own->mark.file == NULL; own = own->next) {
        if (pr_mail_domain_eq(text_of(own, "name"), text_of(provider, "name")))
            continue;
        for (const struct conf_node *a = first_of(own, "domains"); a != NULL; a = a->next)
            for (const struct conf_node *b = first_of(provider, "domains"); b != NULL; b = b->next)
                if (a->kind == CONF_NODE_SCALAR && pr_mail_domain_eq(a->text, b->text))
                    return true;
    }
    return false;
}

static bool is_left_out(const struct conf_node *root, const struct conf_node *file, struct pr_slice name)
{
    for (const struct conf_node *p = first_of(file, "providers"); p != NULL; p = p->next)
        if (pr_mail_domain_eq(text_of(p, "name"), name))
            return entry_named(first_of(root, "providers"), "name", name) == NULL && is_replaced(root, p);
    return false;
}

static void add_list(struct conf_node *root, const struct conf_node *file, const char *list, const char *key, struct pr_arena *arena)
{
    const struct conf_node *theirs = child(file, pr_slice_str(list));
    if (theirs == NULL)
        return;
    if (child(root, theirs->key) == NULL)
        append(root, &(struct conf_node){.kind = CONF_NODE_LIST, .key = theirs->key, .mark = theirs->mark, .key_mark = theirs->key_mark}, arena);
    struct conf_node *ours = child(root, theirs->key);
    for (const struct conf_node *e = theirs->first; e != NULL && ours->kind == CONF_NODE_LIST; e = e->next) {
        struct conf_node *own = entry_named(ours->first, key, text_of(e, key));
        if (own == NULL && !is_left_out(root, file, text_of(e, key)))
            append(ours, e, arena);
        for (const struct conf_node *value = e->first; own != NULL && value != NULL; value = value->next)
            if (child(own, value->key) == NULL)
                append(own, value, arena);
    }
}

/* ---- reading ---- */

static void first_error(const struct pr_conf_errors *e, struct pr_buf *out)
{
    for (size_t i = 0; i < e->n && out->len == 0; i++)
        if (e->items[i].severity == PR_CONF_ERROR)
            pr_buf_printf(out, "line %u: %s", e->items[i].line, e->items[i].message);
}

static struct conf_node *parse(struct pr_slice text, const char *dir, struct pr_arena *arena, struct pr_buf *reterr)
{
    struct pr_conf_report report;
    pr_conf_report_init(&report, NULL, text);
    struct conf_node *tree = pr_conf_node_parse(text, arena, &report);
    if (tree != NULL)
        pr_conf_node_substitute(tree, dir, arena, &report);
    struct pr_conf_errors *e = pr_conf_report_finish(&report);
    first_error(e, reterr);
    pr_conf_errors_free(e);
    if (reterr->len == 0 && (tree == NULL || tree->kind != CONF_NODE_MAP))
        pr_buf_str(reterr, "it has no providers, limits or replies");
    for (const struct conf_node *n = reterr->len > 0 ? NULL : tree->first; n != NULL && reterr->len == 0; n = n->next)
        if (!pr_slice_eq_str(n->key, "providers") && !pr_slice_eq_str(n->key, "limits") && !pr_slice_eq_str(n->key, "replies"))
            pr_buf_printf(reterr, "line %u: only providers, limits and replies can be in it", n->key_mark.line);
    return reterr->len == 0 ? tree : NULL;
}

/* The file must be a right configuration by itself. NULL: it is not. */
static struct conf_node *read_own(struct pr_config *c, const char *path, struct pr_arena *arena, struct pr_buf *reterr)
{
    struct pr_buf bytes = {0}, room = {0};
    struct pr_conf_errors *e = NULL;
    struct pr_text_fault fault;
    struct pr_slice text;
    struct conf_node *tree = NULL;
    int err = pr_conf_read_file(path, &bytes);
    if (err != 0)
        pr_buf_str(reterr, strerrordesc_np(err));
    else if (pr_text_open(pr_buf_slice(&bytes), &room, &text, &fault) != 0)
        pr_buf_printf(reterr, "line %u: %s", fault.line, fault.text);
    else
        tree = parse(text, pr_conf_folder_of(path, arena), arena, reterr);
    if (tree != NULL && pr_config_parse(text, path, &conf_impl(c)->provider_file, &e) != 0) {
        first_error(e, reterr);
        tree = NULL;
    }
    pr_conf_errors_free(e);
    pr_buf_fini(&bytes);
    pr_buf_fini(&room);
    return tree;
}

void pr_conf_provider_file_add(struct pr_config *c, struct conf_node *root, const char *dir, struct pr_arena *arena, struct pr_conf_report *report)
{
    struct pr_slice name = text_of(root, "provider_file"), rules = text_of(root, "reply_file");
    struct conf_node *setting = child(root, PR_SLICE_LIT("provider_file")), *file = NULL;
    struct pr_buf error = {0};
    const char *path = CONF_SHIPPED;
    if (setting != NULL && setting->mark.part != NULL)
        dir = setting->mark.part->dir;
    if (rules.len > 0)
        pr_conf_report_file(report, dir, rules);
    if (setting == NULL)
        name = pr_slice_str(CONF_SHIPPED);
    if (root->kind != CONF_NODE_MAP || name.len == 0 || pr_slice_eq_str(name, "none") ||
        pr_slice_eq_str(pr_slice_str(report->file), PR_CONF_RUNNING))
        return;
    if (setting != NULL && !pr_slice_eq_str(name, CONF_SHIPPED)) {
        path = pr_conf_path_in(dir, name, &conf_impl(c)->arena);
        pr_conf_report_file(report, dir, name);
        pr_conf_report_source(report, path, NULL, NULL);
        setting->text = pr_slice_str(path);
        file = read_own(c, path, arena, &error);
    }
    if (error.len > 0)
        conf_fault_at(report, setting->mark, "`postrider reply shipped` prints such a file",
                      "%s is ignored, and the built-in providers are used: %s", path, pr_buf_cstr(&error));
    pr_buf_clear(&error);
    if (file == NULL) {
        path = CONF_SHIPPED;
        file = parse(pr_config_shipped_providers(), NULL, arena, &error);
    }
    mark_all(file, path);
    add_list(root, file, "providers", "name", arena);
    add_list(root, file, "limits", "destination", arena);
    pr_buf_fini(&error);
}
