/* NOTES_REQ, NOTES. */
#include "common/base/alloc.h"
#include "common/wire/codec.h"

static Postrider__Note **put_notes(struct pr_arena *arena, const struct wire_note *items, size_t n)
{
    Postrider__Note **p = PB_ARRAY(arena, Postrider__Note, postrider__note__init, n);
    for (size_t i = 0; i < n; i++) {
        p[i]->key = pb_from(items[i].key);
        p[i]->value = pb_from(items[i].value);
        p[i]->age_ms = items[i].age_ms;
        p[i]->left_ms = items[i].left_ms;
    }
    return p;
}

static int get_notes(struct pr_arena *arena, Postrider__Note *const *p, size_t n, struct wire_note **ret)
{
    WIRE_CHECK(n <= WIRE_NOTES_MAX, PR_ETOOBIG);
    struct wire_note *items = pr_arena_alloc(arena, n * sizeof *items);
    for (size_t i = 0; i < n; i++) {
        WIRE_CHECK(p[i]->key.len >= 1 && p[i]->key.len <= WIRE_NOTE_KEY_MAX && p[i]->value.len <= WIRE_NOTE_VALUE_MAX, PR_EPARSE);
        items[i] = (struct wire_note){pb_slice(p[i]->key), pb_slice(p[i]->value), p[i]->age_ms, p[i]->left_ms};
    }
    *ret = items;
    return 0;
}

static void req_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    const struct wire_notes_req *r = &m->notes_req;
    Postrider__NotesReq *p = frame->notes_req;
    p->shard = r->shard;
    p->term = r->term;
    p->n_asked = r->n_asked;
    p->asked = pr_arena_alloc(e->arena, r->n_asked * sizeof *p->asked);
    for (size_t i = 0; i < r->n_asked; i++)
        p->asked[i] = pb_from(r->asked[i]);
    p->n_learned = r->n_learned;
    p->learned = put_notes(e->arena, r->learned, r->n_learned);
}

static int req_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__NotesReq *p = frame->notes_req;
    struct wire_notes_req r = {.shard = p->shard, .term = p->term, .n_asked = p->n_asked, .n_learned = p->n_learned};
    WIRE_CHECK(p->n_asked <= WIRE_NOTES_MAX, PR_ETOOBIG);
    WIRE_CHECK(p->shard < WIRE_HOMES_MAX, PR_EPARSE);
    r.asked = pr_arena_alloc(d->arena, p->n_asked * sizeof *r.asked);
    for (size_t i = 0; i < p->n_asked; i++) {
        WIRE_CHECK(p->asked[i].len >= 1 && p->asked[i].len <= WIRE_NOTE_KEY_MAX, PR_EPARSE);
        r.asked[i] = pb_slice(p->asked[i]);
    }
    int rc = get_notes(d->arena, p->learned, p->n_learned, &r.learned);
    m->notes_req = r;
    return rc;
}

static void notes_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    const struct wire_notes *n = &m->notes;
    Postrider__Notes *p = frame->notes;
    p->shard = n->shard;
    p->term = n->term;
    p->n_items = n->n;
    p->items = put_notes(e->arena, n->items, n->n);
}

static int notes_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__Notes *p = frame->notes;
    struct wire_notes n = {.shard = p->shard, .term = p->term, .n = p->n_items};
    WIRE_CHECK(p->shard < WIRE_HOMES_MAX, PR_EPARSE);
    int rc = get_notes(d->arena, p->items, p->n_items, &n.items);
    m->notes = n;
    return rc;
}

const struct wire_codec pr_wire_codecs_notes[2] = {
    {WIRE_NOTES_REQ, POSTRIDER__FRAME__BODY_NOTES_REQ, req_encode, req_decode},
    {WIRE_NOTES, POSTRIDER__FRAME__BODY_NOTES, notes_encode, notes_decode},
};
