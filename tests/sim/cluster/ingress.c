/* ingress.c - an ingress: senders that come and go, and the real way to the queue (ingress/shell/spool and
 * ingress/core/handover) on a virtual loop. The sender's reply follows from the spool's answer as in
 * ingress/shell/smtp/connection.c: 250 for OK; 451 after a timeout or an unknown outcome, when the mail may still be stored;
 * otherwise a definite refusal. */
#include "common/link/customers_lane.h"
#include "ingress/shell/spool/spool.h"

#include "common/conf/parse/lost.h"
#include "common/daemon/logfd.h"
#include "common/link/link.h"
#include "common/net/bus/bus_roster.h"
#include "common/net/problems.h"
#include "ingress/core/scope.h"
#include "submission.h"
#include "system.h"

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
    uv_loop_t loop;
    uv_timer_t tick;
    uv_prepare_t prepare;
    struct spool *spool;
    struct budget budget;
    struct im_table *table;
    enum ing_intake intake;
    struct pr_list senders;
};

/* The reply that the sender gets. */
static void hears(struct sender *s, enum mail_fate fate)
{
    struct world *w = s->in->w;
    struct mail *m = s->mail;
    trace("mail %" PRIu64 ": %s", m->id, fate == FATE_ACCEPTED ? m->queue_id : fate == FATE_REFUSED ? "refused" : "unknown");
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
    if (status == ING_SPOOL_OK)
        ((struct sender *)owner)->mail->queue_id = format("%.*s", PR_SLICE_ARG(id));
    hears(owner, status == ING_SPOOL_OK        ? FATE_ACCEPTED
                 : status == ING_SPOOL_UNKNOWN ? FATE_UNKNOWN
                                               : FATE_REFUSED);
}

static const struct spool_owner owner_ops = {.space = on_space, .lost = on_lost, .committed = on_answer};

/* --- mail --- */

static struct pr_slice keep(struct pr_arena *a, const char *s) { return pr_arena_dup(a, pr_slice_str(s)); }

static void make_envelope(struct ingress *in, const struct mail *m, struct pr_arena *a, struct mail_envelope *e)
{
    char address[96];
    const char *tenant = mail_tenant(in->w, m);
    (void)snprintf(address, sizeof address, "s.m%" PRIu64 "@%s%sbounce.test", m->id, in->w->plan.strict ? tenant : "",
                   in->w->plan.strict ? "." : m->sender_domain);
    *e = (struct mail_envelope){.sender = keep(a, address),
                                .tenant = keep(a, tenant),
                                .pool = PR_SLICE_LIT("default"),
                                .class_ = (enum mail_class)(m->id % MAIL_CLASS_NR),
                                .submitted = mail_is_submitted(m),
                                .protocol = PR_SLICE_LIT("ESMTP"),
                                .arrival = proc_now(in->proc).wall,
                                .groups = pr_arena_zalloc(a, m->n_groups * sizeof *e->groups),
                                .n_groups = m->n_groups};
    if (m->tenant != NULL) {
        e->pool = pr_slice_str(m->pool);
        e->campaign = pr_slice_str(m->campaign);
        e->class_ = m->class_;
    }
    for (unsigned g = 0; g < m->n_groups; g++) {
        const char *sink = mail_domain(in->w, m, g);
        struct mail_rcpt *rcpts = pr_arena_zalloc(a, m->groups[g].n * sizeof *rcpts);
        for (unsigned r = 0; r < m->groups[g].n; r++) {
            (void)snprintf(address, sizeof address, "r%u.g%u.m%" PRIu64 "@%s", r, g, m->id, sink);
            rcpts[r] = (struct mail_rcpt){.address = keep(a, address), .notify = m->never ? MAIL_NOTIFY_NEVER : 0};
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
    make_envelope(in, m, &arena, &e);
    pr_buf_printf(&body, "From: <%.*s>\r\n", PR_SLICE_ARG(e.sender));
    mail_content(m, &body);
    m->body_hash = pr_hash(pr_buf_slice(&body), 7);
    e.size_bytes = body.len;
    s->upload = ing_upload_open(in->spool, s, body.len);
    if (e.submitted && body.len > PART_BYTES)
        ing_upload_hash(s->upload, DKIM_RELAXED);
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
    loop_kick(&in->loop);
}

void ingress_send(struct world *w, unsigned index, struct mail *m)
{
    struct proc *before = enter(w->ingresses[index]->proc);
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

static void *run(void *data)
{
    (void)uv_run(&((struct ingress *)data)->loop, UV_RUN_DEFAULT);
    return NULL;
}

/* --- life --- */

static void open_spool(struct ingress *in)
{
    struct pr_config *c;
    struct pr_conf_errors *errors = NULL;
    if (pr_config_load_by(PR_CONF_BY_INGRESS, in->proc->config_file, &c, &errors) != 0)
        broken("the configuration, line %u: %s", errors->items[0].line, errors->items[0].message);
    pr_conf_errors_free(errors);
    in->table = ing_im_table_new(c);
    struct spool_options o = {.ctx = pr_bus_ctx_new(1),
                              .nodes = c->cluster.nodes,
                              .n_nodes = c->cluster.n_nodes,
                              .node_id = pr_slice_str(in->proc->name),
                              .boot_id = pr_rng_next(&in->w->rng) | 1,
                              .budget = &in->budget,
                              .metrics = ing_im_metrics(in->table),
                              .log = pr_logfd_new(NULL),
                              .owner = &owner_ops,
                              .on_intake = on_intake,
                              .data = in};
    o.log->problems = pr_problems_new();
    the_world()->running->log = o.log;
    pr_bus_ctx_configure(o.ctx, c, PR_ROLE_INGRESS, o.log);
    pr_links_prepare(o.ctx);
    if (ing_spool_new(&in->loop, &o, &in->spool) != 0)
        broken("no spool");
    ing_spool_set_config(in->spool, c);
}

void ingress_start(struct world *w, unsigned index)
{
    struct ingress *in = w->ingresses[index] = pr_new(struct ingress);
    keep_reachable(in);
    in->w = w;
    in->proc = &w->procs[PROC_INGRESS + index];
    in->proc->up = true;
    in->intake = ING_INTAKE_NO_LEADER;
    budget_set_limit(&in->budget, 64 * 1024 * 1024);
    pr_list_init(&in->senders);
    struct proc *before = enter(in->proc);
    (void)uv_loop_init(&in->loop);
    open_spool(in);
    (void)uv_timer_init(&in->loop, &in->tick);
    (void)uv_prepare_init(&in->loop, &in->prepare);
    in->tick.data = in->prepare.data = in;
    (void)uv_timer_start(&in->tick, on_tick, TICK_MS, TICK_MS);
    (void)uv_prepare_start(&in->prepare, on_prepare);
    (void)thread_start(in->proc, run, in);
    if (w->plan.mail_gap_us > 0)
        after(w, in->proc, between(w, 1, 2000000), on_mail, in, 0);
    leave(before);
}

void ingress_forget(struct world *w, unsigned index)
{
    struct ingress *in = w->ingresses[index];
    while (!pr_list_empty(&in->senders)) {
        struct sender *s = pr_list_entry(in->senders.next, struct sender, link);
        keep_reachable(s->upload);
        hears(s, FATE_UNKNOWN);
    }
}

size_t ingress_pending(struct world *w)
{
    size_t n = 0;
    for (unsigned i = 0; i < w->plan.ingresses; i++)
        for (struct pr_list *it = w->ingresses[i]->senders.next; it != &w->ingresses[i]->senders; it = it->next)
            n++;
    return n;
}
