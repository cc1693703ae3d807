#include "scheduler/node/notifier.h"

#include "common/base/alloc.h"
#include "common/conf/member_admin.h"
#include "common/join/admin_psk.h"
#include "common/net/client/calls.h"
#include "common/net/failures.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "scheduler/api/api.h"
#include "scheduler/api/merge/health.h"
#include "scheduler/events/follower.h"
#include "scheduler/events/outlet.h"
#include "scheduler/node/notices.h"
#include "scheduler/shard/stale/pause.h"
#include "scheduler/shard/writes.h"

#define FILE_NAME "notified"
#define SETTING "admin.notify_url"

enum { GAP_MS = 1000 /* Slack's rate limit */, LOOK_MS = 5000, TIMEOUT_MS = 10000, FILE_MAX = 4096 };
enum { STALL_MS = 6 * TIMEOUT_MS };

struct notifier {
    struct follower follower;
    struct node *node;
    struct notices cluster, majority;
    bool leads, leaderless;
    bool drill;   /* its problems are not those of the cluster whose backup it has */
    bool unsaved; /* shard 0 lacks the last change of cluster.told */
    pr_mono looked, not_before;
};

static json_t *parse_told(struct pr_slice text)
{
    json_t *told = text.len == 0 ? NULL : pr_tree_parse(text);
    return told != NULL ? told : json_object();
}

static json_t *cluster_status(const struct notifier *x)
{
    const struct pr_config *first = x->node->first_config;
    const char *token = first->admin.scheduler.unix_path != NULL ? NULL : pr_config_admin_token(x->follower.config),
               *why;
    struct pr_buf headers = {0};
    struct http_answer answer = {0};
    pr_buf_printf(&headers, PR_HTTP_WAIT_MS ": %d\r\n", TIMEOUT_MS / 3);
    if (token != NULL)
        pr_buf_printf(&headers, "Authorization: Bearer %s\r\n", token);
    const struct pr_http_call call = {.to = PR_SOCKET_OURS(&first->admin.scheduler),
                                      .method = PR_SLICE_LIT("GET"),
                                      .target = PR_SLICE_LIT("/api/v2/status"),
                                      .headers = pr_buf_slice(&headers),
                                      .deadline_ms = pr_clock_now().mono.ms + TIMEOUT_MS,
                                      .tls = pr_admin_tls_to_address(first, &first->admin.scheduler)};
    bool answered = pr_http_call(&call, &answer, &why) == 0 && answer.status == 200;
    json_t *status = answered ? pr_tree_parse(pr_buf_slice(&answer.body)) : NULL;
    pr_buf_wipe(&headers);
    pr_buf_fini(&answer.body);
    return status;
}

/* The admin API may itself be what fails. */
static json_t *own_status(struct node *n)
{
    unsigned ticket = sched_replicas_enter(&n->replicas);
    json_t *status = sched_api_own_status(n);
    sched_replicas_leave(&n->replicas, ticket);
    return status;
}

static bool post(struct notifier *x, const json_t *body)
{
    const struct pr_config *c = x->follower.config;
    const _Atomic bool interrupt = false;
    /* This format sends its one line as the body. */
    const struct pr_conf_consumer to = {.timeout_ms = TIMEOUT_MS,
                                        .webhook = {.url = c->admin.notify_url, .format = CUST_FORMAT_LISTMONK}};
    struct outlet_batch batch = {.id = {pr_random_seed(), pr_random_seed()}, .n = 1};
    struct outlet_failure failure = {0};
    pr_tree_write(body, &batch.lines);
    void *outlet = sched_outlet_webhook.open(&(struct outlet_setup){c, &to, &interrupt});
    bool sent = sched_outlet_webhook.send(outlet, &batch, &failure) == 0;
    sched_outlet_webhook.close(outlet);
    if (sent) {
        pr_server_works(x->node->log, "server in", SETTING);
    } else {
        pr_server_failed(x->node->log, "server in", SETTING, pr_buf_slice(&failure.why));
        x->not_before = pr_mono_add(pr_clock_now().mono, PR_MAX(failure.wait_ms, c->admin.notify_after_ms / 2));
    }
    pr_buf_fini(&batch.lines);
    pr_buf_fini(&failure.why);
    return sent;
}

/* Sends at most one request, and takes `problems`. True: n->told has changed. */
static bool tell(struct notifier *x, struct notices *n, json_t *problems, struct notice_look look)
{
    look.problems = problems;
    json_t *body = sched_notices_next(n, &look, x->follower.config->hostname);
    bool sent =
        body != NULL && !x->drill && !x->node->stopping && pr_clock_now().mono.ms >= x->not_before.ms && post(x, body);
    if (sent)
        sched_notices_sent(n, body);
    json_decref(body);
    json_decref(problems);
    return sent;
}

static json_t *lost_majority(const struct notifier *x, const json_t *status)
{
    const char *first = pr_tree_text(json_array_get(json_object_get(status, "nodes"), 0), "node");
    if (!x->leaderless || (json_object_size(x->majority.told) == 0 && strcmp(first, x->node->node_id) != 0))
        return NULL;
    return json_pack("[{s:s, s:s, s:s, s:s}]", "kind", "majority_lost", "subject", x->node->node_id, "text",
                     "This scheduler finds no leader of shard 0: most schedulers are down, or it is cut off from them.",
                     "runbook", "docs/runbooks.md#a-majority-is-down-but-not-destroyed");
}

static void read_role(struct notifier *x)
{
    struct node *n = x->node;
    struct pr_arena arena = {0};
    struct pr_row row = {.kind = ROW_NOTIFIED};
    unsigned ticket = sched_replicas_enter(&n->replicas);
    x->leads = sched_api_holds(n, 0);
    x->drill = sched_stale_cause(&n->replicas) == STALE_DRILL;
    x->leaderless = n->join != NULL && sched_api_leader_of(n, 0) == 0;
    if (!x->leads) {
        x->unsaved = false;
        (void)json_object_clear(x->cluster.times);
    } else if (!x->unsaved && pr_row_read(sched_shard_stage(n->replicas.of[0]), &row, &arena) == 0) {
        json_decref(x->cluster.told);
        x->cluster.told = parse_told(row.bytes);
    }
    sched_replicas_leave(&n->replicas, ticket);
    pr_arena_fini(&arena);
}

static uint64_t turn(void *data, uint64_t pause_ms)
{
    struct notifier *x = data;
    struct node *n = x->node;
    const struct pr_config *c = x->follower.config;
    if (c->admin.notify_url == NULL)
        return FOLLOWER_IDLE_MS;
    const pr_mono now = pr_clock_now().mono;
    json_t *status = n->join != NULL && (x->leads || x->leaderless) ? cluster_status(x) : NULL;
    if (status == NULL)
        status = own_status(n);
    read_role(x); /* afterwards, because the others may have been slow to answer */
    const struct notice_look look = {NULL, status, PR_MIN(pr_mono_since(now, x->looked), (uint64_t)TIMEOUT_MS),
                                     c->admin.notify_after_ms};
    struct pr_buf told = {0};
    if (pr_mono_since(now, x->looked) > STALL_MS) { /* peers look lost after each stall, which must not add up */
        (void)json_object_clear(x->cluster.times);
        (void)json_object_clear(x->majority.times);
    }
    x->looked = now;
    pause_ms = PR_MIN(look.after_ms / 2, (uint64_t)LOOK_MS);
    if (x->leads && (tell(x, &x->cluster, sched_health_problems(status), look) || x->unsaved)) {
        pr_tree_write(x->cluster.told, &told);
        x->unsaved =
            sched_write_row(n->writes, 0, &(struct pr_row){ROW_NOTIFIED, .bytes = pr_buf_slice(&told)}, LOOK_MS) != 0;
        pause_ms = GAP_MS;
    }
    if (tell(x, &x->majority, lost_majority(x, status), look)) {
        pr_buf_clear(&told);
        pr_tree_write(x->majority.told, &told);
        (void)!pr_file_replace(n->dir, FILE_NAME, 0640, pr_buf_slice(&told));
    }
    pr_buf_fini(&told);
    json_decref(status);
    return pause_ms;
}

void sched_notifier_tend(struct node *n)
{
    static const struct follower_ops ops = {.thread_name = "notifier", .send = turn};
    if (n->notifier == NULL && n->config->admin.notify_url != NULL && n->writes != NULL) {
        struct notifier *x = n->notifier = pr_new(struct notifier);
        struct pr_buf told = {0};
        char *path = sched_path_in(n->dir, FILE_NAME);
        (void)!pr_file_read(path, FILE_MAX, &told);
        x->node = n;
        x->looked = pr_clock_now().mono;
        x->cluster = (struct notices){json_object(), json_object()};
        x->majority = (struct notices){parse_told(pr_buf_slice(&told)), json_object()};
        sched_follower_init(&x->follower, &ops, x, &n->replicas);
        pr_buf_fini(&told);
        pr_free(path);
    }
    if (n->notifier != NULL)
        (void)sched_follower_tend(&n->notifier->follower, n->config, true);
}

void sched_notifier_stop(struct notifier *x)
{
    if (x == NULL)
        return;
    sched_follower_fini(&x->follower);
    json_decref(x->cluster.told);
    json_decref(x->cluster.times);
    json_decref(x->majority.told);
    json_decref(x->majority.times);
    pr_free(x);
}
