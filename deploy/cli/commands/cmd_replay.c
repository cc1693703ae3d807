/* cmd_replay.c - reply replay: the scheduler says what its rules make of each logged refusal, and those of the file are
 * applied here. */
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/delivery/replies/pattern.h"
#include "common/delivery/replies/replies.h"
#include "common/delivery/replies/treatment.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/log_search.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/client/request.h"

enum { PAGE = 2000, GROUPS_MAX = 10000, PROGRESS_MS = 3000, DAY_S = 86400 };

struct replay {
    struct pr_replies *rules;
    bool faulty;
    json_t *groups, *by_key;
    uint64_t refusals, changed, missed;
    struct pr_buf action, pattern, key;
};

static void on_rule_fault(void *data, const struct pr_conf_reply *rule, const char *file, const char *text)
{
    (void)rule;
    ((struct replay *)data)->faulty = true;
    cli_note("%s: %s", file == NULL ? "replies" : file, text);
}

static json_t *treatment(const char *rule, const char *action, const char *failure)
{
    return json_pack("{s:s?,s:s,s:s}", "rule", rule[0] == '\0' ? NULL : rule, "action", action, "failure", failure);
}

static void count_change(struct replay *r, const json_t *e, json_t *new_treatment)
{
    pr_buf_clear(&r->pattern);
    pr_reply_pattern(pr_slice_str(cli_api_str(e, "reply")), &r->pattern);
    json_t *fresh = json_pack(
        "{s:s,s:s,s:o,s:o}", "pattern", pr_buf_cstr(&r->pattern), "provider", cli_api_str(e, "provider"), "old",
        treatment(cli_api_str(e, "rule"), cli_api_str(e, "action"), cli_api_str(e, "failure")), "new", new_treatment);
    pr_buf_clear(&r->key);
    cli_api_dump(fresh, true, &r->key);
    json_t *group = json_object_get(r->by_key, pr_buf_cstr(&r->key));
    if (group == NULL && json_array_size(r->groups) < GROUPS_MAX) {
        group = fresh;
        (void)json_object_set(r->by_key, pr_buf_cstr(&r->key), group);
        (void)json_array_append(r->groups, group);
        (void)json_object_set_new(group, "example",
                                  json_pack("{s:s,s:s,s:s}", "id", cli_api_str(e, "id"), "reply",
                                            cli_api_str(e, "reply"), "remote", cli_api_str(e, "remote")));
    }
    if (group != NULL)
        (void)json_object_set_new(group, "count", json_integer((json_int_t)cli_api_num(group, "count") + 1));
    r->changed++;
    json_decref(fresh);
}

static void replay_event(struct replay *r, const json_t *e)
{
    const struct pr_refusal refusal = {
        .stage =
            (enum mail_stage)pr_name_iindex(pr_slice_str(cli_api_str(e, "stage")), pr_mail_stage_names, MAIL_STAGE_NR),
        .code = (uint16_t)cli_api_num(e, "code"),
        .remote = pr_slice_str(cli_api_str(e, "remote")),
        .enhanced = pr_slice_str(cli_api_str(e, "enhanced")),
        .reply = pr_slice_str(cli_api_str(e, "reply")),
        .recipient = pr_slice_str(cli_api_str(e, "recipient")),
    };
    if (refusal.stage == MAIL_STAGE_NR) /* no host has answered */
        return;
    r->refusals++;
    pr_buf_clear(&r->action);
    const char *rule = pr_refusal_action(r->rules, &refusal, &r->action), *action = pr_buf_cstr(&r->action);
    enum pr_failure class_ = pr_refusal_class(r->rules, &refusal);
    const char *failure = class_ == PR_FAILURE_NONE ? "" : pr_failure_names[class_];
    if (strcmp(action, cli_api_str(e, "action")) != 0 || strcmp(failure, cli_api_str(e, "failure")) != 0)
        count_change(r, e, treatment(rule, action, failure));
}

static int replay_log(struct replay *r, struct api *a, struct pr_buf *path, uint64_t since_s)
{
    uint64_t noted_ms = cli_now_ms();
    size_t fixed = path->len, i;
    pr_buf_printf(path, "&since_s=%llu", (unsigned long long)since_s);
    for (bool more = true; more;) {
        json_t *page, *e;
        PR_TRY(cli_api_one(a, "GET", pr_buf_cstr(path), NULL, &page));
        json_array_foreach (json_object_get(page, "events"), i, e)
            replay_event(r, e);
        more = cli_api_bool(page, "more");
        r->missed += cli_api_num(page, "missed");
        const json_t *missing = more ? NULL : json_object_get(page, "missing_shards");
        cli_note_missing_shards(missing, "its refusals were not replayed");
        a->missing = missing != NULL;
        path->len = fixed;
        cli_http_parameter("position", cli_api_str(page, "position"), path);
        json_decref(page);
        if (more && cli_now_ms() - noted_ms >= PROGRESS_MS && isatty(STDERR_FILENO)) {
            cli_note("%llu refusals so far", (unsigned long long)r->refusals);
            noted_ms = cli_now_ms();
        }
    }
    return CLI_OK;
}

static int replay_fetch(struct api *a, const struct cli *c, json_t **ret)
{
    struct replay r = {.groups = json_array(), .by_key = json_object()};
    struct pr_buf path = {0};
    uint64_t since_s = DAY_S;
    pr_buf_printf(&path, "/api/v2/log?limit=%d&explain=true&event=deferred,bounced", PAGE);
    if (!cli_has(c, CLI_UNTIL)) /* a busy log would have no end */
        pr_buf_printf(&path, "&to=%llu", (unsigned long long)cli_wall_ms() / 1000 + 2);
    int code = cli_log_filter(c, &path);
    if (code == CLI_OK)
        code = cli_log_age(c, CLI_SINCE, &since_s);
    if (code == CLI_OK)
        r.rules = pr_replies_new(a->config, on_rule_fault, &r);
    if (code == CLI_OK)
        code = r.faulty ? cli_fail(CLI_FAILED, "correct the rules first") : replay_log(&r, a, &path, since_s);
    if (r.missed > 0)
        cli_note("%llu events were dropped from the log meanwhile", (unsigned long long)r.missed);
    if (code == CLI_OK)
        *ret = json_pack("{s:I,s:I,s:O}", "refusals", (json_int_t)r.refusals, "changed", (json_int_t)r.changed,
                         "groups", r.groups);
    json_decref(r.groups);
    json_decref(r.by_key);
    pr_replies_free(r.rules);
    pr_buf_fini(&r.action);
    pr_buf_fini(&r.pattern);
    pr_buf_fini(&r.key);
    pr_buf_fini(&path);
    return code;
}

static void replay_prepare(const struct cli *c, json_t *groups)
{
    pr_tree_sort(groups, pr_tree_by_members, "-count");
    if (c->limit > 0)
        pr_tree_cut(groups, c->limit);
}

static void print_treatment(const json_t *group, const char *which, struct pr_buf *out)
{
    const json_t *t = json_object_get(group, which);
    struct pr_slice rule = pr_slice_str(cli_api_str(t, "rule"));
    pr_buf_printf(out, "\n%9s%s: %s; class %s; %s", "", which, cli_api_str(t, "action"), cli_api_str(t, "failure"),
                  rule.len > 0 ? "rule " : "no rule");
    cli_clean(rule, out);
}

static void replay_print(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    unsigned long long changed = cli_api_num(answer, "changed"), shown = 0;
    size_t i;
    json_t *group;
    (void)c;
    pr_buf_printf(out, "%llu of %llu refusals would be treated differently.\n", changed,
                  (unsigned long long)cli_api_num(answer, "refusals"));
    json_array_foreach (json_object_get(answer, "groups"), i, group) {
        const char *provider = cli_api_str(group, "provider");
        shown += cli_api_num(group, "count");
        pr_buf_printf(out, "\n%7llu  %s%s", (unsigned long long)cli_api_num(group, "count"), provider,
                      provider[0] == '\0' ? "" : ": ");
        cli_clean(pr_slice_str(cli_api_str(group, "pattern")), out);
        print_treatment(group, "old", out);
        print_treatment(group, "new", out);
        pr_buf_char(out, '\n');
    }
    if (shown < changed)
        pr_buf_printf(out, "\n%7llu  in other groups (--limit)\n", changed - shown);
}

static int replay_verdict(const struct cli *c, const json_t *answer)
{
    (void)c;
    return cli_api_num(answer, "changed") > 0 ? CLI_OK : CLI_NOTHING;
}

int cli_cmd_reply_replay(struct cli *c)
{
    const struct cli_view v = {.fetch = replay_fetch,
                               .rows = "groups",
                               .name = "pattern",
                               .prepare = replay_prepare,
                               .print = replay_print,
                               .verdict = replay_verdict};
    return cli_view(c, &v);
}
