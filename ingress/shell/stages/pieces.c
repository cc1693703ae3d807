#include "ingress/shell/stages/pieces.h"

#include "common/base/alloc.h"
#include "common/base/array.h"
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

void ing_pieces_init(struct pieces *p, const struct stage *stage)
{
    p->stage = *stage;
    p->content = pr_new(struct kept);
    p->content->refs = 1;
}

void ing_pieces_join(struct pieces *p, struct upload *u, const struct stage_type *type)
{
    ing_stage_join(&p->stage, u, type);
    ing_pieces_init(p, &p->stage);
    p->ahead = p->stage.context->size_hint;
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
    PR_ARRAY_GROW(c->pieces, c->n, c->cap, 4);
    ing_upload_hold(p->stage.upload, piece->cap - arrived);
    p->ahead -= arrived;
    c->pieces[c->n++] = *piece;
    pr_buf_init(piece);
}

bool ing_pieces_keep(struct stage *s, struct pr_buf *chunk)
{
    if (chunk->len > 0) /* one that was cut has room to spare, which no reservation covers */
        *chunk = (struct pr_buf){pr_realloc(chunk->ptr, chunk->len), chunk->len, chunk->len};
    ing_pieces_add(pr_container_of(s, struct pieces, stage), chunk);
    return true; /* the budget alone limits what the client may send */
}

void ing_pieces_complete(struct pieces *p, const struct mail_envelope *envelope, struct pr_buf *last)
{
    ing_pieces_add(p, last);
    ing_upload_release(p->stage.upload, p->ahead);
    p->ahead = 0;
    p->envelope = *envelope;
}

struct pr_buf ing_pieces_take(struct pieces *p, size_t i)
{
    struct pr_buf piece = p->content->pieces[i];
    ing_upload_release(p->stage.upload, piece.cap);
    pr_buf_init(&p->content->pieces[i]);
    return piece;
}

void ing_pieces_put_first(struct pieces *p, struct pr_buf *piece)
{
    ing_upload_hold(p->stage.upload, piece->cap);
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

static void feed(struct stage *s)
{
    struct pieces *p = pr_container_of(s, struct pieces, stage);
    for (;;) {
        struct pr_buf part = next_part(p);
        if (p->next == p->content->n) {
            ing_stage_feed(s->upload, NULL, NULL);
            ing_stage_pass_last(s, &p->envelope, &part);
            return;
        }
        if (!ing_stage_pass(s, &part))
            return;
    }
}

void ing_pieces_go_on(struct pieces *p)
{
    pr_assert(p->next < p->content->n);
    ing_stage_feed(p->stage.upload, feed, &p->stage);
    feed(&p->stage);
}
