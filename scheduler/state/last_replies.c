#include "scheduler/state/last_replies.h"

#include "common/base/alloc.h"
#include "common/base/lru.h"
#include "common/mail/smtp/classify.h"

struct replies_table {
    struct pr_lru by_name;
};

struct replies_table *sched_replies_new(void)
{
    struct replies_table *t = pr_new(struct replies_table);
    pr_lru_init(&t->by_name, 0, NULL);
    return t;
}

void sched_replies_free(struct replies_table *t)
{
    pr_lru_clear(&t->by_name);
    pr_free(t);
}

/* All successes count as one reply, because their texts contain ids. Failures are equal if their texts are. */
static bool same(const struct reply_seen *s, uint8_t outcome, uint16_t code, struct pr_slice text)
{
    return s->outcome == outcome &&
           (outcome == MAIL_OUTCOME_DELIVERED || (s->code == code && pr_slice_eq(pr_slice(s->text, s->len), text)));
}

static void note(struct replies *r, uint8_t outcome, uint16_t code, struct pr_slice text, uint64_t at_ms)
{
    size_t i = 0;
    while (i < r->n && !same(&r->seen[i], outcome, code, text))
        i++;
    struct reply_seen s = {.outcome = outcome, .code = code};
    if (i < r->n)
        s = r->seen[i];
    else if (r->n < REPLIES_MAX)
        r->n++;
    else
        i = REPLIES_MAX - 1;
    memmove(&r->seen[1], &r->seen[0], i * sizeof r->seen[0]);
    s.at_ms = at_ms;
    s.count++;
    s.code = code;
    s.len = (uint16_t)text.len;
    if (text.len > 0)
        memcpy(s.text, text.ptr, text.len);
    r->seen[0] = s;
}

void sched_replies_add(struct replies_table *t, struct pr_slice destination, uint8_t outcome, uint16_t code,
                       struct pr_slice text, uint64_t at_ms)
{
    struct replies *r = pr_lru_get(&t->by_name, destination);
    if (r == NULL)
        r = pr_lru_add(&t->by_name, destination, sizeof *r);
    pr_lru_trim(&t->by_name, REPLIES_DESTINATIONS_MAX, NULL);
    if (r->n_strip == REPLIES_STRIP) {
        memmove(r->strip, r->strip + 1, REPLIES_STRIP - 1);
        r->n_strip--;
    }
    r->strip[r->n_strip++] = outcome;
    note(r, outcome, code, pr_slice_head(text, REPLIES_TEXT_MAX), at_ms);
}

void sched_replies_edit(struct replies_table *t, history_edit_fn fn, void *data)
{
    for (struct replies *r = NULL; (r = pr_lru_newer(&t->by_name, r)) != NULL;)
        for (const struct reply_seen *s = r->seen; s < r->seen + r->n; s++)
            (void)fn(data, &(struct history_event){.kind = HISTORY_REPLY, .at_ms = s->at_ms, .text = {{s->text, s->len}}});
}

bool sched_replies_find(const struct replies_table *t, struct pr_slice destination, struct replies *ret)
{
    const struct replies *e = pr_lru_peek(&t->by_name, destination);
    if (e != NULL)
        *ret = *e;
    return e != NULL;
}
