/* Replaces the recipients of a message: by those that an operator names (redirect), or by what the rewriting tables
 * make of the present ones (requeue). Like a new message it gets sources, a lifetime and an immediate attempt; its id
 * and content stay. The command contains the state it was based on, which is checked when it is applied. So if a result
 * changes that state first, the operator only has to repeat the request. */
#include "common/mail/rcpt_set.h"
#include "scheduler/shard/admin/shard_admin.h"

#include "common/conf/delivery/local.h"
#include "common/conf/delivery/transport.h"
#include "common/mail/address.h"
#include "common/mail/gather.h"
#include "common/mail/options.h"
#include "common/mail/routing_key.h"
#include "scheduler/shard/limits/shard_tenants.h"
#include "scheduler/shard/mail/shard_campaigns.h"
#include "scheduler/shard/reports/shard_history.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_timing.h"
#include "scheduler/state/readdress.h"

enum { RCPTS_MAX = 100000 };

/* The recipients that are not yet decided. */
struct waiting {
    struct pr_arena *arena;
    struct mail_rcpt *rcpts;
    size_t n, cap;
    bool leased;
    struct pr_slice filter; /* the content filter that it waits for; empty: none */
    struct pr_slice hosted; /* ingress.hosted.route: a recipient keeps it as long as its domain stays */
    struct pr_slice only;   /* the recipients that are replaced (rcpt_set.h) */
    struct wire_enqueue_group *kept; /* the domains of the message, if some recipients stay */
    size_t n_kept;
};

static void add(struct waiting *x, const struct mail_rcpt *r)
{
    if (x->n == x->cap) {
        struct mail_rcpt *more = pr_arena_alloc(x->arena, (x->cap == 0 ? 8 : x->cap * 2) * sizeof *more);
        if (x->n > 0)
            memcpy(more, x->rcpts, x->n * sizeof *more);
        x->rcpts = more;
        x->cap = x->cap == 0 ? 8 : x->cap * 2;
    }
    x->rcpts[x->n++] = (struct mail_rcpt){.address = pr_arena_dup(x->arena, r->address),
                                          .orcpt = pr_arena_dup(x->arena, r->orcpt),
                                          .owner = pr_arena_dup(x->arena, r->owner),
                                          .way = r->way,
                                          .notify = r->notify};
}

static bool on_group(void *data, const struct pr_qread_group *group)
{
    struct waiting *x = data;
    struct mail_group m;
    if (pr_qread_group_decode(group, x->arena, &m) != 0)
        return true;
    if (x->only.len > 0)
        x->kept[x->n_kept++].domain = pr_arena_dup(x->arena, group->domain);
    if (!pr_rcpt_set_has_group(x->only, group->group))
        return true;
    x->leased = x->leased || group->leased;
    if (pr_conf_is_filter(m.domain))
        x->filter = pr_arena_dup(x->arena, m.domain);
    for (size_t i = 0; i < m.n_rcpts; i++) {
        m.rcpts[i].way = pr_slice_eq(pr_mail_key_domain(m.domain), x->hosted) ? x->hosted : pr_slice("", 0);
        if (m.rcpts[i].status == MAIL_RCPT_PENDING && pr_rcpt_set_has(x->only, group->group, i))
            add(x, &m.rcpts[i]);
    }
    return true;
}

/* The address by which the sender knows the recipient (RFC 3461 5.2.1). */
static struct pr_slice original(struct pr_arena *arena, const struct mail_rcpt *r)
{
    struct pr_buf text = {0};
    if (r->orcpt.len > 0)
        return r->orcpt;
    pr_buf_str(&text, pr_is_ascii(r->address) ? "rfc822;" : "utf-8;");
    pr_buf_add(&text, r->address);
    return pr_arena_take(arena, &text);
}

/* For a recipient in a new domain. False: the tables have not answered. */
static bool find_way(const struct admin_request *r, struct mail_rcpt *x)
{
    const struct pr_slice *way = sched_readdress_hosted(r->readdress, x->address);
    if (way != NULL)
        x->way = *way;
    return way != NULL;
}

static int redirect(const struct admin_request *r, const struct waiting *from, struct waiting *to)
{
    for (size_t i = 0; i < r->n_to; i++) {
        struct mail_rcpt x = {.address = r->to[i], .notify = from->rcpts[0].notify};
        if (from->n == 1)
            x.orcpt = original(to->arena, &from->rcpts[0]);
        if (r->readdress != NULL && !find_way(r, &x))
            return PR_ECONFLICT;
        add(to, &x);
    }
    return 0;
}

static int requeue(const struct admin_request *r, const struct waiting *from, struct waiting *to, struct mail_envelope *e)
{
    size_t n;
    const struct pr_slice *sender = sched_readdress_find(r->readdress, MAIL_REWRITE_SENDER, e->sender, &n);
    if (sender == NULL)
        return PR_ECONFLICT;
    if (from->only.len == 0) /* it is also that of the others */
        e->sender = sender[0];
    for (size_t i = 0; i < from->n; i++) {
        const struct pr_slice *now =
            sched_readdress_find(r->readdress, MAIL_REWRITE_RECIPIENT, from->rcpts[i].address, &n);
        if (now == NULL || to->n + n > RCPTS_MAX)
            return PR_ECONFLICT;
        for (size_t k = 0; k < n; k++) {
            struct mail_rcpt x = from->rcpts[i];
            if (!pr_slice_eq(now[k], x.address))
                x.orcpt = original(to->arena, &from->rcpts[i]);
            bool stays = pr_mail_domain_eq(pr_slice_from(now[k], pr_slice_rfind(now[k], '@') + 1),
                                           pr_slice_from(x.address, pr_slice_rfind(x.address, '@') + 1));
            x.address = now[k];
            if (!stays && !find_way(r, &x))
                return PR_ECONFLICT;
            add(to, &x);
        }
    }
    return 0;
}

/* With a recipient, only transports with recipient_domains are asked; without one, only the others. */
static struct pr_slice transport_for(const struct pr_config *c, const struct mail_envelope *e, struct pr_slice recipient)
{
    const struct pr_transport_ask ask = {.sender = e->sender, .login = e->sharer, .tenant = e->tenant, .listener = e->listener,
                                         .pool = e->pool, .recipient = recipient};
    const struct pr_conf_route *r = pr_config_transport_for(c, &ask);
    return pr_slice_str(r == NULL ? "" : r->domain);
}

/* Mail that was stored without its listener and login keeps a transport that they have chosen. */
static bool keeps_transport(const struct pr_config *c, const struct mail_envelope *e)
{
    for (size_t i = 0; e->listener.len == 0 && e->transport.len > 0 && i < c->n_routes; i++)
        if (pr_slice_eq_str(e->transport, c->routes[i].domain) && c->routes[i].logins.n + c->routes[i].listeners.n > 0)
            return true;
    return false;
}

/* As an ingress does. False: the tables have not answered. */
static bool choose_transport(const struct pr_config *c, const struct admin_request *r, struct mail_envelope *e)
{
    if (r->action == ADMIN_REDIRECT || keeps_transport(c, e))
        return true;
    const struct pr_slice *from_table = sched_readdress_sender_transport(r->readdress, e->sender);
    e->transport = transport_for(c, e, PR_SLICE_LIT(""));
    if (e->transport.len == 0 && from_table != NULL)
        e->transport = *from_table;
    return e->transport.len > 0 || from_table != NULL;
}

static int route(const struct shard *s, const struct admin_request *r, const struct mail_envelope *e, struct waiting *to)
{
    struct pr_buf domain = {0}, key = {0};
    bool good = true;
    for (size_t i = 0; good && i < to->n; i++) {
        struct mail_rcpt *x = &to->rcpts[i];
        const struct pr_slice none = {0}, *own = r->readdress == NULL ? &none : sched_readdress_transport(r->readdress, x->address);
        size_t at = pr_slice_rfind(x->address, '@');
        pr_buf_clear(&domain);
        pr_buf_clear(&key);
        pr_mail_domain_normalize(at == SIZE_MAX ? pr_slice_str(s->config->hostname) : pr_slice_from(x->address, at + 1), &domain);
        const struct pr_slice narrow = transport_for(s->config, e, x->address);
        own = own != NULL && own->len == 0 ? &narrow : own;
        good = own != NULL && pr_config_routing_key(s->config, x->way.len > 0 && own->len == 0 ? x->way : pr_buf_slice(&domain), *own,
                                                    e->transport, &key);
        x->way = pr_arena_dup(to->arena, pr_buf_slice(&key));
    }
    pr_buf_fini(&domain);
    pr_buf_fini(&key);
    return good ? 0 : PR_ECONFLICT;
}

static void encode_groups(struct shard *s, const struct mail_envelope *e, struct wire_enqueue_group *groups,
                          struct cmd_group *commands)
{
    for (size_t i = 0; i < e->n_groups; i++) {
        struct pr_buf b = {0};
        pr_wire_group_encode(&e->groups[i], &b);
        groups[i] = (struct wire_enqueue_group){
            .domain = e->groups[i].domain, .encoded = pr_arena_take(&s->turn, &b), .n_rcpts = (uint32_t)e->groups[i].n_rcpts};
        commands[i] = (struct cmd_group){.domain = groups[i].domain,
                                         .encoded = groups[i].encoded,
                                         .n_rcpts = groups[i].n_rcpts};
    }
}

static int encode(struct shard *s, const struct mail_envelope *e, const struct waiting *from, struct wire_enqueue_item *ret_item,
                  struct cmd_enqueue *ret)
{
    struct pr_buf envelope = {0};
    struct wire_enqueue_group *groups = pr_arena_zalloc(&s->turn, (e->n_groups + from->n_kept) * sizeof *groups);
    struct cmd_group *commands = pr_arena_zalloc(&s->turn, e->n_groups * sizeof *commands);
    if (e->n_groups > CMD_GROUPS_MAX)
        return PR_ETOOBIG;
    encode_groups(s, e, groups, commands);
    for (size_t i = 0; i < from->n_kept; i++) /* the message has one choice of sources for all its routes */
        groups[e->n_groups + i] = from->kept[i];
    pr_wire_envelope_encode(e, &envelope);
    *ret_item = (struct wire_enqueue_item){.tenant = e->tenant,
                                           .pool = e->pool,
                                           .class_ = e->class_,
                                           .envelope = pr_arena_take(&s->turn, &envelope),
                                           .groups = groups,
                                           .n_groups = e->n_groups + from->n_kept};
    *ret = (struct cmd_enqueue){.class_ = e->class_,
                                .tenant = sched_shard_flow_tenant(s, e->tenant, e->campaign, 1),
                                .pool = sched_shard_draw_sources(s, ret_item),
                                .envelope = ret_item->envelope,
                                .groups = commands,
                                .n_groups = (uint32_t)e->n_groups};
    return 0;
}

static void regroup(struct shard *s, struct mail_envelope *e, struct waiting *to, struct pr_slice filter)
{
    for (size_t i = 0; i < to->n; i++)
        e->smtputf8 = e->smtputf8 || !pr_is_ascii(to->rcpts[i].address);
    pr_config_separate_local(s->config, to->rcpts, to->n, &s->turn);
    pr_mail_envelope_group(e, to->rcpts, to->n, pr_slice_str(s->config->hostname), &s->turn);
    if (filter.len > 0)
        pr_mail_envelope_gather(e, filter, &s->turn);
    else if (e->verp || e->unsubscribe || pr_mail_has_own_links(e))
        (void)pr_mail_envelope_separate(e, CMD_GROUPS_MAX, &s->turn);
}

int sched_shard_route_anew(struct shard *s, const struct admin_request *r, struct mail_envelope *e,
                           struct wire_enqueue_item *ret_item, struct cmd_enqueue *ret)
{
    struct waiting to = {.arena = &s->turn};
    for (size_t i = 0; i < r->resend.n_rcpts; i++) {
        struct mail_rcpt x = r->resend.rcpts[i];
        if (!find_way(r, &x))
            return PR_ECONFLICT;
        add(&to, &x);
    }
    if (!choose_transport(s->config, r, e) || route(s, r, e, &to) != 0)
        return PR_ECONFLICT;
    regroup(s, e, &to, PR_SLICE_LIT(""));
    PR_TRY(encode(s, e, &(struct waiting){0}, ret_item, ret));
    ret->size_bytes = ret_item->size_bytes = e->size_bytes;
    ret->states_kind = true;
    ret_item->tenant = ret->tenant;
    ret_item->campaign = e->campaign;
    return 0;
}

static int propose(struct shard *s, const struct qread_msg *msg, const struct mail_envelope *e, const struct waiting *from,
                   const struct waiter_ops *ops, const void *data)
{
    struct wire_enqueue_item it;
    struct cmd_enqueue by;
    PR_TRY(encode(s, e, from, &it, &by));
    struct sched_times times = sched_shard_times(s, msg->envelope, msg->received_ms);
    uint64_t lifetime = e->sender.len == 0 ? s->config->queue.bounce_lifetime_ms : sched_shard_tenant_lifetime(s, e->tenant, e->class_);
    by.msg_id = msg->msg_id;
    by.received_ms = msg->received_ms;
    by.size_bytes = msg->size_bytes;
    sched_shard_schedule(s, &times, sched_shard_now(s).wall.ms, lifetime, &by, by.groups);
    struct cmd c = {.type = CMD_REPLACE, .replace = {msg->n_groups, (uint32_t)from->n, &by, from->only}};
    int rc = sched_shard_propose(s, &c, ops, data);
    if (rc == 0)
        sched_shard_note_replaced(s, &by, msg->n_groups);
    return rc;
}

int sched_shard_replace(struct shard *s, const struct admin_request *r, uint64_t msg_id, struct pr_slice only,
                        const struct waiter_ops *ops, const void *data)
{
    struct waiting from = {.arena = &s->turn, .hosted = pr_slice_str(s->config->ingress.hosted.route), .only = only};
    struct waiting to = {.arena = &s->turn};
    struct mail_envelope *e = pr_arena_zalloc(&s->turn, sizeof *e);
    struct qread_msg msg;
    PR_TRY(sched_shard_read_message(s, msg_id, &msg));
    from.kept = pr_arena_zalloc(&s->turn, msg.n_groups * sizeof *from.kept);
    PR_TRY(pr_qread_groups(s->stage, msg_id, on_group, &from));
    if (pr_wire_envelope_decode(msg.envelope, &s->turn, e) != 0 || from.n == 0)
        return PR_ENOTFOUND;
    if (from.leased)
        return PR_EAGAIN;
    if ((r->action == ADMIN_REDIRECT ? redirect(r, &from, &to) : requeue(r, &from, &to, e)) != 0 ||
        (only.len == 0 && !choose_transport(s->config, r, e)) || route(s, r, e, &to) != 0)
        return PR_ECONFLICT;
    e->requeued = true;
    regroup(s, e, &to, from.filter);
    return propose(s, &msg, e, &from, ops, data);
}
