#include "deliverer/shell/link/notes.h"

#include "common/base/alloc.h"
#include "common/link/notes.h"
#include "common/wire/version.h"
#include "deliverer/shell/link/link.h"
#include "deliverer/shell/worker_state.h"

struct question {
    struct pr_note_ask ask;
    struct pr_list link;
    dlv_note_fn fn;
};

struct dlv_notes {
    struct dlv_worker *w;
    struct pr_notes *client;
    struct pr_list questions;
    pr_mono next_complaint;
};

static uint32_t count_shards(void *data) { return ((struct dlv_worker *)data)->links->n_homes; }

static struct pr_link *leader(void *data, uint32_t shard, uint64_t *ret_term)
{
    const struct dlv_worker *w = data;
    *ret_term = dlv_lane_term(w->lane, shard);
    return dlv_link_leader(w, shard);
}

struct dlv_notes *dlv_notes_new(struct dlv_worker *w)
{
    /* Mail waits meanwhile, also if only that shard is down. The MTA-STS cache remembers answers itself. */
    const struct pr_notes_options o = {.rules = {.entries_max = 64, .wait_ms = 1500, .again_ms = 500},
                                       .n_shards = count_shards, .leader = leader, .data = w};
    struct dlv_notes *n = pr_new(struct dlv_notes);
    n->w = w;
    n->client = pr_notes_new(&o);
    pr_list_init(&n->questions);
    return n;
}

void dlv_notes_free(struct dlv_notes *n)
{
    if (n == NULL)
        return;
    for (struct pr_list *it; (it = pr_list_pop_front(&n->questions)) != NULL;) {
        struct question *q = pr_list_entry(it, struct question, link);
        pr_notes_cancel(n->client, &q->ask);
        pr_free(q);
    }
    pr_notes_free(n->client);
    pr_free(n);
}

static void on_answered(struct pr_note_ask *a)
{
    struct question *q = pr_container_of(a, struct question, ask);
    const struct wire_note note = {.value = a->value, .age_ms = a->age_ms, .left_ms = a->left_ms};
    pr_list_remove(&q->link);
    q->fn(a->owner, a->state == PR_NOTE_UNKNOWN ? NULL : &note);
    pr_free(q);
}

void dlv_notes_ask(struct dlv_notes *n, struct pr_slice key, dlv_note_fn fn, void *data)
{
    struct question *q = pr_new(struct question);
    q->ask = (struct pr_note_ask){.answered = on_answered, .owner = data, .fresh = true};
    q->fn = fn;
    pr_list_push_back(&n->questions, &q->link);
    (void)pr_notes_ask(n->client, key, &q->ask); /* with these rules it always waits */
    dlv_worker_touch(n->w);
}

void dlv_notes_keep(struct dlv_notes *n, struct pr_slice home, const struct wire_note *note)
{
    pr_mono now = pr_clock_now().mono;
    if (pr_notes_keep(n->client, home, note)) {
        dlv_worker_touch(n->w);
    } else if (now.ms >= n->next_complaint.ms) {
        n->next_complaint = pr_mono_add(now, 60000);
        pr_warn(n->w->node->log, EV_NOTES_DROPPED, PR_U("lane", n->w->index), PR_U("waiting", PR_NOTE_KEPT_MAX));
    }
}

bool dlv_notes_open(const struct dlv_notes *n) { return pr_notes_counts(n->client).kept > 0; }

void dlv_notes_flush(struct dlv_notes *n, pr_mono now)
{
    pr_notes_tick(n->client, now);
    pr_notes_flush(n->client, now);
}

void dlv_notes_answers(struct dlv_notes *n, const struct wire_notes *m) { pr_notes_answers(n->client, m); }
