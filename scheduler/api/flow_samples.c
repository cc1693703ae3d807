#include "scheduler/api/flow_samples.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/base/json.h"

enum { RATE_S = 10 };

struct sample {
    uint64_t counts[TRAFFIC_COUNT_NR];
    uint64_t messages; /* messages in the queue at the end of the sample */
    uint32_t counted, shards; /* it is whole if they are equal */
};

struct series {
    struct sample fine[TRAFFIC_FINE], coarse[TRAFFIC_COARSE];
};

struct traffic {
    pthread_mutex_t lock;
    struct traffic_reading last[TRAFFIC_SHARDS_MAX];
    uint64_t now_ms, seconds; /* seconds: number of samples added so far */
    struct series led, replicas;
    bool follows_all; /* it has done so at some time */
};

static const char *const names[TRAFFIC_COUNT_NR] = {"accepted", "delivered", "deferred", "failed"};

struct traffic *sched_traffic_new(void)
{
    struct traffic *f = pr_new(struct traffic);
    (void)pthread_mutex_init(&f->lock, NULL);
    return f;
}

void sched_traffic_free(struct traffic *f)
{
    if (f == NULL)
        return;
    (void)pthread_mutex_destroy(&f->lock);
    pr_free(f);
}

static struct sample difference(const struct traffic *f, const struct traffic_reading *shards, uint32_t n, bool only_led)
{
    struct sample s = {0};
    for (uint32_t i = 0; i < n; i++) {
        const struct traffic_reading *now = &shards[i], *before = &f->last[i];
        bool counts = only_led ? now->leads : now->current, counted = only_led ? before->leads : before->current;
        for (size_t k = 0; counts && counted && k < TRAFFIC_COUNT_NR; k++)
            s.counts[k] += now->sums[k] > before->sums[k] ? now->sums[k] - before->sums[k] : 0;
        s.messages += counts ? now->messages : 0;
        s.counted += now->exists && counts && counted;
        s.shards += now->exists;
    }
    return s;
}

static void add_sample(struct series *to, uint64_t second, struct sample s)
{
    struct sample *c = &to->coarse[second / TRAFFIC_STEP_S % TRAFFIC_COARSE];
    if (second % TRAFFIC_STEP_S == 0)
        *c = (struct sample){.counted = s.counted, .shards = s.shards};
    for (size_t k = 0; k < TRAFFIC_COUNT_NR; k++)
        c->counts[k] += s.counts[k];
    c->messages = s.messages;
    c->counted = PR_MIN(c->counted, s.counted);
    c->shards = PR_MAX(c->shards, s.shards);
    to->fine[second % TRAFFIC_FINE] = s;
}

void sched_traffic_add(struct traffic *f, uint64_t now_ms, const struct traffic_reading *shards, uint32_t n)
{
    n = PR_MIN(n, (uint32_t)TRAFFIC_SHARDS_MAX);
    (void)pthread_mutex_lock(&f->lock);
    const struct sample led = difference(f, shards, n, true), all = difference(f, shards, n, false);
    memcpy(f->last, shards, n * sizeof *shards);
    if (f->seconds > 0 || all.counted > 0) { /* it begins when it knows something */
        add_sample(&f->led, f->seconds, led);
        add_sample(&f->replicas, f->seconds++, all);
    }
    f->follows_all = f->follows_all || (all.counted == all.shards && all.counted > led.counted);
    f->now_ms = now_ms;
    (void)pthread_mutex_unlock(&f->lock);
}

static void write_sample(const struct sample *s, struct pr_buf *out)
{
    pr_json(out, J_OPEN_ARRAY(NULL));
    for (size_t k = 0; k < TRAFFIC_COUNT_NR; k++)
        pr_json(out, J_UINT(NULL, s->counts[k]));
    pr_json(out, J_UINT(NULL, s->messages), J_CLOSE_ARRAY);
}

static void write_rates(const struct traffic *f, const struct series *s, struct pr_buf *out)
{
    uint64_t n = PR_MIN(f->seconds, (uint64_t)RATE_S);
    pr_json(out, J_OPEN_OBJECT("rates"));
    for (size_t k = 0; k < TRAFFIC_COUNT_NR; k++) {
        uint64_t sum = 0;
        for (uint64_t i = 1; i <= n; i++)
            sum += s->fine[(f->seconds - i) % TRAFFIC_FINE].counts[k];
        pr_json(out, J_KEY(pr_slice_str(names[k])));
        pr_buf_printf(out, "%.1f", n == 0 ? 0.0 : (double)sum / (double)n);
    }
    pr_json(out, J_CLOSE_OBJECT);
}

static void write_series(const struct traffic *f, const struct series *s, bool fine, struct pr_buf *out)
{
    const struct sample *ring = fine ? s->fine : s->coarse;
    uint64_t cap = fine ? TRAFFIC_FINE : TRAFFIC_COARSE;
    uint64_t steps = fine ? f->seconds : (f->seconds + TRAFFIC_STEP_S - 1) / TRAFFIC_STEP_S, n = PR_MIN(steps, cap);
    pr_json(out, J_OPEN_ARRAY("samples"));
    for (uint64_t i = steps - n; i < steps; i++)
        write_sample(&ring[i % cap], out);
    pr_json(out, J_CLOSE_ARRAY, J_OPEN_ARRAY("shards"));
    for (uint64_t i = steps - n; i < steps; i++)
        pr_json(out, J_ARRAY(NULL, J_UINT(NULL, ring[i % cap].counted), J_UINT(NULL, ring[i % cap].shards)));
    pr_json(out, J_CLOSE_ARRAY);
    write_rates(f, s, out);
}

void sched_traffic_write(struct traffic *f, bool fine, struct pr_buf *out)
{
    (void)pthread_mutex_lock(&f->lock);
    pr_json(out, J_OPEN_OBJECT(NULL), J_UINT("now_ms", f->now_ms), J_UINT("step_s", fine ? 1 : TRAFFIC_STEP_S), J_OPEN_ARRAY("columns"));
    for (size_t k = 0; k < TRAFFIC_COUNT_NR; k++)
        pr_json(out, J_STR(NULL, names[k]));
    pr_json(out, J_STR(NULL, "messages"), J_CLOSE_ARRAY);
    write_series(f, &f->led, fine, out);
    if (f->follows_all) {
        pr_json(out, J_OPEN_OBJECT("replicas"));
        write_series(f, &f->replicas, fine, out);
        pr_json(out, J_CLOSE_OBJECT);
    }
    pr_json(out, J_CLOSE_OBJECT, J_END_LINE);
    (void)pthread_mutex_unlock(&f->lock);
}
