#include "common/link/notes.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"

_Static_assert((int)WIRE_HOMES_MAX <= (int)PR_NOTE_SHARDS_MAX, "the book has room for every shard");

struct pr_notes {
    struct pr_notes_options o;
    struct pr_note_book *book;
};

static uint32_t on_shard(void *data, struct pr_slice key)
{
    const struct pr_notes *n = data;
    uint32_t shards = n->o.n_shards(n->o.data);
    return shards == 0 ? UINT32_MAX : pr_wire_gate_shard(key, shards);
}

static bool on_leader(void *data, uint32_t shard, uint64_t *ret_term)
{
    const struct pr_notes *n = data;
    return n->o.leader(n->o.data, shard, ret_term) != NULL;
}

static void on_send(void *data, uint32_t shard, uint64_t term, const struct pr_slice *asked, size_t n_asked,
                    const struct pr_note_item *learned, size_t n_learned)
{
    const struct pr_notes *n = data;
    struct pr_slice keys[PR_NOTE_BATCH];
    struct wire_note notes[PR_NOTE_BATCH];
    memcpy(keys, asked, n_asked * sizeof *keys);
    for (size_t i = 0; i < n_learned; i++)
        notes[i] = (struct wire_note){learned[i].key, learned[i].value, learned[i].age_ms, learned[i].left_ms};
    const struct wire_msg m = {
        .type = WIRE_NOTES_REQ,
        .notes_req = {
            .shard = shard, .term = term, .asked = keys, .n_asked = n_asked, .learned = notes, .n_learned = n_learned}};
    (void)pr_link_send(n->o.leader(n->o.data, shard, &term), false, &m, NULL);
}

struct pr_notes *pr_notes_new(const struct pr_notes_options *o)
{
    static const struct pr_note_ops ops = {on_shard, on_leader, on_send};
    struct pr_notes *n = pr_new(struct pr_notes);
    n->o = *o;
    n->book = pr_note_book_new(&ops, n, &o->rules, pr_random_seed());
    return n;
}

void pr_notes_free(struct pr_notes *n)
{
    if (n != NULL)
        pr_note_book_free(n->book);
    pr_free(n);
}

enum pr_note_state pr_notes_ask(struct pr_notes *n, struct pr_slice key, struct pr_note_ask *ask)
{
    return pr_note_ask(n->book, ask, key, pr_clock_now().mono);
}

void pr_notes_cancel(struct pr_notes *n, struct pr_note_ask *ask) { pr_note_cancel(n->book, ask); }

void pr_notes_learn(struct pr_notes *n, struct pr_slice key, struct pr_slice value, uint64_t lifetime_ms)
{
    pr_note_learn(n->book, key, value, lifetime_ms, pr_clock_now().mono);
}

static struct pr_note_item item_of(const struct wire_note *w)
{
    return (struct pr_note_item){w->key, w->value, w->age_ms, w->left_ms};
}

bool pr_notes_keep(struct pr_notes *n, struct pr_slice home, const struct wire_note *note)
{
    const struct pr_note_item item = item_of(note);
    return pr_note_keep(n->book, home, &item, pr_clock_now().mono);
}

struct pr_note_counts pr_notes_counts(const struct pr_notes *n) { return pr_note_book_counts(n->book); }

void pr_notes_flush(struct pr_notes *n, pr_mono now) { pr_note_flush(n->book, now); }

void pr_notes_tick(struct pr_notes *n, pr_mono now) { pr_note_tick(n->book, now); }

void pr_notes_answers(struct pr_notes *n, const struct wire_notes *m)
{
    struct pr_note_item *notes = pr_calloc(m->n, sizeof *notes);
    for (size_t i = 0; i < m->n; i++)
        notes[i] = item_of(&m->items[i]);
    pr_note_answers(n->book, m->shard, notes, m->n, pr_clock_now().mono);
    pr_free(notes);
}
