/* Reads messages for listings and actions, with filters. */
#include "common/base/alloc.h"
#include "common/mail/address.h"
#include "common/mail/routing_key.h"
#include "common/mail/site.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/storage/queue/tenant_mail.h"

enum { PAGE = 256 };

const char *const sched_api_state_names[API_STATE_NR] = {"ready", "scheduled", "inflight", "held"};

int sched_api_state_parse(const char *text, enum api_state *ret)
{
    for (unsigned i = 0; i < API_STATE_NR; i++)
        if (pr_slice_eq_str(pr_slice_str(text), sched_api_state_names[i])) {
            *ret = (enum api_state)i;
            return 0;
        }
    return PR_EPARSE;
}

struct groups {
    struct api_row *row;
    struct pr_arena *arena;
    size_t cap;
    bool leased;
    int rc;
};

static struct pr_qread_group copy_group(const struct pr_qread_group *g, struct pr_arena *arena)
{
    struct pr_qread_group c = *g;
    c.domain = pr_arena_dup(arena, g->domain);
    c.encoded = pr_arena_dup(arena, g->encoded);
    return c;
}

static bool on_group(void *data, const struct pr_qread_group *found)
{
    struct groups *x = data;
    struct api_row *row = x->row;
    struct mail_group m;
    struct pr_qread_group g = copy_group(found, x->arena);
    x->rc = pr_qread_group_decode(&g, x->arena, &m);
    if (x->rc != 0)
        return false;
    /* The texts of attempts are borrowed from the scan, so copy them. */
    for (size_t i = 0; i < m.n_rcpts; i++) {
        m.rcpts[i].enhanced = pr_arena_dup(x->arena, m.rcpts[i].enhanced);
        m.rcpts[i].diagnostic = pr_arena_dup(x->arena, m.rcpts[i].diagnostic);
        m.rcpts[i].remote = pr_arena_dup(x->arena, m.rcpts[i].remote);
    }
    if (row->n_groups == x->cap) {
        struct mail_group *bigger = pr_arena_alloc(x->arena, (x->cap == 0 ? 4 : x->cap * 2) * sizeof *bigger);
        if (x->cap > 0)
            memcpy(bigger, row->groups, row->n_groups * sizeof *bigger);
        row->groups = bigger;
        x->cap = x->cap == 0 ? 4 : x->cap * 2;
    }
    row->groups[row->n_groups++] = m;
    x->leased = x->leased || g.leased;
    if (g.n_pending > 0) {
        row->due_ms = PR_MIN(row->due_ms, g.due_ms);
        row->attempts = PR_MAX(row->attempts, g.attempt);
    }
    return true;
}

int sched_api_read_row(struct node *n, uint32_t shard, const struct qread_msg *msg, struct pr_arena *arena,
                       struct api_row *ret)
{
    struct groups x = {.row = ret, .arena = arena};
    *ret = (struct api_row){.shard = shard, .msg = *msg, .due_ms = UINT64_MAX};
    ret->msg.envelope = pr_arena_dup(arena, msg->envelope);
    int rc = pr_wire_envelope_decode(ret->msg.envelope, arena, &ret->envelope);
    if (rc == 0)
        rc = pr_qread_groups(sched_shard_stage(n->replicas.of[shard]), msg->msg_id, on_group, &x);
    if (rc == 0)
        rc = x.rc;
    uint64_t ahead = (uint64_t)sched_shard_ahead_ms(n->replicas.of[shard]);
    ret->msg.received_ms += ahead;
    ret->arrival_ms = msg->received_ms;
    ret->msg.expiry_ms = sched_shard_expiry_ms(n->replicas.of[shard], msg->received_ms, msg->expiry_ms) + ahead;
    if (ret->due_ms != UINT64_MAX)
        ret->due_ms += ahead;
    ret->leased = x.leased;
    ret->state = msg->held                                       ? API_HELD
                 : x.leased                                      ? API_INFLIGHT
                 : ret->due_ms <= pr_clock_now().wall.ms         ? API_READY
                                                                 : API_SCHEDULED;
    return rc;
}

bool sched_api_same_address(struct pr_slice have, struct pr_slice asked)
{
    if (asked.len > 2 && asked.ptr[0] == '<' && asked.ptr[asked.len - 1] == '>') /* as listings show a sender */
        asked = pr_slice(asked.ptr + 1, asked.len - 2);
    size_t a = pr_slice_rfind(have, '@'), b = pr_slice_rfind(asked, '@');
    if (a == SIZE_MAX || b == SIZE_MAX)
        return pr_slice_ieq(have, asked) || (have.len == 0 && pr_slice_eq_str(asked, "<>"));
    return pr_slice_ieq(pr_slice_head(have, a), pr_slice_head(asked, b)) &&
           pr_mail_domain_eq(pr_slice_from(have, a + 1), pr_slice_from(asked, b + 1));
}

static bool any_recipient(const struct api_row *row, struct pr_slice address)
{
    for (size_t g = 0; g < row->n_groups; g++)
        for (size_t i = 0; i < row->groups[g].n_rcpts; i++)
            if (sched_api_same_address(row->groups[g].rcpts[i].address, address))
                return true;
    return false;
}

static bool any_domain(const struct api_row *row, struct pr_slice domain)
{
    for (size_t g = 0; g < row->n_groups; g++)
        if (pr_mail_domain_eq(pr_mail_key_domain(row->groups[g].domain), domain))
            return true;
    return false;
}

struct pr_slice sched_api_destination_of(const struct pr_config *config, struct pr_slice domain, struct pr_buf *scratch)
{
    if (!pr_is_ascii(domain) && pr_mail_key_transport(domain).len == 0) {
        pr_buf_clear(scratch);
        pr_mail_domain_normalize(domain, scratch);
        domain = pr_buf_slice(scratch);
    }
    return pr_config_destination(config, domain);
}

struct pr_slice sched_api_destination_plain(const struct pr_config *config, struct pr_slice text, struct pr_buf *scratch)
{
    struct pr_slice hop;
    if (pr_mail_is_site(text)) {
        pr_buf_clear(scratch);
        pr_mail_site_normalize(text, scratch);
        return pr_buf_slice(scratch);
    }
    if (pr_slice_find(text, ':') != SIZE_MAX || pr_slice_find(text, '[') != SIZE_MAX)
        return pr_config_next_hop(config, text, &hop) == 0 ? hop : text;
    pr_buf_clear(scratch);
    pr_mail_domain_normalize(text, scratch);
    return pr_buf_slice(scratch);
}

static bool any_destination(const struct api_filter *f, const struct api_row *row)
{
    struct pr_buf scratch = {0};
    bool found = false;
    for (size_t g = 0; g < row->n_groups && !found; g++)
        found = pr_slice_ieq(sched_site_names_of(f->sites, sched_api_destination_of(f->config, row->groups[g].domain, &scratch)), f->destination);
    pr_buf_fini(&scratch);
    return found;
}

static bool sched_api_filter_matches(const struct api_filter *f, const struct api_row *row, uint64_t now_ms)
{
    return (!f->by_state || f->state == row->state) &&
           (f->older_than_ms == 0 || row->msg.received_ms + f->older_than_ms <= now_ms) &&
           (f->tenant.len == 0 || pr_slice_eq(row->envelope.tenant, f->tenant)) &&
           (f->campaign.len == 0 || pr_slice_eq(row->envelope.campaign, f->campaign)) &&
           (f->sender.len == 0 || sched_api_same_address(row->envelope.sender, f->sender)) &&
           (f->domain.len == 0 || any_domain(row, f->domain)) && (f->destination.len == 0 || any_destination(f, row)) &&
           (f->recipient.len == 0 || any_recipient(row, f->recipient));
}

struct ids {
    struct qread_msg msgs[PAGE];
    size_t n;
    struct pr_arena arena;
};

static bool on_msg(void *data, const struct qread_msg *m)
{
    struct ids *page = data;
    struct qread_msg *c = &page->msgs[page->n++];
    *c = *m;
    c->tenant = pr_arena_dup(&page->arena, m->tenant);
    c->pool = pr_arena_dup(&page->arena, m->pool);
    c->envelope = pr_arena_dup(&page->arena, m->envelope);
    return page->n < PAGE;
}

static void next_shard(const struct node *n, struct api_cursor *at)
{
    at->shard++;
    at->msg_id = 0;
    at->end = at->shard >= n->replicas.end;
}

/* Reads one page of one shard. */
static int scan_page(struct node *n, struct api_cursor *at, const struct api_filter *f, struct ids *page, uint32_t *looked,
                     api_row_fn fn, void *data, bool *ret_go_on)
{
    bool more = false;
    uint64_t next = at->msg_id, now = pr_clock_now().wall.ms;
    struct stage *stage = sched_shard_stage(n->replicas.of[at->shard]);
    int rc = f->tenant.len > 0 ? pr_qread_tenant_messages(stage, f->tenant, &next, PAGE, on_msg, page, &more)
                               : pr_qread_messages(stage, &next, PAGE, on_msg, page, &more);
    for (size_t i = 0; i < page->n && rc == 0 && *ret_go_on; i++) {
        struct api_row row;
        at->msg_id = page->msgs[i].msg_id;
        (*looked)++;
        if (sched_api_read_row(n, at->shard, &page->msgs[i], &page->arena, &row) != 0)
            continue; /* the message has left the queue meanwhile */
        if (sched_api_filter_matches(f, &row, now))
            *ret_go_on = fn(data, &row);
    }
    if (rc == 0 && *ret_go_on && more) { /* the page may have passed over other tenants' messages */
        at->msg_id = next;
        *looked += (uint32_t)(PAGE - page->n);
    }
    if (rc == 0 && *ret_go_on && !more) {
        next_shard(n, at);
    }
    return rc;
}

int sched_api_scan(struct node *n, struct api_cursor *at, const struct api_filter *f, uint32_t scan_max, api_row_fn fn,
                   void *data)
{
    struct ids *page = pr_new(struct ids);
    uint32_t looked = 0;
    bool go_on = true;
    int rc = 0;
    at->end = at->end || at->shard >= n->replicas.end; /* a node that waits for its place in the cluster has none */
    while (rc == 0 && go_on && !at->end && looked < scan_max) {
        if (!sched_api_holds(n, at->shard)) {
            next_shard(n, at);
            continue;
        }
        page->n = 0;
        rc = scan_page(n, at, f, page, &looked, fn, data, &go_on);
        pr_arena_fini(&page->arena);
    }
    pr_free(page);
    return rc;
}

void sched_api_error_reply(struct pr_http_response *out, int rc)
{
    static const struct {
        int rc;
        unsigned status;
        const char *code;
    } table[] = {
        {PR_ENOTFOUND, 404, "not_found"},     {PR_ENOTLEADER, 503, "no_leader"}, {PR_ECLOSED, 503, "stopping"},
        {PR_ETIMEOUT, 504, "timeout"},        {PR_EPARSE, 400, "bad_request"},   {PR_ECONFLICT, 409, "conflict"},
        {PR_EUNKNOWN, 503, "outcome_unknown"}, {PR_EAGAIN, 503, "busy"},
    };
    if (rc == PR_EVERSION) {
        pr_http_error(out, 409, "not_yet", "this needs a finished upgrade: upgrade all schedulers, and remove rollback_to");
        return;
    }
    for (size_t i = 0; i < PR_ARRAY_LEN(table); i++)
        if (table[i].rc == rc) {
            pr_http_error(out, table[i].status, table[i].code, "%s", pr_strerror(rc));
            return;
        }
    pr_http_error(out, 500, "internal", "%s", pr_strerror(rc));
}

bool sched_api_number(const struct pr_http_request *req, const char *name, uint32_t max, uint32_t *value, const char *code,
                      struct pr_http_response *out)
{
    const char *text = pr_http_query(req, name);
    bool good = text == NULL || (pr_parse_u32(pr_slice_str(text), max, value) == 0 && *value > 0);
    if (!good)
        pr_http_error(out, 400, code, "%s must be a number from 1 to %u", name, max);
    return good;
}

int sched_api_parse_id(struct node *n, struct pr_slice text, uint32_t *ret_shard, uint64_t *ret_msg_id,
                       struct pr_http_response *out)
{
    if (n->replicas.end == 0) { /* so it has no message, whatever its id */
        pr_http_error(out, 421, "not_leader", "this node waits for its place in the cluster");
        return PR_ENOTLEADER;
    }
    if (pr_wire_queue_id_parse(text, ret_shard, ret_msg_id) != 0 || *ret_shard >= n->replicas.end) {
        pr_http_error(out, 400, "bad_id", "\"%.*s\" is not a queue id: these have %d letters and digits", PR_SLICE_ARG(text),
                      WIRE_QUEUE_ID_LEN);
        return PR_EPARSE;
    }
    return 0;
}
