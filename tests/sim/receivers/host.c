#include "tests/sim/receivers/host.h"

#include "common/base/alloc.h"

const char *const host_kind_names[HOST_KIND_NR] = {"plain", "changing",  "network", "rate",
                                                   "quota", "punishing", "slowing", "stray"};

static uint32_t between(struct host *h, uint32_t low, uint32_t high)
{
    return low + (uint32_t)pr_rng_below(&h->rng, high - low + 1);
}

static uint32_t draw_limit(struct host *h) { return between(h, 1, h->sources > 30 ? 4 : 20); }

void host_init(struct host *h, uint64_t seed, uint32_t sources)
{
    *h = (struct host){.kind = (enum host_kind)(seed % HOST_KIND_NR), .sources = sources, .network = UINT32_MAX};
    pr_rng_init(&h->rng, seed);
    h->manner = (enum host_manner)between(h, 0, MANNER_NR - 1);
    h->per_source = draw_limit(h);
    h->per_connection = between(h, 10, 150);
    h->rtt_ms = between(h, 10, 120);
    h->message_ms = 2 * h->rtt_ms + between(h, 300, 1500);
    h->punish_ms = between(h, MINUTE_MS / 2, 5 * MINUTE_MS);
    h->burst = between(h, 5, 200);
    uint32_t percent = between(h, 20, 70);
    h->later[0] = draw_limit(h);
    h->later[1] = draw_limit(h);
    if (h->kind == HOST_NETWORK)
        h->network = sources * h->per_source * percent / 100 + 1;
    if (h->kind == HOST_RATE || h->kind == HOST_QUOTA)
        h->per_hour = (uint32_t)(host_capacity(h) * (double)HOUR_MS * percent / 100 / sources);
}

void host_change(struct host *h)
{
    if (h->kind != HOST_CHANGING)
        return;
    h->per_source = h->later[0];
    h->later[0] = h->later[1];
}

void host_tick(struct host *h)
{
    static const uint32_t loads[] = {0, 0, 30, 100};
    if (h->kind == HOST_STRAY && between(h, 1, 30) == 1)
        h->load_percent = loads[between(h, 0, PR_ARRAY_LEN(loads) - 1)];
}

static uint32_t mean_ms(const struct host *h) { return h->message_ms * (100 + h->load_percent) / 100; }

uint64_t host_setup_ms(const struct host *h) { return 5 * (uint64_t)h->rtt_ms; }

double host_capacity(const struct host *h)
{
    double each_ms =
        mean_ms(h) + (double)(host_setup_ms(h) + h->rtt_ms) / PR_MIN(h->per_connection, (uint32_t)OUR_PER_CONNECTION);
    return h->per_hour != 0 ? (double)h->per_hour * h->sources / (double)HOUR_MS
                            : PR_MIN(h->sources * h->per_source, h->network) / each_ms;
}

bool host_connect(struct host *h, uint32_t source, uint64_t now_ms)
{
    if (h->outage)
        return false;
    bool excess = h->kind != HOST_SLOWING && (h->of[source].open >= h->per_source || h->open >= h->network);
    if (excess && h->kind == HOST_PUNISHING)
        h->of[source].punished_until_ms = now_ms + h->punish_ms;
    if (excess || now_ms < h->of[source].punished_until_ms) {
        h->refusals++;
        return false;
    }
    if (h->kind == HOST_STRAY && between(h, 1, 100) == 1)
        return false; /* not counted: no sender could avoid it */
    h->of[source].open++;
    h->open++;
    return true;
}

void host_close(struct host *h, uint32_t source)
{
    h->of[source].open--;
    h->open--;
}

static bool take_token(struct host *h, uint32_t source, uint64_t now_ms)
{
    double *tokens = &h->of[source].tokens;
    uint64_t before_ms = h->of[source].counted_ms;
    h->of[source].counted_ms = now_ms;
    if (h->kind == HOST_RATE)
        *tokens = PR_MIN(*tokens + (double)(now_ms - before_ms) * h->per_hour / (double)HOUR_MS, (double)h->burst);
    else if (now_ms / HOUR_MS != before_ms / HOUR_MS)
        *tokens = h->per_hour;
    if (*tokens < 1)
        return false;
    --*tokens;
    return true;
}

enum dlv_sign host_message(struct host *h, uint32_t source, bool accepted, uint32_t carried, uint64_t now_ms,
                           uint64_t *ret_ms)
{
    uint64_t open = h->of[source].open, limit = h->per_source;
    *ret_ms = h->rtt_ms;
    if (!accepted)
        return h->manner == CLOSES_AT_MAIL    ? DLV_SIGN_CLOSED
               : h->manner == DEFERS_IN_WORDS ? DLV_SIGN_CONNECTIONS
                                              : DLV_SIGN_DEFERRED;
    if (carried >= h->per_connection || (h->per_hour != 0 && !take_token(h, source, now_ms))) {
        h->refusals++;
        return carried >= h->per_connection ? DLV_SIGN_CLOSED : DLV_SIGN_RATE;
    }
    *ret_ms = pr_rng_jitter(&h->rng, mean_ms(h), 50);
    if (h->kind == HOST_STRAY && h->manner % 2 == 1) /* a long tail with the same mean */
        *ret_ms = between(h, 1, 21) == 1 ? *ret_ms * 6 : *ret_ms * 3 / 4;
    /* It shares its time, or loses some to each further connection, or has a tarpit. */
    if (h->kind == HOST_SLOWING && open > limit)
        *ret_ms = h->manner == AT_GREETING      ? *ret_ms * open / limit
                  : h->manner == BY_SILENCE     ? *ret_ms * open * open / limit / limit
                  : h->manner == CLOSES_AT_MAIL ? *ret_ms + 5000 * open / limit
                                                : *ret_ms * 3 * open / limit;
    h->delivered++;
    h->of[source].delivered++;
    return DLV_SIGN_DELIVERED;
}
