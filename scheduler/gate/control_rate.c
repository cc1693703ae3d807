/* The message rate. However a receiver counts, by a bucket or by the hour, it has nothing left for us at each refusal.
 * So what it has taken from one refusal to the next is its rate, if mail has waited all that time. */
#include "common/base/alloc.h"
#include "scheduler/gate/control.h"

enum {
    HOUR_MS = 3600 * 1000,
    SPAN_LEAST_MS = 5000,
    SPAN_LEAST_OK = 20,
    UNDER_PERCENT = 95,
    FIRST_RISE_SHARE = 32, /* doubled with each rise, */
    DOUBLINGS = 3,         /* so often */
    RISES_MAX = 16,        /* then the limit is gone */
    CONFIRMED_STEP_MS = 180 * 1000,
    FUTILE_MAX = 6,
    FUTILE_MS = HOUR_MS,
};

static void restart(struct control_rate *c, bool measuring, pr_mono now)
{
    c->measuring = measuring;
    c->since = now;
    c->ok = 0;
}

static void hold(struct control_rate *c, uint64_t per_hour, pr_mono now)
{
    c->per_hour = c->limit.level = (uint32_t)PR_MAX(PR_MIN(per_hour, (uint64_t)INT32_MAX), (uint64_t)SPAN_LEAST_OK);
    c->rises = 0;
    sched_mark_failed(&c->limit, 2 * (uint64_t)c->span_ms, now);
    if (c->limit.owed != 0)
        c->limit.owed = CONTROL_COSTLY_PROBE;
    restart(c, true, now);
}

static void measure(struct control_rate *c, pr_mono now)
{
    uint64_t ms = pr_mono_since(now, c->since);
    if (ms < SPAN_LEAST_MS || c->ok < SPAN_LEAST_OK)
        return;
    uint64_t taken = (uint64_t)c->ok * HOUR_MS / ms;
    if (++c->futile > FUTILE_MAX) { /* the refusals have another cause */
        *c = (struct control_rate){.limit.until = pr_mono_add(now, FUTILE_MS)};
        return;
    }
    /* Our own pauses may have lowered the figure: a new one is probed soon. */
    bool confirms = taken > (uint64_t)c->settled / 8 * 7 && taken < (uint64_t)c->settled / 4 * 5;
    c->limit.tries = confirms ? CONTROL_CONFIRMED : 0;
    c->span_ms = (uint32_t)PR_MIN(ms, (uint64_t)HOUR_MS);
    hold(c, (c->per_hour == 0 ? taken : PR_MIN(taken, (uint64_t)c->per_hour)) * UNDER_PERCENT / 100, now);
}

static void rise(struct control_rate *c, pr_mono now)
{
    if (c->rises == RISES_MAX) {
        *c = (struct control_rate){0};
        return;
    }
    if (c->rises == 0)
        c->settled = c->per_hour;
    c->futile = 0;
    c->limit.level = PR_MIN(c->per_hour, (uint32_t)INT32_MAX);
    c->per_hour =
        c->limit.level + c->limit.level / ((unsigned)FIRST_RISE_SHARE >> PR_MIN(c->rises, (uint8_t)DOUBLINGS)) + 1;
    c->rises++;
    restart(c, false, now);
}

void sched_rate_step(struct control_rate *c, const struct control_report *r, pr_mono now)
{
    c->ok += r->ok;
    sched_mark_pay(&c->limit, r->ok);
    if (r->pushback.throttled == 0) {
        uint64_t step_ms =
            PR_MAX(2 * (uint64_t)c->span_ms, (uint64_t)(c->limit.tries > CONTROL_CONFIRMED ? CONFIRMED_STEP_MS : 0));
        bool passed = c->ok >= PR_MAX(c->per_hour * step_ms / HOUR_MS, (uint64_t)SPAN_LEAST_OK);
        if (!r->hungry)
            restart(c, false, now);
        else if (c->per_hour != 0 && passed && sched_mark_due(&c->limit, now))
            rise(c, now);
    } else if (c->rises > 0) {
        bool far = c->rises > DOUBLINGS; /* a receiver's allowance for bursts may hide a few rises */
        c->limit.tries = far ? 0 : c->limit.tries;
        hold(c, far ? c->limit.level : c->settled, now);
    } else if (c->measuring) {
        measure(c, now);
    } else if (c->per_hour != 0 || now.ms >= c->limit.until.ms) {
        restart(c, true, now);
    }
}
