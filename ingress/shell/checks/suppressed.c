#include "ingress/shell/checks/suppressed.h"

#include "common/base/alloc.h"
#include "common/link/notes.h"
#include "ingress/shell/worker_internal.h"

struct question {
    struct pr_note_ask ask;
    bool waits;
    enum mail_cause cause;
};

struct suppressed {
    struct pr_notes *notes;
    void (*done)(void *data);
    void *data;
    size_t n, n_waiting;
    struct question questions[];
};

static void take_answer(struct question *q)
{
    q->waits = false;
    q->cause = q->ask.state == PR_NOTE_FOUND ? pr_mail_cause_named(q->ask.value) : MAIL_CAUSE_NR;
}

static void on_answered(struct pr_note_ask *ask)
{
    struct suppressed *x = ask->owner;
    take_answer(pr_container_of(ask, struct question, ask));
    if (--x->n_waiting == 0)
        x->done(x->data);
}

struct suppressed *ing_suppressed_ask(struct worker *w, const struct mail_suppress_query *like, const struct pr_slice *addresses, size_t n,
                                      void (*done)(void *data), void *data)
{
    struct suppressed *x = pr_calloc(1, sizeof *x + n * sizeof x->questions[0]);
    struct mail_suppress_query query = *like;
    struct pr_buf key = {0};
    *x = (struct suppressed){.notes = w->notes, .done = done, .data = data, .n = n};
    for (size_t i = 0; i < n; i++) {
        struct question *q = &x->questions[i];
        query.address = addresses[i];
        /* Fresh, because whoever removes an entry sends the message again at once. */
        q->ask = (struct pr_note_ask){.answered = on_answered, .owner = x, .fresh = true, .state = PR_NOTE_UNKNOWN};
        q->waits = pr_mail_suppress_query_format(&query, PR_NOTE_KEY_MAX, &key) &&
                   pr_notes_ask(w->notes, pr_buf_slice(&key), &q->ask) == PR_NOTE_WAIT;
        x->n_waiting += q->waits;
        if (!q->waits)
            take_answer(q);
    }
    pr_buf_fini(&key);
    return x;
}

bool ing_suppressed_waits(const struct suppressed *x) { return x->n_waiting > 0; }

struct ing_admission ing_suppressed_facts(const struct suppressed *x, size_t i)
{
    enum mail_cause cause = i < x->n ? x->questions[i].cause : MAIL_CAUSE_NR;
    return (struct ing_admission){.suppressed = cause != MAIL_CAUSE_NR, .cause = cause};
}

void ing_suppressed_free(struct suppressed *x)
{
    for (size_t i = 0; x != NULL && i < x->n; i++)
        if (x->questions[i].waits)
            pr_notes_cancel(x->notes, &x->questions[i].ask);
    pr_free(x);
}
