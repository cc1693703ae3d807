#include "deploy/cli/client/nodes.h"

#include <netdb.h>
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/conf/member_admin.h"
#include "common/json/read.h"
#include "deploy/cli/client/api.h"

enum { LEARN_MS = 2000, GLANCE_MS = 5000, PASS_ON_MS = 500 /* so that the node in between times out first */ };

/* ---- one question ---- */

/* A scheduler takes 128 connections from one address, and other commands may run there too. */
static sem_t *turns_through(void)
{
    enum { AT_ONCE = 48 };
    static sem_t turns;
    static bool ready;
    ready = ready || sem_init(&turns, 0, AT_ONCE) == 0;
    return ready ? &turns : NULL;
}

static void start(struct cli_question *q, const struct api *a, const struct cli_node *node, const char *method,
                  const char *path, struct pr_slice body, uint64_t timeout_ms)
{
    *q = (struct cli_question){.node = node};
    if (node->at == NULL)
        return;
    pr_buf_str(&q->target, path);
    if (node->through) {
        q->pending.turns = turns_through();
        pr_buf_str(&q->target, strchr(path, '?') == NULL ? "?node=" : "&node=");
        pr_percent_encode(pr_slice_str(node->name), &q->target);
    }
    bool v2 = pr_slice_starts(pr_slice_str(path), PR_SLICE_LIT(CLI_API_V2));
    if (node->through || v2)
        pr_buf_printf(&q->headers, PR_HTTP_WAIT_MS ": %llu\r\n", (unsigned long long)timeout_ms);
    if (v2 && a->config->cluster.n_nodes > 1) /* the node's own work, and then that of the others */
        timeout_ms *= 2;
    if (a->action != 0)
        pr_buf_printf(&q->headers, PR_HTTP_ACTION ": %llx\r\n", (unsigned long long)a->action);
    if (a->unconfirmed)
        pr_buf_str(&q->headers, PR_HTTP_CONFIRM ": no\r\n");
    const struct pr_admin_tls tls = cli_http_authorize(node->at, a->config, &q->headers);
    q->pending.call =
        (struct pr_http_call){.to = PR_SOCKET_OURS(node->at),
                              .method = pr_slice_str(method),
                              .target = pr_buf_slice(&q->target),
                              .headers = pr_buf_slice(&q->headers),
                              .body = body,
                              .tls = tls,
                              .deadline_ms = cli_now_ms() + timeout_ms + (node->through || v2 ? PASS_ON_MS : 0)};
    if (a->deadline_ms != 0)
        q->pending.call.deadline_ms = PR_MIN(q->pending.call.deadline_ms, a->deadline_ms);
    for (size_t i = 0; i < CLI_NODES_MAX && q->pending.call.tls.server_name == NULL; i++)
        if (node->at == &a->nodes.found[i])
            q->pending.call.tls.server_name = a->nodes.name;
    pr_http_call_start(&q->pending);
}

void cli_question_start(struct cli_question *q, const struct api *a, const struct cli_node *node, const char *method,
                        const char *path, struct pr_slice body)
{
    start(q, a, node, method, path, body, a->timeout_ms);
}

static json_t *json_of(const struct http_answer *r) { return pr_tree_read(pr_buf_slice(&r->body), 0, NULL); }

static bool is_from_between(const struct http_answer *r)
{
    static const char *const codes[] = {"no_answer", "no_admin", "no_such_node", "wrong_node"};
    json_t *o = r->status / 100 == 2 ? NULL : json_of(r);
    bool is = PR_IS_ONE_OF(pr_slice_str(cli_api_str(json_object_get(o, "error"), "code")), codes);
    json_decref(o);
    return is;
}

static int finish(struct cli_question *q, bool quiet)
{
    struct pr_http_pending *p = &q->pending;
    pr_http_call_wait(p);
    pr_buf_fini(&q->target);
    pr_buf_fini(&q->headers);
    if (q->node->at == NULL)
        return quiet ? CLI_UNAVAILABLE
                     : cli_fail(CLI_UNAVAILABLE, "cluster.nodes has no admin address for %s", q->node->name);
    if (p->rc != 0)
        return quiet ? cli_api_transport_code(p->rc) : cli_api_transport_error(q->node->at, p->rc, p->why);
    if (!q->node->through || !is_from_between(&p->answer))
        return CLI_OK;
    int code = p->answer.status == 504 ? CLI_TIMEOUT : CLI_UNAVAILABLE;
    if (!quiet)
        (void)cli_api_report_error(&p->answer);
    pr_buf_fini(&p->answer.body);
    p->answer = (struct http_answer){0};
    return code;
}

int cli_question_wait(struct cli_question *q, const struct api *a) { return finish(q, a->quiet); }

int cli_api_try(const struct api *a, const struct cli_node *node, const char *method, const char *path,
                struct pr_slice body, struct http_answer *ret)
{
    struct cli_question q;
    cli_question_start(&q, a, node, method, path, body);
    int code = cli_question_wait(&q, a);
    *ret = q.pending.answer;
    return code;
}

int cli_api_ask(struct api *a, const struct cli_node *node, const char *method, const char *path, json_t *body,
                json_t **ret)
{
    char *text = body == NULL ? NULL : json_dumps(body, JSON_COMPACT);
    struct http_answer r;
    int code = cli_api_try(a, node, method, path, pr_slice_str(text), &r);
    pr_free(text);
    return cli_api_take(a, code, &r, ret);
}

static json_t *finish_glance(struct cli_question *q, unsigned *ret_status)
{
    json_t *o = finish(q, true) == CLI_OK ? json_of(&q->pending.answer) : NULL;
    *ret_status = q->pending.answer.status;
    pr_buf_fini(&q->pending.answer.body);
    return o;
}

/* Before a deadline, there must be time to pass over a node that hangs. */
static uint64_t brief_ms(const struct api *a, uint64_t usual_ms)
{
    return a->deadline_ms == 0 ? usual_ms : PR_MIN(usual_ms, a->timeout_ms / 3);
}

json_t *cli_api_glance(const struct api *a, const struct cli_node *node, const char *path, unsigned *ret_status)
{
    struct cli_question q;
    start(&q, a, node, "GET", path, (struct pr_slice){0}, brief_ms(a, GLANCE_MS));
    return finish_glance(&q, ret_status);
}

/* ---- the list ---- */

static void add_node(struct cli_nodes *l, const char *name, const struct pr_hostport *at, bool through)
{
    if (l->n == CLI_NODES_MAX)
        return;
    struct cli_node *node = &l->items[l->n++];
    *node = (struct cli_node){.at = pr_hostport_is_set(at) ? at : NULL, .through = through};
    (void)snprintf(node->name, sizeof node->name, "%s", name == NULL ? "scheduler" : name);
}

static const struct cli_node *node_named(const struct cli_nodes *l, const char *name)
{
    for (size_t i = 0; i < l->n; i++)
        if (strcmp(l->items[i].name, name) == 0)
            return &l->items[i];
    return NULL;
}

static void list_file(const struct pr_config *c, struct cli_nodes *ret)
{
    ret->n = 0;
    if (c->cluster.n_nodes == 0)
        add_node(ret, NULL, &c->admin.scheduler, false);
    for (size_t i = 0; i < c->cluster.n_nodes; i++)
        add_node(ret, c->cluster.nodes[i].name,
                 c->cluster.n_nodes == 1 ? &c->admin.scheduler : &c->cluster.nodes[i].admin, false);
}

/* A node of the file that has been removed from the cluster is not missed. One that asks to join is shown. */
static void list_members(const struct pr_config *c, const json_t *record, const struct pr_hostport *source,
                         struct cli_nodes *ret)
{
    const json_t *members = json_object_get(record, "members"), *m;
    size_t i;
    ret->n = 0;
    for (i = 0; i < c->cluster.n_listed; i++) {
        const struct pr_conf_node *node = &c->cluster.listed[i];
        bool takes_part = cli_api_find(members, "name", node->name) != NULL ||
                          cli_api_find(json_object_get(record, "pending"), "name", node->name) != NULL;
        if (takes_part && pr_hostport_is_set(&node->admin))
            add_node(ret, node->name,
                     c->cluster.n_listed == 1 && c->cluster.self == 0 ? &c->admin.scheduler : &node->admin, false);
    }
    json_array_foreach (members, i, m) {
        const char *name = cli_api_str(m, "name");
        if (node_named(ret, name) == NULL)
            add_node(ret, name, source, true);
    }
}

/* Asks these at once, and takes the newest record. False: none of them has one. */
static bool learn_from(struct api *a, const struct cli_nodes *seeds)
{
    struct cli_question *q = pr_calloc(seeds->n, sizeof *q);
    json_t *newest = NULL;
    const struct pr_hostport *source = NULL;
    for (size_t i = 0; i < seeds->n; i++)
        start(&q[i], a, &seeds->items[i], "GET", "/api/v1/cluster?members", (struct pr_slice){0},
              brief_ms(a, PR_MIN(a->timeout_ms, (uint64_t)LEARN_MS)));
    for (size_t i = 0; i < seeds->n; i++) {
        unsigned status;
        json_t *o = finish_glance(&q[i], &status);
        a->nodes.sure = a->nodes.sure || status == 200 || status == 404;
        if (json_array_size(json_object_get(o, "members")) > 0 &&
            (newest == NULL || cli_api_num(o, "revision") > cli_api_num(newest, "revision"))) {
            json_decref(newest);
            newest = json_incref(o);
            source = seeds->items[i].at;
        }
        json_decref(o);
    }
    if (newest != NULL)
        list_members(a->config, newest, source, &a->nodes);
    json_decref(newest);
    pr_free(q);
    return source != NULL;
}

bool cli_api_learn_at(struct api *a, const struct pr_hostport *at)
{
    struct cli_nodes *l = &a->nodes, *seeds = pr_new(struct cli_nodes);
    struct addrinfo *list = NULL;
    (void)snprintf(l->name, sizeof l->name, "%s", at->host);
    (void)getaddrinfo(at->host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &list);
    for (const struct addrinfo *x = list; x != NULL && seeds->n < CLI_NODES_MAX; x = x->ai_next) {
        char *text = l->found_text[seeds->n];
        l->found[seeds->n] = (struct pr_hostport){.host = text, .port = at->port};
        if (getnameinfo(x->ai_addr, x->ai_addrlen, text, INET6_ADDRSTRLEN, NULL, 0, NI_NUMERICHOST) == 0)
            add_node(seeds, NULL, &l->found[seeds->n], false);
    }
    if (list != NULL)
        freeaddrinfo(list);
    bool learned = seeds->n > 0 && learn_from(a, seeds);
    pr_free(seeds);
    return learned;
}

const struct cli_nodes *cli_api_nodes(struct api *a)
{
    const struct pr_config *c = a->config;
    if (a->nodes.n > 0)
        return &a->nodes;
    struct cli_nodes *seeds = pr_new(struct cli_nodes);
    a->nodes.sure = false;
    add_node(seeds, NULL, &c->admin.scheduler, false); /* this machine's, which may need no token */
    bool learned = learn_from(a, seeds);
    if (!learned && c->cluster.n_seeds > 0 && c->admin.scheduler.host != NULL)
        learned = cli_api_learn_at(a, &c->admin.scheduler);
    list_file(c, seeds);
    if (!learned && (seeds->n == 1 || !learn_from(a, seeds)))
        list_file(c, &a->nodes);
    pr_free(seeds);
    return &a->nodes;
}

void cli_api_forget_nodes(struct api *a) { a->nodes.n = 0; }

const struct cli_node *cli_api_node_named(struct api *a, const char *name)
{
    return node_named(cli_api_nodes(a), name);
}
