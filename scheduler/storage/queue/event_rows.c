#include "scheduler/storage/queue/event_rows.h"

#include "common/base/alloc.h"

static void put_numbers(const uint64_t *v, size_t n, struct pr_buf *out)
{
    pr_buf_clear(out);
    for (size_t i = 0; i < n; i++)
        pr_buf_le64(out, v[i]);
}

static int get_numbers(struct pr_slice in, uint64_t *const *v, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (pr_get_le64(&in, v[i]) != 0)
            return PR_ECORRUPT;
    return in.len == 0 ? 0 : PR_ECORRUPT;
}

void pr_event_head_encode(const struct event_head *h, struct pr_buf *out)
{
    const uint64_t v[] = {h->on, h->first, h->next, h->dropped, h->written, h->since_id, h->since_ms};
    put_numbers(v, PR_ARRAY_LEN(v), out);
    for (uint32_t i = 0; i < h->n_jumps; i++) {
        pr_buf_le64(out, h->jumps[i].from);
        pr_buf_le64(out, h->jumps[i].to);
    }
}

int pr_event_head_decode(struct pr_slice in, struct event_head *ret)
{
    uint64_t on = 0;
    uint64_t *const v[] = {&on, &ret->first, &ret->next, &ret->dropped, &ret->written, &ret->since_id, &ret->since_ms};
    struct pr_slice fixed;
    if (pr_get_bytes(&in, PR_ARRAY_LEN(v) * sizeof(uint64_t), &fixed) != 0 || get_numbers(fixed, v, PR_ARRAY_LEN(v)) != 0)
        return PR_ECORRUPT;
    ret->on = on != 0;
    for (ret->n_jumps = 0; in.len > 0; ret->n_jumps++) {
        struct event_jump *j = &ret->jumps[ret->n_jumps];
        if (ret->n_jumps == EVENT_JUMPS_MAX || pr_get_le64(&in, &j->from) != 0 || pr_get_le64(&in, &j->to) != 0)
            return PR_ECORRUPT;
    }
    return 0;
}

void pr_event_balance_encode(const struct event_balance *b, struct pr_buf *out)
{
    const uint64_t v[] = {b->accepted, b->delivered, b->bounced, b->expired, b->deleted, b->waiting};
    put_numbers(v, PR_ARRAY_LEN(v), out);
}

int pr_event_balance_decode(struct pr_slice in, struct event_balance *ret)
{
    uint64_t *const v[] = {&ret->accepted, &ret->delivered, &ret->bounced, &ret->expired, &ret->deleted, &ret->waiting};
    return get_numbers(in, v, PR_ARRAY_LEN(v));
}
