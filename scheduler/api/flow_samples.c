#include "scheduler/api/flow_samples.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/base/json.h"

enum { RATE_S = 10 };

struct sample {
    uint64_t counts[TRAFFIC_COUNT_NR];
    uint64_t messages; /* messages in the queue at the end of the sample */
};

struct traffic {
    pthread_mutex_t lock;
    struct traffic_reading last[TRAFFIC_SHARDS_MAX];
    uint64_t now_ms, seconds; /* seconds: number of samples added so far */
    struct sample fine[TRAFFIC_FINE], coarse[TRAFFIC_COARSE];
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

static struct sample difference(struct traffic *f, const struct traffic_reading *shards, uint32_t n)
{
    struct sample s = {0};
    for (uint32_t i = 0; i < n; i++) {
        const struct traffic_reading *now = &shards[i];
        struct traffic_reading *before = &f->last[i];
        for (size_t k = 0; now->leads && before->leads && k < TRAFFIC_COUNT_NR; k++)
            s.counts[k] += now->sums[k] > before->sums[k] ? now->sums[k] - before->sums[k] : 0;
        s.messages += now->leads ? now->messages : 0;
        *before = *now;
    }
    return s;
}

void sched_traffic_add(struct traffic *f, uint64_t now_ms, const struct traffic_reading *shards, uint32_t n)
{
    (void)pthread_mutex_lock(&f->lock);
    struct sample s = difference(f, shards, PR_MIN(n, (uint32_t)TRAFFIC_SHARDS_MAX));
    struct sample *c = &f->coarse[f->seconds / TRAFFIC_STEP_S % TRAFFIC_COARSE];
    if (f->seconds % TRAFFIC_STEP_S == 0)
        *c = (struct sample){0};
    for (size_t k = 0; k < TRAFFIC_COUNT_NR; k++)
        c->counts[k] += s.counts[k];
    c->messages = s.messages;
    f->fine[f->seconds++ % TRAFFIC_FINE] = s;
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

static void write_rates(const struct traffic *f, struct pr_buf *out)
{
    uint64_t n = PR_MIN(f->seconds, (uint64_t)RATE_S);
    pr_json(out, J_OPEN_OBJECT("rates"));
    for (size_t k = 0; k < TRAFFIC_COUNT_NR; k++) {
        uint64_t sum = 0;
        for (uint64_t i = 1; i <= n; i++)
            sum += f->fine[(f->seconds - i) % TRAFFIC_FINE].counts[k];
        pr_json(out, J_KEY(pr_slice_str(names[k])));
        pr_buf_printf(out, "%.1f", n == 0 ? 0.0 : (double)sum / (double)n);
    }
    pr_json(out, J_CLOSE_OBJECT);
}

void sched_traffic_write(struct traffic *f, bool fine, struct pr_buf *out)
{
    const struct sample *ring = fine ? f->fine : f->coarse;
    uint64_t cap = fine ? TRAFFIC_FINE : TRAFFIC_COARSE;
    (void)pthread_mutex_lock(&f->lock);
    uint64_t steps = fine ? f->seconds : (f->seconds + TRAFFIC_STEP_S - 1) / TRAFFIC_STEP_S, n = PR_MIN(steps, cap);
    pr_json(out, J_OPEN_OBJECT(NULL), J_UINT("now_ms", f->now_ms), J_UINT("step_s", fine ? 1 : TRAFFIC_STEP_S), J_OPEN_ARRAY("columns"));
    for (size_t k = 0; k < TRAFFIC_COUNT_NR; k++)
        pr_json(out, J_STR(NULL, names[k]));
    pr_json(out, J_STR(NULL, "messages"), J_CLOSE_ARRAY, J_OPEN_ARRAY("samples"));
    for (uint64_t i = 0; i < n; i++)
        write_sample(&ring[(steps - n + i) % cap], out);
    pr_json(out, J_CLOSE_ARRAY);
    write_rates(f, out);
    pr_json(out, J_CLOSE_OBJECT, J_END_LINE);
    (void)pthread_mutex_unlock(&f->lock);
}
