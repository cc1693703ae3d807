/* campaign cancel, and campaign resume. */
#include <inttypes.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/commands/campaign/states.h"

/* Deliverers begin the jobs of a shard for 30 seconds after they last heard of its leader. */
enum { PATIENCE_MS = 35000, AGAIN_MS = 500 };

/* NULL after saying why. */
static json_t *make_body(const struct cli *c, const char *action)
{
    json_t *body = json_pack("{s:s, s:s}", "action", action, "campaign", c->args[0]);
    if (cli_has(c, CLI_TENANT) && json_object_set_new(body, "tenant", json_string(c->values[CLI_TENANT])) != 0) {
        json_decref(body);
        body = NULL;
    }
    if (body == NULL)
        (void)cli_fail(CLI_USAGE, "an argument is not valid UTF-8");
    else
        cli_api_add_wishes(c, body);
    return body;
}

void cli_campaign_say_name(const json_t *answer, struct pr_buf *out)
{
    pr_buf_str(out, "campaign ");
    cli_clean(pr_slice_str(cli_api_str(answer, "campaign")), out);
    pr_buf_str(out, " of ");
    cli_clean(pr_slice_str(cli_api_str(answer, "tenant")), out);
}

static void say_number(uint64_t n, const char *noun, struct pr_buf *out)
{
    pr_buf_printf(out, "%" PRIu64 " %s%s", n, noun, n == 1 ? "" : "s");
}

static void say_queued(const json_t *answer, struct pr_buf *out)
{
    pr_buf_str(out, json_object_get(answer, "missing_shards") != NULL ? "at least " : "");
    say_number(cli_api_num(answer, "messages"), "message", out);
    pr_buf_str(out, " to ");
    say_number(cli_api_num(answer, "recipients"), "recipient", out);
}

/* ---- cancel ---- */

static void print_preview(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    (void)c;
    cli_campaign_say_name(answer, out);
    pr_buf_str(out, cli_api_bool(answer, "changed") ? " has " : " is cancelled already, and has ");
    say_queued(answer, out);
    pr_buf_str(out, cli_api_bool(answer, "submitting") ? " in the queue, and more may follow\n" : " in the queue\n");
    pr_buf_str(out, "cancelling deletes them without bounces, and refuses new ones\n");
}

static void print_cancelled(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    (void)c;
    cli_campaign_say_name(answer, out);
    pr_buf_str(out, cli_api_bool(answer, "changed") ? " cancelled, with " : " was cancelled already; it had ");
    say_queued(answer, out);
    pr_buf_str(out, " in the queue\n");
    if (cli_api_num(answer, "in_delivery") > 0) {
        say_number(cli_api_num(answer, "in_delivery"), "recipient", out);
        pr_buf_str(out, " may still get it, because delivery had begun; it is not tried again\n");
    }
    if (cli_api_num(answer, "deleting") > 0) {
        pr_buf_str(out, "the mail to ");
        say_number(cli_api_num(answer, "deleting"), "recipient", out);
        pr_buf_str(out, " is stopped, and still being deleted\n");
    }
    pr_buf_str(out, "new mail is refused until `");
    cli_campaign_command("resume", answer, out);
    pr_buf_str(out, "`\n");
}

/* Afterwards the body names the tenant that was shown. */
static int preview(const struct cli *c, struct api *a, json_t *body)
{
    json_t *answer = NULL;
    pr_tree_put(body, "dry_run", json_true());
    int code = cli_api_one(a, "POST", CLI_CAMPAIGNS, body, &answer);
    if (code == CLI_OK) {
        (void)json_object_set(body, "tenant", json_object_get(answer, "tenant"));
        code = cli_show(c, answer, c->args[0], print_preview);
    }
    (void)json_object_del(body, "dry_run");
    json_decref(answer);
    return code;
}

static int ask(void)
{
    if (!cli_interactive())
        return cli_fail(CLI_USAGE, "nothing was changed: add --yes to cancel it");
    return cli_confirm("Cancel the campaign?") ? CLI_OK : cli_fail(CLI_REFUSED, "nothing was changed");
}

/* Repeating it changes nothing, and waits for the shards once more. */
static void await_shards(const struct cli *c, const struct api *a, json_t *body, json_t *answer)
{
    const uint64_t until_ms = cli_now_ms() + (c->timeout_ms != 0 ? c->timeout_ms : PATIENCE_MS);
    static const char *const news[] = {"everywhere", "in_delivery", "deleting"};
    struct api quiet = *a;
    quiet.quiet = true;
    (void)json_object_set(body, "tenant", json_object_get(answer, "tenant"));
    cli_note("the cancellation is stored; waiting for all shards to confirm it");
    while (!cli_api_bool(answer, "everywhere") && cli_now_ms() < until_ms) {
        json_t *again = NULL;
        cli_sleep_ms(AGAIN_MS);
        if (cli_api_one(&quiet, "POST", CLI_CAMPAIGNS, body, &again) != CLI_OK)
            continue;
        for (size_t i = 0; i < PR_ARRAY_LEN(news); i++)
            (void)json_object_set(answer, news[i], json_object_get(again, news[i]));
        json_decref(again);
    }
}

static int cancel(const struct cli *c, struct api *a, json_t *body)
{
    json_t *answer = NULL;
    a->said_unconfirmed = true;
    PR_TRY(cli_api_one(a, "POST", CLI_CAMPAIGNS, body, &answer));
    if (!cli_api_bool(answer, "everywhere"))
        await_shards(c, a, body, answer);
    int code = cli_show(c, answer, c->args[0], print_cancelled);
    if (!cli_api_bool(answer, "everywhere"))
        code =
            cli_fail(CLI_PARTIAL, "some shards have not confirmed it. One without a leader sends nothing, and deletes "
                                  "this mail when it is back: see `postrider status`");
    json_decref(answer);
    return code;
}

int cli_cmd_campaign_cancel(struct cli *c)
{
    struct api a = {0};
    json_t *body = make_body(c, "cancel");
    int code = body == NULL ? CLI_USAGE : cli_api_init(&a, c);
    if (code == CLI_OK && (cli_has(c, CLI_DRY_RUN) || !cli_has(c, CLI_YES)))
        code = preview(c, &a, body);
    if (code == CLI_OK && cli_has(c, CLI_DRY_RUN)) {
        cli_note("nothing has been changed (--dry-run)");
        code = cli_api_end(&a, code);
    } else if (code == CLI_OK) {
        code = cli_has(c, CLI_YES) ? CLI_OK : ask();
        code = code == CLI_OK ? cancel(c, &a, body) : code;
    }
    json_decref(body);
    cli_api_fini(&a);
    return code;
}

/* ---- resume ---- */

static void print_resumed(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    (void)c;
    cli_campaign_say_name(answer, out);
    if (json_object_get(answer, "remaining") != NULL)
        pr_buf_printf(out, ": the %s's suspension goes on: see postrider suspensions\n",
                      cli_api_str(answer, "remaining"));
    else
        pr_buf_str(out, " resumed\n");
}

static int report_resumed(const struct cli *c, struct api *a, const json_t *answer)
{
    (void)a;
    if (!cli_api_bool(answer, "changed"))
        return cli_fail(CLI_NOTHING, "%s is not suspended or cancelled by an operator", c->args[0]);
    int code = cli_show(c, answer, c->args[0], print_resumed);
    if (cli_has(c, CLI_DRY_RUN))
        cli_note("nothing has been changed (--dry-run)");
    return code;
}

/* True: the arguments name a suspension as it was made, or there is none to find. */
static bool names_suspension(const struct cli *c, const json_t *campaigns)
{
    bool of_all = false, of_tenant = false;
    size_t i;
    const json_t *row;
    json_array_foreach (campaigns, i, row) {
        const json_t *stop = json_object_get(row, "suspension");
        if (strcmp(cli_api_str(row, "state"), "cancelled") == 0)
            return false;
        if (stop != NULL && json_object_get(stop, "all_tenants") == NULL) /* the caller is a tenant */
            return false;
        of_all = of_all || cli_api_bool(stop, "all_tenants");
        of_tenant = of_tenant || (stop != NULL && json_object_get(stop, "origin") == NULL);
    }
    return cli_has(c, CLI_TENANT) ? !of_all : of_all || !of_tenant;
}

int cli_cmd_campaign_resume(struct cli *c)
{
    struct api a = {0};
    int code = cli_api_init(&a, c);
    json_t *campaigns = code == CLI_OK ? cli_campaigns_named(&a, c->args[0], c->values[CLI_TENANT]) : NULL;
    bool plain = cli_has(c, CLI_ORIGIN) || names_suspension(c, campaigns);
    json_decref(campaigns);
    cli_api_fini(&a);
    if (code != CLI_OK)
        return code;
    if (plain)
        return cli_cmd_resume(c);
    json_t *body = make_body(c, "resume");
    return body == NULL ? CLI_USAGE : cli_post(c, CLI_CAMPAIGNS, body, report_resumed);
}
