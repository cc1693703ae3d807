/* ingress.c - an ingress: senders that come and go, and the real way to the queue (ingress/shell/spool and
 * ingress/core/handover) on a virtual loop. The sender's reply follows from the spool's answer as in
 * ingress/shell/smtp/connection.c: 250 for OK; 451 after a timeout or an unknown outcome, when the mail may still be stored;
 * otherwise a definite refusal. */
#include "common/link/customers_lane.h"
#include "ingress/shell/spool/spool.h"

#include "common/daemon/daemon.h"
#include "common/net/problems.h"
#include "ingress/core/scope.h"
#include "bystander.h"

enum { COMMIT_MS = 30000, TICK_MS = 100 };

struct sender {
    struct pr_list link;
    struct ingress *in;
    struct mail *mail;
    struct upload *upload;
    pr_mono begun;
};

struct ingress {
    struct world *w;
    struct proc *proc;
    struct pr_worker *worker;
    uv_loop_t *loop;
    uv_timer_t tick;
    uv_prepare_t prepare;
    struct spool *spool;
    struct budget budget;
    struct im_table *table;
    struct pr_log log;
    enum ing_intake intake;
    uint64_t boot;
    struct pr_list senders;
};

static void emit(struct pr_log *log, enum pr_log_level level, const char *event, struct pr_slice fields)
{
    (void)log;
    (void)level;
    bystander_logged(the_world(), event, fields);
    trace("%s%.*s", event, PR_SLICE_ARG(fields));
}

/* The reply that the sender gets. */
static void hears(struct sender *s, enum mail_fate fate)
{
    struct world *w = s->in->w;
    struct mail *m = s->mail;
    trace("mail %" PRIu64 ": %s", m->id, fate == FATE_ACCEPTED ? "250" : fate == FATE_REFUSED ? "refused" : "unknown");
    w->n.accepted += fate == FATE_ACCEPTED;
    w->n.refused += fate == FATE_REFUSED;
    w->n.unknown += fate == FATE_UNKNOWN;
    if (m->fate == FATE_OPEN)
        m->fate = fate;
    for (size_t g = 0; fate == FATE_REFUSED && g < m->n_groups; g++)
        for (size_t r = 0; r < m->groups[g].n; r++)
            if (m->groups[g].rcpts[r].copies > 0)
                broken("mail %" PRIu64 " is refused, and was delivered", m->id);
    pr_list_remove(&s->link);
    pr_free(s);
}

static void on_space(void *owner)
{
    (void)owner;
}

static void on_lost(void *owner, enum ing_spool_status status)
{
    (void)owner;
    broken("the parts of a mail are lost before its commit, which comes at once: %d", status);
}

static void on_answer(void *owner, enum ing_spool_status status, struct pr_slice id)
{
    (void)id;
    hears(owner, status == ING_SPOOL_OK        ? FATE_ACCEPTED
                 : status == ING_SPOOL_UNKNOWN ? FATE_UNKNOWN
                                               : FATE_REFUSED);
}

static const struct spool_owner owner_ops = {.space = on_space, .lost = on_lost, .committed = on_answer};

/* --- mail --- */

static struct pr_slice keep(struct pr_arena *a, const char *text)
{
    return pr_arena_dup(a, pr_slice_str(text));
}

static void make_envelope(struct ingress *in, const struct mail *m, struct pr_arena *a, struct mail_envelope *e)
{
    char text[96], tenant[8] = "default";
    if (in->w->plan.strict)
        (void)snprintf(tenant, sizeof tenant, "t%u", strict_tenant(m->id));
    if (m->mailing != 0 && m->id % 4 < 2)
        (void)snprintf(tenant, sizeof tenant, "shop%u", (unsigned)(m->id % 4));
    (void)snprintf(text, sizeof text, "s.m%" PRIu64 "@%sbounce.test", m->id, m->sender_domain);
    *e = (struct mail_envelope){.sender = keep(a, text),
                                .tenant = keep(a, tenant),
                                .pool = PR_SLICE_LIT("default"),
                                .class_ = (enum mail_class)(m->id % MAIL_CLASS_NR),
                                .protocol = PR_SLICE_LIT("ESMTP"),
                                .arrival = proc_now(in->proc).wall,
                                .groups = pr_arena_zalloc(a, m->n_groups * sizeof *e->groups),
                                .n_groups = m->n_groups};
    if (m->tenant != NULL) {
        e->tenant = pr_slice_str(m->tenant);
        e->pool = pr_slice_str(m->pool);
        e->campaign = pr_slice_str(m->campaign);
        e->class_ = m->class_;
    }
    for (unsigned g = 0; g < m->n_groups; g++) {
        unsigned number = m->groups[g].rcpts[0].sink;
        char sink[64];
        if (in->w->plan.sites)
            domain_write(in->w, number, m->tenant != NULL ? m->domain : m->id, sink, sizeof sink);
        else
            (void)snprintf(sink, sizeof sink, "%s", in->w->ledger->sinks[number].name);
        struct mail_rcpt *rcpts = pr_arena_zalloc(a, m->groups[g].n * sizeof *rcpts);
        for (unsigned r = 0; r < m->groups[g].n; r++) {
            (void)snprintf(text, sizeof text, "r%u.g%u.m%" PRIu64 "@%s", r, g, m->id, sink);
            rcpts[r] = (struct mail_rcpt){.address = keep(a, text), .notify = m->never ? MAIL_NOTIFY_NEVER : 0};
        }
        e->groups[g] = (struct mail_group){keep(a, sink), rcpts, m->groups[g].n};
    }
}

static void send_mail(struct ingress *in, struct mail *m)
{
    struct sender *s = pr_new(struct sender);
    struct pr_arena arena = {0};
    struct pr_buf body = {0};
    struct mail_envelope e;
    s->in = in;
    s->mail = m;
    s->begun = proc_now(in->proc).mono;
    pr_list_init(&s->link);
    pr_list_push_back(&in->senders, &s->link);
    mail_content(s->mail, &body);
    make_envelope(in, s->mail, &arena, &e);
    e.size_bytes = body.len;
    s->upload = ing_upload_open(in->spool, s, body.len);
    if (in->w->mutation == MUT_EARLY_250)
        s->mail->fate = FATE_ACCEPTED;
    struct pr_buf *scope = ing_upload_scope(s->upload, body.len);
    if (scope != NULL)
        ing_scope_write(e.tenant, ING_SENDER_NETWORK, PR_SLICE_LIT("bounce.test"), scope);
    for (unsigned n = 0; n < 2 && body.len > PART_BYTES; n++) {
        struct pr_buf part = {0};
        pr_buf_append(&part, body.ptr, PART_BYTES);
        pr_buf_consume(&body, PART_BYTES);
        if (!ing_upload_append(s->upload, &part))
            broken("no room for a part");
    }
    ing_upload_commit(s->upload, &e, &body);
    pr_buf_fini(&body);
    pr_arena_fini(&arena);
    loop_kick(in->loop);
}

void ingress_send(struct world *w, unsigned index, struct mail *m)
{
    struct proc *before = dlv_client_enter(w->ingresses[index]->proc);
    send_mail(w->ingresses[index], m);
    leave(before);
}

static void on_mail(struct world *w, void *ptr, uint64_t value)
{
    struct ingress *in = ptr;
    (void)value;
    if (w->us >= w->plan.fault_end_us)
        return;
    /* A real ingress refuses MAIL while the queue accepts nothing. */
    if (w->ledger->n_mails < w->plan.mails && (in->intake == ING_INTAKE_OPEN || chance(w, 200000)))
        send_mail(in, mail_new(w));
    after(w, in->proc, between(w, 1, 2 * w->plan.mail_gap_us), on_mail, in, 0);
}

/* --- the loop --- */

static void on_intake(void *data, enum ing_intake intake)
{
    struct ingress *in = data;
    in->intake = intake;
}

static void on_prepare(uv_prepare_t *p)
{
    struct ingress *in = p->data;
    ing_spool_flush(in->spool);
}

static void on_tick(uv_timer_t *t)
{
    struct ingress *in = t->data;
    struct pr_list *it, *tmp;
    ing_spool_tick(in->spool);
    pr_list_foreach(it, tmp, &in->senders) {
        struct sender *s = pr_list_entry(it, struct sender, link);
        if (pr_mono_since(proc_now(in->proc).mono, s->begun) <= COMMIT_MS)
            continue;
        ing_upload_abort(s->upload);
        hears(s, FATE_UNKNOWN);
    }
}

static int on_start(struct pr_worker *worker, uv_loop_t *loop, void *data)
{
    struct ingress *in = data;
    struct pr_conf_node nodes[NODES_MAX];
    char addresses[NODES_MAX][2][48];
    (void)worker;
    in->loop = loop;
    for (unsigned n = 0; n < in->w->plan.nodes; n++) {
        bus_address(n, false, addresses[n][0], sizeof addresses[n][0]);
        bus_address(n, true, addresses[n][1], sizeof addresses[n][1]);
        nodes[n] = (struct pr_conf_node){.name = in->w->procs[PROC_NODE + n].name, .address = addresses[n][0], .bulk_address = addresses[n][1]};
    }
    struct spool_options o = {.nodes = nodes,
                              .n_nodes = in->w->plan.nodes,
                              .node_id = pr_slice_str(in->proc->name),
                              .boot_id = in->boot,
                              .budget = &in->budget,
                              .metrics = ing_im_metrics(in->table),
                              .log = &in->log,
                              .owner = &owner_ops,
                              .on_intake = on_intake,
                              .data = in};
    if (ing_spool_new(loop, &o, &in->spool) != 0)
        broken("no spool");
    if (in->w->plan.mailings)
        ing_spool_set_config(in->spool, in->w->config);
    (void)uv_timer_init(loop, &in->tick);
    (void)uv_prepare_init(loop, &in->prepare);
    in->tick.data = in->prepare.data = in;
    (void)uv_timer_start(&in->tick, on_tick, TICK_MS, TICK_MS);
    (void)uv_prepare_start(&in->prepare, on_prepare);
    return 0;
}

static void on_post(struct pr_worker *worker, void *item, void *data)
{
    (void)worker;
    (void)item;
    (void)data;
    broken("a post for an ingress");
}

static void free_customers(void *data) { pr_customers_free(data); }

static void on_stop(struct pr_worker *worker, void *data)
{
    struct ingress *in = data;
    (void)worker;
    uv_close((uv_handle_t *)&in->tick, NULL);
    uv_close((uv_handle_t *)&in->prepare, NULL);
    ing_spool_close(in->spool, free_customers, ing_spool_customers(in->spool));
}

/* --- life --- */

void ingress_new(struct world *w, unsigned index)
{
    struct ingress *in = w->ingresses[index] = pr_new(struct ingress);
    in->w = w;
    in->proc = &w->procs[PROC_INGRESS + index];
    in->table = ing_im_table_new(w->config);
    in->log = (struct pr_log){.level = w->tracing ? PR_LOG_DEBUG : PR_LOG_WARN, .emit = emit, .problems = pr_problems_new()};
    budget_set_limit(&in->budget, 64 * 1024 * 1024);
    pr_list_init(&in->senders);
}

void ingress_start(struct world *w, unsigned index)
{
    static const struct pr_worker_ops ops = {on_start, on_post, on_stop};
    struct ingress *in = w->ingresses[index];
    in->proc->up = true;
    in->proc->life++;
    struct proc *before = dlv_client_enter(in->proc);
    in->boot = pr_rng_next(&w->rng) | 1;
    in->intake = ING_INTAKE_NO_LEADER;
    if (pr_worker_start(&ops, in, in->proc->name, &in->worker) != 0)
        broken("%s does not start", in->proc->name);
    if (!w->plan.bystander)
        after(w, in->proc, between(w, 1, 2000000), on_mail, in, 0);
    leave(before);
}

void ingress_crash(struct world *w, unsigned index)
{
    struct ingress *in = w->ingresses[index];
    struct proc *before = dlv_client_enter(in->proc);
    (void)w;
    trace("dies");
    while (!pr_list_empty(&in->senders)) {
        struct sender *s = pr_list_entry(in->senders.next, struct sender, link);
        ing_upload_abort(s->upload);
        hears(s, FATE_UNKNOWN);
    }
    in->proc->up = false;
    in->proc->paused_us = 0;
    in->proc->life++;
    pr_worker_stop(in->worker);
    pr_worker_join(in->worker);
    leave(before);
}

void ingress_free(struct world *w, unsigned index)
{
    struct ingress *in = w->ingresses[index];
    if (in->proc->up)
        ingress_crash(w, index);
    pr_problems_free(in->log.problems);
    ing_im_table_free(in->table);
    pr_free(in);
}

size_t ingress_pending(struct world *w)
{
    size_t n = 0;
    for (unsigned i = 0; i < w->plan.ingresses; i++)
        for (struct pr_list *it = w->ingresses[i]->senders.next; it != &w->ingresses[i]->senders; it = it->next)
            n++;
    return n;
}
