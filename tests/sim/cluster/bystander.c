/* The bystander invariant. Three machines send three kinds of mail:
 *   a newsletter, for one site, more than the site's connections carry;
 *   ordinary mail of several tenants, for many domains at the other sites;
 *   login codes, for all sites.
 * After a calm time one thing goes bad. While it lasts, of the mail that is not related to it
 *   the busy site gets at least 90 % of what it got before;
 *   in each ten seconds at least 90 % as much other mail arrives as clients hand in;
 *   each login code arrives within two seconds.
 * The operator is told what is bad, and no sound deliverer is accused. */
#include "bystander.h"

#include <stdlib.h>

enum {
    WARM_S = 8,
    CALM_S = 12,
    BAD_S = 20,
    WINDOW_S = 10,
    CODE_S = 2,
    WELL_S = 20, /* after the trouble, until a probe has passed */
    LIMIT = 6,
    BACKLOG = 60, /* of the newsletter */
    TICK_US = 100000,
};

static void plan(struct world *w)
{
    w->plan = (struct plan){.nodes = 3,
                            .shards = 3,
                            .lanes = 3,
                            .ingresses = 2,
                            .sites = true,
                            .domains = 500,
                            .sinks = BYSTANDER_SINKS,
                            .crowd = true,
                            .bystander = true,
                            .fault_end_us = UINT64_MAX};

    w->bystander = pr_new(struct bystander);
}

static void configure(struct world *w)
{
    pr_buf_printf(
        &w->settings,
        "queue: {shards: %u, hold_time: 4m, retry: [1m]}\n"
        "replies: [{name: block, match: is blocked, about: source, then: wait, for: 1m, sample: " BYSTANDER_BLOCK "}]\n"
        "limits: [{destination: \"mx:*\", connections: %u}]\n"
        "tenants:\n"
        "  - {name: \"*\", connections: 4, quota: 100000/d}\n"
        "  - {name: news, connections: 20}\n"
        "  - {name: shop, connections: 4, rate: 50/s}\n"
        "sources:\n"
        "  - {name: out1, ipv4: 192.0.2.1}\n"
        "  - {name: out2, ipv4: 192.0.2.2%s}\n"
        "pools: [{name: default, sources: [out1, out2]}]\n",
        w->plan.shards, LIMIT, w->bystander->trouble->of_source ? "" : ", warmup: {start: 2023-11-14}");
    for (unsigned i = 0; i < SINKS; i++)
        w->ledger->sinks[i].limit = LIMIT;
}

/* --- what the sinks ask --- */

unsigned bystander_reply(struct world *w, const struct mail *m)
{
    const struct bystander *b = w->bystander;
    return b != NULL && b->bad && m->related && b->trouble->reply != NULL ? b->trouble->reply(w, m) : 250;
}

/* --- mail --- */

static unsigned sink_of(const struct mail *m) { return m->groups[0].rcpts[0].sink; }
static bool is_newsletter(const struct mail *m) { return m->class_ == MAIL_CLASS_BULK && !m->related; }

static struct mail *make(struct world *w, const char *tenant, enum mail_class class_, unsigned sink)
{
    struct mail *m = mail_new(w);
    m->groups[0].rcpts[0].sink = sink;
    m->tenant = tenant;
    m->pool = "default";
    m->campaign = class_ == MAIL_CLASS_BULK ? "spring" : "";
    m->class_ = class_;
    m->domain = pr_rng_below(&w->rng, w->plan.domains);
    m->given_us = w->us;
    (void)snprintf(m->sender_domain, sizeof m->sender_domain, "%s.", tenant);
    return m;
}

static struct mail *make_ordinary(struct world *w)
{
    static const char *const tenants[] = {"ann", "bob", "eve"};
    return make(w, tenants[pr_rng_below(&w->rng, PR_ARRAY_LEN(tenants))], MAIL_CLASS_NORMAL,
                (unsigned)between(w, BUSY_SINK + 1, BYSTANDER_SINKS - 1));
}

static void hand_in(struct world *w, struct mail *m)
{
    unsigned in = (unsigned)(m->id % w->plan.ingresses);
    while ((w->bystander->no_ingress >> in & 1) != 0)
        in = (in + 1) % w->plan.ingresses;
    ingress_send(w, in, m);
}

static size_t newsletters_waiting(const struct world *w)
{
    size_t n = 0;
    for (size_t i = 0; i < w->ledger->n_mails; i++)
        n += is_newsletter(w->ledger->mails[i]) && w->ledger->mails[i]->taken_us == 0;
    return n;
}

static void on_tick(struct world *w, void *ptr, uint64_t tick)
{
    const struct bystander *b = w->bystander;
    (void)ptr;
    if (w->us >= w->plan.fault_end_us)
        return;
    /* While nothing is promised, little mail is enough. */
    bool spare = b->bad && w->us + WARM_S * SECOND_US < b->began_us + (uint64_t)b->trouble->grace_s * SECOND_US;
    for (size_t n = spare ? BACKLOG : newsletters_waiting(w); n < BACKLOG; n++)
        hand_in(w, make(w, "news", MAIL_CLASS_BULK, BUSY_SINK));
    if (!spare)
        hand_in(w, make_ordinary(w));
    if (tick % (spare ? 20 : 4) == 0)
        hand_in(w, make(w, "shop", MAIL_CLASS_TRANSACTIONAL, (unsigned)pr_rng_below(&w->rng, BYSTANDER_SINKS)));
    if (b->bad && b->trouble->bad_mail != NULL) {
        struct mail *m = make_ordinary(w);
        m->related = true;
        b->trouble->bad_mail(w, m);
        hand_in(w, m);
    }
    after(w, NULL, TICK_US, on_tick, NULL, tick + 1);
}

/* --- measuring --- */

struct tally {
    uint64_t newsletters, given, taken;
};

static struct tally tally(const struct world *w, uint64_t from_us, uint64_t to_us)
{
    struct tally t = {0, 0, 0};
    for (size_t i = 0; i < w->ledger->n_mails; i++) {
        const struct mail *m = w->ledger->mails[i];
        bool taken = m->taken_us >= from_us && m->taken_us < to_us;
        t.newsletters += is_newsletter(m) && taken;
        if (is_newsletter(m) || m->related)
            continue;
        t.given += m->given_us >= from_us && m->given_us < to_us;
        t.taken += taken;
    }
    return t;
}

/* A code that is handed in before from_us has time until then. */
static uint64_t slowest_code_us(const struct world *w, uint64_t from_us, uint64_t to_us)
{
    uint64_t slowest = 0;
    for (size_t i = 0; i < w->ledger->n_mails; i++) {
        const struct mail *m = w->ledger->mails[i];
        uint64_t begin = PR_MAX(m->given_us, from_us), end = m->taken_us == 0 ? w->us : m->taken_us;
        if (m->class_ != MAIL_CLASS_TRANSACTIONAL || m->related || m->given_us >= to_us || end < begin)
            continue;
        if (end - begin > CODE_S * SECOND_US)
            broken("%s: login code %" PRIu64 " for %s, handed in at %" PRIu64 " ms, %s %" PRIu64 " ms",
                   w->bystander->trouble->name, m->id, w->ledger->sinks[sink_of(m)].name, m->given_us / 1000,
                   m->taken_us == 0 ? "still waits after" : "takes", (end - m->given_us) / 1000);
        slowest = PR_MAX(slowest, end - begin);
    }
    return slowest;
}

static void judge(struct world *w)
{
    const struct bystander *b = w->bystander;
    const struct trouble *t = b->trouble;
    uint64_t from = b->began_us + (uint64_t)t->grace_s * SECOND_US, to = from + BAD_S * SECOND_US, least = 100;
    uint64_t calm = tally(w, b->began_us - CALM_S * SECOND_US, b->began_us).newsletters;
    uint64_t busy = calm == 0 ? 0 : tally(w, from, to).newsletters * CALM_S * 100 / (calm * BAD_S);
    uint64_t code_us = slowest_code_us(w, t->grace_s == 0 ? WARM_S * SECOND_US : from - CODE_S * SECOND_US, to);
    for (uint64_t at = from; at < to; at += WINDOW_S * SECOND_US) {
        struct tally x = tally(w, at, at + WINDOW_S * SECOND_US);
        least = PR_MIN(least, x.taken * 100 / x.given);
    }
    if (w->verbose)
        fprintf(w->out,
                "seed %" PRIu64 ", %s: the busy site keeps %" PRIu64 " %% of %" PRIu64 "/s, other mail %" PRIu64
                " %%; the slowest login code takes %" PRIu64 " ms\n",
                w->seed, t->name, busy, calm / CALM_S, least, code_us / 1000);
    if (busy < 90 || least < 90)
        broken("%s: the busy site keeps %" PRIu64 " %% of its rate, other mail %" PRIu64 " %%", t->name, busy, least);
    /* After a restart the other deliverers may keep all the work, and then nothing fails. */
    bool unused = t->problem == NAMED(PR_PROBLEM_DELIVERER_FAILING) && !w->procs[PROC_LANE + b->who].tried_while_ill;
    if ((w->named & t->problem) != t->problem && !unused)
        broken("%s: the operator is not told", t->name);
    for (unsigned i = 0; i < w->plan.lanes; i++)
        if (lane_is_troubled(w, i) && i != b->who && !t->of_source)
            broken("%s: %s is accused", t->name, w->procs[PROC_LANE + i].name);
}

static const struct trouble *choose(const struct world *w, const char *name)
{
    for (size_t i = 0; i < n_troubles; i++)
        if (name == NULL ? i == (w->seed - 1) % n_troubles : strcmp(name, troubles[i].name) == 0)
            return &troubles[i];
    broken("no such trouble");
}

static void wait_until_well(struct world *w)
{
    for (unsigned s = 0; lane_is_troubled(w, w->bystander->who % w->plan.lanes); s++) {
        if (s == WELL_S)
            broken("%s: the deliverer does not come back", w->bystander->trouble->name);
        pass_us(SECOND_US);
    }
}

void bystander_run(struct world *w, const char *name)
{
    plan(w);
    ledger_init(w);
    struct bystander *b = w->bystander;
    const struct trouble *t = b->trouble = choose(w, name);
    configure(w);
    machines_start(w);
    after(w, NULL, WARM_S * SECOND_US / 2, on_tick, NULL, 0);
    pass_us((WARM_S + CALM_S) * SECOND_US + between(w, 0, SECOND_US));
    if (w->named != 0)
        broken("a problem is named while all is well");
    trace("trouble: %s", t->name);
    b->bad = true;
    b->began_us = w->us;
    if (t->begin != NULL)
        t->begin(w, t->arg);
    pass_us((uint64_t)(t->grace_s + BAD_S + CODE_S) * SECOND_US);
    if (t->excuse != NULL)
        t->excuse(w);
    judge(w);
    b->bad = false;
    if (t->end != NULL)
        t->end(w, t->arg);

    heal(w);
    w->plan.fault_end_us = w->us;
    wait_until_well(w);
    settle(w, false);
    check_end(w);
}
