/* Hosts with quotas that they do not announce: each of the first sinks is one of the large providers of the trial, with a longer span and
 * silence. They refuse what exceeds a quota of our address, of a sender's domain or of all, and expect silence. Rules for
 * replies say whose mail must wait. Counted here, by what hosts see:
 *   after a refusal at most one attempt comes within the silence, besides what was on its way;
 *   nine tenths of a quota are used again within 1.2 spans after the silence, at three quarters of the refused rate. */
#include "deploy/cli/trial/sink_provider.h"
#include "world.h"

enum {
    SPAN_MS = 30000,
    QUIET_MS = 60000,
    MARGIN_MS = 1000, /* clocks differ */
};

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
    struct strict_counts counts;
};

void strict_new(struct world *w)
{
    w->strict = pr_new(struct strict);
    pr_buf_str(&w->settings,
               "replies:\n"
               "  - {name: domain, match: DKIM domain, about: sender, then: wait, for: 1m, sample: 421 DKIM domain}\n"
               "  - {name: site, match: again later, about: site, then: wait, for: 1m, sample: 451 again later}\n"
               "  - {name: address, match: '^(4|554 5.7)', about: source, then: wait, for: 1m, sample: 421 limited}\n");
    for (unsigned i = 0; i < STRICT_HOSTS; i++) {
        w->strict->hosts[i].memory.span_ms = SPAN_MS;
        w->strict->hosts[i].memory.silence_ms = QUIET_MS - MARGIN_MS;
    }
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

static void note_refused(struct world *w, struct strict_slot *s, bool early, uint64_t sent_us)
{
    struct strict_counts *n = &w->strict->counts;
    if (s->refused_us == 0 || w->us - s->refused_us >= (QUIET_MS - MARGIN_MS) * 1000ULL) {
        *s = (struct strict_slot){.refused_us = w->us};
        n->refusals++;
    }
    trace("refused %" PRIu64 " ms after the first refusal, and %" PRIu64 " ms after it was sent",
          (w->us - s->refused_us) / 1000, (w->us - sent_us) / 1000);
    s->early += early && sent_us >= s->refused_us;
    n->early = PR_MAX(n->early, s->early);
}

/* What the host answers to a message; NULL: it takes it. */
static const struct mail_reply *ask(struct world *w, unsigned host, unsigned tenant, uint64_t sent_us)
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
    note_refused(w, slot_of(h, (enum provider_of)of, tenant), atomic_load(&h->seen.early) > before, sent_us);
    return v->reply;
}

const char *strict_refusal(struct world *w, unsigned sink, const struct mail *m, uint64_t sent_us)
{
    if (w->strict == NULL || sink >= STRICT_HOSTS)
        return NULL;
    const struct mail_reply *r = ask(w, sink, strict_tenant(m->id), sent_us);
    return r == NULL ? NULL : format("%u %s %.*s", r->code, r->enhanced, (int)strcspn(r->text, "\n"), r->text);
}
