#include "deploy/cli/client/action.h"

#include <signal.h>

#include "common/base/alloc.h"
#include "deploy/cli/client/request.h"
#include "scheduler/api/merge/merge.h"

enum { LEADER_PAUSE_MS = 200 };

struct steps {
    json_t *body, *cursor, *sum;
    uint64_t remaining, advanced_ms;
};

static bool is_done(const struct steps *s)
{
    const char *shard;
    json_t *place;
    json_object_foreach (s->cursor, shard, place)
        if (json_string_length(place) > 0)
            return false;
    return true;
}

/* A shard that is missing keeps its place in the cursor, for its next leader. */
static int step(struct api *a, struct steps *s)
{
    json_t *part = NULL;
    PR_TRY(cli_api_one(a, "POST", CLI_ACTIONS, s->body, &part));
    json_t *before = json_copy(s->cursor);
    (void)json_object_update(s->cursor, json_object_get(part, "cursor"));
    if (json_equal(before, s->cursor))
        cli_sleep_ms(LEADER_PAUSE_MS);
    else
        s->advanced_ms = cli_now_ms();
    s->remaining -= PR_MIN(s->remaining, cli_api_num(part, "changed"));
    if (!is_done(s) && json_object_get(part, "missing_shards") == NULL)
        s->remaining = cli_api_num(part, "remaining");
    sched_merge_take(part, NULL, s->sum == NULL ? "cursor remaining" : "cursor remaining missing_nodes node_errors");
    if (s->sum == NULL)
        s->sum = part;
    else
        sched_merge_add(&sched_merge_actions, &s->sum, "", part);
    sched_merge_finish(&sched_merge_actions, s->sum);
    json_decref(before);
    return CLI_OK;
}

static void say_progress(const struct steps *s, bool dry_run)
{
    struct pr_buf rest = {0};
    if (s->remaining > 0)
        pr_buf_printf(&rest, ", at most %llu to go", (unsigned long long)s->remaining);
    cli_note("%s: %llu messages %s%s", cli_api_str(s->body, "action"),
             (unsigned long long)cli_api_num(s->sum, dry_run ? "matched" : "changed"), dry_run ? "found" : "done",
             pr_buf_cstr(&rest));
    pr_buf_fini(&rest);
}

/* A signal takes effect between two steps, so that the figures are true and the shards stop too. */
static int take_steps(struct api *a, struct steps *s, const sigset_t *signals)
{
    const bool dry_run = cli_api_bool(s->body, "dry_run");
    PR_TRY(step(a, s));
    const unsigned missing = a->missing;
    int code = CLI_OK;
    while (code == CLI_OK && !is_done(s)) {
        if (sigtimedwait(signals, NULL, &(struct timespec){0}) > 0) {
            code = cli_fail(CLI_PARTIAL, "interrupted");
            pr_tree_put(s->body, "dry_run", json_true());
            if (!dry_run)
                (void)step(a, s);
        } else if (cli_now_ms() - s->advanced_ms > a->timeout_ms) {
            code = cli_fail(CLI_TIMEOUT, "some shards make no progress: see `postrider status`");
        } else {
            if (cli_now_ms() - s->advanced_ms < LEADER_PAUSE_MS)
                say_progress(s, dry_run);
            code = step(a, s);
        }
    }
    a->missing = missing;
    if (!dry_run) /* it came too late, and must not keep the outcome from being printed */
        (void)sigtimedwait(signals, NULL, &(struct timespec){0});
    if (code != CLI_OK && !dry_run) {
        say_progress(s, false);
        cli_note("the rest is unchanged, and may be delivered: repeat the command to finish");
    }
    return code;
}

int cli_act(struct api *a, json_t *body, json_t **ret)
{
    if (json_object_get(body, "ids") != NULL)
        return cli_api_one(a, "POST", CLI_ACTIONS, body, ret);
    struct steps s = {.body = json_copy(body), .cursor = json_object()};
    sigset_t signals, before;
    pr_tree_put(s.body, "cursor", s.cursor);
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGINT);
    (void)sigaddset(&signals, SIGTERM);
    (void)pthread_sigmask(SIG_BLOCK, &signals, &before);
    int code = take_steps(a, &s, &signals);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    json_decref(s.body);
    *ret = s.sum;
    return code;
}
