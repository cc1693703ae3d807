#include "deploy/cli/client/request.h"

#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/client/known_names.h"

enum { LEADER_PAUSE_MS = 500, SHARD_LINES = 6 };

/* How much an outcome says about the request. */
enum weight { UNTOUCHED, UNAVAILABLE, REFUSED, BEHIND, ANSWERED };

struct request {
    const char *method, *path, *body;
    const struct pr_tree_rows *rows; /* of the answer; or NULL */
};

struct outcome {
    struct cli_node node;
    struct cli_question q;
    json_t *json;
    enum weight weight;
};

static void outcome_fini(struct outcome *o)
{
    pr_buf_fini(&o->q.pending.answer.body);
    json_decref(o->json);
}

/* 0 is this machine's scheduler, which may need no token; the nodes follow. */
static struct cli_node choice(struct api *a, size_t i)
{
    return i == 0 ? (struct cli_node){.at = &a->config->admin.scheduler} : cli_api_nodes(a)->items[i - 1];
}

static enum weight weight_of(const struct outcome *o)
{
    unsigned status = o->q.pending.answer.status;
    if (status / 100 == 2) /* all would miss the same shards */
        return cli_api_bool(o->json, "behind") && json_array_size(json_object_get(o->json, "missing_shards")) == 0
                   ? BEHIND
                   : ANSWERED;
    if (status == 0)
        return o->node.through || o->q.pending.rc == PR_ETIMEOUT || o->q.pending.rc == PR_ECLOSED ? UNAVAILABLE
                                                                                                  : UNTOUCHED;
    if (status == CLI_API_NOT_HERE || cli_api_exit_code(status) == CLI_AUTH)
        return UNTOUCHED;
    return status == 503 || status == 504 ? UNAVAILABLE : REFUSED;
}

static void ask(struct api *a, size_t node, const struct request *r, struct outcome *ret)
{
    *ret = (struct outcome){.node = choice(a, node)};
    cli_question_start(&ret->q, a, &ret->node, r->method, r->path, pr_slice_str(r->body));
    (void)cli_question_wait(&ret->q, &(const struct api){.quiet = true});
    if (pr_slice_starts(pr_slice_str(ret->q.pending.answer.type), PR_SLICE_LIT("application/json")))
        ret->json = pr_tree_read_rows(pr_buf_slice(&ret->q.pending.answer.body), r->rows);
    ret->weight = weight_of(ret);
}

/* A change that may have been made is not repeated. */
static bool is_settled(const struct request *r, enum weight w)
{
    return r->body != NULL ? w >= UNAVAILABLE : w == REFUSED || w == ANSWERED;
}

/* A request to a machine that is off or frozen would use up the timeout, and a change could then not be sent to
 * another. */
static bool is_alive(struct api *a, size_t i)
{
    const struct cli_node node = choice(a, i);
    unsigned status = 200;
    if (a->config->cluster.n_nodes > 1)
        json_decref(cli_api_glance(a, &node, "/livez", &status));
    return status != 0;
}

static size_t choices(struct api *a)
{
    return a->config->cluster.n_nodes <= 1 && cli_api_nodes(a)->n == 1 ? 1 : cli_api_nodes(a)->n + 1;
}

static void ask_in_turn(struct api *a, const struct request *r, struct outcome *best)
{
    bool asked = false;
    *best = (struct outcome){0};
    for (size_t tried = 0, first = a->one; tried == 0 || (!is_settled(r, best->weight) && tried < choices(a));
         tried++) {
        size_t i = first + tried == 0 ? 0 : (first + tried) % choices(a);
        struct outcome o;
        if (!is_alive(a, i))
            continue;
        ask(a, i, r, &o);
        bool better = !asked || o.weight > best->weight;
        outcome_fini(better ? best : &o);
        if (better) {
            *best = o;
            a->one = i;
        }
        asked = true;
    }
    if (!asked)
        ask(a, a->one = 0, r, best);
}

/* Each is named once, however many pages lack it. */
static void note_missing(struct api *a, json_t *answer)
{
    json_t *nodes = json_object_get(answer, "missing_nodes"), *shards = json_object_get(answer, "missing_shards"),
           *item;
    struct pr_buf rest = {0};
    size_t i;
    if (nodes == NULL)
        return;
    if (a->missing == 0)
        a->named = (struct pr_bits){0};
    json_array_foreach (nodes, i, item)
        if (!a->quiet && a->missing == 0)
            (void)cli_fail(CLI_PARTIAL, "node %s is missing in this answer: %s", json_string_value(item),
                           cli_api_str(json_object_get(answer, "node_errors"), json_string_value(item)));
    json_array_foreach (shards, i, item) {
        uint32_t shard = (uint32_t)json_integer_value(item) % PR_BITS_MAX;
        if (a->quiet || pr_bits_has(&a->named, shard))
            continue;
        pr_bits_add(&a->named, shard);
        if (i >= SHARD_LINES)
            pr_buf_printf(&rest, " %u", shard);
        else
            (void)cli_fail(CLI_PARTIAL,
                           "shard %u has no leader at present, so its messages are missing in this answer: try again",
                           shard);
    }
    if (rest.len > 0)
        (void)cli_fail(CLI_PARTIAL, "these shards are missing too:%s", pr_buf_cstr(&rest));
    pr_buf_fini(&rest);
    size_t n = json_array_size(nodes) + json_array_size(shards);
    a->missing += (unsigned)n;
    if (n == 0) {
        (void)json_object_del(answer, "missing_nodes");
        (void)json_object_del(answer, "missing_shards");
    }
}

void cli_api_note_unconfirmed(struct api *a, const char *who)
{
    if (who[0] == '\0' || a->said_unconfirmed)
        return;
    a->said_unconfirmed = true;
    cli_note("the change is stored, but not yet confirmed by %s: see `postrider status`", who);
}

void cli_api_confirm(struct api *a, const struct cli_node *node)
{
    struct http_answer r = {0};
    a->unconfirmed = false;
    bool failed = cli_api_try(a, node, "GET", CLI_API_V2 "revision", PR_SLICE_LIT(""), &r) != CLI_OK || r.status >= 500;
    cli_api_note_unconfirmed(a, failed ? "the cluster" : r.unconfirmed);
    pr_buf_fini(&r.body);
}

static bool is_unknown_name(const struct outcome *o)
{
    return strcmp(cli_api_str(json_object_get(o->json, "error"), "code"), "unknown_name") == 0;
}

static int send_request(struct api *a, const struct request *r, struct outcome *o)
{
    const struct http_answer *answer = &o->q.pending.answer;
    ask_in_turn(a, r, o);
    if (r->body == NULL && answer->status == 503 && !a->quiet && choices(a) > 1) { /* perhaps an election */
        cli_sleep_ms(LEADER_PAUSE_MS);
        outcome_fini(o);
        ask(a, a->one, r, o);
    }
    note_missing(a, o->json);
    cli_api_note_unconfirmed(a, strcmp(r->method, "GET") != 0 ? answer->unconfirmed : "");
    if (json_is_false(json_object_get(o->json, "everywhere"))) /* a shard that lags is not named in the header */
        cli_api_note_unconfirmed(a, "all shards");
    int rc = o->q.pending.rc;
    if (rc != 0)
        return a->quiet ? cli_api_transport_code(rc) : cli_api_transport_error(o->node.at, rc, o->q.pending.why);
    if (answer->status == 0 || answer->status == CLI_API_NOT_HERE)
        return a->quiet ? CLI_UNAVAILABLE
                        : cli_fail(CLI_UNAVAILABLE, "no node that answers is in charge of this at present: try again");
    if (answer->status / 100 == 2)
        return CLI_OK;
    bool silent = a->quiet || (a->may_lack && answer->status == 404) || is_unknown_name(o);
    return silent ? cli_api_exit_code(answer->status) : cli_api_report_error(answer);
}

static int send_json(struct api *a, const char *method, const char *path, const json_t *body, struct outcome *o)
{
    char *text = body == NULL ? NULL : json_dumps(body, JSON_COMPACT);
    int code = send_request(a, &(struct request){method, path, text, NULL}, o);
    pr_free(text);
    return code;
}

static int take_json(int code, struct outcome *o, json_t **ret)
{
    *ret = code == CLI_OK ? json_incref(o->json) : NULL;
    if (code == CLI_OK && *ret == NULL)
        code = cli_api_parse(&o->q.pending.answer, ret);
    outcome_fini(o);
    return code;
}

int cli_api_one(struct api *a, const char *method, const char *path, json_t *body, json_t **ret)
{
    struct outcome o;
    int code = send_json(a, method, path, body, &o);
    if (!a->quiet && is_unknown_name(&o) &&
        (code = cli_confirm_new_name(cli_api_str(json_object_get(o.json, "error"), "message"))) == CLI_OK) {
        pr_tree_put(body, "new_name", json_true());
        outcome_fini(&o);
        code = send_json(a, method, path, body, &o);
    }
    return take_json(code, &o, ret);
}

int cli_api_rows(struct api *a, const char *path, const struct pr_tree_rows *rows, json_t **ret)
{
    struct outcome o;
    int code = send_request(a, &(struct request){"GET", path, NULL, rows}, &o);
    return take_json(code, &o, ret);
}

int cli_api_fetch(struct api *a, const char *path, struct pr_buf *ret_body)
{
    struct outcome o;
    int code = send_request(a, &(struct request){"GET", path, NULL, NULL}, &o);
    if (code == CLI_OK) {
        *ret_body = o.q.pending.answer.body;
        o.q.pending.answer.body = (struct pr_buf){0};
    }
    outcome_fini(&o);
    return code;
}

int cli_api_pages(struct api *a, const char *path, const char *rows, size_t most, json_t **ret)
{
    const char *cursor = strstr(path, "&cursor=");
    int code = cli_api_one(a, "GET", path, NULL, ret);
    json_t *list = json_object_get(*ret, rows);
    while (code == CLI_OK && json_array_size(list) < most && cli_api_str(*ret, "next")[0] != '\0') {
        struct pr_buf target = {0};
        json_t *page;
        pr_buf_append(&target, path, cursor == NULL ? strlen(path) : (size_t)(cursor - path));
        cli_http_parameter("cursor", cli_api_str(*ret, "next"), &target);
        code = cli_api_one(a, "GET", pr_buf_cstr(&target), NULL, &page);
        (void)json_array_extend(list, json_object_get(page, rows));
        pr_tree_put(*ret, "next", json_string(cli_api_str(page, "next")));
        json_decref(page);
        pr_buf_fini(&target);
    }
    pr_tree_cut(list, most);
    return code;
}

struct cli_node cli_api_choose(struct api *a, const char *path)
{
    struct outcome o;
    ask_in_turn(a, &(struct request){"GET", path, NULL, NULL}, &o);
    outcome_fini(&o);
    return o.node;
}

int cli_api_end(const struct api *a, int code)
{
    return (code == CLI_OK || code == CLI_NOTHING) && a->missing > 0 ? CLI_PARTIAL : code;
}
