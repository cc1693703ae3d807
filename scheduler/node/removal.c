#include "scheduler/node/removal.h"

#include <jansson.h>

#include "common/base/json.h"
#include "common/conf/member_admin.h"
#include "common/json/read.h"
#include "common/net/client/call.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/api/calls.h"

enum { ASK_MS = 10000, ANSWER_MAX = 64 * 1024 };

static void say_refusal(const struct http_answer *a, struct pr_buf *out)
{
    json_t *o = pr_tree_read(pr_buf_slice(&a->body), 0, NULL);
    const char *text = json_string_value(json_object_get(json_object_get(o, "error"), "message"));
    if (text != NULL)
        pr_buf_str(out, text);
    else
        pr_buf_printf(out, "the leader of shard 0 answers with the status %u", a->status);
    json_decref(o);
}

static bool post(struct node *n, const struct wire_member *leader, struct pr_slice body, struct pr_buf *reterr)
{
    struct pr_config *config = sched_node_config(n);
    struct pr_arena arena = {0};
    struct pr_buf headers = {0};
    struct http_answer answer = {0};
    const struct pr_member_addresses given = {leader->name, leader->admin, leader->address};
    const struct pr_hostport to = pr_config_member_admin(config, &given, &arena);
    const char *token = pr_config_admin_token(config), *why = "it has no admin address";
    if (token != NULL)
        pr_buf_printf(&headers, "Authorization: Bearer %s\r\n", token);
    const struct pr_http_call call = {.to = PR_SOCKET_OURS(&to),
                                      .method = PR_SLICE_LIT("POST"),
                                      .target = PR_SLICE_LIT("/api/v1/cluster"),
                                      .headers = pr_buf_slice(&headers),
                                      .body = body,
                                      .deadline_ms = pr_clock_now().mono.ms + ASK_MS,
                                      .body_max = ANSWER_MAX,
                                      .tls = sched_admin_tls_to(n, config, leader->name, leader)};
    bool answered = pr_hostport_is_set(&to) && pr_http_call(&call, &answer, &why) == 0;
    if (!answered)
        pr_buf_printf(reterr, "cannot ask %.*s: %s", PR_SLICE_ARG(leader->name), why);
    else if (answer.status != 200)
        say_refusal(&answer, reterr);
    pr_buf_fini(&answer.body);
    pr_buf_wipe(&headers);
    pr_arena_fini(&arena);
    pr_config_unref(config);
    return answered && answer.status == 200;
}

bool sched_removal_ask(struct node *n, const struct wire_cluster *c, const char *reason, struct pr_buf *reterr)
{
    unsigned ticket = sched_replicas_enter(&n->replicas);
    const struct wire_member *leader = sched_cluster_by_id(c, sched_api_leader_of(n, 0));
    sched_replicas_leave(&n->replicas, ticket);
    if (leader == NULL) {
        pr_buf_str(reterr, "shard 0 has no leader");
        return false;
    }
    struct pr_buf body = {0};
    pr_json(&body, J_OBJECT(NULL, J_STR("op", "remove"), J_STR("name", n->node_id), J_STR("reason", reason)));
    bool done = post(n, leader, pr_buf_slice(&body), reterr);
    pr_buf_fini(&body);
    return done;
}
