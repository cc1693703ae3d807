#include <string.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/mail/smtp/classify.h"
#include "scheduler/api/api.h"

static void add_seen(struct replies *into, const struct reply_seen *s)
{
    size_t i = 0;
    for (size_t k = 0; k < into->n; k++)
        if (into->seen[k].outcome == s->outcome && into->seen[k].len == s->len &&
            memcmp(into->seen[k].text, s->text, s->len) == 0) {
            into->seen[k].count += s->count;
            into->seen[k].at_ms = PR_MAX(into->seen[k].at_ms, s->at_ms);
            return;
        }
    while (i < into->n && into->seen[i].at_ms >= s->at_ms)
        i++;
    if (i == REPLIES_MAX)
        return;
    size_t last = into->n < REPLIES_MAX ? into->n : REPLIES_MAX - 1;
    memmove(&into->seen[i + 1], &into->seen[i], (last - i) * sizeof into->seen[0]);
    into->seen[i] = *s;
    into->n = (uint8_t)(last + 1);
}

/* Collects the replies seen by the shards of this node. Their outcomes have no common order, so each shard contributes
 * its latest ones as far as there is room. */
void sched_dest_replies(const struct node *n, struct pr_slice name, struct replies *ret)
{
    struct replies *one = pr_new(struct replies);
    size_t holds = 0;
    *ret = (struct replies){.n = 0};
    for (uint32_t s = 0; s < n->replicas.end; s++)
        holds += sched_api_holds(n, s);
    for (uint32_t s = 0; s < n->replicas.end; s++) {
        if (!sched_api_holds(n, s) || !sched_history_replies(sched_shard_history(n->replicas.of[s]), name, one))
            continue;
        size_t strip = PR_MIN((size_t)one->n_strip, PR_MAX((size_t)REPLIES_STRIP / PR_MAX(holds, (size_t)1), (size_t)1));
        strip = PR_MIN(strip, (size_t)REPLIES_STRIP - ret->n_strip);
        memcpy(ret->strip + ret->n_strip, one->strip + one->n_strip - strip, strip);
        ret->n_strip = (uint8_t)(ret->n_strip + strip);
        for (size_t i = 0; i < one->n; i++)
            add_seen(ret, &one->seen[i]);
    }
    pr_free(one);
}

/* d: delivered, t: deferred, p: refused permanently, a: aborted, u: unknown */
void sched_dest_replies_write(const struct replies *r, bool all, struct pr_buf *b)
{
    static const char letters[] = {'d', 't', 'p', 'a', 'u'};
    size_t begin = pr_json_begin_string(b, "outcomes");
    for (size_t i = 0; i < r->n_strip; i++)
        pr_buf_char(b, letters[r->strip[i] % sizeof letters]);
    pr_json_end_string(b, begin);
    if (!all)
        return;
    pr_json(b, J_OPEN_ARRAY("replies"));
    for (size_t i = 0; i < r->n; i++) {
        const struct reply_seen *s = &r->seen[i];
        pr_json(b, J_OBJECT(NULL, J_UINT("at_ms", s->at_ms), J_UINT("count", s->count), J_STR("outcome", pr_mail_outcome_names[s->outcome]),
                            J_UINT("code", s->code), J_SLICE("text", pr_slice(s->text, s->len))));
    }
    pr_json(b, J_CLOSE_ARRAY);
}
