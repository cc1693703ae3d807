/* Turns a report into a message for the queue: for the sender, and for the postmaster (reports.notify).
 * A sender that may be forged gets none, which would be backscatter; the postmaster gets its bounce instead.
 *
 * Notices to the postmaster come from double-bounce@HOSTNAME, as with Postfix. Mail from or to such an address causes no further notice,
 * so notices cannot go round in circles, even through other hosts. */
#include "scheduler/shard/reports/shard_dsn.h"

#include "common/base/alloc.h"
#include "common/base/plant.h"
#include "common/conf/delivery/local.h"
#include "common/conf/delivery/transport.h"
#include "common/conf/reports.h"
#include "common/mail/address.h"
#include "common/mail/mentions.h"
#include "common/mail/mime/mime.h"
#include "common/mail/returns.h"
#include "common/mail/routing_key.h"
#include "scheduler/shard/limits/shard_pools.h"
#include "scheduler/shard/mail/shard_unpack.h"
#include "scheduler/shard/reports/shard_history.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_timing.h"
#include "scheduler/shard/tenure.h"
#include "scheduler/storage/queue/balance_pages.h"

#define DOUBLE_BOUNCE "double-bounce@"

/* The end of the header within the first chunk, with the empty line; the whole chunk if there is none. */
static struct pr_slice header_of(struct pr_slice content)
{
    size_t end = pr_slice_find_slice(content, PR_SLICE_LIT("\r\n\r\n"));
    return end == SIZE_MAX ? content : pr_slice_head(content, end + 4);
}

static struct pr_slice read_content(struct shard *s, const struct qread_msg *msg)
{
    struct pr_buf body = {0};
    struct pr_slice out = {NULL, 0};
    int rc = sched_shard_read_chunk(s, msg, 0, &body);
    if (rc == 0)
        out = pr_arena_dup(&s->turn, pr_buf_slice(&body));
    else if (rc == PR_ECORRUPT)
        (void)sched_shard_leaves_it_to_others(s); /* without another copy, the report goes without the content */
    pr_buf_fini(&body);
    return out;
}

/* The report is sent from the same source as the message, unless a route for the report's recipient names another one. */
static struct pr_slice source_of(struct shard *s, const struct qread_msg *msg, const struct cmd_enqueue *c)
{
    struct wire_enqueue_group *to = pr_arena_zalloc(&s->turn, c->n_groups * sizeof *to);
    for (uint32_t g = 0; g < c->n_groups; g++)
        to[g] = (struct wire_enqueue_group){.domain = c->groups[g].domain, .encoded = c->groups[g].encoded, .n_rcpts = c->groups[g].n_rcpts};
    struct wire_enqueue_item it = {.tenant = msg->tenant, .envelope = c->envelope, .groups = to, .n_groups = c->n_groups};
    struct pr_slice drawn = sched_shard_pin_sources(sched_shard_draw_sources(s, &it)), routes;
    struct pr_buf b = {0};
    (void)pr_slice_cut(drawn, ',', &routes);
    struct pr_slice pool = msg->pool.len > 0 ? msg->pool : drawn;
    pr_buf_add(&b, pr_slice_head(pool, pr_slice_find(pool, ',')));
    if (routes.len > 0) {
        pr_buf_char(&b, ',');
        pr_buf_add(&b, routes);
    }
    return pr_arena_take(&s->turn, &b);
}

/* key: what the recipient's address has led to. Without a transport in it, the report's own one applies as for other mail. */
static struct mail_rcpt report_rcpt(struct shard *s, const struct mail_envelope *e, struct pr_slice to, struct pr_slice key)
{
    const char *by = pr_config_filter(s->config, PR_SLICE_LIT("reports"));
    const struct pr_conf_route *general = pr_config_transport_for(s->config, &(struct pr_transport_ask){.sender = e->sender, .tenant = e->tenant});
    const struct pr_conf_route *narrow =
        pr_config_transport_for(s->config, &(struct pr_transport_ask){.sender = e->sender, .tenant = e->tenant, .recipient = to});
    struct pr_slice own = pr_mail_key_transport(key);
    struct pr_buf address = {0}, way = {0};
    if (by != NULL)
        pr_buf_str(&way, by);
    else if (!pr_config_routing_key(s->config, pr_mail_key_domain(key), own.len == 0 && narrow != NULL ? pr_slice_str(narrow->domain) : own,
                                    pr_slice_str(general == NULL ? NULL : general->domain), &way))
        pr_buf_add(&way, pr_mail_key_domain(key));
    if (pr_mail_mailbox_ascii(to, &address) != 0)
        pr_buf_add(&address, to);
    return (struct mail_rcpt){.way = pr_arena_take(&s->turn, &way), .address = pr_arena_take(&s->turn, &address), .notify = MAIL_NOTIFY_NEVER};
}

/* Gives the report its recipients: those whom the ingress has found for the address, or else the address itself. */
static void address_report(struct shard *s, const struct mail_dsn *d, struct mail_envelope *e)
{
    struct pr_slice to = d->postmaster.len > 0 ? d->postmaster : d->original->sender, rest;
    struct mail_return r;
    size_t n = 0;
    for (rest = d->original->returns; pr_mail_returns_next(&rest, to, &r);)
        n++;
    struct mail_rcpt *rcpts = pr_arena_zalloc(&s->turn, (n + 1) * sizeof *rcpts);
    for (n = 0, rest = d->original->returns; pr_mail_returns_next(&rest, to, &r);)
        rcpts[n++] = report_rcpt(s, e, r.address, r.key);
    if (n == 0) {
        size_t at = pr_slice_rfind(to, '@');
        struct pr_buf key = {0};
        pr_mail_domain_normalize(at == SIZE_MAX ? pr_slice_str(s->config->hostname) : pr_slice_from(to, at + 1), &key);
        if (d->postmaster.len == 0 && d->original->return_transport.len > 0)
            pr_buf_printf(&key, " %.*s", PR_SLICE_ARG(d->original->return_transport));
        rcpts[n++] = report_rcpt(s, e, to, pr_buf_slice(&key));
        pr_buf_fini(&key);
    }
    pr_config_separate_local(s->config, rcpts, n, &s->turn);
    pr_mail_envelope_group(e, rcpts, n, pr_slice_str(s->config->hostname), &s->turn);
}

static struct cmd_group *encode_groups(struct shard *s, const struct mail_envelope *e, uint64_t due_ms)
{
    struct cmd_group *groups = pr_arena_zalloc(&s->turn, e->n_groups * sizeof *groups);
    struct pr_buf b = {0};
    for (size_t g = 0; g < e->n_groups; g++) {
        pr_buf_clear(&b);
        pr_wire_group_encode(&e->groups[g], &b);
        groups[g] = (struct cmd_group){.domain = e->groups[g].domain,
                                       .encoded = pr_arena_dup(&s->turn, pr_buf_slice(&b)),
                                       .n_rcpts = (uint32_t)e->groups[g].n_rcpts,
                                       .due_ms = due_ms};
    }
    pr_buf_fini(&b);
    return groups;
}

static struct cmd_enqueue *dsn_command(struct shard *s, const struct qread_msg *msg, const struct mail_dsn *d, struct pr_slice content)
{
    const struct mail_envelope *original = d->original;
    struct pr_now now = sched_shard_now(s);
    struct pr_buf envelope = {0}, sender = {0};
    if (d->postmaster.len > 0)
        pr_buf_printf(&sender, DOUBLE_BOUNCE "%s", s->config->hostname);
    /* A report quotes the message, which a later holder of the tenant's name must not read. */
    bool former = tenure_date_of_message(msg->msg_id) < sched_tenure_start_ms(s->o.replicas, original->tenant);
    struct mail_envelope e = {.sender = pr_buf_slice(&sender),
                              .tenant = former ? PR_SLICE_LIT(BALANCE_OF_DELETED) : original->tenant,
                              .class_ = original->class_,
                              .pool = original->pool,
                              .smtputf8 = pr_mail_dsn_needs_utf8(d),
                              .timing = {.priority = original->timing.priority}, /* RFC 6710 4.6 */
                              .requiretls = original->requiretls,
                              .body = pr_is_ascii(content) ? MAIL_BODY_7BIT : MAIL_BODY_8BITMIME,
                              .protocol = PR_SLICE_LIT("local"),
                              .arrival = pr_clock_now().wall,
                              .submitted = true,
                              .sole_notice = d->kind == MAIL_DSN_FAILURE && original->submitted && d->postmaster.len == 0 &&
                                             pr_mail_relies_on_bounces(original),
                              .returns = original->returns, /* for the notice, if the report fails */
                              .size_bytes = content.len};
    pr_wire_envelope_encode(&e, &envelope);
    address_report(s, d, &e);
    struct cmd_enqueue *c = pr_arena_zalloc(&s->turn, sizeof *c);
    *c = (struct cmd_enqueue){.msg_id = sched_shard_next_id(s, now.wall),
                              .received_ms = now.wall.ms,
                              .expiry_ms = now.wall.ms + s->config->queue.bounce_lifetime_ms,
                              .check_ms = now.wall.ms + s->config->queue.bounce_lifetime_ms,
                              .class_ = original->class_,
                              .tenant = e.tenant,
                              .envelope = pr_arena_take(&s->turn, &envelope),
                              .size_bytes = content.len,
                              .body = content,
                              .groups = encode_groups(s, &e, now.wall.ms),
                              .n_groups = (uint32_t)e.n_groups};
    c->pool = sched_shard_mark_notice(s, source_of(s, msg, c));
    pr_buf_fini(&sender);
    return c;
}

static bool is_double_bounce(struct pr_slice address) { return pr_slice_istarts(address, PR_SLICE_LIT(DOUBLE_BOUNCE)); }

bool sched_shard_report_wanted(const struct shard *s, const struct mail_envelope *e, const struct mail_rcpt *r, enum mail_dsn_kind kind)
{
    if (!pr_mail_kind(e->kind)->reported)
        return false;
    bool asked = r->notify != 0 || e->timing.by_mode == MAIL_BY_NOTIFY;
    if (kind == MAIL_DSN_DELAY && !asked && e->class_ == MAIL_CLASS_BULK)
        return false; /* a mailing would get one for each reader */
    if (e->sender.len > 0)
        return pr_mail_dsn_wanted(r, kind);
    return kind == MAIL_DSN_FAILURE && !is_double_bounce(r->address) &&
           (e->sole_notice || pr_config_notifies(s->config, PR_NOTICE_DOUBLE_BOUNCE));
}

bool sched_shard_bounce_owed(const struct mail_envelope *e, const struct mail_rcpt *r)
{
    return e->sender.len > 0 && pr_mail_dsn_wanted(r, MAIL_DSN_FAILURE) && (r->notify != 0 || pr_mail_relies_on_bounces(e));
}

static const struct cmd_enqueue *write_report(struct shard *s, const struct qread_msg *msg, struct mail_dsn d)
{
    char id[WIRE_QUEUE_ID_LEN + 1], message_id[2 * WIRE_QUEUE_ID_LEN];
    struct pr_buf out = {0};
    pr_wire_queue_id_format(s->o.id, msg->msg_id, id);
    (void)snprintf(message_id, sizeof message_id, "%s.%llx", id, (unsigned long long)pr_rng_below(&s->rng, 1ULL << 32));
    d.queue_id = pr_slice_str(id);
    d.message_id = pr_slice_str(message_id);
    pr_mail_dsn_format(&d, &out);
    struct pr_slice text = pr_arena_take(&s->turn, &out);
    const struct cmd_enqueue *c = dsn_command(s, msg, &d, text);
    sched_shard_note_received(s, c);
    return c;
}

static const struct cmd_enqueue *write_notice(struct shard *s, const struct qread_msg *msg, struct mail_dsn d, enum pr_notice notice)
{
    struct pr_buf to = {0};
    pr_config_notice_recipient(s->config, notice, &to);
    d.postmaster = pr_buf_slice(&to);
    d.text = pr_config_report_text(s->config, d.kind, d.postmaster, pr_slice(NULL, 0));
    d.content_complete = d.content_complete && notice == PR_NOTICE_DOUBLE_BOUNCE && pr_config_notifies(s->config, notice); /* others have the header only */
    const struct cmd_enqueue *c = write_report(s, msg, d);
    pr_buf_fini(&to);
    return c;
}

static void report_applied(struct shard *s, void *about, const struct fsm_effect *f) { sched_shard_note_report(s, f, *(const uint64_t *)about); }

bool sched_shard_propose_report(struct shard *s, uint64_t about, const struct cmd_enqueue *report, const struct cmd_token *token)
{
    static const struct waiter_ops ops = {.size = sizeof about, .applied = report_applied};
    struct cmd c = {.type = CMD_ENQUEUE, .enqueue = *report};
    c.enqueue.token = *token;
    return sched_shard_propose(s, &c, &ops, &about) == 0;
}

/* The copy is stored before the report. If the report is refused and made again, the token prevents a second copy. */
static void copy_to_postmaster(struct shard *s, const struct qread_msg *msg, const struct mail_dsn *d)
{
    enum pr_notice notice = d->kind == MAIL_DSN_DELAY ? PR_NOTICE_DELAY : PR_NOTICE_BOUNCE;
    struct cmd_token token;
    struct pr_buf b = {0};
    if ((d->kind != MAIL_DSN_FAILURE && d->kind != MAIL_DSN_DELAY) || !pr_config_notifies(s->config, notice) ||
        is_double_bounce(d->original->sender))
        return;
    uint64_t hash = (uint64_t)d->kind * 2 + d->overdue;
    for (size_t i = 0; i < d->n_rcpts; i++)
        hash = pr_hash(d->rcpts[i]->orcpt, pr_hash(d->rcpts[i]->address, hash));
    pr_buf_le64(&b, msg->msg_id);
    pr_buf_le64(&b, hash);
    memcpy(token.bytes, b.ptr, sizeof token.bytes);
    pr_buf_fini(&b);
    (void)sched_shard_propose_report(s, msg->msg_id, write_notice(s, msg, *d, notice), &token);
}

static const struct cmd_enqueue *make_dsn(struct shard *s, const struct qread_msg *msg, struct pr_slice body,
                                          const struct mail_rcpt *const *rcpts, size_t n, enum mail_dsn_kind kind,
                                          bool just_tried)
{
    struct mail_envelope original;
    pr_wall today = pr_clock_now().wall;
    if (n == 0 || pr_wire_envelope_decode(msg->envelope, &s->turn, &original) != 0 || (original.sender.len == 0 && kind != MAIL_DSN_FAILURE))
        return NULL;
    pr_plant("report", original.sender);
    if (rcpts[0]->owner.len > 0 && original.sender.len > 0 && (kind == MAIL_DSN_FAILURE || kind == MAIL_DSN_DELAY)) {
        original.sender = rcpts[0]->owner;
        original.return_transport = PR_SLICE_LIT("");
        original.unverified = false;
    }
    if (original.requiretls)
        original.ret = MAIL_RET_HDRS; /* RFC 8689 5 */
    struct pr_slice content = body.len > 0 ? body : read_content(s, msg);
    struct sched_times times = sched_shard_times(s, msg->envelope, msg->received_ms);
    uint64_t deadline = PR_MAX(times.return_ms, times.notify_ms);
    struct mail_dsn d = {
        .kind = kind,
        .reporting_mta = pr_slice_str(s->config->hostname),
        .original = &original,
        .rcpts = rcpts,
        .n_rcpts = n,
        .now = today,
        .last_attempt = {just_tried ? today.ms : 0},
        .will_retry_until = {kind == MAIL_DSN_DELAY ? msg->expiry_ms + (uint64_t)sched_shard_ahead_ms(s) : 0},
        .header = header_of(content),
        .content = content,
        .content_complete = msg->n_chunks <= 1 && content.len == msg->size_bytes,
        .overdue = deadline != 0 && sched_shard_now(s).wall.ms >= deadline,
    };
    if (original.sender.len == 0)
        return write_notice(s, msg, d, PR_NOTICE_DOUBLE_BOUNCE);
    if (original.unverified && kind == MAIL_DSN_FAILURE)
        return write_notice(s, msg, d, PR_NOTICE_BOUNCE);
    copy_to_postmaster(s, msg, &d);
    if (original.unverified)
        return NULL;
    d.text = pr_config_report_text(s->config, kind, original.sender, d.header);
    return write_report(s, msg, d);
}

const struct cmd_enqueue *sched_shard_make_dsn(struct shard *s, const struct qread_msg *msg,
                                               const struct mail_rcpt *const *rcpts, size_t n, enum mail_dsn_kind kind,
                                               bool just_tried)
{
    return make_dsn(s, msg, PR_SLICE_LIT(""), rcpts, n, kind, just_tried);
}

void sched_shard_report_success(struct shard *s, const struct qread_msg *msg, struct pr_slice body,
                                const struct cmd_token *token, const struct mail_rcpt *const *rcpts, size_t n,
                                enum mail_dsn_kind kind)
{
    const struct cmd_enqueue *dsn = make_dsn(s, msg, body, rcpts, n, kind, kind != MAIL_DSN_EXPANDED);
    if (dsn != NULL && sched_shard_propose_report(s, msg->msg_id, dsn, token))
        pr_metric_inc1(s->o.metrics, SM_DSN, 2);
}

/* As much of the header as the event log has. */
static struct pr_slice logged_header(struct shard *s, const struct mail_envelope *e)
{
    struct pr_buf header = {0};
    if (e->message_id.len > 0)
        pr_buf_printf(&header, "Message-ID: <%.*s>\r\n", PR_SLICE_ARG(e->message_id));
    if (e->subject.len > 0)
        pr_mail_field_text("Subject", e->subject, &header);
    pr_buf_str(&header, "\r\n");
    return pr_arena_take(&s->turn, &header);
}

/* The other host's report is not forwarded, because anybody who has seen the return path can write one. */
void sched_shard_pass_on_bounce(struct shard *s, const struct mail_heard *h, struct pr_slice envelope, struct mail_rcpt r)
{
    struct mail_envelope e;
    struct pr_buf b = {0};
    struct cmd_token token;
    if (pr_wire_envelope_decode(envelope, &s->turn, &e) != 0 || !sched_shard_bounce_owed(&e, &r) ||
        pr_mail_is_masked(e.sender) || pr_mail_is_masked(r.address))
        return;
    r.status = MAIL_RCPT_FAILED;
    r.code = h->code;
    r.enhanced = h->enhanced;
    r.diagnostic = h->diagnostic;
    r.remote = h->remote;
    const struct qread_msg msg = {.msg_id = h->msg_id, .tenant = e.tenant, .envelope = envelope};
    const struct mail_rcpt *failed = &r;
    const struct cmd_enqueue *dsn = make_dsn(s, &msg, logged_header(s, &e), &failed, 1, MAIL_DSN_FAILURE, false);
    pr_buf_le64(&b, h->msg_id); /* a repeated report causes no second bounce */
    pr_buf_le16(&b, (uint16_t)h->group);
    pr_buf_le32(&b, h->index);
    pr_buf_le16(&b, MAIL_DSN_FAILURE);
    memcpy(token.bytes, b.ptr, sizeof token.bytes);
    pr_buf_fini(&b);
    if (dsn != NULL && sched_shard_propose_report(s, h->msg_id, dsn, &token))
        pr_metric_inc1(s->o.metrics, SM_DSN, 0);
}
