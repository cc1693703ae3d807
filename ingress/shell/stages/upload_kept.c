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
    struct mail_envelope envelope;
};

bool ing_upload_keep(struct upload *u)
{
    struct pieces p;
    pr_assert(u->state == UPLOAD_OPEN && u->next_seq == 0 && u->kept == NULL);
    if (!ing_pieces_open(&p, u, UPLOAD_VERIFIED))
        return false;
    u->kept = pr_new(struct upload_kept);
    u->kept->pieces = p;
    return true;
}

struct kept *ing_upload_kept(const struct upload *u) { return u->kept == NULL ? NULL : u->kept->pieces.content; }

void ing_upload_head(struct upload *u, struct pr_buf *field, struct pr_slice id, bool to_seal)
{
    u->kept->to_seal = to_seal && field->len <= SEALED_MAX;
    u->kept->field = *field;
    pr_buf_init(field);
    pr_buf_add(&u->kept->id, id);
}

void ing_upload_kept_free(struct upload *u)
{
    struct upload_kept *k = u->kept;
    if (k == NULL)
        return;
    u->kept = NULL;
    ing_pieces_fini(&k->pieces);
    pr_buf_fini(&k->field);
    pr_buf_fini(&k->id);
    pr_free(k);
}

void ing_upload_kept_append(struct upload *u, struct pr_buf *chunk) { ing_pieces_add(&u->kept->pieces, chunk); }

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
    k->pieces.upload->grown += (int64_t)first.len - (int64_t)before;
    ing_pieces_put_first(&k->pieces, &first);
}

void ing_upload_kept_commit(struct upload *u, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct upload_kept *k = u->kept;
    ing_pieces_add(&k->pieces, last);
    ing_pieces_complete(&k->pieces);
    pr_assert(k->pieces.content->refs == 1);
    k->envelope = *envelope;
    if (k->to_seal)
        (void)pr_slice_cut(pr_buf_slice(&k->field), ':', &k->envelope.verified);
    change_header(k);
    ing_pieces_go_on(&k->pieces, &k->envelope);
}
