#include "ingress/core/body_header.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/mail/mime/addrlist.h"
#include "common/mail/mime/header_rewrite.h"
#include "common/mail/mime/mime.h"
#include "common/mail/mime/signers.h"

/* What may be added to a header, at most. */
size_t ing_header_amend_max(const struct ing_session *s)
{
    enum { SHARE = 8 };
    return s->o->chunk_max / SHARE;
}

/* ---- fields that name marks ---- */

/* Takes them out of the part of the header that is in the chunk. Returns the number of octets removed. */
static size_t take_marks(struct ing_session *s)
{
    struct ing_tx *tx = s->tx;
    struct pr_buf *b = &tx->chunk;
    size_t start = tx->cut ? 0 : tx->trace_bytes, before = b->len;
    if (tx->marks == NULL) {
        tx->marks = pr_arena_zalloc(&tx->arena, sizeof *tx->marks);
        tx->marks->fields = s->o->mark_fields;
        tx->marks->arena = &tx->arena;
    }
    b->len = start + pr_mail_marks_take(tx->marks, b->ptr + start, b->len - start);
    tx->total_bytes -= before - b->len;
    return before - b->len;
}

/* Before the spool gets a chunk that ends within the header. What may be the beginning of such a field stays behind;
 * returns its length. */
size_t ing_header_take_marks_early(struct ing_session *s, char behind[])
{
    struct ing_tx *tx = s->tx;
    if (tx->amended || tx->header.marks == NULL)
        return 0;
    size_t n = pr_mail_header_undecided(&tx->header);
    tx->chunk.len -= n;
    memcpy(behind, tx->chunk.ptr + tx->chunk.len, n);
    (void)take_marks(s);
    return n;
}

/* ---- completing the header ---- */

/* Does the content begin with a header (perhaps an empty one), or is it text without a header? */
static bool begins_with_field(struct pr_slice content)
{
    struct pr_slice line = pr_slice_head(content, pr_slice_find(content, '\n'));
    size_t colon = pr_slice_find(line, ':');
    if (line.len == 0 || (line.len == 1 && line.ptr[0] == '\r'))
        return true;
    return colon != SIZE_MAX && pr_mail_field_name_valid(pr_slice_trim(pr_slice_head(line, colon)));
}

/* Replaces n octets of the chunk by `with`. */
static void splice(struct ing_tx *tx, size_t at, size_t n, struct pr_slice with)
{
    struct pr_buf *b = &tx->chunk;
    if (with.len > n)
        (void)pr_buf_reserve(b, with.len - n);
    memmove(b->ptr + at + with.len, b->ptr + at + n, b->len - at - n);
    memcpy(b->ptr + at, with.ptr, with.len);
    b->len = b->len - n + with.len;
    tx->total_bytes = tx->total_bytes - n + with.len;
}

/* Removes Bcc fields, which some clients leave to the server to remove. Returns the number of octets removed. */
static size_t drop_bcc(struct ing_tx *tx)
{
    struct pr_buf *b = &tx->chunk;
    size_t before = b->len;
    b->len = tx->trace_bytes + pr_mail_header_drop_bcc(b->ptr + tx->trace_bytes, b->len - tx->trace_bytes);
    tx->total_bytes -= before - b->len;
    return before - b->len;
}

/* The same for the field that we have written for a content filter. */
static size_t take_signers(struct ing_tx *tx)
{
    struct pr_buf *b = &tx->chunk, signers = {NULL, 0, 0};
    size_t before = b->len;
    b->len = tx->trace_bytes +
             pr_mail_signers_take(b->ptr + tx->trace_bytes, b->len - tx->trace_bytes, &signers, &tx->is_new);
    tx->total_bytes -= before - b->len;
    tx->signers = pr_arena_take(&tx->arena, &signers);
    return before - b->len;
}

/* header_len: length of the header after our Received field. If too many addresses lack a domain, they stay as they
 * are. */
static void complete(struct ing_session *s, size_t header_len)
{
    struct ing_tx *tx = s->tx;
    struct pr_buf out = {NULL, 0, 0};
    struct mail_completion c = {.date = s->now.wall, .id = tx->id, .hostname = s->o->hostname, .sender = tx->sender};
    struct pr_slice header = pr_slice_head(pr_slice_from(pr_buf_slice(&tx->chunk), tx->trace_bytes), header_len);
    pr_mail_complete(&c, tx->header.seen, &out);
    size_t fields = out.len;
    if (tx->header.seen == 0 && !begins_with_field(pr_slice_from(pr_buf_slice(&tx->chunk), tx->trace_bytes)))
        pr_buf_str(&out, "\r\n");
    int rc = PR_ENOTFOUND;
    if (s->o->origin.len > 0 && out.len == fields)
        rc = pr_mail_header_add_origin(header, s->o->origin,
                                       ing_header_amend_max(s) - PR_MIN(fields + SLACK, ing_header_amend_max(s)), &out);
    if (rc == 0 || out.len > 0)
        splice(tx, tx->trace_bytes, rc == 0 ? header_len : 0, pr_buf_slice(&out));
    pr_buf_fini(&out);
}

/* The domain of the first address in From, in the arena. If the host has put the envelope sender into another domain,
 * the same will happen to From. Without From, one is made of the sender. */
static struct pr_slice author_domain(struct ing_tx *tx, struct pr_slice header)
{
    struct pr_buf address = {NULL, 0, 0}, name = {NULL, 0, 0};
    struct pr_slice from = pr_mail_header_value(header, "From"), domain;
    int rc = pr_mail_addrlist_next(&from, &address, &name);
    while (rc == 0 && pr_domain_of(pr_buf_slice(&address)).len == 0 && pr_slice_find(from, '@') != SIZE_MAX)
        rc = pr_mail_addrlist_next(&from, &address, &name); /* Doe, John <john@example.com> */
    domain =
        rc == 0 ? pr_domain_of(pr_buf_slice(&address)) : pr_domain_of(rc == PR_ENOTFOUND ? tx->from : pr_slice("", 0));
    if (pr_slice_ieq(domain, pr_domain_of(tx->from)))
        domain = pr_domain_of(tx->sender);
    pr_buf_clear(&name);
    pr_mail_domain_normalize(domain, &name);
    domain = pr_arena_dup(&tx->arena, pr_buf_slice(&name));
    pr_buf_fini(&address);
    pr_buf_fini(&name);
    return domain;
}

/* The header is complete and still in the chunk. */
static void note_author(struct ing_session *s)
{
    struct ing_tx *tx = s->tx;
    struct ing_author *a = pr_arena_zalloc(&tx->arena, sizeof *a);
    a->seen = tx->header.seen | (tx->complete ? MAIL_HEADER_DATE | MAIL_HEADER_MESSAGE_ID | MAIL_HEADER_FROM : 0);
    a->twice = tx->header.twice;
    a->domain = author_domain(tx, pr_slice_from(pr_buf_slice(&tx->chunk), tx->trace_bytes));
    a->sender = tx->sender;
    a->leaves = tx->leaves;
    a->marked = &tx->marked;
    tx->author = a;
}

/* Runs once, when the whole header has arrived: takes out fields that name marks, adds missing fields and removes Bcc
 * while the header is still in the chunk. The spool already has part of a header larger than that: it stays as it is,
 * and the message is refused if that would show a Bcc. */
void ing_header_amend(struct ing_session *s)
{
    struct ing_tx *tx = s->tx;
    bool bcc = (tx->header.seen & MAIL_HEADER_BCC) != 0 && ing_session_submits(s);
    size_t header_len = tx->header.header_bytes;
    tx->amended = true;
    if (!tx->discard && (tx->marks != NULL || (tx->header.seen & MAIL_HEADER_MARK) != 0)) {
        header_len -= take_marks(s);
        pr_mail_marks_end(tx->marks);
    }
    if (!tx->discard && !tx->cut && tx->import != NULL)
        ing_import_read_header(s);
    else if (!tx->discard && !tx->cut && s->o->filtered)
        header_len -= take_signers(tx);
    if (!tx->discard && !tx->cut && s->o->judges && ing_session_submits(s))
        note_author(s);
    if (tx->discard || !(bcc || tx->complete))
        return;
    if (tx->cut || tx->trace_bytes + header_len + SLACK > s->o->chunk_max - ing_header_amend_max(s)) { /* make_room */
        tx->stuck = bcc;
        return;
    }
    if (bcc)
        header_len -= drop_bcc(tx);
    if (tx->complete)
        complete(s, header_len);
}

/* Scans the last n octets of the chunk. As in Postfix, the first line of an mbox file becomes a field, and any other
 * line that is no field begins the body. The next host would see it so, and would break our signature by adding the
 * empty line. Mail of others keeps such lines, for the sake of its own signatures. */
void ing_header_scan(struct ing_session *s, size_t n)
{
    struct ing_tx *tx = s->tx;
    struct pr_mail_header_scan *h = &tx->header;
    h->strict = h->strict && !tx->cut && (!tx->discard || ing_session_submits(s));
    pr_mail_header_scan(h, pr_slice_from(pr_buf_slice(&tx->chunk), tx->chunk.len - n));
    if (!h->junk || tx->discard)
        return;
    size_t at = tx->trace_bytes + h->header_bytes;
    struct pr_slice line = pr_slice_from(pr_buf_slice(&tx->chunk), at);
    bool first = h->header_bytes == 0;
    bool mbox =
        first && (pr_slice_starts(line, PR_SLICE_LIT("From ")) || pr_slice_starts(line, PR_SLICE_LIT(">From ")));
    if (mbox)
        splice(tx, at, 0, PR_SLICE_LIT("X-Mailbox-Line: "));
    else if (ing_session_submits(s))
        splice(tx, at, 0, PR_SLICE_LIT("\r\n"));
    pr_mail_header_scan_resume(h);
    h->strict = ing_session_submits(s);
    ing_header_scan(s, tx->chunk.len - at);
}
