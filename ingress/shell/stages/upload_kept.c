/* upload_kept.c - keeps a message until its sender has been verified, because the result is written at its top. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/mime/header_rewrite.h"
#include "common/mailauth/authres.h"
#include "ingress/shell/stages/pieces.h"

enum { SEALED_MAX = 16 * 1024 }; /* the size of an envelope is limited */

struct upload_kept {
    struct pieces pieces;
    struct pr_buf field, id;
    bool to_seal;
};

static struct upload_kept *of(struct stage *s) { return pr_container_of(s, struct upload_kept, pieces.stage); }

bool ing_upload_keep(struct upload *u)
{
    if (!ing_upload_reserve(u))
        return false;
    struct upload_kept *k = pr_new(struct upload_kept);
    ing_pieces_join(&k->pieces, u, &ing_stage_kept);
    return true;
}

struct kept *ing_upload_kept(const struct upload *u)
{
    struct stage *s = ing_stage_find(u, STAGE_KEPT);
    return s == NULL ? NULL : of(s)->pieces.content;
}

void ing_upload_head(struct upload *u, struct pr_buf *field, struct pr_slice id, bool to_seal)
{
    struct upload_kept *k = of(ing_stage_find(u, STAGE_KEPT));
    k->to_seal = to_seal && field->len <= SEALED_MAX;
    k->field = *field;
    pr_buf_init(field);
    pr_buf_add(&k->id, id);
}

static void on_free(struct stage *s)
{
    struct upload_kept *k = of(s);
    ing_pieces_fini(&k->pieces);
    pr_buf_fini(&k->field);
    pr_buf_fini(&k->id);
    pr_free(k);
}

static void change_header(struct upload_kept *k)
{
    if (k->field.len == 0)
        return;
    ing_pieces_join_header(&k->pieces);
    /* Below our own Received field, which milters expect at the top. */
    struct pr_buf first = ing_pieces_take(&k->pieces, 0);
    size_t before = first.len, at = pr_mail_field_len(pr_buf_slice(&first));
    first.len = at + pr_authres_remove(first.ptr + at, first.len - at, pr_buf_slice(&k->id));
    (void)pr_buf_reserve(&first, k->field.len);
    memmove(first.ptr + at + k->field.len, first.ptr + at, first.len - at);
    memcpy(first.ptr + at, k->field.ptr, k->field.len);
    first.len += k->field.len;
    k->pieces.stage.context->grown += (int64_t)first.len - (int64_t)before;
    ing_pieces_put_first(&k->pieces, &first);
}

static void on_finish(struct stage *s, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct upload_kept *k = of(s);
    ing_pieces_complete(&k->pieces, envelope, last);
    pr_assert(k->pieces.content->refs == 1);
    if (k->to_seal)
        (void)pr_slice_cut(pr_buf_slice(&k->field), ':', &k->pieces.envelope.verified);
    change_header(k);
    ing_pieces_go_on(&k->pieces);
}

const struct stage_type ing_stage_kept = {STAGE_KEPT, NULL, ing_pieces_keep, on_finish, on_free};
