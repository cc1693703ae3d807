#include "common/base/alloc.h"
#include "common/conf/member_admin.h"
#include "common/http/workers.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/api/audit/request.h"
#include "scheduler/api/calls.h"
#include "scheduler/api/gather.h"
#include "scheduler/api/in_force.h"
#include "scheduler/api/operations/operation.h"

#define PASSED_ON "X-Postrider-Passed-On"

/* Timeouts: a question can be repeated after a short time. An action may affect many messages, so it gets as long as on
 * the other node. */
enum { ASK_MS = 5000, ACT_MS = API_TIMEOUT_MS + 5000, CONNECT_MS = 5000 /* a machine that is switched off does not answer */ };
enum { ANSWER_MAX = 64 << 20, WAIT_MAX_MS = 120000 };

/* Content types must be static texts, so only those that the API itself sends are accepted. */
static const char *static_type(struct pr_slice type)
{
    static const char *const known[] = {"application/json", "message/rfc822", "text/plain; charset=utf-8"};
    for (size_t i = 0; i < PR_ARRAY_LEN(known); i++)
        if (pr_slice_eq_str(type, known[i]))
            return known[i];
    return "application/octet-stream";
}

static void refuse(struct forward *f, unsigned status, const char *code, const char *text)
{
    struct pr_http_response r = {0};
    pr_http_error(&r, status, code, "%s %s", f->node, text);
    f->pending.answer = (struct http_answer){.status = status, .type = "application/json", .body = r.body};
}

static char *copy_of(struct forward *f, const char *text) { return text == NULL ? NULL : pr_arena_cstr(&f->arena, pr_slice_str(text)); }

/* Takes the headers. */
static void call(struct forward *f, const struct pr_hostport *to, const struct pr_http_request *req, const struct forward_wish *w,
                 struct pr_buf *headers)
{
    struct pr_buf target = {0};
    bool same = w->method.len == 0;
    sched_operation_target(same ? pr_http_target(req) : w->target, !w->same_version, w->parameter, w->value, &target);
    struct pr_http_call *c = &f->pending.call;
    *c = (struct pr_http_call){.to = {copy_of(f, to->unix_path), copy_of(f, to->host), to->port, true},
                               .method = same ? pr_http_method(req) : pr_arena_dup(&f->arena, w->method),
                               .target = pr_arena_dup(&f->arena, pr_buf_slice(&target)),
                               .headers = pr_arena_dup(&f->arena, pr_buf_slice(headers)),
                               .body = same ? pr_http_body(req) : pr_arena_dup(&f->arena, w->body),
                               .connect_ms = CONNECT_MS,
                               .body_max = PR_MAX(c->body_max, (size_t)ANSWER_MAX),
                               .tls = c->tls};
    uint64_t wait_ms;
    if (pr_parse_u64(pr_slice_str(pr_http_header(req, PR_HTTP_WAIT_MS)), UINT64_MAX, &wait_ms) != 0)
        wait_ms = pr_http_method_changes(c->method) ? ACT_MS : ASK_MS;
    c->deadline_ms = pr_clock_now().mono.ms + PR_MIN(wait_ms, w->wait_ms != 0 ? w->wait_ms : (uint64_t)WAIT_MAX_MS);
    pr_buf_fini(&target);
    pr_buf_fini(headers);
    pr_http_call_start(&f->pending);
}

/* A caller on the unix socket has all rights and no token, so over the network this node shows one of its own. */
static void write_headers(struct node *n, const struct pr_http_request *req, const struct forward_wish *w, const char *own_token,
                          struct pr_buf *out)
{
    const char *given = w->for_node ? NULL : pr_http_header(req, "Authorization"), *revision = pr_http_header(req, "If-Match");
    struct sched_api_caller c;
    sched_api_caller(n, req, &c);
    if (c.by_own_token) /* no other node knows it */
        given = NULL;
    if (given != NULL && !c.by_cluster)
        pr_buf_printf(out, "Authorization: %s\r\n", given);
    else
        pr_buf_printf(out, "X-Postrider-By: %.*s\r\n", PR_SLICE_ARG(pr_buf_slice(&c.who)));
    if ((given == NULL || c.by_cluster) && n->cluster_token != NULL)
        pr_buf_printf(out, "Authorization: Bearer %s\r\n" API_RIGHTS_HEADER ": %d%d\r\n", n->cluster_token, (int)c.role, (int)c.content);
    else if (given == NULL && (c.peer == PR_HTTP_PEER_UNIX || c.by_own_token || w->for_node) && own_token != NULL)
        pr_buf_printf(out, "Authorization: Bearer %s\r\n", own_token);
    if (revision != NULL && w->method.len == 0)
        pr_buf_printf(out, "If-Match: %s\r\n", revision);
    pr_buf_printf(out, API_ACTION_HEADER ": %llx\r\n", (unsigned long long)sched_api_action_of(n, req));
    if (!sched_api_wants_confirmation(req))
        pr_buf_str(out, PR_HTTP_CONFIRM ": no\r\n");
    pr_buf_printf(out, PR_HTTP_FOR_NODE ": %.*s\r\n%s", PR_SLICE_ARG(w->node), w->last ? PASSED_ON ": 1\r\n" : "");
    sched_api_caller_fini(&c);
}

enum pr_http_hop sched_forward_hop(const struct pr_http_request *req)
{
    if (pr_http_header(req, PASSED_ON) != NULL)
        return PR_HTTP_LAST_HOP;
    return pr_http_header(req, PR_HTTP_FOR_NODE) != NULL ? PR_HTTP_FORWARDED : PR_HTTP_DIRECT;
}

static bool is_listed(const struct pr_config *c, struct pr_slice name)
{
    bool listed = false;
    for (size_t i = 0; i < c->cluster.n_listed; i++)
        listed = listed || pr_slice_eq_str(name, c->cluster.listed[i].name);
    return listed;
}

void sched_forward_start(struct forward *f, struct node *n, const struct pr_http_request *req, const struct forward_wish *w)
{
    struct pr_config *config = sched_node_config(n);
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    const struct wire_member *m = map == NULL ? NULL : sched_cluster_by_name(&map->c, w->node);
    struct pr_member_addresses given = {.name = w->node};
    if (m != NULL)
        given = (struct pr_member_addresses){m->name, m->admin, m->address};
    struct pr_hostport to = pr_config_member_admin(config, &given, &f->arena);
    struct pr_buf headers = {0};
    f->node = pr_arena_cstr(&f->arena, w->node);
    pr_http_away(req, true);
    if (m == NULL && !is_listed(config, w->node)) {
        refuse(f, 404, "no_such_node", "is not a node of this cluster");
    } else if (!pr_hostport_is_set(&to)) {
        refuse(f, 503, "no_admin", "has no admin address in cluster.nodes");
    } else {
        write_headers(n, req, w, to.unix_path == NULL ? pr_config_admin_token(config) : NULL, &headers);
        f->pending.call.tls = sched_admin_tls_to(n, config, w->node, m);
        call(f, &to, req, w, &headers);
    }
    sched_cluster_map_unref(map);
    pr_config_unref(config);
}

void sched_forward_wait(struct forward *f, const struct pr_http_request *req)
{
    pr_http_call_wait(&f->pending);
    pr_http_away(req, false);
    int rc = f->pending.rc;
    bool acts = pr_http_method_changes(f->pending.call.method);
    f->reached = rc == 0 && f->pending.call.method.len > 0;
    pr_http_add_items(req, PR_HTTP_UNCONFIRMED, pr_slice_str(f->pending.answer.unconfirmed));
    if (f->pending.answer.status == 429)
        pr_http_relay_refusal(req, pr_buf_slice(&f->pending.answer.body), f->pending.answer.retry_after_s);
    struct pr_buf why = {0};
    if (rc == PR_EINVAL) {
        pr_buf_printf(&why, "cannot be asked with TLS (%s): " PR_ADMIN_TLS_HINT, f->pending.why);
        refuse(f, 503, "no_answer", pr_buf_cstr(&why));
        pr_buf_fini(&why);
    } else if (rc != 0)
        refuse(f, rc == PR_ETIMEOUT ? 504 : 503, "no_answer",
               rc == PR_ETIMEOUT && acts ? "does not answer in time: it may still do what was asked" : "does not answer");
}

void sched_forward_fini(struct forward *f)
{
    pr_buf_fini(&f->pending.answer.body);
    pr_arena_fini(&f->arena);
}

static void answer_with(struct forward *f, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct http_answer *answer = &f->pending.answer;
    sched_forward_wait(f, req);
    pr_buf_fini(&out->body);
    out->body = answer->body;
    answer->body = (struct pr_buf){0};
    out->status = answer->status;
    out->content_type = static_type(pr_slice_str(answer->type));
    if (answer->n_shards > 0)
        sched_gather_say_covered(&answer->shards, answer->n_shards, out);
    sched_forward_fini(f);
}

void sched_forward_answer(struct node *n, const struct forward_wish *w, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct forward f = {.pending.call.body_max = HTTP_BODY_MAX}; /* it may be a whole message */
    sched_forward_start(&f, n, req, w);
    answer_with(&f, req, out);
}

void sched_forward_to_leader(struct node *n, uint32_t shard, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    const struct wire_member *m = map == NULL ? NULL : sched_cluster_by_id(&map->c, sched_api_leader_of(n, shard));
    if (m == NULL || pr_slice_eq_str(m->name, n->node_id) || pr_http_header(req, PASSED_ON) != NULL)
        sched_api_say_leader(n, shard, out);
    else
        sched_forward_answer(n, &(struct forward_wish){.node = m->name, .last = true}, req, out);
    sched_cluster_map_unref(map);
}

void sched_api_inbox(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct pr_config *config = sched_node_config(data);
    struct forward f = {.node = "the sandbox sink"};
    if (pr_hostport_is_set(&config->admin.inbox)) {
        pr_http_away(req, true);
        call(&f, &config->admin.inbox, req, &(struct forward_wish){0}, &(struct pr_buf){0});
        answer_with(&f, req, out);
    } else {
        pr_http_error(out, 404, "no_inbox", "there is no sandbox sink: only `postrider dev` has one");
    }
    pr_config_unref(config);
}
