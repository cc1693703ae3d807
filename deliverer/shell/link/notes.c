#include "deliverer/shell/link/notes.h"

#include "common/base/alloc.h"
#include "common/wire/version.h"
#include "deliverer/shell/link/link.h"
#include "deliverer/shell/worker_state.h"

enum {
    AGAIN_MS = 500,
    PATIENCE_MS = 10000, /* for an answer: longer than an election */
    KEPT_MAX = 50000,
    PER_TURN = 1024,
};

/* A question if it has a function, otherwise a note. */
struct item {
    struct pr_list link; /* in `fresh` or `waiting` */
    struct pr_buf key, home, value;
    pr_mono due, made, until;
    bool tell;
    dlv_note_fn fn;
    void *data;
};

struct dlv_notes {
    struct dlv_worker *w;
    struct pr_map asked, kept;
    struct pr_list fresh, waiting; /* to be sent now; by the time when they are sent again */
    pr_mono next_complaint;
};

struct dlv_notes *dlv_notes_new(struct dlv_worker *w)
{
    struct dlv_notes *n = pr_new(struct dlv_notes);
    n->w = w;
    pr_map_init(&n->asked, pr_random_seed());
    pr_map_init(&n->kept, pr_random_seed());
    pr_list_init(&n->fresh);
    pr_list_init(&n->waiting);
    return n;
}

static void item_free(struct dlv_notes *n, struct item *x)
{
    (void)pr_map_del_str(x->fn != NULL ? &n->asked : &n->kept, pr_buf_slice(&x->key));
    pr_list_remove(&x->link);
    pr_buf_fini(&x->key);
    pr_buf_fini(&x->home);
    pr_buf_fini(&x->value);
    pr_free(x);
}

void dlv_notes_free(struct dlv_notes *n)
{
    if (n == NULL)
        return;
    for (struct pr_list *it; (it = pr_list_first(&n->fresh)) != NULL || (it = pr_list_first(&n->waiting)) != NULL;)
        item_free(n, pr_list_entry(it, struct item, link));
    pr_map_fini(&n->asked);
    pr_map_fini(&n->kept);
    pr_free(n);
}

static struct item *item_new(struct dlv_notes *n, struct pr_map *map, struct pr_slice key)
{
    struct item *x = pr_new(struct item);
    pr_buf_add(&x->key, key);
    pr_list_push_back(&n->fresh, &x->link);
    (void)pr_map_put_str(map, key, x);
    dlv_worker_touch(n->w);
    return x;
}

void dlv_notes_ask(struct dlv_notes *n, struct pr_slice key, dlv_note_fn fn, void *data)
{
    if (pr_map_get_str(&n->asked, key) != NULL) { /* two long names with the same key */
        fn(data, NULL);
        return;
    }
    struct item *x = item_new(n, &n->asked, key);
    x->fn = fn;
    x->data = data;
    x->until = pr_mono_add(pr_clock_now().mono, PATIENCE_MS);
}

void dlv_notes_keep(struct dlv_notes *n, struct pr_slice home, const struct wire_note *note)
{
    pr_mono now = pr_clock_now().mono;
    struct item *x = pr_map_get_str(&n->kept, note->key);
    if (x == NULL && pr_map_count(&n->kept) >= KEPT_MAX) {
        if (now.ms >= n->next_complaint.ms) {
            n->next_complaint = pr_mono_add(now, 60000);
            pr_warn(n->w->node->log, EV_NOTES_DROPPED, PR_U("lane", n->w->index), PR_U("waiting", KEPT_MAX));
        }
        return;
    }
    if (x == NULL) {
        x = item_new(n, &n->kept, note->key);
        pr_buf_add(&x->home, home);
    }
    pr_buf_clear(&x->value);
    pr_buf_add(&x->value, note->value);
    x->made = (pr_mono){now.ms - note->age_ms}; /* may wrap: only differences are used */
    x->until = pr_mono_add(now, note->left_ms);
    x->tell = true;
}

bool dlv_notes_open(const struct dlv_notes *n) { return pr_map_count(&n->kept) > 0; }

/* note NULL: no answer. */
static void conclude(struct dlv_notes *n, struct item *x, const struct wire_note *note)
{
    dlv_note_fn fn = x->fn;
    void *data = x->data;
    item_free(n, x);
    if (fn != NULL)
        fn(data, note);
}

static uint64_t age_ms(const struct item *x) { return pr_clock_now().mono.ms - x->made.ms; }

static void send_request(struct dlv_worker *w, struct wire_notes_req *r)
{
    if (r->n_asked + r->n_learned > 0)
        dlv_link_send(dlv_link_leader(w, r->shard), false, &(struct wire_msg){.type = WIRE_NOTES_REQ, .notes_req = *r});
    r->n_asked = r->n_learned = 0;
}

static void add_item(struct dlv_worker *w, struct wire_notes_req *r, struct item *x, struct pr_arena *arena, pr_mono now)
{
    if (r->asked == NULL) {
        r->asked = pr_arena_alloc(arena, WIRE_NOTES_MAX * sizeof *r->asked);
        r->learned = pr_arena_alloc(arena, WIRE_NOTES_MAX * sizeof *r->learned);
    }
    if (x->tell)
        r->learned[r->n_learned++] = (struct wire_note){pr_buf_slice(&x->key), pr_buf_slice(&x->value), age_ms(x), x->until.ms - now.ms};
    else
        r->asked[r->n_asked++] = pr_buf_slice(&x->key);
    x->tell = false;
    if (r->n_asked + r->n_learned == WIRE_NOTES_MAX)
        send_request(w, r);
}

static struct item *next_due(struct dlv_notes *n, pr_mono now)
{
    struct pr_list *it = pr_list_first(&n->fresh);
    if (it == NULL && (it = pr_list_first(&n->waiting)) != NULL && pr_list_entry(it, struct item, link)->due.ms > now.ms)
        return NULL;
    return it == NULL ? NULL : pr_list_entry(it, struct item, link);
}

void dlv_notes_flush(struct dlv_notes *n, pr_mono now)
{
    struct dlv_worker *w = n->w;
    if (next_due(n, now) == NULL)
        return;
    struct wire_notes_req requests[WIRE_SHARDS_MAX] = {{0}};
    struct pr_arena arena = {0};
    struct item *x;
    for (unsigned i = 0; i < PER_TURN && (x = next_due(n, now)) != NULL; i++) {
        uint32_t shard = w->n_shards == 0 ? 0 : pr_wire_gate_shard(pr_buf_slice(x->home.len > 0 ? &x->home : &x->key), w->n_shards);
        const struct pr_link *l = dlv_link_leader(w, shard);
        bool older = l != NULL && l->level < WIRE_LEVEL_ANYWHERE; /* it keeps nothing for us; notes wait for its upgrade */
        if (now.ms >= x->until.ms || (older && x->fn != NULL)) {
            conclude(n, x, now.ms >= x->until.ms ? NULL : &(struct wire_note){.left_ms = 0});
            continue;
        }
        x->due = pr_mono_add(now, AGAIN_MS);
        pr_list_remove(&x->link);
        pr_list_push_back(&n->waiting, &x->link);
        requests[shard].shard = shard;
        requests[shard].term = dlv_lane_term(w->lane, shard);
        if (l != NULL && !older)
            add_item(w, &requests[shard], x, &arena, now);
    }
    for (uint32_t shard = 0; shard < WIRE_SHARDS_MAX; shard++)
        send_request(w, &requests[shard]);
    pr_arena_fini(&arena);
    if (next_due(n, now) != NULL)
        dlv_worker_touch(w);
}

static bool is_stored(const struct item *x, const struct wire_note *stored)
{
    bool later = x->home.len == 0 && stored->age_ms < age_ms(x);
    return stored->left_ms > 0 && (later || pr_slice_eq(stored->value, pr_buf_slice(&x->value)));
}

/* A cluster that keeps no notes yet, as in its first seconds, is told them again like any other. */
void dlv_notes_answers(struct dlv_notes *n, const struct wire_notes *m)
{
    for (size_t i = 0; i < m->n; i++) {
        struct item *x = pr_map_get_str(&n->kept, m->items[i].key);
        if (x != NULL && is_stored(x, &m->items[i]))
            item_free(n, x);
        else if (x != NULL)
            x->tell = true;
        if ((x = pr_map_get_str(&n->asked, m->items[i].key)) != NULL)
            conclude(n, x, &m->items[i]);
    }
}
