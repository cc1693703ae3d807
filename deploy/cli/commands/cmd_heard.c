/* cmd_heard.c - backoff list, clear: silences that other hosts have asked for. */
#include "common/conf/delivery/site.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/merged_list.h"

static void then_cell(const json_t *s, struct pr_buf *out)
{
    pr_buf_str(out, cli_api_str(s, json_object_get(s, "rate") != NULL ? "rate" : "then"));
}

static const struct cli_column columns[] = {
    {"DESTINATION", "destination", cli_as_text},
    {"ABOUT", "about", cli_as_text},
    {"NAME", "name", cli_as_text},
    {"THEN", NULL, then_cell},
    {"ENDS", "until_ms", cli_as_until},
    {"RULE", "rule", cli_as_text},
    {"REPLY", "reply", cli_as_text},
    {0},
};

static int list_for(struct api *a, const char *name, json_t **ret)
{
    struct pr_buf path = {0};
    pr_buf_str(&path, "/api/v2/silences?destination=");
    pr_percent_encode(pr_slice_str(name), &path);
    int code = cli_api_one(a, "GET", pr_buf_cstr(&path), NULL, ret);
    pr_buf_fini(&path);
    return code;
}

static bool is_empty(const json_t *list) { return json_array_size(json_object_get(list, "silences")) == 0; }

/* The scheduler with the back-off finds a domain's site itself, unless its lookup fails. Then one with mail for the
 * domain may know it. Whatever fails here is reported by the call that follows. */
static void destination_of(const struct cli *c, const char *name, struct pr_buf *out)
{
    struct api a = {0};
    struct pr_buf path = {0};
    json_t *list = NULL, *o = NULL;
    pr_buf_str(&path, "/api/v2/destinations/");
    pr_percent_encode(pr_slice_str(name), &path);
    bool known = name[0] != '\0' && cli_api_init(&a, c) == CLI_OK;
    a.quiet = a.may_lack = true;
    known = known && pr_config_has_sites(a.config) && list_for(&a, name, &list) == CLI_OK && is_empty(list) &&
            cli_api_one(&a, "GET", pr_buf_cstr(&path), NULL, &o) == CLI_OK;
    pr_buf_str(out, known ? cli_api_str(o, "destination") : name);
    json_decref(list);
    json_decref(o);
    cli_api_fini(&a);
    pr_buf_fini(&path);
}

static int fail_unknown(const struct cli *c)
{
    return cli_fail(CLI_UNAVAILABLE,
                    "the MX hosts of %s are unknown, because the DNS or the deliverers do not answer: "
                    "name its provider or site, as `postrider backoff list` shows it",
                    c->args[0]);
}

static int fetch_named(struct api *a, const struct cli *c, json_t **ret)
{
    struct pr_buf name = {0};
    destination_of(c, c->args[0], &name);
    int code = list_for(a, pr_buf_cstr(&name), ret);
    pr_buf_fini(&name);
    return code == CLI_OK && is_empty(*ret) && json_object_get(*ret, "mx_unknown") != NULL ? fail_unknown(c) : code;
}

int cli_cmd_reply_heard(struct cli *c)
{
    const struct cli_view v = {.path = "/api/v2/silences",
                               .fetch = c->n_args > 0 ? fetch_named : NULL,
                               .rows = "silences",
                               .name = "destination",
                               .rows_only = true,
                               .columns = columns,
                               .none = "no active back-offs"};
    return cli_view(c, &v);
}

static void say_cleared(const struct cli *c, const json_t *o, struct pr_buf *out)
{
    (void)o;
    pr_buf_printf(out, "%s: back-off cleared; delivery resumes\n", c->args[0]);
}

static int report(const struct cli *c, struct api *a, const json_t *o)
{
    a->missing = 0; /* the one node that counts has answered */
    uint64_t changed = cli_api_num(o, "changed");
    if (changed == 0 && json_object_get(o, "mx_unknown") != NULL)
        return fail_unknown(c);
    if (cli_api_num(o, "shards") == 0)
        return cli_fail(CLI_UNAVAILABLE, "the shard that stores the back-off has no leader: try again");
    if (changed == 0)
        return cli_fail(CLI_NOTHING, "%s has no such back-off: see `postrider backoff list`", c->args[0]);
    int code = cli_show(c, o, c->args[0], say_cleared);
    if (cli_has(c, CLI_DRY_RUN))
        cli_note("nothing has been changed (--dry-run)");
    return code;
}

int cli_cmd_reply_forget(struct cli *c)
{
    struct pr_buf name = {0};
    destination_of(c, c->args[0], &name);
    json_t *body = json_pack("{s:s, s:s, s:s, s:s}", "action", "forget", "destination", pr_buf_cstr(&name), "about",
                             c->n_args > 1 ? c->args[1] : "", "name", c->n_args > 2 ? c->args[2] : "");
    pr_buf_fini(&name);
    return cli_post(c, "/api/v2/silences", body, report);
}
