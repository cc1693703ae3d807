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
#include "ingress/shell/stages/asker.h"

enum { HEADER_MAX = WIRE_CHUNK_MAX / 8 * 7 }; /* leaves room for folding */

struct upload_header {
    struct asker asker; /* keeps the chunk */
    struct mail_rewrite_rules rules;
    struct mail_canonical *machine; /* NULL: the first chunk has not arrived */
    bool utf8;
    size_t header_len; /* length of the header within the chunk */
    bool committing;   /* the chunk is the last one */
};

static struct upload_header *of(struct stage *s) { return pr_container_of(s, struct upload_header, asker.stage); }

/* The chunk with the new header; *ret_header: length of that header. */
static struct pr_buf take_chunk(struct upload_header *h, size_t *ret_header)
{
    struct pr_buf old = ing_asker_take(&h->asker), out = {NULL, 0, 0};
    *ret_header = h->header_len;
    if (!pr_mail_canonical_result(h->machine, &out))
        return old;
    *ret_header = out.len;
    pr_buf_append(&out, old.ptr + h->header_len, old.len - h->header_len);
    h->asker.stage.context->grown += (int64_t)out.len - (int64_t)old.len;
    pr_buf_fini(&old);
    return out;
}

/* Frees h. Returns what upload_append does. */
static bool pass_on(struct upload_header *h)
{
    const struct stage stage = h->asker.stage;
    struct mail_envelope envelope = h->asker.envelope;
    bool committing = h->committing;
    size_t header;
    struct pr_buf chunk = take_chunk(h, &header);
    ing_stage_leave(&h->asker.stage);
    if (chunk.len > WIRE_CHUNK_MAX) {
        struct pr_buf first = {NULL, 0, 0};
        pr_buf_append(&first, chunk.ptr, header);
        pr_buf_consume(&chunk, header);
        (void)ing_stage_pass(&stage, &first);
    }
    if (!committing)
        return ing_stage_pass(&stage, &chunk);
    ing_stage_pass_last(&stage, &envelope, &chunk);
    return false;
}

/* True: there is space for the next chunk. */
static bool advance(struct upload_header *h)
{
    struct mail_rewrite_question q;
    enum mail_rewrite_state state;
    while ((state = pr_mail_canonical_next(h->machine, &q)) == MAIL_REWRITE_ASK) {
        h->asker.query = (struct ing_query){.kind = ING_QUERY_TABLE, .table = q.table, .key = q.key, .machine = pr_mail_canonical_asks(h->machine)};
        if (!ing_asker_ask(&h->asker))
            return false;
    }
    if (state == MAIL_REWRITE_DONE)
        return pass_on(h);
    h->asker.query.why = pr_mail_canonical_why(h->machine);
    ing_asker_fail(&h->asker, "header", state == MAIL_REWRITE_TOO_MANY ? ING_SPOOL_HEADER : ING_SPOOL_LOOKUP);
    return false;
}

static void resume(struct asker *a)
{
    struct upload *u = a->stage.upload;
    if (advance(of(&a->stage)))
        ing_stage_space(u);
}

static bool begin(struct upload_header *h, const struct mail_envelope *envelope, struct pr_buf *chunk)
{
    struct pr_mail_header_scan scan;
    pr_assert(h->machine == NULL);
    ing_asker_keep(&h->asker, envelope, chunk);
    h->committing = envelope != NULL;
    pr_mail_header_scan_init(&scan);
    pr_mail_header_scan(&scan, pr_buf_slice(&h->asker.piece));
    h->header_len = scan.header_bytes;
    if (!scan.done && !h->committing) {
        ing_upload_fail(h->asker.stage.upload, ING_SPOOL_HEADER);
        return false;
    }
    h->machine = pr_mail_canonical_new(&h->rules, pr_slice(h->asker.piece.ptr, h->header_len), HEADER_MAX, h->utf8);
    return advance(h);
}

static bool on_open(struct upload *u, const struct stage_origin *origin)
{
    struct mail_rewrite_rules rules;
    bool once = origin->imported || origin->lookups->config->rewrite.as_postfix;
    if (!origin->submitted || (once && origin->filtered) || !pr_config_has_canonical(origin->lookups->config))
        return true;
    ing_lookups_rules(origin->lookups, &rules);
    if (!pr_mail_canonical_needed(&rules))
        return true;
    struct upload_header *h = pr_new(struct upload_header);
    h->rules = rules;
    h->utf8 = origin->utf8;
    ing_asker_join(&h->asker, u, &ing_stage_header, origin->lookups, resume);
    return true;
}

static bool on_take(struct stage *s, struct pr_buf *chunk) { return begin(of(s), NULL, chunk); }

static void on_finish(struct stage *s, const struct mail_envelope *envelope, struct pr_buf *last) { (void)begin(of(s), envelope, last); }

static void on_free(struct stage *s)
{
    struct upload_header *h = of(s);
    pr_mail_canonical_free(h->machine);
    ing_asker_fini(&h->asker);
    pr_free(h);
}

const struct stage_type ing_stage_header = {STAGE_HEADER, on_open, on_take, on_finish, on_free};
