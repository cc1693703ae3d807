#include "deploy/cli/trial/sink_provider.h"

#include "common/base/map.h"

#define REFUSE(code, status, text, ends)                                                                        \
    {                                                                                                           \
        .reply = &(const struct mail_reply){code, status, text}, .close = (ends), .reason = ING_WHY_RATE        \
    }

const struct provider cli_provider_gmail = {
    .quotas = {
        [PROVIDER_OF_ADDRESS] = {100, REFUSE(421, "4.7.28", "More mail than usual comes from your IP address.\nTo protect our users, it is limited for now. - gsmtp", true)},
        [PROVIDER_OF_DOMAIN] = {60, REFUSE(421, "4.7.28", "More mail than usual comes from your DKIM domain.\nTo protect our users, it is limited for now. - gsmtp", false)},
    },
    .connections = 10,
    .crowd = REFUSE(421, "4.7.0", "Too many connections from your address, closing this one. - gsmtp", true),
};
const struct provider cli_provider_outlook = {
    .quotas = {[PROVIDER_OF_ADDRESS] = {60, REFUSE(451, "4.7.650", "The mail server is limited for now, because of its IP reputation. (S775) [TRIAL01.example]", false)}},
    .connections = 10,
    .crowd = REFUSE(451, "4.7.652", "The mail server has too many connections. (S3115) [TRIAL01.example]", true),
};
const struct provider cli_provider_yahoo = {
    .quotas = {
        [PROVIDER_OF_ADDRESS] = {50, REFUSE(421, "4.7.0", "[TSS04] Mail from your address is deferred, due to its volume or complaints of users", true)},
        [PROVIDER_OF_SITE] = {150, REFUSE(451, "4.3.2", "Resources temporarily unavailable. Try again later [#4.16.1].", false)},
    },
    .connections = 5,
    .greets_with_it = true,
    .crowd = REFUSE(421, "4.7.0", "[TSS05] Too many connections from your address", true),
};
const struct provider cli_provider_apple = {
    .quotas = {[PROVIDER_OF_SITE] = {50, REFUSE(451, "4.7.1", "Service unavailable - try again later", false)}},
    .connections = 5,
    .crowd = REFUSE(421, "4.7.1", "Too many connections from your address", true),
};
const struct provider cli_provider_blocked = {
    .quotas = {[PROVIDER_OF_ADDRESS] = {10, REFUSE(554, "5.7.1", "Service unavailable; client host blocked using the list of this sandbox", false)}},
    .connections = 5,
    .crowd = REFUSE(421, "4.7.0", "Too many connections from your address", true),
};

static const struct ing_verdict yes = {.reply = NULL};

static const struct ing_verdict *refuse(const struct provider_quota *q, const struct provider_memory *m, struct provider_slot *s, uint64_t now_ms,
                                        struct manner_counts *counts)
{
    if (now_ms >= s->until_ms)
        s->refused_ms = now_ms;
    else if (now_ms - s->refused_ms >= PROVIDER_CROSSING_MS)
        atomic_fetch_add(&counts->early, 1);
    s->until_ms = now_ms + (m->silence_ms == 0 ? PROVIDER_SILENCE_MS : m->silence_ms); /* who does not wait, waits longer */
    s->since_ms = 0;
    return &q->refusal;
}

/* Each provider has its own, so a sink that changes its manner begins anew. */
static struct provider_slot *slot_of(const struct provider *p, struct provider_memory *m, enum provider_of of, struct pr_slice name)
{
    const struct mail_reply *refusal = p->quotas[of].refusal.reply; /* tells providers apart, in every build alike */
    return &m->slots[of][pr_hash(name, refusal == NULL ? 0 : pr_hash(pr_slice_str(refusal->text), 0)) % PROVIDER_SLOTS];
}

static const struct ing_verdict *count(const struct provider *p, struct provider_memory *m, enum provider_of of, struct pr_slice name,
                                       uint64_t now_ms, struct manner_counts *counts)
{
    const struct provider_quota *q = &p->quotas[of];
    struct provider_slot *s = slot_of(p, m, of, name);
    if (q->messages == 0)
        return &yes;
    if (now_ms < s->until_ms)
        return refuse(q, m, s, now_ms, counts);
    if (s->since_ms == 0 || now_ms - s->since_ms >= (m->span_ms == 0 ? PROVIDER_SPAN_MS : m->span_ms)) {
        s->since_ms = now_ms;
        s->messages = 0;
    }
    return s->messages++ < q->messages ? &yes : refuse(q, m, s, now_ms, counts);
}

const struct ing_verdict *cli_provider_connect(const struct provider *p, struct provider_memory *m, struct pr_slice address, unsigned open,
                                               uint64_t now_ms, struct manner_counts *counts)
{
    struct provider_slot *s = slot_of(p, m, PROVIDER_OF_ADDRESS, address);
    if (p->greets_with_it && now_ms < s->until_ms)
        return refuse(&p->quotas[PROVIDER_OF_ADDRESS], m, s, now_ms, counts);
    return open >= p->connections ? &p->crowd : &yes;
}

const struct ing_verdict *cli_provider_mail(const struct provider *p, struct provider_memory *m, struct pr_slice address, uint64_t now_ms,
                                            struct manner_counts *counts)
{
    const struct ing_verdict *v = count(p, m, PROVIDER_OF_ADDRESS, address, now_ms, counts);
    return v->reply != NULL ? v : count(p, m, PROVIDER_OF_SITE, PR_SLICE_LIT(""), now_ms, counts);
}

const struct ing_verdict *cli_provider_content(const struct provider *p, struct provider_memory *m, struct pr_slice domain, uint64_t now_ms,
                                               struct manner_counts *counts)
{
    return domain.len == 0 ? &yes : count(p, m, PROVIDER_OF_DOMAIN, domain, now_ms, counts);
}
