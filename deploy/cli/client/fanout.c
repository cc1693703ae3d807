#include "deploy/cli/client/fanout.h"

#include <string.h>

#include "common/base/alloc.h"

/* Counts a node that did not answer, and names it; the reason has been printed already. */
static int missing(struct api *a, const struct cli_node *n, int code)
{
    a->missing++;
    return a->quiet ? code : cli_fail(code, "node %s is missing in this answer", n->name);
}

static void forget_shards(struct api *a)
{
    a->shards = (struct pr_bits){0};
    a->n_shards = 0;
}

void cli_api_want_shards(struct api *a)
{
    enum { LINES_MAX = 6 };
    struct pr_buf rest = {0};
    unsigned lacking = 0;
    for (unsigned i = 0; i < a->n_shards; i++) {
        if (pr_bits_has(&a->shards, i))
            continue;
        if (++lacking > LINES_MAX)
            pr_buf_printf(&rest, " %u", i);
        else if (!a->quiet)
            (void)cli_fail(CLI_PARTIAL, "shard %u has no leader at present, so its messages are missing in this answer: try again", i);
    }
    if (rest.len > 0 && !a->quiet)
        (void)cli_fail(CLI_PARTIAL, "these shards are missing too:%s", pr_buf_cstr(&rest));
    pr_buf_fini(&rest);
    a->missing += lacking;
    forget_shards(a);
}

static bool is_alone(struct api *a) { return cli_api_nodes(a)->n == 1; }

/* Starts the questions to the nodes from `from` to before `until`. */
static void start_some(struct api *a, struct cli_question *q, size_t from, size_t until, const char *method, const char *path,
                       const char *body)
{
    for (size_t i = from; i < until; i++)
        cli_question_start(&q[i], a, &a->nodes.items[i], method, path, pr_slice_str(body));
}

static int ask_alone(struct api *a, const char *method, const char *path, json_t *body, json_t **ret)
{
    int code = cli_api_ask(a, &a->nodes.items[0], method, path, body, ret);
    if (code == CLI_OK && !a->nodes.sure) /* there may be others after all */
        cli_api_want_shards(a);
    return code;
}

int cli_api_all(struct api *a, const char *method, const char *path, json_t *body, api_merge_fn merge, json_t **ret)
{
    int code = CLI_OK;
    *ret = NULL;
    forget_shards(a);
    if (is_alone(a))
        return ask_alone(a, method, path, body, ret);
    struct cli_question *q = pr_calloc(a->nodes.n, sizeof *q);
    char *text = body == NULL ? NULL : json_dumps(body, JSON_COMPACT);
    size_t started = 0;
    bool refused = false, quiet = a->quiet;
    for (size_t i = 0; i < (refused ? started : a->nodes.n); i++) {
        json_t *answer = NULL;
        if (i == started) { /* a change goes to the others when one node has not refused it */
            started = body != NULL && *ret == NULL && a->missing == 0 ? i + 1 : a->nodes.n;
            start_some(a, q, i, started, method, path, text);
        }
        a->elsewhere = true;
        a->quiet = quiet || refused;
        int rc = cli_api_take(a, cli_question_wait(&q[i], a), &q[i].pending.answer, &answer);
        a->elsewhere = false;
        a->quiet = quiet;
        if (refused || a->status == CLI_API_NOT_HERE) { /* the latter: it waits for its place in the cluster */
            json_decref(answer);
            continue;
        }
        /* A request that the first node refuses as invalid would be refused by all. The same holds for a change (a
         * request with a body) of something that their configuration does not have. */
        refused = (rc == CLI_USAGE || rc == CLI_REFUSED || (rc == CLI_NOTHING && body != NULL)) && *ret == NULL && a->missing == 0;
        if (rc != CLI_OK)
            code = refused ? rc : missing(a, q[i].node, rc);
        else if (*ret == NULL)
            *ret = answer;
        else
            merge(*ret, answer);
        if (*ret != answer)
            json_decref(answer);
    }
    pr_free(text);
    pr_free(q);
    if (*ret != NULL)
        cli_api_want_shards(a);
    else if (code == CLI_OK)
        code = cli_fail(CLI_UNAVAILABLE, "none of the nodes has a place in the cluster yet: see postrider cluster status");
    return *ret == NULL ? code : CLI_OK;
}

int cli_api_any(struct api *a, const char *path, api_merge_fn merge, json_t **ret)
{
    const bool alone = is_alone(a);
    struct cli_question *q = pr_calloc(a->nodes.n, sizeof *q);
    struct http_answer last = {0};
    int code = CLI_UNAVAILABLE;
    *ret = NULL;
    forget_shards(a);
    start_some(a, q, 0, a->nodes.n, "GET", path, NULL);
    for (size_t i = 0; i < a->nodes.n; i++) {
        int rc = cli_question_wait(&q[i], a);
        struct http_answer r = q[i].pending.answer;
        json_t *answer = NULL;
        if (rc == CLI_OK && r.status == 200)
            rc = cli_api_parse(&r, &answer);
        cli_api_note_shards(a, &r);
        if (rc != CLI_OK)
            code = alone ? rc : missing(a, q[i].node, rc);
        if (answer != NULL && *ret == NULL)
            *ret = json_incref(answer);
        else if (answer != NULL)
            merge(*ret, answer);
        json_decref(answer);
        if (rc == CLI_OK && r.status != 200) {
            pr_buf_fini(&last.body);
            last = r;
        } else {
            pr_buf_fini(&r.body);
        }
    }
    pr_free(q);
    if (!alone || !a->nodes.sure)
        cli_api_want_shards(a);
    if (*ret != NULL)
        code = CLI_OK;
    else if (last.status != 0)
        code = a->may_lack && last.status == 404 ? CLI_NOTHING : cli_api_report_error(&last);
    pr_buf_fini(&last.body);
    return code;
}

/* The index of the leader that a node names with its 421; SIZE_MAX: none. */
static size_t named_leader(struct api *a, const struct http_answer *r)
{
    json_t *o = r->status == CLI_API_NOT_HERE && r->body.len > 0 ? json_loadb(r->body.ptr, r->body.len, 0, NULL) : NULL;
    const struct cli_node *node = cli_api_node_named(a, cli_api_str(json_object_get(o, "error"), "message"));
    json_decref(o);
    return node == NULL ? SIZE_MAX : (size_t)(node - a->nodes.items);
}

/* Sends one GET to each node in turn, but first to a leader that one of them names, until one has the answer. Prints an error only
 * if none has. */
static int first(struct api *a, const char *path, struct http_answer *ret)
{
    struct http_answer last = {0};
    bool asked[CLI_NODES_MAX] = {false};
    int code = CLI_UNAVAILABLE;
    for (size_t count = 0, next = 0, leader = SIZE_MAX; count < a->nodes.n && last.status != 404; count++) {
        while (asked[next])
            next++;
        size_t i = leader != SIZE_MAX && !asked[leader] ? leader : next;
        struct http_answer r;
        int rc = cli_api_try(a, &a->nodes.items[i], "GET", path, (struct pr_slice){NULL, 0}, &r);
        asked[i] = true;
        leader = named_leader(a, &r);
        if (rc != CLI_OK) {
            code = missing(a, &a->nodes.items[i], rc);
            continue;
        }
        if (r.status / 100 == 2) {
            pr_buf_fini(&last.body);
            *ret = r;
            return CLI_OK;
        }
        /* A node that does not lead the message's shard answers 421. Keep the leader's answer instead, whatever it is. */
        if (last.status == 0 || last.status == CLI_API_NOT_HERE || r.status == 404) {
            pr_buf_fini(&last.body);
            last = r;
        } else {
            pr_buf_fini(&r.body);
        }
    }
    if (last.status == CLI_API_NOT_HERE)
        code = cli_fail(CLI_UNAVAILABLE, "no node leads the shard of this message at present");
    else if (last.status != 0)
        code = a->quiet ? cli_api_exit_code(last.status) : cli_api_report_error(&last);
    pr_buf_fini(&last.body);
    return a->missing > 0 && code == CLI_NOTHING ? CLI_PARTIAL : code;
}

int cli_api_first(struct api *a, const char *path, json_t **ret)
{
    struct http_answer r = {0};
    if (is_alone(a))
        return cli_api_ask(a, &a->nodes.items[0], "GET", path, NULL, ret);
    int code = first(a, path, &r);
    if (code == CLI_OK)
        code = cli_api_parse(&r, ret);
    a->missing = code == CLI_OK ? 0 : a->missing; /* found: the other nodes cannot have it */
    pr_buf_fini(&r.body);
    return code;
}

int cli_api_first_fetch(struct api *a, const char *path, struct pr_buf *ret_body)
{
    struct http_answer r = {0};
    if (is_alone(a) && a->config->cluster.n_nodes == 1)
        return cli_api_fetch(a, path, ret_body);
    int code = first(a, path, &r);
    a->missing = code == CLI_OK ? 0 : a->missing;
    *ret_body = r.body;
    return code;
}

/* 0 is this machine's scheduler, which may need no token; the nodes follow. */
static struct cli_node choice(const struct api *a, size_t i)
{
    return i == 0 ? (struct cli_node){.at = &a->config->admin.scheduler} : a->nodes.items[i - 1];
}

/* How much a failure says about the request; 2: another node would say the same. */
static int weight_of(const struct api *a, int code)
{
    return a->status == 0 || a->status == CLI_API_NOT_HERE || code == CLI_AUTH ? 0 : code == CLI_UNAVAILABLE || code == CLI_TIMEOUT ? 1 : 2;
}

int cli_api_one(struct api *a, const char *method, const char *path, json_t *body, json_t **ret)
{
    enum { LEADER_PAUSE_MS = 500 };
    if (is_alone(a))
        return cli_api_ask(a, &a->nodes.items[0], method, path, body, ret);
    const size_t n = a->nodes.n + 1;
    a->one %= n;
    bool quiet = a->quiet;
    size_t telling = a->one;
    int code = CLI_UNAVAILABLE, weight = 0;
    json_t *best = NULL;
    a->quiet = true;
    /* A node that lags may refuse what another can read, but a change that is refused is not tried again. */
    for (size_t tried = 0, i = a->one; tried < n && (body == NULL || weight < 2); tried++, i = (i + 1) % n) {
        json_t *answer = NULL;
        const struct cli_node node = choice(a, i);
        int rc = cli_api_ask(a, &node, method, path, body, &answer);
        if (rc == CLI_OK) {
            json_decref(best);
            best = answer;
            a->one = i;
            if (!cli_api_bool(best, "behind") || json_array_size(json_object_get(best, "missing_shards")) > 0) /* all would miss them */
                break;
        } else if (weight_of(a, rc) > weight) {
            weight = weight_of(a, rc);
            code = rc;
            telling = i;
        }
    }
    a->quiet = quiet;
    *ret = best;
    if (best != NULL || quiet)
        return best != NULL ? CLI_OK : code;
    if (weight < 2)
        cli_sleep_ms(LEADER_PAUSE_MS);
    a->elsewhere = true;
    const struct cli_node node = choice(a, telling);
    code = cli_api_ask(a, &node, method, path, body, ret); /* this time it says what is wrong */
    a->elsewhere = false;
    return a->status == CLI_API_NOT_HERE ? cli_fail(CLI_UNAVAILABLE, "no node that answers is in charge of this at present: try again") : code;
}

struct cli_node cli_api_choose(struct api *a, const char *path)
{
    json_t *answer = NULL;
    bool quiet = a->quiet;
    if (is_alone(a))
        return a->nodes.items[0];
    a->quiet = true;
    (void)cli_api_one(a, "GET", path, NULL, &answer);
    a->quiet = quiet;
    json_decref(answer);
    return choice(a, a->one);
}

int cli_api_end(const struct api *a, int code)
{
    return (code == CLI_OK || code == CLI_NOTHING) && a->missing > 0 ? CLI_PARTIAL : code;
}

/* ----------------------------------------------------------------------------------------------------------- merging */

void cli_api_merge_sum(json_t *into, const json_t *answer)
{
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)(uintptr_t)answer, key, value) {
        json_t *have = json_object_get(into, key);
        if (have == NULL)
            (void)json_object_set(into, key, value);
        else if (json_is_integer(have) && json_is_integer(value))
            (void)json_integer_set(have, json_integer_value(have) + json_integer_value(value));
        else if (json_is_array(have) && json_is_array(value))
            (void)json_array_extend(have, value);
        else if (json_is_object(have) && json_is_object(value))
            cli_api_merge_sum(have, value);
    }
}

/* Indexes the entries by name, because there may be a hundred thousand. */
static json_t *by_destination(const json_t *list)
{
    json_t *index = json_object(), *d;
    size_t i;
    json_array_foreach(list, i, d)(void) json_object_set(index, cli_api_str(d, "destination"), d);
    return index;
}

/* The ages in both answers have the same bounds, which are constants in the program. */
static void add_shape(json_t *into, const json_t *from)
{
    size_t i;
    json_t *bucket;
    json_t *ages = json_object_get(into, "ages");
    (void)json_object_set_new(into, "total",
                              json_integer((json_int_t)(cli_api_num(into, "total") + cli_api_num(from, "total"))));
    if (cli_api_num(from, "unread") > 0)
        (void)json_object_set_new(into, "unread", json_integer((json_int_t)(cli_api_num(into, "unread") + cli_api_num(from, "unread"))));
    json_array_foreach(json_object_get(from, "ages"), i, bucket) {
        json_t *mine = json_array_get(ages, i);
        uint64_t sum = cli_api_num(mine, "count") + cli_api_num(bucket, "count");
        (void)json_object_set_new(mine, "count", json_integer((json_int_t)sum));
    }
}

void cli_api_merge_shape(json_t *into, const json_t *answer)
{
    json_t *list = json_object_get(into, "destinations"), *all = json_object_get(into, "all"), *known = by_destination(list), *d;
    size_t i;
    json_array_foreach(json_object_get(answer, "destinations"), i, d) {
        json_t *mine = json_object_get(known, cli_api_str(d, "destination"));
        if (mine == NULL)
            (void)json_array_append(list, d);
        else
            add_shape(mine, d);
    }
    json_decref(known);
    if (json_is_false(json_object_get(answer, "complete")))
        (void)json_object_set_new(into, "complete", json_false());
    if (all != NULL)
        add_shape(all, json_object_get(answer, "all"));
    else if (json_object_get(answer, "all") != NULL)
        (void)json_object_set(into, "all", json_object_get(answer, "all"));
    /* Sort by size, largest first. Both lists were sorted, so an insertion sort from the end moves few entries. */
    for (size_t n = 1; n < json_array_size(list); n++)
        for (size_t k = n;
             k > 0 && cli_api_num(json_array_get(list, k), "total") > cli_api_num(json_array_get(list, k - 1), "total");
             k--) {
            json_t *up = json_incref(json_array_get(list, k));
            (void)json_array_remove(list, k);
            (void)json_array_insert_new(list, k - 1, up);
        }
}

/* Take the reason from the node that keeps the limits, unless it has none of the mail. */
static void merge_why(json_t *into, const json_t *from)
{
    static const struct pr_slice idle = {"Nothing waits", 13};
    const char *why = cli_api_str(from, "why"), *have = cli_api_str(into, "why");
    bool none = pr_slice_starts(pr_slice_str(why), idle);
    bool better = pr_slice_starts(pr_slice_str(have), idle) ? !none || strlen(why) > strlen(have) : !none && cli_api_num(from, "limit") > 0;
    if (why[0] != '\0' && better)
        (void)json_object_set_new(into, "why", json_string(why));
}

/* Takes the latest attempts of both nodes, which have no common order. */
static void merge_outcomes(json_t *into, const json_t *from)
{
    enum { STRIP = 50 };
    struct pr_buf all = {0};
    if (json_object_get(into, "outcomes") == NULL)
        return;
    pr_buf_printf(&all, "%s%s", cli_api_str(into, "outcomes"), cli_api_str(from, "outcomes"));
    (void)json_object_set_new(into, "outcomes", json_string(pr_buf_cstr(&all) + (all.len > STRIP ? all.len - STRIP : 0)));
    pr_buf_fini(&all);
}

static bool is_same_reply(const json_t *a, const json_t *b)
{
    return cli_api_num(a, "code") == cli_api_num(b, "code") &&
           strcmp(cli_api_str(a, "outcome"), cli_api_str(b, "outcome")) == 0 &&
           strcmp(cli_api_str(a, "text"), cli_api_str(b, "text")) == 0;
}

/* All nodes have heard similar replies, so keep a few different ones from each. */
static void merge_replies(json_t *into, const json_t *from)
{
    size_t i, k;
    json_t *r, *mine;
    json_array_foreach(from, i, r) {
        json_t *known = NULL;
        json_array_foreach(into, k, mine)
            known = is_same_reply(mine, r) ? mine : known;
        if (known == NULL) {
            for (k = 0;
                 k < json_array_size(into) && cli_api_num(json_array_get(into, k), "at_ms") >= cli_api_num(r, "at_ms");
                 k++)
                ;
            (void)json_array_insert(into, k, r);
            continue;
        }
        (void)json_object_set_new(known, "count",
                                  json_integer((json_int_t)(cli_api_num(known, "count") + cli_api_num(r, "count"))));
        if (cli_api_num(r, "at_ms") > cli_api_num(known, "at_ms"))
            (void)json_object_set(known, "at_ms", json_object_get(r, "at_ms"));
    }
}

void cli_api_merge_destination(json_t *into, const json_t *from)
{
    static const char *const counts[] = {"ready", "scheduled", "inflight", "held", "suspended"};
    static const char *const of_gate[] = {"connections", "limit", "state", "suspended_until_ms", "suspension", "overrides", "bound", "per_hour"};
    uint64_t due = cli_api_num(into, "next_due_ms"), other = cli_api_num(from, "next_due_ms");
    for (size_t i = 0; i < PR_ARRAY_LEN(counts); i++)
        if (json_object_get(from, counts[i]) != NULL)
            (void)json_object_set_new(
                into, counts[i],
                json_integer((json_int_t)(cli_api_num(into, counts[i]) + cli_api_num(from, counts[i]))));
    merge_why(into, from);
    merge_outcomes(into, from);
    if (other != 0 && (due == 0 || other < due))
        (void)json_object_set(into, "next_due_ms", json_object_get(from, "next_due_ms"));
    if (cli_api_str(from, "last_error")[0] != '\0' &&
        (cli_api_num(from, "limit") > 0 || cli_api_str(into, "last_error")[0] == '\0'))
        (void)json_object_set(into, "last_error", json_object_get(from, "last_error"));
    if (json_object_get(into, "replies") != NULL)
        merge_replies(json_object_get(into, "replies"), json_object_get(from, "replies"));
    if (json_object_get(from, "sources") != NULL)
        (void)json_object_set(into, "sources", json_object_get(from, "sources"));
    /* Only the node that leases the destination's connections knows the limit; the others report 0. */
    if (cli_api_num(from, "limit") == 0)
        return;
    for (size_t i = 0; i < PR_ARRAY_LEN(of_gate); i++)
        if (json_object_get(from, of_gate[i]) != NULL)
            (void)json_object_set(into, of_gate[i], json_object_get(from, of_gate[i]));
}

void cli_api_merge_destinations(json_t *into, const json_t *answer)
{
    size_t i;
    json_t *d, *known = by_destination(into);
    json_array_foreach(answer, i, d) {
        json_t *mine = json_object_get(known, cli_api_str(d, "destination"));
        if (mine == NULL)
            (void)json_array_append(into, d);
        else
            cli_api_merge_destination(mine, d);
    }
    json_decref(known);
}

void cli_api_merge_status(json_t *into, const json_t *answer)
{
    json_t *nodes = json_object_get(into, "nodes");
    if (nodes == NULL) {
        /* Turn the first answer into a list with one element. */
        json_t *one = json_copy(into);
        nodes = json_pack("[o]", one);
        (void)json_object_clear(into);
        (void)json_object_set_new(into, "nodes", nodes);
        (void)json_object_set(into, "ready", json_object_get(one, "ready"));
        (void)json_object_set_new(into, "queue", json_deep_copy(json_object_get(one, "queue")));
    }
    (void)json_array_append(nodes, (json_t *)(uintptr_t)answer);
    if (!cli_api_bool(answer, "ready"))
        (void)json_object_set_new(into, "ready", json_false());
    cli_api_merge_sum(json_object_get(into, "queue"), json_object_get(answer, "queue"));
}

uint64_t cli_api_destination_ready(const json_t *d) { return cli_api_num(d, "ready") + cli_api_num(d, "suspended"); }

uint64_t cli_api_destination_inflight(const json_t *d) { return cli_api_num(d, "inflight") + cli_api_num(d, "held"); }

uint64_t cli_api_destination_limit(const json_t *d)
{
    return cli_api_num(d, cli_api_num(d, "limit") > 0 ? "limit" : "allowed");
}

const char *cli_api_destination_state(const json_t *d)
{
    bool by_itself =
        strcmp(cli_api_str(d, "state"), "suspended") == 0 && !json_is_object(json_object_get(d, "suspension"));
    return by_itself ? "backing off" : cli_api_str(d, "state");
}
