/* Reads messages for listings and actions, with filters. */
#include "common/base/alloc.h"
#include "common/delivery/replies/provider.h"
#include "common/mail/address.h"
#include "common/mail/rcpt_set.h"
#include "common/mail/routing_key.h"
#include "common/mail/site.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/api/names/terms.h"
#include "scheduler/api/queue/previews.h"
#include "scheduler/shard/shard_internal.h"
#include "scheduler/shard/tenure.h"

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
    bool leased, any_free; /* any_free: a waiting recipient is not on hold */
    int rc;
};

static struct pr_qread_group copy_group(const struct pr_qread_group *g, struct pr_arena *arena)
{
    struct pr_qread_group c = *g;
    c.domain = pr_arena_dup(arena, g->domain);
    c.encoded = pr_arena_dup(arena, g->encoded);
    return c;
}

static struct api_recipient *recipients_of(struct groups *x, const struct pr_qread_group *g, const struct mail_group *m)
{
    struct api_recipient *all = pr_arena_alloc(x->arena, m->n_rcpts * sizeof *all);
    for (size_t i = 0; i < m->n_rcpts; i++) {
        const bool waits = m->rcpts[i].status == MAIL_RCPT_PENDING;
        all[i] = (struct api_recipient){g->group, waits && (x->row->msg.held || (g->rcpts != NULL && g->rcpts[i].held)),
                                        g->rcpts != NULL && g->rcpts[i].deleted};
        x->any_free = x->any_free || (waits && !all[i].held);
    }
    return all;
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
    if (row->n_groups == x->cap)
        return false; /* a redirect has added groups since the message was read */
    row->recipients[row->n_groups] = recipients_of(x, &g, &m);
    row->groups[row->n_groups++] = m;
    x->leased = x->leased || g.leased;
    if (g.n_pending > 0) {
        if (!g.parked || row->msg.n_held == 0)
            row->due_ms = PR_MIN(row->due_ms, g.due_ms);
        row->attempts = PR_MAX(row->attempts, g.attempt);
    }
    return true;
}

static int read_envelope(struct shard *s, const struct qread_msg *msg, struct pr_arena *arena, struct api_row *ret)
{
    uint64_t ahead = (uint64_t)sched_shard_ahead_ms(s);
    *ret = (struct api_row){.shard = s->o.id, .msg = *msg, .arrival_ms = msg->received_ms, .due_ms = UINT64_MAX};
    ret->msg.envelope = pr_arena_dup(arena, msg->envelope);
    ret->msg.received_ms += ahead;
    ret->msg.expiry_ms = sched_shard_expiry_ms(s, msg->received_ms, msg->expiry_ms) + ahead;
    return pr_wire_envelope_decode(ret->msg.envelope, arena, &ret->envelope);
}

/* A look-up costs a fraction of a scan. */
static int read_groups(struct shard *s, uint64_t now_ms, struct pr_arena *arena, struct api_row *row)
{
    struct groups x = {.row = row, .arena = arena, .cap = row->msg.n_groups};
    struct pr_qread_group only;
    row->groups = pr_arena_alloc(arena, x.cap * sizeof *row->groups);
    row->recipients = (struct api_recipient **)pr_arena_alloc(arena, x.cap * sizeof *row->recipients);
    if (row->msg.n_groups == 1) {
        PR_TRY(pr_qread_group(s->stage, row->msg.msg_id, 0, arena, &only));
        (void)on_group(&x, &only);
    } else {
        PR_TRY(pr_qread_groups(s->stage, row->msg.msg_id, on_group, &x));
    }
    if (row->due_ms != UINT64_MAX)
        row->due_ms += (uint64_t)sched_shard_ahead_ms(s);
    row->leased = x.leased;
    bool held = row->msg.held || (row->msg.n_held > 0 && !x.any_free);
    row->state = held ? API_HELD : x.leased ? API_INFLIGHT : row->due_ms <= now_ms ? API_READY : API_SCHEDULED;
    return x.rc;
}

int sched_api_read_row(struct shard *s, const struct qread_msg *msg, struct pr_arena *arena, struct api_row *ret)
{
    PR_TRY(read_envelope(s, msg, arena, ret));
    return read_groups(s, pr_clock_now().wall.ms, arena, ret);
}

bool sched_api_same_address(struct pr_slice have, struct pr_slice asked)
{
    asked = sched_term_address(asked);
    size_t a = pr_slice_rfind(have, '@'), b = pr_slice_rfind(asked, '@');
    if (a != SIZE_MAX && (b == 0 || b == SIZE_MAX) && sched_term_is_domain(asked))
        return pr_mail_domain_eq(pr_slice_from(have, a + 1), sched_term_domain(asked));
    if (a == SIZE_MAX || b == SIZE_MAX)
        return pr_slice_ieq(have, asked) || (have.len == 0 && pr_slice_eq_str(asked, "<>"));
    return pr_slice_ieq(pr_slice_head(have, a), pr_slice_head(asked, b)) &&
           pr_mail_domain_eq(pr_slice_from(have, a + 1), pr_slice_from(asked, b + 1));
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

static bool has_recipient(const struct mail_group *g, struct pr_slice address)
{
    for (size_t i = 0; i < g->n_rcpts; i++)
        if (sched_api_same_address(g->rcpts[i].address, address))
            return true;
    return false;
}

static bool has_destination(const struct api_filter *f, struct pr_slice key)
{
    if (f->destination.len == 0)
        return true;
    struct pr_buf scratch = {0};
    struct pr_slice own = sched_api_destination_of(f->config, key, &scratch);
    bool found = pr_slice_ieq(own, f->destination) || pr_slice_ieq(sched_site_names_of(f->sites, own), f->destination);
    if (!found && f->provider.len > 0)
        found = pr_slice_eq(pr_provider_of_destination(f->rules, sched_site_names_of(f->sites, own)), f->provider) ||
                pr_slice_eq(pr_provider_of_destination(f->rules, pr_mail_key_domain(key)), f->provider);
    pr_buf_fini(&scratch);
    return found;
}

bool sched_api_domain_matches(const struct api_filter *f, struct pr_slice key)
{
    return f->domain.len > 0 ? pr_mail_domain_eq(pr_mail_key_domain(key), f->domain) : has_destination(f, key);
}

bool sched_api_group_matches(const struct api_filter *f, const struct pr_qread_group *g)
{
    if (f->recipient.len == 0)
        return sched_api_domain_matches(f, g->domain);
    struct pr_arena arena = {0};
    struct mail_group decoded;
    bool found = pr_qread_group_decode(g, &arena, &decoded) == 0 && has_recipient(&decoded, f->recipient);
    pr_arena_fini(&arena);
    return found;
}

static bool envelope_matches(const struct api_filter *f, const struct api_row *row)
{
    return (f->older_than_ms == 0 || row->msg.received_ms + f->older_than_ms <= f->at_ms) &&
           tenure_date_of_message(row->msg.msg_id) >= f->since_ms &&
           (f->tenant.len == 0 || pr_slice_eq(row->envelope.tenant, f->tenant)) &&
           (f->campaign.len == 0 || pr_slice_eq(row->envelope.campaign, f->campaign)) &&
           (f->sender.len == 0 || sched_api_same_address(row->envelope.sender, f->sender));
}

bool sched_api_selects(const struct api_filter *f, const struct api_row *row, size_t group, size_t index)
{
    const struct mail_group *g = &row->groups[group];
    const struct api_recipient *r = &row->recipients[group][index];
    return g->rcpts[index].status == MAIL_RCPT_PENDING && (!f->by_state || f->state == (r->held ? API_HELD : row->state)) &&
           (f->recipient.len == 0 || sched_api_same_address(g->rcpts[index].address, f->recipient)) &&
           sched_api_domain_matches(f, g->domain) && (f->domain.len == 0 || has_destination(f, g->domain)) &&
           (f->preview == NULL || sched_preview_has(f->preview, row->msg.msg_id, rcpt_place(r->group, index)));
}

static bool may_have_state(const struct api_filter *f, const struct qread_msg *msg)
{
    return !f->by_state || (f->state == API_HELD ? msg->held || msg->n_held > 0 : !msg->held);
}

bool sched_api_read_match(struct shard *s, const struct api_filter *f, const struct qread_msg *msg,
                          struct pr_arena *arena, struct api_row *ret)
{
    if (!may_have_state(f, msg) || read_envelope(s, msg, arena, ret) != 0 || !envelope_matches(f, ret) ||
        read_groups(s, f->at_ms, arena, ret) != 0)
        return false;
    if (!sched_api_names_recipients(f) && f->preview == NULL)
        return ret->n_groups > 0;
    for (size_t g = 0; g < ret->n_groups; g++)
        for (size_t i = 0; i < ret->groups[g].n_rcpts; i++)
            if (sched_api_selects(f, ret, g, i))
                return true;
    return false;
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
        {PR_EUNKNOWN, 503, "outcome_unknown"}, {PR_EAGAIN, 503, "busy"}, {PR_EUNAVAIL, 503, "unavailable"},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(table); i++)
        if (table[i].rc == rc) {
            pr_http_error(out, table[i].status, table[i].code, "%s", pr_strerror(rc));
            return;
        }
    pr_http_error(out, 500, "internal", "%s", pr_strerror(rc));
}

uint32_t sched_api_number(const struct pr_http_request *req, const char *name, uint32_t absent)
{
    uint32_t value;
    return pr_parse_u32(pr_slice_str(pr_http_query(req, name)), UINT32_MAX, &value) == 0 ? value : absent;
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
