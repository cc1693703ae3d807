/* upload_header.c - gives the addresses in the header of a submitted message their canonical forms, before any of it is
 * sent to the queue.
 *
 *   1. The first chunk is held back. It must contain the whole header; a larger header is refused.
 *   2. The tables are asked for one address after the other (common/mail/rewrite/canonical.c). A slow table delays this message
 *      only: its owner is told that there is no space, or waits for the answer to its commit anyway.
 *   3. The chunk continues with the new header, and the upload becomes an ordinary one.
 *
 * This does not change the body, nor its DKIM hash, which is computed later. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/rewrite/canonical.h"
#include "common/mail/mime/header.h"
#include "ingress/shell/lookups.h"
#include "ingress/shell/spool/spool_internal.h"

enum { HEADER_MAX = WIRE_CHUNK_MAX / 8 * 7 }; /* leaves room for folding */

struct upload_header {
    struct upload *upload;
    enum ing_spool_status status;
    struct lookups *lookups;
    struct mail_rewrite_rules rules;
    struct mail_canonical *machine; /* NULL: the first chunk has not arrived */
    uint64_t lookup;                /* look-up under way; 0: none */
    bool asking;                    /* inside pr_table_find */
    bool utf8;
    struct pr_buf chunk;
    size_t header_len; /* length of the header within the chunk */
    bool committing;   /* the chunk is the last one, with this envelope */
    struct mail_envelope envelope;
};

void ing_upload_canonical(struct upload *u, struct lookups *lookups, bool utf8)
{
    struct mail_rewrite_rules rules;
    pr_assert(u->state == UPLOAD_OPEN && u->next_seq == 0 && u->header == NULL);
    if (!pr_config_has_canonical(lookups->config))
        return;
    ing_lookups_rules(lookups, &rules);
    if (!pr_mail_canonical_needed(&rules))
        return;
    u->header = pr_new(struct upload_header);
    *u->header = (struct upload_header){.upload = u, .lookups = ing_lookups_ref(lookups), .rules = rules, .utf8 = utf8};
}

void ing_upload_header_free(struct upload *u)
{
    struct upload_header *h = u->header;
    if (h == NULL)
        return;
    u->header = NULL;
    pr_table_cancel(h->lookups->tables, h->lookup);
    pr_mail_canonical_free(h->machine);
    pr_buf_fini(&h->chunk);
    ing_lookups_unref(h->lookups);
    pr_free(h);
}

/* The chunk with the new header; *ret_header: length of that header. */
static struct pr_buf take_chunk(struct upload_header *h, size_t *ret_header)
{
    struct pr_buf out = {NULL, 0, 0};
    *ret_header = h->header_len;
    if (!pr_mail_canonical_result(h->machine, &out)) {
        out = h->chunk;
    } else {
        *ret_header = out.len;
        pr_buf_append(&out, h->chunk.ptr + h->header_len, h->chunk.len - h->header_len);
        pr_buf_fini(&h->chunk);
    }
    pr_buf_init(&h->chunk);
    return out;
}

/* Returns what upload_append does. */
static bool pass_on(struct upload_header *h)
{
    struct upload *u = h->upload;
    struct mail_envelope envelope = h->envelope;
    bool committing = h->committing;
    size_t before = h->chunk.len, held = h->chunk.cap, header;
    struct pr_buf chunk = take_chunk(h, &header);
    budget_give(u->spool->o.budget, held);
    u->held -= held;
    u->grown = (int64_t)chunk.len - (int64_t)before;
    ing_upload_header_free(u);
    if (chunk.len > WIRE_CHUNK_MAX) {
        struct pr_buf first = {NULL, 0, 0};
        pr_buf_append(&first, chunk.ptr, header);
        pr_buf_consume(&chunk, header);
        (void)ing_upload_pass(u, UPLOAD_ADDRESSES, &first);
    }
    if (!committing)
        return ing_upload_pass(u, UPLOAD_ADDRESSES, &chunk);
    ing_upload_pass_last(u, UPLOAD_ADDRESSES, &envelope, &chunk);
    return true;
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value);

/* MAIL_REWRITE_ASK: a table will answer later. */
static enum mail_rewrite_state advance(struct upload_header *h)
{
    struct mail_rewrite_question q;
    enum mail_rewrite_state state;
    while ((state = pr_mail_canonical_next(h->machine, &q)) == MAIL_REWRITE_ASK) {
        h->asking = true;
        h->lookup = pr_table_find(h->lookups->tables, q.table, q.key, on_found, h);
        h->asking = false;
        if (h->lookup != 0)
            return state;
    }
    if (state == MAIL_REWRITE_DONE)
        return state;
    pr_warn(h->upload->spool->o.log, "rewrite_failed", PR_SL("upload", ing_upload_token(h->upload)),
            PR_S("where", "header"), PR_SL("error", pr_mail_canonical_why(h->machine)));
    h->status = state == MAIL_REWRITE_TOO_MANY ? ING_SPOOL_HEADER : ING_SPOOL_LOOKUP;
    return state;
}

/* Call this from the loop only; it may free the upload. */
static void tell_failure(struct upload *u)
{
    const struct upload_header *h = u->header;
    if (h->committing)
        ing_upload_finish(u, h->status, 0);
    else
        u->ops->lost(u->owner, h->status);
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct upload_header *h = data;
    struct upload *u = h->upload;
    struct mail_rewrite *address = pr_mail_canonical_asks(h->machine);
    if (status == PR_TABLE_FOUND)
        pr_mail_rewrite_found(address, value);
    else if (status == PR_TABLE_NOT_FOUND)
        pr_mail_rewrite_not_found(address);
    else
        pr_mail_rewrite_failed(address, value);
    if (h->asking)
        return; /* the loop in advance continues */
    h->lookup = 0;
    enum mail_rewrite_state state = advance(h);
    bool open = !h->committing;
    if (state != MAIL_REWRITE_ASK && state != MAIL_REWRITE_DONE)
        tell_failure(u);
    else if (state == MAIL_REWRITE_DONE && pass_on(h) && open)
        u->ops->space(u->owner);
}

bool ing_upload_header_take(struct upload *u, struct pr_buf *chunk, const struct mail_envelope *envelope)
{
    struct upload_header *h = u->header;
    struct pr_mail_header_scan scan;
    enum mail_rewrite_state state = MAIL_REWRITE_TOO_MANY;
    pr_assert(h->machine == NULL);
    h->chunk = *chunk;
    pr_buf_init(chunk);
    u->held += h->chunk.cap;
    budget_force(u->spool->o.budget, h->chunk.cap);
    h->committing = envelope != NULL;
    if (h->committing)
        h->envelope = *envelope;
    pr_mail_header_scan_init(&scan);
    pr_mail_header_scan(&scan, pr_buf_slice(&h->chunk));
    h->header_len = scan.header_bytes;
    h->status = ING_SPOOL_HEADER;
    if (scan.done || h->committing) {
        h->machine = pr_mail_canonical_new(&h->rules, pr_slice(h->chunk.ptr, h->header_len), HEADER_MAX, h->utf8);
        state = advance(h);
    }
    if (state == MAIL_REWRITE_DONE)
        return pass_on(h);
    if (state != MAIL_REWRITE_ASK)
        ing_upload_later(u, tell_failure);
    return false;
}
