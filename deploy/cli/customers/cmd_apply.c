/* cmd_apply.c - apply: makes the cluster's objects match a file.
 *
 * The scheduler judges every request in a dry run before anything is changed, and says what would differ. Objects that
 * the command creates are marked with the file's set; only those are removed when they leave the file. */
#include <stdio.h>
#include <string.h>

#include "common/base/scan.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/customers/apply_file.h"
#include "deploy/cli/customers/print.h"

struct apply {
    const struct cli *c;
    struct customer_api to;
    struct apply_file file;
    json_t *named;     /* "KIND NAME" of what the file has, or is already to be deleted */
    json_t *deletions; /* as changes, tenants last */
    json_t *leaving;   /* by deleted tenant: the changes that its deletion carries out */
    json_t *done;
};

/* False: it was there already. */
static bool note_name(struct apply *a, const json_t *change)
{
    struct pr_buf key = {0};
    pr_buf_printf(&key, "%s %s", cli_api_str(change, "kind"), cli_api_str(change, "name"));
    bool is_new = json_object_get(a->named, pr_buf_cstr(&key)) == NULL;
    (void)json_object_set_new(a->named, pr_buf_cstr(&key), json_true());
    pr_buf_fini(&key);
    return is_new;
}

static bool is_kept(const json_t *change) { return strcmp(cli_api_str(change, "action"), "keep") == 0; }

/* What the scheduler finds wrong with the request becomes an error of the file. */
static int put(struct apply *a, const struct apply_request *r, bool dry_run, json_t **ret)
{
    struct pr_buf path = {0};
    json_t *error = NULL;
    cli_customer_path(CUST_TENANT, r->tenant, &path);
    cli_api_add_wishes(a->c, r->body);
    (void)json_object_set_new(r->body, "dry_run", json_boolean(dry_run));
    (void)json_object_set_new(r->body, "take_over", json_boolean(cli_has(a->c, CLI_TAKE_OVER)));
    (void)json_object_set_new(r->body, "move", json_true());
    int code = cli_customers_send(&a->to, "PUT", pr_buf_cstr(&path), r->body, ret, &error);
    if (error != NULL)
        cli_apply_file_blame(&a->file, r, cli_api_str(error, "field"), cli_api_str(error, "message"));
    json_decref(error);
    pr_buf_fini(&path);
    return code;
}

/* ---- planning ---- */

static int plan_request(struct apply *a, struct apply_request *r)
{
    json_t *answer = NULL;
    int code = put(a, r, true, &answer);
    r->changes = json_incref(json_object_get(answer, "changes"));
    json_decref(answer);
    if (r->first > 0) /* the tenant's first request has dealt with it */
        (void)json_object_set_new(json_array_get(r->changes, 0), "action", json_string("keep"));
    for (size_t i = r->first > 0; i < json_array_size(r->changes); i++) {
        const json_t *change = json_array_get(r->changes, i);
        if (note_name(a, change))
            continue;
        conf_error(&a->file.report, r->node->mark, "keep one of the two", "%s %s is in the file twice",
                   cli_api_str(change, "kind"), cli_api_str(change, "name"));
        return CLI_USAGE;
    }
    return code;
}

/* Goes on after a tenant with an error, so that one run reports many. */
static int plan_requests(struct apply *a)
{
    const struct conf_node *failed = NULL;
    int worst = CLI_OK;
    for (size_t i = 0; i < a->file.n; i++) {
        struct apply_request *r = &a->file.requests[i];
        int code = r->node == failed ? CLI_OK : plan_request(a, r);
        if (code != CLI_OK && code != CLI_USAGE && code != CLI_REFUSED)
            return code;
        failed = code == CLI_OK ? failed : r->node;
        worst = worst == CLI_OK ? code : worst;
    }
    return worst;
}

/* NULL: the file has the object, or it has been seen before. */
static json_t *deletion_of(struct apply *a, enum cust_kind kind, const json_t *object)
{
    struct pr_buf title = {0};
    cli_customer_title(kind, object, &title);
    json_t *change =
        json_pack("{s:s, s:s, s:s}", "action", "delete", "kind", pr_cust_kind_names[kind], "name", pr_buf_cstr(&title));
    pr_buf_fini(&title);
    if (kind == CUST_DOMAIN) /* other tenants may have added it too */
        (void)json_object_set(change, "tenant", json_object_get(object, "tenant"));
    if (!cli_api_bool(object, "read_only") && note_name(a, change))
        return change;
    json_decref(change);
    return NULL;
}

static int plan_leavers(struct apply *a, enum cust_kind kind, json_t *into)
{
    struct customer_filter f = {.applied_by = a->file.set};
    json_t *list = json_array();
    int code = cli_customers_list(&a->to, kind, &f, list);
    for (size_t i = 0; i < json_array_size(list); i++)
        (void)json_array_append_new(into, deletion_of(a, kind, json_array_get(list, i)));
    json_decref(list);
    return code;
}

/* Objects of the tenant that are neither in the file nor in its set. */
static int plan_strangers(struct apply *a, enum cust_kind kind, const char *tenant, bool leaves)
{
    struct customer_filter f = {.tenant = tenant};
    json_t *list = json_array();
    int code = cli_customers_list(&a->to, kind, &f, list);
    for (size_t i = 0; code == CLI_OK && i < json_array_size(list); i++) {
        const char *set = cli_api_str(json_array_get(list, i), "applied_by");
        json_t *change = deletion_of(a, kind, json_array_get(list, i));
        if (change != NULL && set[0] == '\0' && cli_has(a->c, CLI_PRUNE))
            (void)json_array_append(a->deletions, change);
        else if (change != NULL && leaves)
            code = cli_fail(CLI_REFUSED, "tenant %s has left the file, but its %s %s %s%s", tenant,
                            pr_cust_kind_names[kind], cli_api_str(change, "name"),
                            set[0] == '\0' ? "was not made by it: delete that first, or add --prune" : "is in the set ",
                            set);
        json_decref(change);
    }
    json_decref(list);
    return code;
}

static int plan_deletions(struct apply *a)
{
    json_t *tenants = json_array();
    int code = plan_leavers(a, CUST_TENANT, tenants);
    for (enum cust_kind kind = CUST_DOMAIN; code == CLI_OK && kind < CUST_KIND_NR; kind++) {
        code = plan_leavers(a, kind, a->deletions);
        for (size_t i = 0; code == CLI_OK && i < json_array_size(tenants); i++)
            code = plan_strangers(a, kind, cli_api_str(json_array_get(tenants, i), "name"), !cli_has(a->c, CLI_KEEP));
        for (size_t i = 0; code == CLI_OK && cli_has(a->c, CLI_PRUNE) && i < a->file.n; i++)
            if (a->file.requests[i].first == 0)
                code = plan_strangers(a, kind, a->file.requests[i].tenant, false);
    }
    for (size_t i = 0; i < json_array_size(tenants); i++)
        (void)json_object_set_new(a->leaving, cli_api_str(json_array_get(tenants, i), "name"), json_array());
    (void)json_array_extend(a->deletions, tenants);
    json_decref(tenants);
    return code;
}

static void list_deletions(const struct apply *a)
{
    struct pr_buf list = {0};
    for (size_t i = 0; i < json_array_size(a->deletions); i++)
        cli_change_text(json_array_get(a->deletions, i), false, &list);
    (void)fputs(pr_buf_cstr(&list), stderr);
    pr_buf_fini(&list);
}

static int confirm(const struct apply *a)
{
    if (json_array_size(a->deletions) == 0 || cli_has(a->c, CLI_YES) || cli_has(a->c, CLI_KEEP))
        return CLI_OK;
    list_deletions(a);
    if (!cli_interactive())
        return cli_fail(CLI_USAGE, "nothing was changed: add --yes to delete these objects too");
    return cli_confirm("delete these objects?") ? CLI_OK : cli_fail(CLI_REFUSED, "nothing was changed");
}

/* ---- changing ---- */

/* Lines are printed at once: a secret must not be lost if the command is interrupted. */
static int report(struct apply *a, json_t *changes)
{
    (void)json_array_extend(a->done, changes);
    return a->c->output == CLI_JSON ? CLI_OK : cli_changes_print(a->c, changes, !cli_has(a->c, CLI_DRY_RUN));
}

/* The answer has the objects in the order of the changes. */
static void add_news(const json_t *answer, json_t *changes)
{
    static const char *const lists[] = {"domains", "credentials", "webhooks"};
    size_t at = 1;
    for (size_t k = 0; k < PR_ARRAY_LEN(lists); k++) {
        const json_t *list = json_object_get(answer, lists[k]);
        for (size_t i = 0; i < json_array_size(list); i++) {
            const json_t *object = json_array_get(list, i);
            json_t *change = json_array_get(changes, at++);
            if (json_object_set(change, "secret", json_object_get(object, "secret")) == 0)
                (void)json_object_set_new(change, "action", json_string("create"));
            if (strcmp(cli_api_str(change, "action"), "create") == 0)
                (void)json_object_set(change, "records", json_object_get(object, "records"));
        }
    }
}

static int carry_out(struct apply *a, const struct apply_request *r)
{
    json_t *answer = NULL;
    bool differs = false;
    for (size_t i = 0; i < json_array_size(r->changes); i++)
        differs = differs || !is_kept(json_array_get(r->changes, i));
    int code = differs && !cli_has(a->c, CLI_DRY_RUN) ? put(a, r, false, &answer) : CLI_OK;
    add_news(answer, r->changes);
    json_decref(answer);
    return code == CLI_OK ? report(a, r->changes) : code;
}

static int send_deletion(struct apply *a, const json_t *change)
{
    size_t kind = pr_name_index(pr_slice_str(cli_api_str(change, "kind")), pr_cust_kind_names, CUST_KIND_NR);
    json_t *answer = NULL;
    int code = cli_customers_delete(&a->to, (enum cust_kind)kind, cli_api_str(change, "name"),
                                    kind == CUST_TENANT ? "cascade=true" : "dry_run=false", &answer);
    json_decref(answer);
    return code;
}

/* Credentials go together with their tenant. One that is deleted by itself is revoked, and no undo brings it back. */
static int delete_one(struct apply *a, json_t *change)
{
    const char *kind = cli_api_str(change, "kind"), *name = cli_api_str(change, "name");
    json_t *with_tenant = json_object_getn(a->leaving, name, strcspn(name, "/"));
    if (strcmp(kind, "credential") == 0 && json_array_append(with_tenant, change) == 0)
        return CLI_OK;
    json_t *one = strcmp(kind, "tenant") == 0 ? json_incref(with_tenant) : json_array();
    (void)json_array_append(one, change);
    a->to.claimant = json_string_value(json_object_get(change, "tenant"));
    int code = cli_has(a->c, CLI_DRY_RUN) ? CLI_OK : send_deletion(a, change);
    if (code == CLI_OK)
        code = report(a, one);
    json_decref(one);
    return code;
}

static int change_all(struct apply *a)
{
    size_t n = 0;
    int code = CLI_OK;
    a->to.api.unconfirmed = true;
    for (size_t i = 0; code == CLI_OK && i < a->file.n; i++)
        code = carry_out(a, &a->file.requests[i]);
    for (size_t i = 0; code == CLI_OK && !cli_has(a->c, CLI_KEEP) && i < json_array_size(a->deletions); i++)
        code = delete_one(a, json_array_get(a->deletions, i));
    for (size_t i = 0; i < json_array_size(a->done); i++)
        n += !is_kept(json_array_get(a->done, i));
    if (a->c->output == CLI_JSON && cli_changes_print(a->c, a->done, !cli_has(a->c, CLI_DRY_RUN)) != CLI_OK)
        code = CLI_FAILED;
    if (n > 0 && !cli_has(a->c, CLI_DRY_RUN))
        cli_api_confirm(&a->to.api, &a->to.node);
    if (code != CLI_OK && n > 0)
        return cli_fail(CLI_PARTIAL, "only a part of the changes was made: run the command again");
    if (code == CLI_OK && cli_has(a->c, CLI_KEEP) && json_array_size(a->deletions) > 0) {
        list_deletions(a);
        return cli_fail(CLI_REFUSED, "these objects have left the file, but are still in use: delete them with --yes "
                                     "instead of --keep, or with customers.allowDelete in the Helm chart");
    }
    if (code == CLI_OK && n == 0)
        cli_note("the cluster matches the file");
    return code;
}

static int run(struct apply *a)
{
    int code = plan_requests(a);
    if (code == CLI_OK)
        code = plan_deletions(a);
    if (code == CLI_OK && !cli_has(a->c, CLI_DRY_RUN))
        code = confirm(a);
    return code == CLI_OK ? change_all(a) : code;
}

int cli_cmd_apply(struct cli *c)
{
    if (!cli_has(c, CLI_FILE))
        return cli_fail(CLI_USAGE,
                        "usage: postrider apply -f FILE (to reload the configuration: postrider config apply)");
    if (cli_has(c, CLI_KEEP) && (cli_has(c, CLI_YES) || cli_has(c, CLI_PRUNE)))
        return cli_fail(CLI_USAGE, "--keep deletes nothing: omit it, or --yes and --prune");
    struct apply a = {.c = c,
                      .to.reason = c->values[CLI_REASON],
                      .named = json_object(),
                      .deletions = json_array(),
                      .leaving = json_object(),
                      .done = json_array()};
    int code = cli_apply_file_open(&a.file, c->values[CLI_FILE]) ? cli_api_init(&a.to.api, c) : CLI_USAGE;
    if (code == CLI_OK)
        code = run(&a);
    cli_apply_file_close(&a.file);
    cli_api_fini(&a.to.api);
    json_decref(a.named);
    json_decref(a.deletions);
    json_decref(a.leaving);
    json_decref(a.done);
    return code;
}
