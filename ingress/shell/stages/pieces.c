#include "ingress/shell/stages/pieces.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/mime/header.h"

struct kept *ing_kept_ref(struct kept *k)
{
    k->refs++;
    return k;
}

void ing_kept_unref(struct kept *k)
{
    if (k == NULL || --k->refs > 0)
        return;
    for (size_t i = 0; i < k->n; i++)
        pr_buf_fini(&k->pieces[i]);
    pr_free(k->pieces);
    pr_free(k);
}

static void count(struct pieces *p, size_t bytes)
{
    budget_force(p->upload->spool->o.budget, bytes);
    p->upload->held += bytes;
}

static void give_back(struct pieces *p, size_t bytes)
{
    budget_give(p->upload->spool->o.budget, bytes);
    p->upload->held -= bytes;
}

void ing_pieces_init(struct pieces *p, struct upload *u, enum upload_stage stage)
{
    *p = (struct pieces){.upload = u, .content = pr_new(struct kept), .stage = stage};
    p->content->refs = 1;
}

bool ing_pieces_open(struct pieces *p, struct upload *u, enum upload_stage stage)
{
    if (!budget_take(u->spool->o.budget, u->size_hint, false))
        return false;
    ing_pieces_init(p, u, stage);
    u->held += u->size_hint;
    p->ahead = u->size_hint;
    return true;
}

void ing_pieces_fini(struct pieces *p)
{
    ing_kept_unref(p->content);
    p->content = NULL;
}

void ing_pieces_add(struct pieces *p, struct pr_buf *piece)
{
    struct kept *c = p->content;
    size_t arrived = PR_MIN(p->ahead, piece->cap);
    if (c->n == c->cap) {
        c->cap = c->cap == 0 ? 4 : c->cap * 2;
        c->pieces = pr_realloc(c->pieces, c->cap * sizeof *c->pieces);
    }
    count(p, piece->cap - arrived);
    p->ahead -= arrived;
    c->pieces[c->n++] = *piece;
    pr_buf_init(piece);
}

void ing_pieces_complete(struct pieces *p)
{
    give_back(p, p->ahead);
    p->ahead = 0;
}

struct pr_buf ing_pieces_take(struct pieces *p, size_t i)
{
    struct pr_buf piece = p->content->pieces[i];
    give_back(p, piece.cap);
    pr_buf_init(&p->content->pieces[i]);
    return piece;
}

void ing_pieces_put_first(struct pieces *p, struct pr_buf *piece)
{
    count(p, piece->cap);
    p->content->pieces[0] = *piece;
    pr_buf_init(piece);
}

void ing_pieces_append(struct pieces *p, size_t from, struct pr_slice bytes)
{
    const struct kept *c = p->content;
    while (bytes.len > 0) {
        bool begun = c->n > from && c->pieces[c->n - 1].len < WIRE_CHUNK_MAX;
        struct pr_buf piece = {NULL, 0, 0};
        if (begun)
            piece = ing_pieces_take(p, --p->content->n);
        struct pr_slice part = pr_slice_head(bytes, WIRE_CHUNK_MAX - piece.len);
        pr_buf_add(&piece, part);
        ing_pieces_add(p, &piece);
        bytes = pr_slice_from(bytes, part.len);
    }
}

void ing_pieces_join_header(struct pieces *p)
{
    struct kept *c = p->content;
    struct pr_mail_header_scan scan;
    size_t joined = 1;
    pr_mail_header_scan_init(&scan);
    pr_mail_header_scan(&scan, pr_buf_slice(&c->pieces[0]));
    struct pr_buf first = ing_pieces_take(p, 0);
    for (; !scan.done && joined < c->n; joined++) {
        struct pr_buf more = ing_pieces_take(p, joined);
        pr_mail_header_scan(&scan, pr_buf_slice(&more));
        pr_buf_add(&first, pr_buf_slice(&more));
        pr_buf_fini(&more);
    }
    ing_pieces_put_first(p, &first);
    memmove(c->pieces + 1, c->pieces + joined, (c->n - joined) * sizeof *c->pieces);
    c->n -= joined - 1;
}

/* ---- on to the next stage ---- */

/* The next octets, as many as fit a part. */
static struct pr_buf next_part(struct pieces *p)
{
    struct pr_buf *whole = &p->content->pieces[p->next], part = {NULL, 0, 0};
    if (whole->len <= WIRE_CHUNK_MAX)
        return ing_pieces_take(p, p->next++);
    pr_buf_append(&part, whole->ptr, WIRE_CHUNK_MAX);
    pr_buf_consume(whole, WIRE_CHUNK_MAX);
    return part;
}

static void give_back_owner(struct pieces *p)
{
    p->upload->ops = p->ops;
    p->upload->owner = p->owner;
}

static void feed(struct pieces *p)
{
    for (;;) {
        struct pr_buf part = next_part(p);
        if (p->next == p->content->n) {
            give_back_owner(p);
            ing_upload_pass_last(p->upload, p->stage, p->envelope, &part);
            return;
        }
        if (!ing_upload_pass(p->upload, p->stage, &part))
            return;
    }
}

static void on_space(void *owner) { feed(owner); }

static void on_lost(void *owner, enum ing_spool_status status)
{
    struct pieces *p = owner;
    give_back_owner(p);
    ing_upload_finish(p->upload, status, 0);
}

void ing_pieces_go_on(struct pieces *p, const struct mail_envelope *envelope)
{
    static const struct spool_owner ops = {.space = on_space, .lost = on_lost};
    struct upload *u = p->upload;
    pr_assert(p->next < p->content->n);
    p->envelope = envelope;
    p->ops = u->ops;
    p->owner = u->owner;
    u->ops = &ops;
    u->owner = p;
    feed(p);
}
