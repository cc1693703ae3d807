#include "scheduler/api/audit.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/base/shares/fair.h"
#include "common/base/json.h"
#include "common/sys/clock.h"
#include "scheduler/erasure/match.h"

enum { WHO, ACT, TARGET, REASON, TEXTS };
static const char *const names[TEXTS] = {"who", "act", "target", "reason"};

struct entry {
    struct pr_list link;
    char *tenant;
    uint64_t at_ms;
    unsigned status;
    uint16_t len[TEXTS];
    char text[TEXTS][AUDIT_TEXT_MAX];
};

struct audit {
    pthread_mutex_t lock;
    struct pr_log *log;
    struct pr_list entries; /* oldest first */
    struct pr_fair counts;
};

struct audit *sched_audit_new(struct pr_log *log)
{
    struct audit *a = pr_new(struct audit);
    (void)pthread_mutex_init(&a->lock, NULL);
    a->log = log;
    pr_list_init(&a->entries);
    pr_fair_init(&a->counts, 0);
    return a;
}

static void drop_entry(struct audit *a, struct entry *e)
{
    pr_list_remove(&e->link);
    pr_fair_return(&a->counts, pr_slice_str(e->tenant), 1);
    pr_free(e->tenant);
    pr_free(e);
}

static void make_room(struct audit *a, struct pr_slice tenant)
{
    uint64_t of_operators = pr_fair_used(&a->counts, PR_SLICE_LIT(""));
    if (tenant.len == 0 ? of_operators < AUDIT_MAX : pr_fair_total(&a->counts) - of_operators < AUDIT_OF_TENANTS_MAX)
        return;
    struct pr_slice largest = pr_fair_largest(&a->counts);
    if (tenant.len > 0 && pr_fair_used(&a->counts, largest) > pr_fair_used(&a->counts, tenant))
        tenant = largest;
    struct pr_list *at = a->entries.next;
    while (!pr_slice_eq_str(tenant, pr_list_entry(at, struct entry, link)->tenant))
        at = at->next;
    drop_entry(a, pr_list_entry(at, struct entry, link));
}

void sched_audit_free(struct audit *a)
{
    if (a == NULL)
        return;
    struct pr_list *at, *next;
    pr_list_foreach(at, next, &a->entries)
        drop_entry(a, pr_list_entry(at, struct entry, link));
    pr_fair_fini(&a->counts);
    (void)pthread_mutex_destroy(&a->lock);
    pr_free(a);
}

void sched_audit_add(struct audit *a, struct pr_slice tenant, struct pr_slice who, const char *act, struct pr_slice target,
                     struct pr_slice reason, unsigned status)
{
    const struct pr_slice texts[TEXTS] = {who, pr_slice_str(act), target, reason};
    pr_info(a->log, "audit", PR_SL("who", who), PR_S("act", act), PR_SL("target", target), PR_SL("reason", reason),
            PR_U("status", status));
    (void)pthread_mutex_lock(&a->lock);
    make_room(a, tenant);
    struct entry *e = pr_new(struct entry);
    pr_list_push_back(&a->entries, &e->link);
    pr_fair_take(&a->counts, tenant, 1);
    e->tenant = pr_strndup(tenant.ptr, tenant.len);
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

void sched_audit_mask(struct audit *a, struct match *m)
{
    (void)pthread_mutex_lock(&a->lock);
    for (struct pr_list *at = a->entries.next; at != &a->entries; at = at->next) {
        struct entry *e = pr_list_entry(at, struct entry, link);
        (void)sched_match_begin(m, (struct match_record){e->tenant[0] == '\0' ? OF_OPERATOR : OF_TENANT, pr_slice_str(e->tenant), .at_ms = e->at_ms});
        for (size_t i = TARGET; i <= REASON; i++)
            (void)sched_match_mask(m, pr_slice(e->text[i], e->len[i]));
    }
    (void)pthread_mutex_unlock(&a->lock);
}

void sched_audit_write(struct audit *a, struct pr_buf *out)
{
    pr_json(out, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("audit"));
    (void)pthread_mutex_lock(&a->lock);
    for (struct pr_list *at = a->entries.prev; at != &a->entries; at = at->prev) {
        const struct entry *e = pr_list_entry(at, struct entry, link);
        pr_json(out, J_OPEN_OBJECT(NULL), J_UINT("at_ms", e->at_ms), J_UINT("status", e->status));
        for (size_t k = 0; k < TEXTS; k++)
            pr_json(out, J_SLICE(names[k], pr_slice(e->text[k], e->len[k])));
        pr_json(out, J_CLOSE_OBJECT);
    }
    (void)pthread_mutex_unlock(&a->lock);
    pr_json(out, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
}
