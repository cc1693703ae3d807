#include "scheduler/storage/queue/content_read.h"

#include "scheduler/storage/queue/dictionary_rows.h"

void pr_content_reader_fini(struct content_reader *r)
{
    pr_unpacker_free(r->unpacker);
    for (size_t i = 0; i < CONTENT_DICTIONARIES; i++)
        pr_buf_fini(&r->recent[i].content);
    *r = (struct content_reader){0};
}

/* Moves the dictionary to the front, or else the one that was not used for the longest time. */
static bool recall(struct content_reader *r, struct pr_slice id)
{
    size_t at = 0;
    while (at + 1 < CONTENT_DICTIONARIES && !pr_slice_eq(id, pr_slice(r->recent[at].id.bytes, PACK_ID_LEN)))
        at++;
    struct content_dictionary d = r->recent[at];
    memmove(&r->recent[1], &r->recent[0], at * sizeof d);
    r->recent[0] = d;
    return pr_slice_eq(id, pr_slice(d.id.bytes, PACK_ID_LEN)) && d.content.len > 0;
}

int pr_content_learn(struct content_reader *r, struct pr_slice id, struct pr_slice packed)
{
    struct content_dictionary *d = &r->recent[0];
    if (r->unpacker == NULL)
        r->unpacker = pr_unpacker_new();
    (void)recall(r, id);
    memcpy(d->id.bytes, id.ptr, PACK_ID_LEN);
    pr_buf_clear(&d->content);
    return pr_unpack(r->unpacker, PR_SLICE_LIT(""), packed, &d->content);
}

static int read_copy(struct content_reader *r, struct stage *s, struct pr_slice id, unsigned copy, struct pr_buf *out)
{
    struct pr_slice row;
    size_t at = out->len;
    pr_stage_lock(s);
    int err = pr_dictionary_read(s, id, copy, &row);
    if (err == 0)
        pr_buf_add(out, row);
    pr_stage_unlock(s);
    if (err == 0)
        err = pr_content_learn(r, id, pr_slice_from(pr_buf_slice(out), at));
    if (err != 0)
        out->len = at;
    return err;
}

/* Copies that are both wrong are probably so on all replicas, and no repair would help. */
int pr_content_dictionary(struct content_reader *r, struct stage *s, struct pr_slice id, struct pr_buf *out)
{
    int err = read_copy(r, s, id, 0, out);
    if (err != PR_ECORRUPT)
        return err;
    PR_TRY(read_copy(r, s, id, 1, out));
    kv_note_damage(pr_stage_kv(s), "the two copies of a compression dictionary differ");
    return 0;
}

unsigned pr_content_good_copies(struct content_reader *r, struct stage *s, struct pr_slice id)
{
    struct pr_buf stored = {0};
    unsigned n = 0;
    for (unsigned copy = 0; copy < DICTIONARY_COPIES; copy++)
        n += read_copy(r, s, id, copy, &stored) == 0;
    pr_buf_fini(&stored);
    return n;
}

int pr_content_unpack(struct content_reader *r, struct stage *s, struct pr_slice id, struct pr_slice packed,
                      struct pr_buf *out)
{
    struct pr_buf stored = {0};
    int err = recall(r, id) ? 0 : pr_content_dictionary(r, s, id, &stored);
    pr_buf_fini(&stored);
    return err == 0 ? pr_unpack(r->unpacker, pr_buf_slice(&r->recent[0].content), packed, out) : err;
}

int pr_content_read(struct content_reader *r, struct stage *s, const struct qread_msg *m, uint32_t chunk,
                    struct pr_buf *out)
{
    struct pr_slice id = pr_dictionary_of(m->packed_with, chunk);
    if (id.len == 0)
        return pr_qread_body(s, m->body_id, chunk, out);
    struct pr_buf packed = {0};
    int err = pr_qread_body(s, m->body_id, chunk, &packed);
    if (err == 0)
        err = pr_content_unpack(r, s, id, pr_buf_slice(&packed), out);
    pr_buf_fini(&packed);
    return err;
}
