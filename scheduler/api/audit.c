#include "scheduler/api/audit.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/sys/clock.h"

enum { WHO, ACT, TARGET, REASON, TEXTS };
static const char *const names[TEXTS] = {"who", "act", "target", "reason"};

struct entry {
    uint64_t at_ms;
    unsigned status;
    uint16_t len[TEXTS];
    char text[TEXTS][AUDIT_TEXT_MAX];
};

struct audit {
    pthread_mutex_t lock;
    struct pr_log *log;
    uint64_t next; /* number of entries ever added */
    struct entry ring[AUDIT_MAX];
};

struct audit *sched_audit_new(struct pr_log *log)
{
    struct audit *a = pr_new(struct audit);
    (void)pthread_mutex_init(&a->lock, NULL);
    a->log = log;
    return a;
}

void sched_audit_free(struct audit *a)
{
    if (a == NULL)
        return;
    (void)pthread_mutex_destroy(&a->lock);
    pr_free(a);
}

void sched_audit_add(struct audit *a, struct pr_slice who, const char *act, struct pr_slice target,
                     struct pr_slice reason, unsigned status)
{
    const struct pr_slice texts[TEXTS] = {who, pr_slice_str(act), target, reason};
    pr_info(a->log, "audit", PR_SL("who", who), PR_S("act", act), PR_SL("target", target), PR_SL("reason", reason),
            PR_U("status", status));
    (void)pthread_mutex_lock(&a->lock);
    struct entry *e = &a->ring[a->next++ % AUDIT_MAX];
    e->at_ms = pr_clock_now().wall.ms;
    e->status = status;
    for (size_t i = 0; i < TEXTS; i++) {
        struct pr_slice t = pr_slice_head(texts[i], AUDIT_TEXT_MAX);
        e->len[i] = (uint16_t)t.len;
        if (t.len > 0)
            memcpy(e->text[i], t.ptr, t.len);
    }
    (void)pthread_mutex_unlock(&a->lock);
}

void sched_audit_write(struct audit *a, struct pr_buf *out)
{
    pr_json(out, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("audit"));
    (void)pthread_mutex_lock(&a->lock);
    for (uint64_t i = 0; i < PR_MIN(a->next, (uint64_t)AUDIT_MAX); i++) {
        const struct entry *e = &a->ring[(a->next - 1 - i) % AUDIT_MAX];
        pr_json(out, J_OPEN_OBJECT(NULL), J_UINT("at_ms", e->at_ms), J_UINT("status", e->status));
        for (size_t k = 0; k < TEXTS; k++)
            pr_json(out, J_SLICE(names[k], pr_slice(e->text[k], e->len[k])));
        pr_json(out, J_CLOSE_OBJECT);
    }
    (void)pthread_mutex_unlock(&a->lock);
    pr_json(out, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
}
