/* Hosts with quotas that they do not announce: each of the first sinks is one of the large providers of the trial, with a longer span and
 * silence. They refuse what exceeds a quota of our address, of a sender's domain or of all, and expect silence. The rules that come with
 * Postrider say from their replies whose mail must wait; lanes keep that as deliverer/shell/link/silences.c does. Counted here, by what hosts see:
 *   after a refusal at most one attempt comes within the silence, besides what was on its way;
 *   nine tenths of a quota are used again within one span after the silence, at a lower rate. */
#include "common/delivery/replies/replies.h"
#include "deliverer.h"
#include "deploy/cli/trial/sink_provider.h"

enum {
    SECOND_US = 1000000,
    SPAN_MS = 30000,
    QUIET_MS = 60000,
    MARGIN_MS = 1000, /* clocks differ */
    REPORT_AGAIN_MS = 2000,
};
#define RULE PR_SLICE_LIT("strict")

static const struct provider *const providers[STRICT_HOSTS] = {&cli_provider_gmail, &cli_provider_outlook, &cli_provider_yahoo, &cli_provider_apple,
                                                               &cli_provider_blocked};

/* What a host has refused for one quota. */
struct strict_slot {
    uint64_t refused_us; /* the first refusal of the present silence; 0: never */
    unsigned early;      /* attempts in it */
    unsigned taken;      /* since the refusal */
};
struct strict_host {
    struct provider_memory memory;
    struct manner_counts seen;
    struct strict_slot slots[PROVIDER_OF_NR][STRICT_TENANTS]; /* only that of a domain has several */
};
struct strict {
    struct strict_host hosts[STRICT_HOSTS];
    struct pr_replies *rules;
    struct strict_counts counts;
};

static void on_fault(void *data, const struct pr_conf_reply *rule, const char *file, const char *text)
{
    (void)data;
    (void)rule;
    (void)file;
    broken("a rule for replies: %s", text);
}

void strict_new(struct world *w)
{
    if (!w->plan.strict)
        return;
    w->strict = pr_new(struct strict);
    w->strict->rules = pr_replies_new(w->config, on_fault, NULL);
    for (unsigned i = 0; i < STRICT_HOSTS; i++) {
        w->strict->hosts[i].memory.span_ms = SPAN_MS;
        w->strict->hosts[i].memory.silence_ms = QUIET_MS - MARGIN_MS;
    }
}

void strict_free(struct world *w)
{
    if (w->strict != NULL)
        pr_replies_free(w->strict->rules);
    pr_free(w->strict);
}

const struct strict_counts *strict_counts(const struct world *w) { return &w->strict->counts; }

unsigned strict_tenant(uint64_t mail) { return mail % 8 < 6 ? 0 : 1 + (unsigned)(mail / 8 % (STRICT_TENANTS - 1)); }

static struct pr_slice domain_of(unsigned tenant, char out[static 16])
{
    return pr_slice(out, (size_t)snprintf(out, 16, "t%u.test", tenant));
}

static struct strict_slot *slot_of(struct strict_host *h, enum provider_of of, unsigned tenant)
{
    return &h->slots[of][of == PROVIDER_OF_DOMAIN ? tenant : 0];
}

static void note_taken(struct world *w, unsigned host, unsigned tenant)
{
    struct strict_counts *n = &w->strict->counts;
    for (unsigned of = 0; of < PROVIDER_OF_NR; of++) {
        struct strict_slot *s = slot_of(&w->strict->hosts[host], (enum provider_of)of, tenant);
        if (s->refused_us == 0 || ++s->taken != providers[host]->quotas[of].messages * 9 / 10)
            continue;
        n->back_us = PR_MAX(n->back_us, w->us - s->refused_us);
        n->back |= 1U << host;
    }
}

static void note_refused(struct world *w, struct strict_slot *s, bool early)
{
    struct strict_counts *n = &w->strict->counts;
    if (s->refused_us == 0 || w->us - s->refused_us >= (QUIET_MS - MARGIN_MS) * 1000ULL) {
        *s = (struct strict_slot){.refused_us = w->us};
        n->refusals++;
    }
    trace("refused %" PRIu64 " ms after the first refusal", (w->us - s->refused_us) / 1000);
    s->early += early;
    n->early = PR_MAX(n->early, s->early);
}

/* What the host answers to a message; NULL: it takes it. */
static const struct mail_reply *ask(struct world *w, unsigned host, unsigned tenant)
{
    const struct provider *p = providers[host];
    struct strict_host *h = &w->strict->hosts[host];
    char domain[16];
    unsigned of = 0;
    unsigned long long before = atomic_load(&h->seen.early);
    const struct ing_verdict *v = cli_provider_mail(p, &h->memory, PR_SLICE_LIT("192.0.2.1"), w->us / 1000, &h->seen);
    if (v->reply == NULL)
        v = cli_provider_content(p, &h->memory, domain_of(tenant, domain), w->us / 1000, &h->seen);
    if (v->reply == NULL) {
        note_taken(w, host, tenant);
        return NULL;
    }
    while (v != &p->quotas[of].refusal)
        of++;
    w->strict->counts.first_refused_all |= host == 0 && of == PROVIDER_OF_ADDRESS;
    note_refused(w, slot_of(h, (enum provider_of)of, tenant), atomic_load(&h->seen.early) > before);
    return v->reply;
}

/* --- lanes --- */

static pr_mono until_of(const struct lane *l) { return pr_mono_add(now_of(l), QUIET_MS); }

static void report(struct lane *l, const struct lane_heard *h)
{
    struct wire_silence s = {h->about, pr_slice_str(h->name), pr_slice_str(h->destination), h->until.ms - now_of(l).ms, RULE, PR_SLICE_LIT("421 4.7.28 simulated"),
                             {.how = MAIL_HEED_WAIT}};
    struct wire_msg m = {.type = WIRE_CREDIT, .credit = {.shard = h->gate, .term = dlv_lane_term(l->core, h->gate), .silences = &s, .n_silences = 1}};
    lane_shard_send(l, h->gate, &m);
}

void lane_report_silences(struct lane *l)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(l->heard); i++) {
        struct lane_heard *h = &l->heard[i];
        if (now_of(l).ms >= h->until.ms || (now_of(l).ms < h->next.ms && h->term == dlv_lane_term(l->core, h->gate)))
            continue;
        h->term = dlv_lane_term(l->core, h->gate);
        h->next = pr_mono_add(now_of(l), REPORT_AGAIN_MS);
        report(l, h);
    }
}

void lane_told_silences(struct lane *l, const struct wire_demand *d)
{
    for (size_t i = 0; i < d->n_silences; i++) {
        const struct wire_silence *s = &d->silences[i];
        struct dlv_quiet_of of = {s->about, s->name, s->destination};
        (void)dlv_quiet_put(&l->quiet, &of, s->rule, now_of(l), pr_mono_add(now_of(l), s->left_ms));
        for (size_t k = 0; k < PR_ARRAY_LEN(l->heard); k++) {
            struct lane_heard *h = &l->heard[k];
            if (h->about == s->about && pr_slice_eq_str(s->name, h->name) && pr_slice_eq_str(s->destination, h->destination))
                h->until = (pr_mono){0};
        }
    }
}

void lane_hear(struct lane *l, struct dlv_dest *dest, enum mail_silence about, struct pr_slice name)
{
    struct dlv_quiet_of of = {about, name, dlv_dest_name(dest)};
    if (about == MAIL_SILENCE_SOURCE || about == MAIL_SILENCE_SITE)
        dlv_lane_silence(l->core, dest, QUIET_MS, about == MAIL_SILENCE_SITE, now_of(l));
    if (!dlv_quiet_put(&l->quiet, &of, RULE, now_of(l), until_of(l)))
        return;
    struct lane_heard *h = &l->heard[l->n_heard++ % PR_ARRAY_LEN(l->heard)];
    *h = (struct lane_heard){.about = about, .gate = dlv_dest_gate(dest), .until = until_of(l)};
    (void)snprintf(h->name, sizeof h->name, "%.*s", PR_SLICE_ARG(name));
    (void)snprintf(h->destination, sizeof h->destination, "%.*s", PR_SLICE_ARG(of.destination));
}

bool lane_is_refused(struct lane *l, struct conn *c)
{
    const struct mail_reply *r = l->w->strict == NULL || c->sink >= STRICT_HOSTS ? NULL : ask(l->w, c->sink, c->job->tenant);
    struct pr_buf text = {0};
    char domain[16];
    if (r == NULL)
        return false;
    pr_buf_printf(&text, "%s %s", r->enhanced, r->text);
    const struct pr_conf_reply *rule = pr_replies_find(l->w->strict->rules, PR_SLICE_LIT("mx01.mail.icloud.com"), r->code, pr_buf_slice(&text), NULL);
    if (rule == NULL || rule->then != PR_REPLY_WAIT)
        broken("no rule asks for silence after %s", pr_buf_cstr(&text));
    pr_buf_fini(&text);
    c->job->again_ms = rule->about == PR_ABOUT_SENDER ? QUIET_MS : 0;
    if (rule->about == PR_ABOUT_SENDER)
        lane_hear(l, c->core.dest, MAIL_SILENCE_SENDER, domain_of(c->job->tenant, domain));
    else if (rule->about == PR_ABOUT_SITE)
        lane_hear(l, c->core.dest, MAIL_SILENCE_SITE, PR_SLICE_LIT(""));
    else
        lane_hear(l, c->core.dest, MAIL_SILENCE_SOURCE, dlv_dest_pool(c->core.dest));
    return true;
}

bool lane_must_wait(struct lane *l, struct lane_job *j)
{
    char domain[16];
    if (l->w->strict == NULL)
        return l->w->bystander != NULL && lane_pauses(l, j);
    struct dlv_quiet_of of = {MAIL_SILENCE_SENDER, domain_of(j->tenant, domain), dlv_dest_name(j->core.dest)};
    const struct dlv_quiet_item *q = dlv_quiet_get(&l->quiet, &of, now_of(l));
    j->again_ms = q == NULL ? 0 : q->until.ms - now_of(l).ms;
    return q != NULL;
}
