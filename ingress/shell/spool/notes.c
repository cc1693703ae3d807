#include "ingress/shell/spool/notes.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "ingress/shell/worker_internal.h"

enum { ENTRIES_MAX = 16384 };

struct notes {
    struct worker *worker;
    struct ing_note_book *book;
    struct ing_note_counts told;
};

static uint32_t on_shard(void *data, struct pr_slice key)
{
    const struct notes *n = data;
    return ing_spool_rate_shard(n->worker->spool, key);
}

static enum ing_note_leader on_leader(void *data, uint32_t shard, uint64_t *ret_term)
{
    const struct notes *n = data;
    return ing_spool_note_leader(n->worker->spool, shard, ret_term);
}

static void on_send(void *data, uint32_t shard, uint64_t term, const struct pr_slice *asked, size_t n_asked,
                    const struct ing_note_item *learned, size_t n_learned)
{
    const struct notes *n = data;
    struct pr_slice keys[ING_NOTE_BATCH];
    struct wire_note notes[ING_NOTE_BATCH];
    for (size_t i = 0; i < n_asked; i++)
        keys[i] = asked[i];
    for (size_t i = 0; i < n_learned; i++)
        notes[i] = (struct wire_note){learned[i].key, learned[i].value, learned[i].age_ms, learned[i].left_ms};
    const struct wire_notes_req req = {
        .shard = shard, .term = term, .asked = keys, .n_asked = n_asked, .learned = notes, .n_learned = n_learned};
    ing_spool_notes_send(n->worker->spool, &req);
}

struct notes *ing_notes_new(struct worker *w)
{
    static const struct ing_note_ops ops = {on_shard, on_leader, on_send};
    struct notes *n = pr_new(struct notes);
    n->worker = w;
    n->book = ing_note_book_new(&ops, n, ENTRIES_MAX, pr_random_seed());
    return n;
}

void ing_notes_free(struct notes *n)
{
    if (n == NULL)
        return;
    ing_note_book_free(n->book);
    pr_free(n);
}

enum ing_note_state ing_notes_ask(struct notes *n, struct pr_slice key, struct ing_note_ask *ask)
{
    return ing_note_ask(n->book, ask, key, pr_clock_now().mono);
}

void ing_notes_cancel(struct notes *n, struct ing_note_ask *ask) { ing_note_cancel(n->book, ask); }

void ing_notes_learn(struct notes *n, struct pr_slice key, struct pr_slice value, uint64_t lifetime_ms)
{
    ing_note_learn(n->book, key, value, lifetime_ms, pr_clock_now().mono);
}

void ing_notes_flush(struct notes *n) { ing_note_flush(n->book, pr_clock_now().mono); }

static void count(const struct notes *n, enum im_note_ask what, uint64_t now, uint64_t told)
{
    if (now > told)
        pr_metric_add(n->worker->shared->metrics, IM_NOTE_ASKS, what, 0, 0, (int64_t)(now - told));
}

void ing_notes_tick(struct notes *n)
{
    ing_note_tick(n->book, pr_clock_now().mono);
    struct ing_note_counts c = ing_note_book_counts(n->book);
    count(n, IM_NOTE_AT_ONCE, c.at_once, n->told.at_once);
    count(n, IM_NOTE_WAITED, c.waited, n->told.waited);
    count(n, IM_NOTE_UNANSWERED, c.unanswered, n->told.unanswered);
    n->told = c;
}

void ing_notes_answers(struct notes *n, const struct wire_notes *m)
{
    struct ing_note_item *notes = pr_calloc(m->n, sizeof *notes);
    for (size_t i = 0; i < m->n; i++)
        notes[i] = (struct ing_note_item){m->items[i].key, m->items[i].value, m->items[i].age_ms, m->items[i].left_ms};
    ing_note_answers(n->book, m->shard, m->closed, notes, m->n, pr_clock_now().mono);
    pr_free(notes);
}
