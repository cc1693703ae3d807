/* What can go bad while bystanders watch (bystander.h). Each function hits where it hurts most. */
#include "bystander.h"
#include "scheduler/shard/shard_internal.h"

static unsigned busiest_lane(const struct world *w)
{
    unsigned best = 0;
    for (unsigned i = 1; i < w->plan.lanes; i++)
        best = w->procs[PROC_LANE + i].begun > w->procs[PROC_LANE + best].begun ? i : best;
    return best;
}

static unsigned leader_of(struct world *w, uint32_t shard)
{
    if (shard_leader(w, shard) == NODES_MAX)
        broken("shard %u has no leader", shard);
    return shard_leader(w, shard);
}

static unsigned some_leader(struct world *w) { return leader_of(w, (uint32_t)pr_rng_below(&w->rng, w->plan.shards)); }

/* --- deliverers --- */

static void sicken(struct world *w, int ill)
{
    w->bystander->who = busiest_lane(w);
    w->procs[PROC_LANE + w->bystander->who].ill = (enum lane_ill)ill;
}

/* Its caches hide a dead resolver, and its connections a lack of files, until it is started again. */
static void sicken_at_once(struct world *w, int ill)
{
    sicken(w, ill);
    lane_crash(w, w->bystander->who, false);
    proc_start(w, &w->procs[PROC_LANE + w->bystander->who]);
}

/* --- links --- */

static void cut_link(struct world *w, unsigned a, unsigned b)
{
    uint64_t ways = between(w, 1, 3);
    w->cut[a][b] = (ways & 1) != 0;
    w->cut[b][a] = (ways & 2) != 0;
    trace("cut: %s %s %s", w->procs[a].name, ways == 1 ? "to" : ways == 2 ? "from" : "and", w->procs[b].name);
}

static void cut_deliverer(struct world *w, int arg)
{
    (void)arg;
    cut_link(w, PROC_LANE + busiest_lane(w), PROC_NODE + some_leader(w));
}

static void cut_ingress(struct world *w, int arg)
{
    (void)arg;
    cut_link(w, PROC_INGRESS + (unsigned)pr_rng_below(&w->rng, w->plan.ingresses), PROC_NODE + some_leader(w));
}

/* Between two leaders, if there are two. */
static void cut_schedulers(struct world *w, int arg)
{
    unsigned a = some_leader(w), b = (a + 1) % w->plan.nodes;
    (void)arg;
    for (uint32_t s = 0; s < w->plan.shards; s++)
        b = leader_of(w, s) != a ? leader_of(w, s) : b;
    cut_link(w, PROC_NODE + a, PROC_NODE + b);
}

/* --- a machine, with a leader, the busiest deliverer and an ingress: nobody gets a word --- */

static void lose_machine(struct world *w, int arg)
{
    (void)arg;
    sicken(w, ILL_PORT_DROPS);
    const unsigned lost[] = {PROC_NODE + some_leader(w), PROC_LANE + w->bystander->who, PROC_INGRESS};
    for (size_t i = 0; i < PR_ARRAY_LEN(lost); i++)
        for (unsigned p = 0; p < PROC_NR; p++)
            w->cut[lost[i]][p] = w->cut[p][lost[i]] = true;
    w->bystander->no_ingress = 1;
}

static bool excuse_lease(void *data, const struct pr_qread_lease *l)
{
    struct shard *s = data;
    struct world *w = the_world();
    struct pr_arena arena = {0};
    struct pr_qread_group stored;
    struct mail_group group;
    if (pr_slice_eq_str(l->node_id, lane_node_id(w, w->bystander->who)) &&
        pr_qread_group(s->stage, l->msg_id, l->group, &arena, &stored) == 0 &&
        pr_qread_group_decode(&stored, &arena, &group) == 0)
        mail_for(w, group.rcpts[0].address)->related = true;
    pr_arena_fini(&arena);
    return true;
}

/* What the lost deliverer may have sent waits for the hold time, and what the lost ingress had got no 250. */
static void excuse_lost(struct world *w)
{
    for (unsigned n = 0; n < w->plan.nodes; n++)
        for (uint32_t i = 0; i < w->plan.shards; i++) {
            struct shard *s = node_shard(w, n, i);
            struct qread_lease_cursor cursor = {0};
            for (bool more = s->leading; more;)
                if (pr_qread_leases(s->stage, &cursor, 1000, excuse_lease, s, &more) != 0)
                    broken("the leases cannot be read");
        }
    for (size_t i = 0; i < w->ledger->n_mails; i++) {
        struct mail *m = w->ledger->mails[i];
        m->related = m->related || (m->fate != FATE_ACCEPTED && m->given_us < w->bystander->began_us + 3000000);
    }
}

/* --- others --- */

static void damage_file(struct world *w, int arg)
{
    uint32_t shard = (uint32_t)pr_rng_below(&w->rng, w->plan.shards);
    (void)arg;
    store_damage(node_shard(w, leader_of(w, shard), shard));
}

static void set_clock(struct world *w, int days)
{
    w->procs[PROC_NODE + some_leader(w)].clock.wall_ms = days * 86400000LL;
}

/* One tenant sends four times what its limit allows, to the site that has login codes and the others' mail too. */
static void greedy_tenant(struct world *w, struct mail *m)
{
    (void)w;
    m->tenant = "greedy";
    m->groups[0].rcpts[0].sink = BUSY_SINK + 1;
}

/* --- mail that a site with good mail refuses --- */

enum { SHARED_SINK = BUSY_SINK + 1, BAD_DOMAIN = 7 };

static void bad_domain(struct world *w, struct mail *m)
{
    (void)w;
    m->groups[0].rcpts[0].sink = SHARED_SINK;
    m->domain = BAD_DOMAIN;
}

/* Only a site that needs all its connections shows it when they are cut back. */
static void bad_busy_domain(struct world *w, struct mail *m)
{
    bad_domain(w, m);
    m->groups[0].rcpts[0].sink = BUSY_SINK;
}

static void excuse_domain_at(struct world *w, unsigned sink)
{
    for (size_t i = 0; i < w->ledger->n_mails; i++) {
        struct mail *m = w->ledger->mails[i];
        m->related = m->related || (m->groups[0].rcpts[0].sink == sink && m->domain == BAD_DOMAIN);
    }
}

static void excuse_domain(struct world *w) { excuse_domain_at(w, SHARED_SINK); }
static void excuse_busy_domain(struct world *w) { excuse_domain_at(w, BUSY_SINK); }

static void bad_sender(struct world *w, struct mail *m)
{
    (void)w;
    m->groups[0].rcpts[0].sink = BUSY_SINK;
    (void)snprintf(m->sender_domain, sizeof m->sender_domain, "bad.");
}

/* One message to many, of a tenant whose other mail is good. */
static void bad_message(struct world *w, struct mail *m)
{
    (void)w;
    m->groups[0].rcpts[0].sink = BUSY_SINK;
    m->tenant = "ann";
    m->campaign = "poison";
    (void)snprintf(m->sender_domain, sizeof m->sender_domain, "ann.");
}

static unsigned fails(struct world *w, const struct mail *m)
{
    w->bystander->refusals++;
    return 451;
}

static unsigned closes(struct world *w, const struct mail *m)
{
    w->bystander->refusals++;
    return 421;
}

static void expect_pause(struct world *w, int arg)
{
    unsigned bad = 0;
    for (size_t i = 0; i < w->ledger->n_mails; i++)
        bad += w->ledger->mails[i]->related;
    if (w->bystander->refusals > bad / 2)
        broken("mail that keeps failing does not pause: %u attempts for %u messages", w->bystander->refusals, bad);
}

/* Each second, one more copy of the newsletter; the rest is ordinary mail. */
static void stray_copy(struct world *w, struct mail *m)
{
    m->related = w->us % SECOND_US < SECOND_US / 10;
    if (!m->related)
        return;
    m->groups[0].rcpts[0].sink = BUSY_SINK;
    m->tenant = "news";
    (void)snprintf(m->sender_domain, sizeof m->sender_domain, "news.");
}

static unsigned doubts_sender(struct world *w, const struct mail *m)
{
    w->bystander->refusals++;
    return REPLY_UNAUTHENTICATED;
}

static void expect_no_problem(struct world *w, int arg)
{
    if (w->bystander->refusals == 0 || w->named != 0)
        broken("%u stray refusals, problems %" PRIx64, w->bystander->refusals, (uint64_t)w->named);
}

static unsigned rejects(struct world *w, const struct mail *m) { return 554; }

/* Two messages bounce for each deliverer and each of the two sources. */
static void expect_kept(struct world *w, int arg)
{
    unsigned bounced = 0;
    for (size_t i = 0; i < w->ledger->n_mails; i++)
        bounced += w->ledger->mails[i]->reports > 0;
    if (bounced > 2 * 2 * w->plan.lanes)
        broken("%u messages of a rejected sender have bounced", bounced);
}

static unsigned blocks(struct world *w, const struct mail *m)
{
    (void)w, (void)m;
    return REPLY_BLOCK;
}

static void block_source(struct world *w, int arg)
{
    (void)arg;
    w->bystander->blocked = 1;
}

bool bystander_blocks(struct world *w, unsigned sink, unsigned source)
{
    struct bystander *b = w->bystander;
    bool refused = b != NULL && b->bad && b->blocked != 0 && sink == SHARED_SINK && source == b->blocked;
    if (refused)
        b->refusals++;
    return refused;
}

/* A block by all domains must be heeded after a few refusals. The site's mail waits, because the other source is new.
 */
static void excuse_source(struct world *w)
{
    const struct bystander *b = w->bystander;
    for (size_t i = 0; i < w->ledger->n_mails; i++) {
        struct mail *m = w->ledger->mails[i];
        m->related = m->related || m->groups[0].rcpts[0].sink == SHARED_SINK;
    }
    if (b->refusals == 0 || b->refusals > 4 * w->plan.lanes)
        broken("source: it is refused %u times", b->refusals);
}

/* --- a source that reaches nobody --- */

static void close_port(struct world *w, int arg)
{
    (void)arg;
    w->bystander->closed = 1;
    w->bystander->drops = between(w, 0, 1) == 1;
}

static unsigned deliverers_saying(struct world *w, const char *words)
{
    unsigned n = 0;
    for (unsigned i = 0; i < w->plan.lanes; i++) {
        struct pr_buf list = {0};
        struct proc *p = &w->procs[PROC_LANE + i], *before = enter(p);
        pr_problems_json(p->log, &list);
        leave(before);
        n += strstr(pr_buf_cstr(&list), words) != NULL;
        pr_buf_fini(&list);
    }
    return n;
}

static void open_port(struct world *w, int back_s)
{
    if (deliverers_saying(w, "source out1") == 0 || deliverers_saying(w, "source out2") > 0 ||
        deliverers_saying(w, "This deliverer") > 0)
        broken("source-port: the operator is not told that it is the source");
    w->bystander->closed = 0;
    w->plan.fault_end_us = w->us;
    pass_us((uint64_t)back_s * SECOND_US);
    if (deliverers_saying(w, "source out1") > 0)
        broken("source-port: the source is not taken back");
}

#define FAILING NAMED(PR_PROBLEM_DELIVERER_FAILING)
#define LINK NAMED(PR_PROBLEM_LINK_DOWN)
#define REFUSED NAMED(PR_PROBLEM_MAIL_REFUSED)

const struct trouble troubles[] = {
    {.name = "port-drops", .begin = sicken, .arg = ILL_PORT_DROPS, .problem = FAILING},
    {.name = "port-rejects", .begin = sicken, .arg = ILL_PORT_REJECTS, .problem = FAILING},

    {.name = "resolver-silent", .begin = sicken_at_once, .arg = ILL_RESOLVER_SILENT, .problem = FAILING},
    {.name = "resolver-refuses", .begin = sicken_at_once, .arg = ILL_RESOLVER_REFUSES, .problem = FAILING},
    {.name = "no-files", .begin = sicken_at_once, .arg = ILL_NO_FILES, .problem = FAILING},
    {.name = "deliverer-link", .begin = cut_deliverer, .problem = LINK},
    {.name = "ingress-link", .begin = cut_ingress, .problem = LINK},
    {.name = "scheduler-link", .begin = cut_schedulers, .problem = LINK},
    /* The election of the next gate, the time that it waits for the lost deliverer, the codes that have piled up, and
       the code itself. */
    {.name = "machine", .begin = lose_machine, .excuse = excuse_lost, .grace_s = 2 + 91 + 1 + 2, .problem = LINK},
    {.name = "tenant", .bad_mail = greedy_tenant},
    {.name = "domain", .bad_mail = bad_busy_domain, .reply = fails, .end = expect_pause, .excuse = excuse_busy_domain},
    {.name = "customer-block", .bad_mail = bad_domain, .reply = blocks, .excuse = excuse_domain},
    {.name = "sender", .bad_mail = bad_sender, .reply = fails, .end = expect_pause},
    {.name = "message", .bad_mail = bad_message, .reply = fails, .end = expect_pause},
    {.name = "source", .begin = block_source, .excuse = excuse_source},
    {.name = "disk-file", .begin = damage_file, .problem = NAMED(PR_PROBLEM_REPLICA_DAMAGED)},
    {.name = "clock-ahead", .begin = set_clock, .arg = 8, .problem = NAMED(PR_PROBLEM_CLOCK_WRONG)},
    {.name = "clock-behind", .begin = set_clock, .arg = -8, .problem = NAMED(PR_PROBLEM_CLOCK_WRONG)},
    {.name = "stray-refusals", .bad_mail = stray_copy, .reply = doubts_sender, .end = expect_no_problem},
    {.name = "sender-rejected", .bad_mail = bad_sender, .reply = rejects, .end = expect_kept, .problem = REFUSED},
    {.name = "domain-421", .bad_mail = bad_busy_domain, .reply = closes, .excuse = excuse_busy_domain},
    {.name = "sender-421", .bad_mail = bad_sender, .reply = closes, .end = expect_pause},
    /* Each deliverer must find it out before the shards move the mail. */
    {.name = "source-port", .begin = close_port, .end = open_port, .arg = 60, .grace_s = 20, .of_source = true},
};
const size_t n_troubles = PR_ARRAY_LEN(troubles);
