/* cmd_cluster_recover.c - shard recover: shows what each recovery would cost, asks once, and then orders one after the
 * other. */
#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/client/cluster_view.h"

enum { POLL_MS = 200, WAIT_MS = 600000, ASK_MS = 10000 };

static bool is_for_people(const struct cli *c) { return c->output != CLI_JSON && c->output != CLI_JSONL; }

static int ask_recovery(const struct cli *c, struct api *a, uint64_t shard, bool dry_run, json_t **ret)
{
    json_t *body = json_pack("{s:I,s:b,s:b}", "shard", (json_int_t)shard, "abandon", cli_has(c, CLI_ABANDON),
                             "reset_quotas", cli_has(c, CLI_RESET_QUOTAS));
    cli_api_add_wishes(c, body);
    (void)json_object_set_new(body, "dry_run", json_boolean(dry_run));
    int code = cli_api_one(a, "POST", CLI_API_V2 "recovery", body, ret);
    json_decref(body);
    return code;
}

static int find_unled(struct api *a, struct pr_bits *ret)
{
    struct cluster_view v;
    int code = cli_cluster_view_get(a, false, true, &v);
    for (size_t s = 0; code == CLI_OK && s < cli_cluster_view_shards(&v); s++)
        if (cli_cluster_view_listed(&v, s) != NULL && cli_cluster_view_shard(&v, s) == NULL)
            pr_bits_add(ret, (uint32_t)s);
    cli_cluster_view_fini(&v);
    a->missing = 0;
    return code == CLI_OK ? code : cli_fail(code, "no scheduler of a cluster answers: see postrider status");
}

/* The scheduler that gets the order may be cut off from a leader that this command reaches. */
static int take_if_unled(struct api *a, uint32_t shard, struct pr_bits *ret)
{
    struct cluster_view v;
    const json_t *led = cli_cluster_view_get(a, false, true, &v) == CLI_OK ? cli_cluster_view_shard(&v, shard) : NULL;
    int code = led == NULL ? CLI_OK
                           : cli_fail(CLI_REFUSED, "shard %u: it has a leader, %s, so it needs no recovery", shard,
                                      cli_api_str(led, "leader"));
    cli_cluster_view_fini(&v);
    a->missing = 0;
    pr_bits_add(ret, shard);
    return code;
}

/* With `all`, a shard that is refused does not keep the others waiting. */
static int plan_recoveries(const struct cli *c, struct api *a, const struct pr_bits *shards, json_t *plans)
{
    int worst = CLI_OK;
    for (uint32_t s = 0; s < PR_BITS_MAX; s++) {
        json_t *plan = NULL;
        int code = pr_bits_has(shards, s) ? ask_recovery(c, a, s, true, &plan) : CLI_OK;
        if (code != CLI_OK)
            worst = code;
        else if (plan != NULL)
            (void)json_array_append_new(plans, plan);
    }
    return worst;
}

static void describe_plan(const json_t *plan, struct pr_buf *out)
{
    const json_t *item, *messages = json_object_get(plan, "messages");
    bool abandon = strcmp(cli_api_str(plan, "action"), "abandon") == 0;
    size_t i;
    pr_buf_printf(out, "Shard %llu: %s %s", (unsigned long long)cli_api_num(plan, "shard"),
                  abandon ? "abandon, and start empty on" : "rebuild from the replica on", cli_api_str(plan, "node"));
    if (json_is_integer(messages))
        pr_buf_printf(out, " (%s about %lld messages)", abandon ? "it had" : "it has", json_integer_value(messages));
    json_array_foreach (json_object_get(plan, "silent"), i, item)
        pr_buf_printf(out, "%s%s", i == 0 ? ". Silent: " : ", ", json_is_string(item) ? json_string_value(item) : "");
    pr_buf_str(out, ".\n");
    json_array_foreach (json_object_get(plan, "consequences"), i, item)
        pr_buf_printf(out, "  - %s\n", json_is_string(item) ? json_string_value(item) : "");
}

static int show_and_confirm(const struct cli *c, const json_t *plans)
{
    struct pr_buf out = {0};
    const json_t *plan;
    size_t i;
    bool asks = !cli_has(c, CLI_DRY_RUN) && !cli_has(c, CLI_YES);
    json_array_foreach (plans, i, plan)
        describe_plan(plan, &out);
    int code = CLI_OK;
    if (is_for_people(c))
        code = cli_print(&out);
    else if (asks)
        cli_note("%s", pr_buf_cstr(&out));
    pr_buf_fini(&out);
    if (code != CLI_OK || !asks)
        return code;
    if (!cli_interactive())
        return cli_fail(CLI_USAGE, "nothing was changed; add --yes to go ahead");
    return cli_confirm("This cannot be undone. Are the silent nodes lost for good?")
               ? CLI_OK
               : cli_fail(CLI_REFUSED, "nothing was changed");
}

static bool follows_order(const json_t *shard, const json_t *order)
{
    return cli_api_num(shard, "leader_id") != 0 && cli_api_num(shard, "term") >= cli_api_num(order, "term");
}

/* Any node may get the next request, so all should know the new leader. One that is fenced never will. */
static bool is_recovered(struct api *a, const json_t *order, uint64_t *led_since_ms)
{
    struct cluster_view v;
    const json_t *answer, *shard;
    size_t i, j;
    uint64_t number = cli_api_num(order, "shard");
    bool all = true;
    bool led =
        cli_cluster_view_get(a, false, true, &v) == CLI_OK && follows_order(cli_cluster_view_shard(&v, number), order);
    json_array_foreach (v.answers, i, answer)
        json_array_foreach (json_object_get(answer, "shards"), j, shard)
            all = all && (cli_api_num(shard, "shard") != number || follows_order(shard, order));
    cli_cluster_view_fini(&v);
    a->missing = 0;
    if (led && *led_since_ms == 0)
        *led_since_ms = cli_now_ms();
    return led && (all || cli_now_ms() >= *led_since_ms + ASK_MS);
}

static int await_recovery(const struct cli *c, struct api *a, json_t *order, uint64_t until_ms)
{
    unsigned long long shard = cli_api_num(order, "shard");
    uint64_t led_since_ms = 0;
    while (!is_recovered(a, order, &led_since_ms)) {
        if (cli_now_ms() >= until_ms)
            return cli_fail(CLI_TIMEOUT, "shard %llu is still being recovered on %s: see postrider status", shard,
                            cli_api_str(order, "node"));
        cli_sleep_ms(POLL_MS);
    }
    (void)json_object_set_new(order, "complete", json_true());
    if (is_for_people(c))
        cli_note("shard %llu has a leader again", shard);
    return CLI_OK;
}

/* Replaces each plan by the order that was given. The other shards need the leader of shard 0 for theirs. */
static int carry_out(const struct cli *c, struct api *a, json_t *plans)
{
    uint64_t until_ms = cli_now_ms() + (c->timeout_ms != 0 ? c->timeout_ms : WAIT_MS);
    json_t *plan;
    size_t i;
    int code = CLI_OK;
    for (i = 0; code == CLI_OK && i < json_array_size(plans); i++) {
        uint64_t shard = cli_api_num(json_array_get(plans, i), "shard");
        code = ask_recovery(c, a, shard, false, &plan);
        if (code != CLI_OK)
            break;
        (void)json_object_set_new(plan, "complete", json_false());
        (void)json_array_set_new(plans, i, plan);
        if (shard == 0 && json_array_size(plans) > 1)
            code = await_recovery(c, a, plan, until_ms);
    }
    json_array_foreach (plans, i, plan)
        if (code == CLI_OK && !cli_has(c, CLI_NO_WAIT) && !cli_api_bool(plan, "complete"))
            code = await_recovery(c, a, plan, until_ms);
    return code;
}

static int print_outcome(const struct cli *c, const json_t *plans, bool done)
{
    struct pr_buf out = {0};
    if (!is_for_people(c))
        cli_api_dump(plans, c->output == CLI_JSONL, &out);
    else if (json_array_size(plans) > 0 && cli_has(c, CLI_DRY_RUN))
        pr_buf_str(&out, "nothing was changed\n");
    else if (json_array_size(plans) > 0 && done)
        pr_buf_str(&out, "Next, replace or remove the lost nodes; until then the shards may have too few copies.\n");
    return cli_print(&out);
}

int cli_cmd_shard_recover(struct cli *c)
{
    struct api a = {0};
    struct pr_bits shards = {0};
    uint32_t shard = 0;
    bool all = strcmp(c->args[0], "all") == 0;
    if (!all && pr_parse_u32(pr_slice_str(c->args[0]), PR_BITS_MAX - 1, &shard) != PR_OK)
        return cli_fail(CLI_USAGE, "give the number of a shard or `all`, not \"%s\"", c->args[0]);
    if (all && cli_has(c, CLI_ABANDON))
        return cli_fail(CLI_USAGE, "--abandon takes one shard at a time");
    json_t *plans = json_array();
    int code = cli_api_init(&a, c), refused = CLI_OK;
    a.timeout_ms = PR_MIN(a.timeout_ms, (uint64_t)ASK_MS);
    if (code == CLI_OK)
        code = all ? find_unled(&a, &shards) : take_if_unled(&a, shard, &shards);
    if (code == CLI_OK)
        refused = plan_recoveries(c, &a, &shards, plans);
    if (code == CLI_OK && json_array_size(plans) > 0)
        code = show_and_confirm(c, plans);
    else if (code == CLI_OK && refused == CLI_OK)
        cli_note("every shard has a leader");
    if (code == CLI_OK) {
        code = cli_has(c, CLI_DRY_RUN) ? CLI_OK : carry_out(c, &a, plans);
        int printed = print_outcome(c, plans, code == CLI_OK);
        code = code != CLI_OK ? code : printed;
    }
    json_decref(plans);
    cli_api_fini(&a);
    return code != CLI_OK ? code : refused;
}
