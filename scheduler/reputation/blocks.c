#include "scheduler/reputation/blocks.h"

#include "common/conf/delivery/pool_relay.h"
#include "common/mail/site.h"
#include "scheduler/reputation/core/health.h"

struct block {
    struct pr_slice source;
    const struct silence *shown; /* a provider's or relay's if there is one, and the oldest */
    bool serious;
    size_t places;
};

static struct pr_slice place_of(const struct silence *x)
{
    struct pr_slice source;
    return x->about == MAIL_SILENCE_DOMAIN ? pr_slice_cut(x->name, '/', &source) : x->destination;
}

static void report(const struct block *b, enum pr_severity elsewhere, struct findings *out)
{
    struct pr_buf text = {0};
    if (b->source.len > 0)
        pr_buf_printf(&text, "The source %.*s", PR_SLICE_ARG(b->source));
    else
        pr_buf_str(&text, "Our IP address");
    pr_buf_printf(&text, " is blocked at %.*s", PR_SLICE_ARG(place_of(b->shown)));
    if (b->places > 1)
        pr_buf_printf(&text, " and %zu more", b->places - 1);
    pr_buf_printf(&text, "; see `postrider backoff list`. The host said: %.*s", PR_SLICE_ARG(b->shown->reply));
    sched_findings_add(out, b->source.len > 0 ? b->source : PR_SLICE_LIT("default address"),
                       b->serious ? PR_SERIOUS : elsewhere, &text);
}

static void report_relay(const struct silence *x, struct findings *out)
{
    struct pr_buf text = {0};
    pr_buf_printf(&text,
                  "The relay %.*s takes no mail, so its share uses the rest of the pool, or waits. `postrider doctor "
                  "--source %.*s` tries it. Last failure: %.*s",
                  PR_SLICE_ARG(x->destination), PR_SLICE_ARG(x->name), PR_SLICE_ARG(x->reply));
    sched_findings_add(out, x->name, PR_SERIOUS, &text);
}

/* A row outlives its back-off by a minute, which bridges the time until the next attempt is refused. */
void sched_blocks_report(const struct pr_config *c, const struct silences *backoffs, enum pr_severity elsewhere,
                         struct findings *out)
{
    enum pr_blocked_at where = c->reputation.health.blocked;
    struct block blocks[PR_PROBLEMS_OF_KIND_MAX];
    size_t n = 0, it = 0;
    for (const struct silence *x; where != PR_BLOCKED_IGNORED && (x = sched_silences_next(backoffs, &it)) != NULL;) {
        if (x->about == MAIL_SILENCE_SOURCE && x->heed.how != MAIL_HEED_SLOW &&
            pr_config_pool_relay(c, x->name) != NULL) {
            report_relay(x, out);
            continue;
        }
        const struct health_backoff backoff = {x->about, x->heed.how, x->name, x->reply, x->until_ms - x->since_ms};
        bool at_provider = pr_config_provider(c, x->destination) != NULL;
        struct pr_slice source;
        if ((!at_provider && where == PR_BLOCKED_AT_PROVIDERS) || !sched_health_is_block(&backoff, &source))
            continue;
        size_t i = 0;
        while (i < n && !pr_slice_eq(blocks[i].source, source))
            i++;
        if (i == PR_PROBLEMS_OF_KIND_MAX)
            continue;
        struct block *b = &blocks[i];
        bool serious = at_provider || (!pr_mail_is_site(x->destination) && pr_config_has_next_hop(c, x->destination));
        if (i == n)
            blocks[n++] = (struct block){source, x, serious, 0};
        else if (serious != b->serious ? serious : x->since_ms < b->shown->since_ms)
            *b = (struct block){source, x, serious, b->places};
        b->places++;
    }
    for (size_t i = 0; i < n; i++)
        report(&blocks[i], elsewhere, out);
}
