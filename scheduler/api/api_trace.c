/* GET /api/v1/messages/ID/trace, /api/v1/history, /api/v1/events, /api/v1/events/stream: the history of messages while
 * this node led their shards. Each node returns what it remembers, so clients that ask all nodes get the whole history,
 * as far as those processes still run. */
#include <inttypes.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/base/json.h"
#include "common/base/map.h"
#include "common/mail/address.h"
#include "common/mail/routing_key.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/api/kept/api_kept.h"
#include "scheduler/api/names/terms.h"
#include "scheduler/api/routes/routes.h"
#include "scheduler/api/tenant_access.h"

enum { BATCH = 500, SHOWN_RCPTS = 20, SHOWN_GROUPS = 16, KEEPALIVE_MS = 10000 };

/* ---- sender and recipients, from the first events ---- */

struct about {
    struct pr_arena arena;
    bool known, queued;
    bool suppressed; /* some recipient was; `end` is then how the message ended */
    enum sched_history_end end;
    struct mail_envelope envelope;
    struct pr_slice message_id;
    struct mail_group groups[SHOWN_GROUPS];
};

static void learn(struct about *a, const struct history_event *e)
{
    if (e->kind == HISTORY_RECEIVED) {
        a->known = pr_wire_envelope_decode(pr_arena_dup(&a->arena, e->text[0]), &a->arena, &a->envelope) == 0;
        a->message_id = pr_arena_dup(&a->arena, e->text[3]);
    }
    a->queued = a->queued || e->kind == HISTORY_QUEUED;
    a->suppressed = a->suppressed || (e->kind == HISTORY_REPLY && sched_history_reply_end(e) == HISTORY_SUPPRESSED);
    if ((e->kind == HISTORY_RECEIVED || e->kind == HISTORY_GROUP) && e->text[1].len > 0 &&
        e->group < PR_ARRAY_LEN(a->groups) &&
        pr_wire_group_decode(pr_arena_dup(&a->arena, e->text[1]), &a->arena, &a->groups[e->group]) != 0)
        a->groups[e->group] = (struct mail_group){.n_rcpts = 0};
}

static void about_find(struct about *a, struct history *h, uint64_t msg_id)
{
    struct pr_buf events = {0};
    struct history_event e;
    uint64_t since;
    *a = (struct about){.known = false};
    sched_history_of(h, msg_id, &events, &since);
    for (struct pr_slice in = pr_buf_slice(&events); sched_history_next(&in, &e);)
        learn(a, &e);
    pr_buf_clear(&events);
    a->suppressed = a->suppressed && sched_history_end(h, msg_id, &a->end, &events);
    pr_buf_fini(&events);
}

static void put_recipients(struct pr_buf *b, const struct about *a, uint16_t group, uint32_t first, uint32_t n)
{
    const struct mail_group *g = group < PR_ARRAY_LEN(a->groups) ? &a->groups[group] : NULL;
    pr_json(b, J_OPEN_ARRAY("recipients"));
    for (uint32_t i = 0; g != NULL && i < n && first + i < g->n_rcpts && i < SHOWN_RCPTS; i++)
        pr_json(b, J_SLICE(NULL, g->rcpts[first + i].address));
    pr_json(b, J_CLOSE_ARRAY, J_UINT("recipient_count", n));
}

static void put_received(struct pr_buf *b, const struct about *a, const struct history_event *e)
{
    const struct mail_envelope *v = &a->envelope;
    size_t shown = 0;
    if (a->known)
        pr_json(b, J_SLICE("sender", v->sender), J_SLICE_IF("client_address", v->client_address), J_SLICE_IF("client_name", v->client_name),
                J_SLICE_IF("helo", v->helo), J_SLICE_IF("protocol", v->protocol), J_SLICE_IF("resend_of", v->resend_of));
    pr_json(b, J_SLICE_IF("message_id", e->text[3]), J_UINT("size", e->number), J_OPEN_ARRAY("recipients"));
    for (size_t g = 0; g < PR_ARRAY_LEN(a->groups); g++)
        /* Further groups may be recipients that replaced these later. */
        for (size_t i = 0; i < a->groups[g].n_rcpts && shown < PR_MIN((uint32_t)SHOWN_RCPTS, e->n); i++, shown++)
            pr_json(b, J_SLICE(NULL, a->groups[g].rcpts[i].address));
    pr_json(b, J_CLOSE_ARRAY, J_UINT("recipient_count", e->n));
}

static void put_reply(struct pr_buf *b, const struct about *a, const struct history_event *e)
{
    const enum sched_history_end end = sched_history_reply_end(e);
    const bool unsent = end == HISTORY_SUPPRESSED || end == HISTORY_DELETED;
    const char *outcome = unsent || end == HISTORY_EXPIRED ? sched_history_end_names[end] : pr_mail_outcome_names[e->outcome];
    pr_json(b, J_STR("outcome", outcome), J_UINT("code", unsent ? 0 : e->code),
            J_SLICE_IF("enhanced", e->text[1]), J_SLICE_IF("text", e->text[0]), J_SLICE_IF("remote", e->text[2]),
            J_IF(a->known, J_SLICE("sender", a->envelope.sender)));
    put_recipients(b, a, e->group, e->first, e->n);
    if (e->number != 0)
        pr_json(b, J_UINT("next_ms", e->number));
}

static void put_event(struct pr_buf *b, uint32_t shard, const struct about *a, const struct history_event *e,
                      bool for_tenant)
{
    char id[WIRE_QUEUE_ID_LEN + 1];
    pr_wire_queue_id_format(shard, e->msg_id, id);
    pr_json(b, J_OPEN_OBJECT(NULL), J_UINT("at_ms", e->at_ms), J_STR("id", id), J_STR("event", sched_history_kind_names[e->kind]));
    switch (e->kind) {
    case HISTORY_RECEIVED:
        put_received(b, a, e);
        break;
    case HISTORY_SENT:
        pr_json(b, J_UINT("attempt", e->attempt), J_SLICE_IF("node", e->text[0]));
        if (e->group < PR_ARRAY_LEN(a->groups))
            pr_json(b, J_SLICE_IF("domain", pr_mail_key_domain(a->groups[e->group].domain)));
        break;
    case HISTORY_REPLY:
        put_reply(b, a, e);
        break;
    case HISTORY_WAITING:
        pr_json(b, J_SLICE("text", e->text[0]), J_UINT("next_ms", e->number));
        put_recipients(b, a, e->group, e->first, e->n);
        break;
    case HISTORY_REPORTED:
        pr_wire_queue_id_format(shard, e->number, id);
        pr_json(b, J_STR("report", id));
        break;
    case HISTORY_ACT:
        pr_json(b, J_STR("act", sched_history_act_names[e->code % HISTORY_ACT_NR]));
        if (for_tenant && !pr_slice_starts(e->text[0], PR_SLICE_LIT("tenant ")))
            pr_json(b, J_STR("by", "operator"));
        else
            pr_json(b, J_SLICE_IF("by", e->text[0]), J_SLICE_IF("reason", e->text[1]));
        break;
    case HISTORY_GONE:
        pr_json(b, J_STR("how", sched_history_end_names[a->suppressed ? a->end : e->code % HISTORY_END_NR]));
        break;
    case HISTORY_GROUP:
    case HISTORY_QUEUED:
    case HISTORY_UPLOAD:
    case HISTORY_RETURNED:
    case HISTORY_KIND_NR:
        break;
    }
    pr_json(b, J_CLOSE_OBJECT);
}

/* Parses the id in a Received field, or in a Message-ID that Postrider made: the token of the hand-over. */
static bool parse_token(struct pr_slice text, char out[sizeof(struct wire_token)])
{
    struct pr_slice rest;
    if (pr_slice_starts(text, PR_SLICE_LIT("<")))
        text = pr_slice_from(text, 1);
    text = pr_slice_cut(text, '@', &rest);
    return pr_hex_read(text, sizeof(struct wire_token), out);
}

/* ---- search by recipient, sender and Message-ID ---- */

enum { FOUND_DEFAULT = 50, FOUND_ALL = 100000 };

struct search {
    struct pr_slice recipient, domain, sender, message_id, tenant, campaign; /* empty: any */
    struct pr_slice recipient_local, sender_local;
    uint64_t since_ms; /* as sched_tenant_since_ms */
    size_t limit;
};
struct found {
    uint64_t at_ms, msg_id;
    uint32_t shard;
};

static struct pr_slice without_brackets(struct pr_slice id)
{
    if (id.len >= 2 && id.ptr[0] == '<' && id.ptr[id.len - 1] == '>')
        return pr_slice(id.ptr + 1, id.len - 2);
    return id;
}

/* An alias given as recipient is found too, although its members replaced it. */
static bool group_matches(const struct search *q, struct pr_slice encoded)
{
    struct pr_arena arena = {0};
    struct mail_group g = {.n_rcpts = 0};
    bool match = encoded.len > 0 && pr_wire_group_decode(encoded, &arena, &g) == 0;
    match = match && (q->domain.len == 0 || pr_mail_domain_eq(pr_mail_key_domain(g.domain), q->domain));
    bool any = q->recipient.len == 0;
    for (size_t i = 0; match && !any && i < g.n_rcpts; i++) {
        struct pr_slice original;
        (void)pr_slice_cut(g.rcpts[i].orcpt, ';', &original);
        any =
            sched_api_same_address(g.rcpts[i].address, q->recipient) || sched_api_same_address(original, q->recipient);
    }
    pr_arena_fini(&arena);
    return match && any;
}

/* Only the local part is compared, because a domain has several spellings. local: with its "@"; empty: any. */
static bool has_local_part(struct pr_slice encoded, struct pr_slice local)
{
    for (size_t end = 0, at; local.len > 0 && (at = pr_slice_find(pr_slice_from(encoded, end), '@')) != SIZE_MAX;) {
        end += at + 1;
        if (pr_slice_iends(pr_slice_head(encoded, end), local))
            return true;
    }
    return local.len == 0;
}

static struct pr_slice local_part_of(struct pr_slice term)
{
    const struct pr_slice address = sched_term_address(term);
    const size_t at = pr_slice_rfind(address, '@');
    return pr_slice_head(address, at == SIZE_MAX ? 0 : at + 1);
}

/* Rules out most messages before anything is decoded. */
static bool may_match(const struct search *q, const struct history_event *e)
{
    if (!has_local_part(e->text[1], q->recipient_local))
        return false;
    return e->kind != HISTORY_RECEIVED ||
           ((q->message_id.len == 0 || pr_slice_ieq(without_brackets(e->text[3]), q->message_id)) &&
            has_local_part(e->text[0], q->sender_local) && pr_slice_find_slice(e->text[0], q->campaign) != SIZE_MAX);
}

static bool search_matches(struct history *h, const struct search *q, const struct history_event *e)
{
    struct about a;
    bool of_group = q->recipient.len > 0 || q->domain.len > 0;
    if ((e->kind != HISTORY_RECEIVED && (e->kind != HISTORY_GROUP || !of_group)) || !may_match(q, e) ||
        (of_group && !group_matches(q, e->text[1])))
        return false;
    about_find(&a, h, e->msg_id);
    /* A message handed over twice has two "received" records, but only one of them was queued. */
    bool match = a.known && a.queued && (q->sender.len == 0 || sched_api_same_address(a.envelope.sender, q->sender)) &&
                 (q->message_id.len == 0 || pr_slice_ieq(without_brackets(a.message_id), q->message_id)) &&
                 (q->tenant.len == 0 || pr_slice_eq(a.envelope.tenant, q->tenant)) &&
                 (q->campaign.len == 0 || pr_slice_eq(a.envelope.campaign, q->campaign));
    pr_arena_fini(&a.arena);
    return match;
}

/* Finds the latest messages of one shard, at most q->limit; *total counts all. */
static size_t search_shard(struct node *n, uint32_t shard, const struct search *q, struct found *ret, uint64_t *total)
{
    struct history *h = sched_shard_history(n->replicas.of[shard]);
    struct pr_buf events = {0};
    struct history_event e;
    struct pr_map last; /* message id -> its latest hit, from 1 */
    uint64_t at = 0, end = UINT64_MAX, hits = 0;
    pr_map_init(&last, 0);
    (void)sched_history_after(h, q->tenant, &end, 0, &events);
    while (at < end) {
        pr_buf_clear(&events);
        (void)sched_history_after(h, q->tenant, &at, BATCH, &events);
        for (struct pr_slice in = pr_buf_slice(&events); sched_history_next(&in, &e);) {
            if (tenure_date_of_message(e.msg_id) < q->since_ms || !search_matches(h, q, &e))
                continue;
            uint64_t known = (uint64_t)(uintptr_t)pr_map_get(&last, e.msg_id);
            if (known > 0 && hits - known < q->limit)
                continue; /* still in ret */
            ret[hits++ % q->limit] = (struct found){e.at_ms, e.msg_id, shard};
            (void)pr_map_put(&last, e.msg_id, (void *)(uintptr_t)hits);
        }
    }
    pr_map_fini(&last);
    pr_buf_fini(&events);
    *total += hits;
    return PR_MIN(hits, (uint64_t)q->limit);
}

static int latest_first(const void *a, const void *b)
{
    const struct found *x = a, *y = b;
    return (x->at_ms < y->at_ms) - (x->at_ms > y->at_ms);
}

/* Finds the latest messages of all shards; the caller frees *ret. */
static size_t search(struct node *n, const struct search *q, struct found **ret, uint64_t *total)
{
    size_t found = 0;
    *total = 0;
    *ret = pr_calloc(q->limit * 2, sizeof **ret);
    REPLICAS_EACH(s, &n->replicas) {
        found += search_shard(n, s, q, *ret + found, total);
        if (found > 1)
            qsort(*ret, found, sizeof **ret, latest_first);
        found = PR_MIN(found, q->limit);
    }
    return found;
}

/* If there is no such message, returns an id that none has. */
static int find_message(struct node *n, struct pr_slice id, struct pr_slice tenant, uint32_t *ret_shard, uint64_t *ret_msg_id,
                        struct pr_http_response *out)
{
    char token[sizeof(struct wire_token)];
    bool is_token = parse_token(id, token), is_message_id = pr_slice_find(id, '@') != SIZE_MAX;
    if (!is_token && !is_message_id)
        return sched_api_parse_id(n, id, ret_shard, ret_msg_id, out);
    *ret_msg_id = 0;
    for (*ret_shard = 0; is_token && *ret_shard < n->replicas.end; ++*ret_shard)
        if (sched_replicas_has(&n->replicas, *ret_shard) &&
            sched_history_by_token(sched_shard_history(n->replicas.of[*ret_shard]), tenant, pr_slice(token, sizeof token), ret_msg_id) &&
            sched_tenant_owns(n, tenant, *ret_shard, *ret_msg_id))
            return 0;
    *ret_shard = 0;
    *ret_msg_id = 0;
    if (is_message_id) {
        struct search q = {.message_id = without_brackets(id), .tenant = tenant, .limit = 1};
        struct found *found;
        uint64_t total;
        if (search(n, &q, &found, &total) > 0) {
            *ret_shard = found->shard;
            *ret_msg_id = found->msg_id;
        }
        pr_free(found);
    }
    return 0;
}

void sched_api_trace(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct pr_buf events = {0}, *b = &out->body;
    struct history_event e;
    struct about a;
    uint32_t shard = WIRE_SHARDS_MAX;
    uint64_t msg_id = 0, since;
    bool begins = false;
    if (n->replicas.end > 0 && find_message(n, pr_http_tail(req), sched_api_tenant(req), &shard, &msg_id, out) != 0)
        return;
    if (!sched_tenant_owns(n, sched_api_tenant(req), shard, msg_id))
        msg_id = 0;
    if (!sched_replicas_has(&n->replicas, shard)) {
        pr_json(b,
                J_OBJECT(NULL, J_STR("node", n->node_id), J_BOOL("leads", false), J_UINT("since_ms", n->started_ms), J_ARRAY("events"),
                         J_BOOL("begins", false)),
                J_END_LINE);
        return;
    }
    struct history *h = sched_shard_history(n->replicas.of[shard]);
    about_find(&a, h, msg_id);
    sched_history_of(h, msg_id, &events, &since);
    pr_json(b, J_OPEN_OBJECT(NULL), J_STR("node", n->node_id), J_BOOL("leads", sched_api_holds(n, shard)),
            J_UINT("since_ms", PR_MAX(since, n->started_ms)), J_OPEN_ARRAY("events"));
    for (struct pr_slice in = pr_buf_slice(&events); sched_history_next(&in, &e);) {
        begins = begins || e.kind == HISTORY_RECEIVED;
        if (e.kind == HISTORY_GROUP || e.kind == HISTORY_UPLOAD || e.kind == HISTORY_RETURNED ||
            sched_history_came_back(&e, in))
            continue;
        put_event(b, shard, &a, &e, sched_api_tenant(req).len > 0);
    }
    sched_api_write_resends(n, shard, msg_id, b);
    /* begins: no event before the first one is missing. */
    pr_json(b, J_CLOSE_ARRAY, J_BOOL("begins", begins), J_CLOSE_OBJECT, J_END_LINE);
    pr_arena_fini(&a.arena);
    pr_buf_fini(&events);
}

/* Writes "queued", or how the message ended, with the last host's reply. It is "unknown" if the shard has moved, because
 * only its later leaders can tell. */
static void put_state(struct node *n, const struct found *f, struct pr_slice events, struct pr_buf *b)
{
    struct history *h = sched_shard_history(n->replicas.of[f->shard]);
    struct history_event e;
    enum sched_history_end how;
    struct pr_buf text = {0};
    struct pr_arena arena = {0};
    struct qread_msg msg;
    bool gone = false;
    while (sched_history_next(&events, &e))
        gone = gone || e.kind == HISTORY_GONE;
    if (gone && sched_history_end(h, f->msg_id, &how, &text)) {
        pr_json(b, J_STR("state", sched_history_end_names[how]), J_SLICE_IF("reply", pr_buf_slice(&text)));
    } else if (sched_api_holds(n, f->shard) &&
               pr_qread_message(sched_shard_stage(n->replicas.of[f->shard]), f->msg_id, &arena, &msg) == 0) {
        pr_json(b, J_STR("state", "queued"));
    } else {
        pr_json(b, J_STR("state", "unknown"));
    }
    pr_arena_fini(&arena);
    pr_buf_fini(&text);
}

static void put_found(struct node *n, const struct found *f, struct pr_buf *b)
{
    struct history *h = sched_shard_history(n->replicas.of[f->shard]);
    char id[WIRE_QUEUE_ID_LEN + 1];
    struct pr_buf events = {0};
    struct history_event e;
    struct about a;
    uint64_t since;
    about_find(&a, h, f->msg_id);
    sched_history_of(h, f->msg_id, &events, &since);
    pr_wire_queue_id_format(f->shard, f->msg_id, id);
    pr_json(b, J_OPEN_OBJECT(NULL), J_STR("id", id));
    for (struct pr_slice in = pr_buf_slice(&events); sched_history_next(&in, &e);)
        if (e.kind == HISTORY_RECEIVED) { /* f->at_ms may be that of a redirect */
            pr_json(b, J_UINT("at_ms", e.at_ms));
            put_received(b, &a, &e);
        }
    put_state(n, f, pr_buf_slice(&events), b);
    pr_json(b, J_CLOSE_OBJECT);
    pr_arena_fini(&a.arena);
    pr_buf_fini(&events);
}

void sched_api_history(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct pr_buf *b = &out->body;
    struct found *found;
    uint64_t total, oldest = n->started_ms;
    struct search q = {
        .recipient = pr_slice_str(pr_http_query(req, "recipient")),
        .domain = sched_term_domain(pr_slice_str(pr_http_query(req, "domain"))),
        .sender = pr_slice_str(pr_http_query(req, "sender")),
        .message_id = without_brackets(sched_term_name(pr_slice_str(pr_http_query(req, "message_id")))),
        .tenant = sched_tenant_asked(req),
        .since_ms = sched_tenant_since_ms(n, req),
        .campaign = pr_slice_str(pr_http_query(req, "campaign")),
    };
    if (q.recipient.len + q.domain.len + q.sender.len + q.message_id.len + q.tenant.len + q.campaign.len == 0) {
        pr_http_error(out, 400, "bad_query", "recipient, domain, sender, message_id, tenant or campaign is required");
        return;
    }
    q.recipient_local = local_part_of(q.recipient);
    q.sender_local = local_part_of(q.sender);
    q.limit = pr_http_query(req, "all") != NULL ? FOUND_ALL : sched_api_number(req, "limit", FOUND_DEFAULT);
    size_t shown = search(n, &q, &found, &total);
    REPLICAS_EACH(s, &n->replicas) {
        struct pr_buf none = {0};
        uint64_t since;
        sched_history_of(sched_shard_history(n->replicas.of[s]), 0, &none, &since);
        oldest = PR_MAX(oldest, since);
        pr_buf_fini(&none);
    }
    pr_json(b, J_OPEN_OBJECT(NULL), J_STR("node", n->node_id), J_UINT("since_ms", oldest), J_UINT("total", total), J_OPEN_ARRAY("messages"));
    for (size_t i = 0; i < shown; i++)
        put_found(n, &found[i], b);
    pr_json(b, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
    pr_free(found);
}

/* ---- events of all messages ---- */

/* A client's position in the history of each shard. As text: the process, then the positions, in hex. */
struct place {
    uint64_t boot_id;
    uint64_t at[WIRE_SHARDS_MAX];
    bool lost; /* some events were overwritten before the client read them */
};

static void place_write(const struct node *n, const struct place *p, struct pr_buf *out)
{
    pr_buf_printf(out, "%" PRIx64, p->boot_id);
    for (uint32_t s = 0; s < n->replicas.end; s++)
        pr_buf_printf(out, ".%" PRIx64, p->at[s]);
}

/* Without a text the position is the present one. A position from an earlier process, or "0", means everything
 * remembered. */
static int place_read(const struct node *n, const char *text, struct place *ret)
{
    struct pr_slice rest = pr_slice_str(text);
    *ret = (struct place){.boot_id = n->boot_id};
    if (rest.len == 0) {
        REPLICAS_EACH(s, &n->replicas)
            ret->at[s] = UINT64_MAX;
        return 0;
    }
    uint64_t boot;
    if (pr_parse_hex64(pr_slice_cut(rest, '.', &rest), &boot) != 0)
        return PR_EPARSE;
    ret->lost = boot != n->boot_id;
    for (uint32_t s = 0; s < n->replicas.end && rest.len > 0; s++) {
        uint64_t at;
        if (pr_parse_hex64(pr_slice_cut(rest, '.', &rest), &at) != 0)
            return PR_EPARSE;
        ret->at[s] = ret->lost ? 0 : at;
    }
    return 0;
}

/* Skips events that add nothing to the others. */
static bool is_wanted(const struct history_event *e)
{
    return e->kind == HISTORY_RECEIVED || e->kind == HISTORY_REPLY || e->kind == HISTORY_REPORTED || e->kind == HISTORY_ACT ||
           (e->kind == HISTORY_GONE && (e->code == HISTORY_EXPIRED || e->code == HISTORY_DELETED));
}

typedef void (*event_fn)(void *data, struct pr_slice json);

/* tenant: empty for all. */
static void read_events(struct node *n, struct pr_slice tenant, struct place *p, event_fn fn, void *data)
{
    for (uint32_t s = 0; s < n->replicas.end; s++) {
        if (!sched_replicas_has(&n->replicas, s)) {
            p->at[s] = 0; /* a replica that comes later has a new history */
            continue;
        }
        struct history *h = sched_shard_history(n->replicas.of[s]);
        struct pr_buf events = {0}, json = {0};
        struct history_event e;
        p->lost = !sched_history_after(h, tenant, &p->at[s], BATCH, &events) || p->lost;
        for (struct pr_slice in = pr_buf_slice(&events); sched_history_next(&in, &e);) {
            struct about a;
            if (!is_wanted(&e) || !sched_tenant_owns(n, tenant, s, e.msg_id))
                continue;
            about_find(&a, h, e.msg_id);
            pr_buf_clear(&json);
            put_event(&json, s, &a, &e, tenant.len > 0);
            fn(data, pr_buf_slice(&json));
            pr_arena_fini(&a.arena);
        }
        pr_buf_fini(&json);
        pr_buf_fini(&events);
    }
}

static void on_json(void *data, struct pr_slice json)
{
    pr_json(data, J_RAW(NULL, json));
}

void sched_api_events(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    const char *after = pr_http_query(req, "after");
    struct place p;
    if (place_read(n, after == NULL ? "" : after, &p) != 0) {
        pr_http_error(out, 400, "bad_query", "after is the \"next\" of an earlier answer");
        return;
    }
    pr_json(&out->body, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("events"));
    read_events(n, sched_api_tenant(req), &p, on_json, &out->body);
    pr_json(&out->body, J_CLOSE_ARRAY, J_BOOL("lost", p.lost));
    size_t begin = pr_json_begin_string(&out->body, "next");
    place_write(n, &p, &out->body);
    pr_json_end_string(&out->body, begin);
    pr_json(&out->body, J_CLOSE_OBJECT, J_END_LINE);
}

struct follower {
    struct node *n;
    struct sched_api_pass pass;
    struct place place;
    pr_mono said;
};

static void on_sse(void *data, struct pr_slice json)
{
    pr_buf_str(data, "data: ");
    pr_buf_add(data, json);
    pr_buf_str(data, "\n\n");
}

static bool follower_next(void *data, struct pr_buf *out)
{
    struct follower *f = data;
    pr_mono now = pr_clock_now().mono;
    size_t before = out->len;
    if (!sched_api_pass_holds(f->n, &f->pass))
        return false;
    unsigned ticket = sched_replicas_enter(&f->n->replicas); /* the request has ended long ago */
    read_events(f->n, pr_slice_str(f->pass.tenant), &f->place, on_sse, out);
    sched_replicas_leave(&f->n->replicas, ticket);
    if (f->place.lost)
        pr_buf_str(out, "event: lost\ndata: {}\n\n");
    f->place.lost = false;
    if (out->len > before) {
        pr_buf_str(out, "id: ");
        place_write(f->n, &f->place, out);
        pr_buf_str(out, "\n\n");
    } else if (f->said.ms == 0 || pr_mono_since(now, f->said) >= KEEPALIVE_MS) {
        pr_buf_str(out, ": here\n\n"); /* keeps the connection alive through proxies and the client's timeouts */
    }
    if (out->len > before)
        f->said = now;
    return true;
}

static void follower_free(void *data)
{
    struct follower *f = data;
    sched_api_pass_fini(&f->pass);
    pr_free(f);
}

void sched_api_event_stream(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const char *after = pr_http_header(req, "Last-Event-ID");
    out->content_type = "text/event-stream";
    if (sched_operation_means_cluster(req)) {
        out->stream = sched_survey_event_stream(data, req, after == NULL ? "" : after);
        return;
    }
    struct follower *f = pr_new(struct follower);
    f->n = data;
    sched_api_pass_init(&f->pass, req);
    if (place_read(f->n, after == NULL ? "" : after, &f->place) != 0)
        (void)!place_read(f->n, "", &f->place);
    out->stream = (struct pr_http_stream){follower_next, follower_free, f, NULL};
}
