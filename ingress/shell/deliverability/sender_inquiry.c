#include "common/net/dns/answers.h"
#include "common/base/alloc.h"
#include "ingress/shell/deliverability/senders_internal.h"

enum { QUESTIONS_MAX = 4096 }; /* a pool may have many sources, and each has a name and a place in the SPF record */

struct inquiry {
    struct pr_answers *answers;
    struct pr_arena arena;
    struct sender_facts facts;
    inquiry_fn done;
    void *data;
};

/* A server that does not know this domain does not know the world either: it is private, or it lies. What it says of
 * others is no reason to blame them. */
static const char known_to_all[] = "com";

static void judge(void *data)
{
    struct inquiry *q = data;
    struct sender_report report;
    const struct policy_answer *control = pr_answers_ask(q->answers, POLICY_SOA, pr_slice_str(known_to_all));
    pr_sender_check(&q->facts, &report);
    if (control == NULL || report.pending)
        pr_answers_fetch(q->answers, judge, q);
    else
        q->done(q->data, control->n == 0 ? NULL : &report);
    pr_sender_report_fini(&report);
}

struct inquiry *ing_inquiry_new(struct pr_resolver *r, const struct pr_config *c, const struct sender_mail *mail, inquiry_fn done,
                                void *data)
{
    struct inquiry *q = pr_new(struct inquiry);
    struct sender_mail own = *mail;
    q->answers = pr_answers_new(r, QUESTIONS_MAX);
    q->done = done;
    q->data = data;
    own.domain = pr_arena_dup(&q->arena, mail->domain);
    pr_sender_facts(c, &own, &q->arena, &q->facts);
    q->facts.ask = pr_answers_ask;
    q->facts.data = q->answers;
    judge(q); /* asks the first questions */
    return q;
}

void ing_inquiry_free(struct inquiry *q)
{
    if (q == NULL)
        return;
    pr_answers_free(q->answers);
    pr_arena_fini(&q->arena);
    pr_free(q);
}
