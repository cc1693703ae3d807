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
    h->counting = (enum host_counting)(seed / HOST_KIND_NR % BY_LAST_MINUTE);
    h->wording = between(h, 0, 1000);
    h->background_permille = between(h, 0, 2) * 10;
    h->busy_permille = between(h, 0, 1) * 20;
    h->tenants = between(h, 1, 4);
    h->limits_tenant = h->kind == HOST_PLAIN && h->tenants > 1;
    if (h->limits_tenant)
        h->per_hour = (uint32_t)(host_capacity(h) * (double)HOUR_MS / 10 / sources);
}

void host_init_small(struct host *h, uint64_t seed)
{
    host_init(h, seed * HOST_KIND_NR + HOST_RATE, 1);
    h->counting = (enum host_counting)(seed % COUNTING_NR);
    h->per_source = 50;
    h->per_connection = OUR_PER_CONNECTION;
    h->rtt_ms = 100;
    h->message_ms = between(h, 150, 400);
    h->per_hour = between(h, 60, between(h, 120, SMALL_PER_MINUTE_MAX)) * 60;
}

void host_init_connection_rate(struct host *h, uint64_t seed, uint32_t sources)
{
    *h = (struct host){.sources = sources, .per_source = 4, .connects_per_minute = 3, .network = UINT32_MAX};
    pr_rng_init(&h->rng, seed);
    h->per_connection = OUR_PER_CONNECTION;
    h->tenants = 1;
    h->rtt_ms = 100;
    h->message_ms = between(h, 1000, 1400);
}

void host_init_relay(struct host *h, uint64_t seed, bool has_rate)
{
    *h = (struct host){.sources = 1, .tenants = 1, .per_connection = OUR_PER_CONNECTION, .network = UINT32_MAX};
    pr_rng_init(&h->rng, seed);
    h->per_source = between(h, 6, 12);
    h->rtt_ms = between(h, 5, 30);
    h->message_ms = between(h, 60, 200);
    h->wording = between(h, 0, 1000);
    h->per_hour = has_rate ? between(h, 8, 20) * 3600 : 0;
    h->burst = between(h, 1, 2) * h->per_hour / 3600;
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
    if (h->connects_per_minute != 0)
        return h->sources * h->connects_per_minute / each_ms;
    return h->per_hour != 0 && !h->limits_tenant ? (double)h->per_hour * h->sources / (double)HOUR_MS
                                                 : PR_MIN(h->sources * h->per_source, h->network) / each_ms;
}

static bool connects_too_often(struct host *h, uint32_t source, uint64_t now_ms)
{
    if (h->connects_per_minute == 0)
        return false;
    if (now_ms - h->of[source].counted_ms >= MINUTE_MS) {
        h->of[source].counted_ms = now_ms;
        h->of[source].tokens = h->connects_per_minute;
    }
    return --h->of[source].tokens < 0;
}

bool host_connect(struct host *h, uint32_t source, uint64_t now_ms)
{
    if (h->outage || h->down)
        return false;
    bool excess = h->kind != HOST_SLOWING && (h->of[source].open >= h->per_source || h->open >= h->network);
    if (excess && h->kind == HOST_PUNISHING)
        h->of[source].punished_until_ms = now_ms + h->punish_ms;
    if (connects_too_often(h, source, now_ms) || excess || now_ms < h->of[source].punished_until_ms) {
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

static bool fits_last_minute(struct host *h, uint64_t now_ms)
{
    uint64_t *oldest_ms = &h->taken_ms[h->delivered % (h->per_hour / 60)];
    if (now_ms - *oldest_ms < MINUTE_MS)
        return false;
    *oldest_ms = now_ms;
    return true;
}

static bool take_token(struct host *h, uint32_t source, uint64_t now_ms)
{
    if (h->counting == BY_LAST_MINUTE)
        return fits_last_minute(h, now_ms);
    double *tokens = &h->of[source].tokens;
    uint64_t before_ms = h->of[source].counted_ms;
    double per_minute = h->per_hour / 60.0, minutes = (double)(now_ms - before_ms) / MINUTE_MS;
    bool by_window = h->kind == HOST_QUOTA || h->counting == BY_MINUTE;
    if (h->kind == HOST_QUOTA ? now_ms / HOUR_MS != before_ms / HOUR_MS : minutes >= 1 || !by_window) {
        h->of[source].counted_ms = now_ms;
        *tokens = h->kind == HOST_QUOTA ? h->per_hour
                  : by_window           ? per_minute
                  : h->counting == BY_BUCKET
                      ? PR_MIN(*tokens + minutes * per_minute, (double)h->burst)
                      : per_minute - (per_minute - *tokens) / (1 + minutes + minutes * minutes / 2);
    }
    bool taken = *tokens >= 1;
    *tokens -= taken || h->counting == BY_STRICT_MEAN;
    return taken;
}

static const struct host_reply volume[] = {
    {"450 4.7.1 Error: too much mail from 192.0.2.1", MAIL_STAGE_MAIL, 0},
    {"450 4.7.1 Error: too many recipients from 192.0.2.1", MAIL_STAGE_RCPT, 0},
    {"451 Sending rate exceeds the limit", MAIL_STAGE_RCPT, 0},
    {"451 4.2.0 Throttled - see RL000001", MAIL_STAGE_MAIL, 0},
    {"451 4.7.500 Server busy. Please try again later from [192.0.2.1]", MAIL_STAGE_RCPT, 0},
    {"451 Temporary local problem - please try later", MAIL_STAGE_RCPT, 0},
};

bool host_gives_no_reason(const struct host *h)
{
    return h->wording % PR_ARRAY_LEN(volume) == PR_ARRAY_LEN(volume) - 1;
}

static struct host_reply refusal_of(struct host *h, uint32_t source, const struct host_mail *m, bool accepted,
                                    uint32_t carried, uint64_t now_ms)
{
    if (!accepted)
        return (struct host_reply){h->manner == CLOSES_AT_MAIL    ? "421 Not now"
                                   : h->manner == DEFERS_IN_WORDS ? "451 4.7.0 Too many concurrent connections"
                                                                  : "451 Not now",
                                   MAIL_STAGE_MAIL, 0};
    if (h->down)
        return (struct host_reply){"421 4.3.2 Shutting down", MAIL_STAGE_MAIL, 0};
    if (h->failing_percent > 0 && between(h, 1, 100) <= h->failing_percent)
        return volume[PR_ARRAY_LEN(volume) - 1 - h->wording % 2]; /* without a reason, or "busy" */
    if (carried >= h->per_connection) {
        h->refusals++;
        return (struct host_reply){"421 too many messages in this connection", MAIL_STAGE_MAIL, 0};
    }
    if (m->recipient < BUSY_MAILBOXES)
        return (struct host_reply){"450 User is receiving mail too quickly", MAIL_STAGE_RCPT, 0};
    if (between(h, 1, 1000) <= h->background_permille)
        return volume[between(h, 0, PR_ARRAY_LEN(volume) - 1)];
    if (h->per_hour == 0 || (h->limits_tenant && m->tenant != 0) || take_token(h, source, now_ms))
        return (struct host_reply){0};
    h->refusals++;
    return volume[h->wording % PR_ARRAY_LEN(volume)];
}

struct host_reply host_message(struct host *h, uint32_t source, const struct host_mail *m, bool accepted,
                               uint32_t carried, uint64_t now_ms)
{
    uint64_t open = h->of[source].open, limit = h->per_source;
    struct host_reply r = refusal_of(h, source, m, accepted, carried, now_ms);
    r.ms = h->rtt_ms;
    if (r.text != NULL)
        return r;
    r.ms = pr_rng_jitter(&h->rng, mean_ms(h), 50);
    if (h->kind == HOST_STRAY && h->manner % 2 == 1) /* a long tail with the same mean */
        r.ms = between(h, 1, 21) == 1 ? r.ms * 6 : r.ms * 3 / 4;
    /* It shares its time, or loses some to each further connection, or has a tarpit. */
    if (h->kind == HOST_SLOWING && open > limit)
        r.ms = h->manner == AT_GREETING      ? r.ms * open / limit
               : h->manner == BY_SILENCE     ? r.ms * open * open / limit / limit
               : h->manner == CLOSES_AT_MAIL ? r.ms + 5000 * open / limit
                                             : r.ms * 3 * open / limit;
    h->delivered++;
    h->of[source].delivered++;
    return (struct host_reply){"250 2.0.0 Ok", MAIL_STAGE_BODY, r.ms};
}
