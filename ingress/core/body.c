/* Content on its way to the spool.
 *
 *   1. ing_body_open: memory for the first piece, the spool's permission, our Received field.
 *   2. Octets are decoded straight into the chunk that the spool will take; a full chunk is handed over. The first
 *      piece is small and grows, so that many small messages fit the budget.
 *   3. At the genuine end: commit, or one refusal.
 *
 * After a defect the session still reads and checks the rest but stores nothing. At the end it picks the refusal by
 * rank among all defects found, so the answer does not depend on how the bytes were split into packets.
 *
 * Without room the session stops reading (ING_BLOCK_SPACE) until ING_EV_SPACE or the space timeout, and that time does
 * not count against the peer's rate. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/mime/signers.h"
#include "ingress/core/body_header.h"

enum {
    FIRST_CHUNK = 16 * 1024,
    GROWTH = 4,
    TAIL = 16,        /* octets that a decoder may add: a pending CR and dot, a final CRLF */
    SCRATCH = 8 * 1024,
    TRACE_ROOM = 2048 /* for our Received field */
};

/* ---- memory ---- */

static void set_capacity(struct pr_buf *b, size_t cap)
{
    b->ptr = pr_realloc(b->ptr, cap);
    b->cap = cap;
}

static void wait_for_space(struct ing_session *s)
{
    if (!s->starved) {
        s->starved = true;
        s->starved_at = s->now.mono;
    }
    s->block |= ING_BLOCK_SPACE;
    s->block_until = pr_mono_add(s->starved_at, s->o->space_timeout_ms);
}

static void found_space(struct ing_session *s)
{
    if (!s->starved)
        return;
    uint64_t waited = pr_mono_since(s->now.mono, s->starved_at);
    s->starved = false;
    s->rate_start = pr_mono_add(s->rate_start, waited);
    s->rate_last = pr_mono_add(s->rate_last, waited);
}

static bool resize(struct ing_session *s, size_t cap)
{
    if (!ing_tx_reserve(s, cap))
        return false;
    set_capacity(&s->tx->chunk, cap);
    return true;
}

static void hand_over(struct ing_session *s)
{
    struct ing_tx *tx = s->tx;
    char behind[sizeof tx->header.name];
    if (!tx->amended && s->o->filtered) /* the header is too long to be searched for the field: nothing is signed */
        tx->signers = PR_SLICE_LIT(MAIL_SIGNERS_ONLY);
    size_t n = ing_header_take_marks_early(s, behind);
    tx->cut = true;
    tx->spool_full = !s->ops->spool_append(s->data, &tx->chunk);
    size_t left = tx->chunk.len;
    pr_assert(tx->chunk.cap == left && (left == 0 || tx->amended));
    pr_buf_append(&tx->chunk, behind, n);
    (void)ing_tx_reserve(s, left);
}

/* How long the chunk may become. While the header can still change (amend), this keeps room for the fields to add. */
static size_t chunk_end(const struct ing_session *s)
{
    return s->tx->amended ? s->o->chunk_max : s->o->chunk_max - ing_header_amend_max(s);
}

static size_t room_left(const struct ing_session *s)
{
    const struct ing_tx *tx = s->tx;
    size_t end = PR_MIN(tx->chunk.cap, chunk_end(s));
    return end > tx->chunk.len ? end - tx->chunk.len : 0;
}

/* Makes room in the chunk; false: there is none at the moment. */
static bool make_room(struct ing_session *s)
{
    struct ing_tx *tx = s->tx;
    if (tx->discard) {
        pr_buf_clear(&tx->chunk);
        if (tx->chunk.cap < SCRATCH)
            set_capacity(&tx->chunk, SCRATCH);
        return true;
    }
    if (room_left(s) >= SLACK)
        return true;
    if (tx->chunk.len + SLACK > chunk_end(s))
        hand_over(s);
    if (tx->spool_full)
        return false;
    size_t cap = tx->cut || tx->chunk.cap < SCRATCH ? s->o->chunk_max : PR_MIN(tx->chunk.cap * GROWTH, (size_t)s->o->chunk_max);
    return resize(s, cap);
}

/* How many of `want` octets may be decoded now, if each becomes at most `factor` octets; 0: wait for space. */
static size_t room(struct ing_session *s, size_t want, size_t factor)
{
    if (!make_room(s)) {
        wait_for_space(s);
        return 0;
    }
    found_space(s);
    return PR_MIN(want, (room_left(s) - TAIL) / factor);
}

/* ---- begin ---- */

static void add_trace(struct ing_session *s, struct pr_slice id)
{
    struct ing_tx *tx = s->tx;
    struct mail_received r = {
        .helo = s->helo,
        .client_name = s->name,
        .client_address = s->address,
        .by = s->o->hostname,
        .with = ing_protocol(s),
        .tls = s->o->received.hides_tls ? pr_slice("", 0) : s->tls,
        .login = s->o->received.shows_login ? s->login : pr_slice("", 0),
        .hides_client =
            s->o->received.hides_client || (s->o->received.hides_customer && ing_session_credential(s) != NULL),
        .software = s->o->received.software,
        .id = id,
        .for_ = tx->n_given == 1 ? tx->given : pr_slice("", 0),
        .date = s->now.wall,
        .priority = tx->timing.priority,
    };
    pr_mail_received_format(&r, &tx->chunk);
    pr_buf_add(&tx->chunk, pr_buf_slice(&tx->prepend));
    tx->total_bytes = tx->trace_bytes = tx->chunk.len;
}

static size_t first_capacity(const struct ing_session *s, uint64_t size)
{
    uint64_t max = s->o->chunk_max;
    uint64_t want = size < max ? size + TRACE_ROOM : max;
    return (size_t)PR_MIN(PR_MAX(want, (uint64_t)FIRST_CHUNK), max);
}

/* A chunk that grows is copied. So without SIZE it begins a little above the message before, if there is memory for that. */
static bool open_chunk(struct ing_session *s)
{
    enum { MORE = 8 };
    size_t least = first_capacity(s, s->tx->size_hint), guess = first_capacity(s, s->last_size + s->last_size / MORE);
    return (s->tx->size_hint == 0 && guess > least && resize(s, guess)) || resize(s, least);
}

enum ing_refusal_id ing_body_open(struct ing_session *s)
{
    struct ing_tx *tx = s->tx;
    struct pr_slice id = pr_slice("", 0);
    if (!open_chunk(s))
        return ING_R_MEMORY;
    enum ing_spool_status status = s->ops->spool_open(s->data, tx->size_hint, &id);
    if (status != ING_SPOOL_OK)
        return ing_refusal_of_spool(status);
    tx->open = true;
    pr_mail_header_scan_init(&tx->header);
    tx->header.marks = ing_session_submits(s) ? s->o->mark_fields : NULL;
    tx->header.strict = true;
    tx->id = pr_arena_dup(&tx->arena, id);
    tx->complete = s->o->complete || (s->o->complete_submitted && ing_session_submits(s));
    add_trace(s, id);
    return ING_R_NONE;
}

/* ---- defects ---- */

/* The refusal due for the defects found so far, by rank. */
static enum ing_refusal_id fault(const struct ing_session *s)
{
    const struct ing_tx *tx = s->tx;
    unsigned defects = s->o->line_policy == MAIL_DOT_REJECT ? tx->dot.defects | tx->crlf.defects : 0;
    if ((defects & (MAIL_DOT_BARE_CR | MAIL_DOT_BARE_LF)) != 0)
        return ING_R_BARE_NEWLINE;
    if ((defects & MAIL_DOT_NUL) != 0)
        return ING_R_NUL;
    if (tx->content_bytes > s->o->message_size_max)
        return ING_R_SIZE;
    if (tx->header.received > s->o->hops_max)
        return ING_R_LOOP;
    if (tx->header.longest_field > s->o->header_max)
        return ING_R_HEADER_FIELD;
    if (tx->stuck)
        return ING_R_HEADER;
    return tx->lost;
}

static void discard(struct ing_session *s)
{
    struct ing_tx *tx = s->tx;
    if (tx->discard)
        return;
    tx->discard = true;
    tx->spool_full = false;
    if (tx->open)
        s->ops->spool_abort(s->data);
    tx->open = false;
    pr_buf_fini(&tx->chunk);
    (void)ing_tx_reserve(s, 0);
    s->block &= ~(unsigned)ING_BLOCK_SPACE;
    found_space(s);
}

void ing_body_lost(struct ing_session *s, enum ing_refusal_id why)
{
    if (s->tx == NULL || !s->tx->open)
        return;
    if (s->tx->lost == ING_R_NONE)
        s->tx->lost = why;
    discard(s);
}

/* Content that begins with white space would continue our Received field: an empty line separates them. */
static void separate(struct ing_tx *tx, size_t before)
{
    struct pr_buf *b = &tx->chunk;
    if (tx->begun || b->len == before)
        return;
    tx->begun = true;
    if (b->ptr[before] != ' ' && b->ptr[before] != '\t')
        return;
    (void)pr_buf_reserve(b, 2);
    memmove(b->ptr + before + 2, b->ptr + before, b->len - before);
    memcpy(b->ptr + before, "\r\n", 2);
    b->len += 2;
}

/* After some octets were decoded to the chunk from `before` on. */
static void inspect(struct ing_session *s, size_t before, size_t used)
{
    struct ing_tx *tx = s->tx;
    separate(tx, before);
    struct pr_slice fresh = pr_slice(tx->chunk.ptr + before, tx->chunk.len - before);
    s->rate_last = s->now.mono;
    s->rate_bytes += used;
    tx->wire_bytes += used;
    tx->total_bytes += fresh.len;
    if (!tx->header.done)
        ing_header_scan(s, fresh.len);
    if (tx->header.done && !tx->amended)
        ing_header_amend(s);
    enum ing_refusal_id id = fault(s);
    if (id == ING_R_NONE)
        return;
    discard(s);
    if (tx->wire_bytes > s->o->message_size_max + s->o->swallow_max)
        ing_refuse_and_close(s, ING_AT_EOD, id, ING_CLOSE_REFUSED);
}

static void end(struct ing_session *s)
{
    ing_tx_drop(s);
    if (!s->closing)
        ing_move(s, ING_READY, "refused");
}

static void refuse_message(struct ing_session *s, enum ing_stage stage, enum ing_refusal_id id)
{
    ing_refuse(s, stage, id, pr_slice("", 0));
    end(s);
}

void ing_checked_eod(struct ing_session *s, const struct ing_question *q, const struct ing_verdict *v)
{
    (void)q;
    enum ing_refusal_id id = fault(s); /* the spool may have lost the message meanwhile */
    if (v->reply != NULL) {
        ing_refuse_verdict(s, ING_AT_EOD, v, pr_slice("", 0));
        end(s);
    } else if (id != ING_R_NONE) {
        refuse_message(s, ING_AT_EOD, id);
    } else {
        ing_tx_commit(s);
    }
}

static void finish(struct ing_session *s)
{
    struct ing_tx *tx = s->tx;
    enum ing_refusal_id id = fault(s);
    struct ing_question q = ing_question_of(s, ING_AT_EOD);
    q.size_bytes = s->last_size = tx->content_bytes;
    if (id == ING_R_NONE && !tx->amended) {
        ing_header_amend(s); /* the message has a header and no body */
        id = fault(s);
    }
    const char *text = NULL;
    if (id == ING_R_NONE)
        id = ing_tx_check_data(s, &text);
    if (text != NULL) {
        ing_refuse_reply(s, ING_AT_EOD, ING_WHY_HEADER, &(struct mail_reply){550, "5.6.0", text}, pr_slice("", 0));
        end(s);
        return;
    }
    if (id != ING_R_NONE) {
        refuse_message(s, ING_AT_EOD, id);
        return;
    }
    ing_tx_decide_marks(s);
    q.author = tx->author;
    q.tenant = tx->marked.marks.of[MAIL_MARK_TENANT];
    q.class_ = tx->marked.class_;
    q.rest = pr_buf_slice(&tx->chunk);
    ing_ask(s, &q);
}

/* ---- DATA ---- */

void ing_body_data(struct ing_session *s)
{
    struct ing_tx *tx = s->tx;
    size_t factor = s->o->line_policy == MAIL_DOT_NORMALIZE ? 2 : 1;
    size_t n = room(s, s->cur.len, factor);
    size_t before = tx->chunk.len;
    if (n == 0)
        return;
    size_t used = pr_mail_dot_decode(&tx->dot, pr_slice_head(s->cur, n), &tx->chunk);
    s->cur = pr_slice_from(s->cur, used);
    tx->content_bytes += tx->chunk.len - before;
    inspect(s, before, used);
    if (!s->closing && tx->dot.done)
        finish(s);
}

/* ---- BDAT ---- */

static void end_chunk(struct ing_session *s)
{
    struct ing_tx *tx = s->tx;
    if (tx->last && tx->body != MAIL_BODY_BINARYMIME) {
        size_t before = tx->chunk.len;
        pr_mail_crlf_finish(&tx->crlf, &tx->chunk);
        tx->total_bytes += tx->chunk.len - before;
        if (!tx->header.done)
            ing_header_scan(s, tx->chunk.len - before);
    }
    enum ing_refusal_id id = fault(s);
    if (tx->last) {
        finish(s);
    } else if (id != ING_R_NONE) {
        refuse_message(s, ING_AT_DATA, id);
    } else {
        ing_move(s, ING_BDAT, "end of chunk");
        ing_reply(s, 250, "2.0.0", "Chunk received");
    }
}

static void take_octets(struct ing_session *s, struct pr_slice in)
{
    struct ing_tx *tx = s->tx;
    if (tx->body == MAIL_BODY_BINARYMIME) {
        pr_buf_add(&tx->chunk, in);
        return;
    }
    pr_mail_line_check(&tx->lines, in);
    pr_mail_crlf_encode(&tx->crlf, in, &tx->chunk);
}

void ing_body_chunk(struct ing_session *s)
{
    struct ing_tx *tx = s->tx;
    if (s->chunk_left > 0) {
        size_t want = (size_t)PR_MIN((uint64_t)s->cur.len, s->chunk_left);
        size_t n = room(s, want, tx->body == MAIL_BODY_BINARYMIME ? 1 : 2);
        size_t before = tx->chunk.len;
        if (n == 0)
            return;
        take_octets(s, pr_slice_head(s->cur, n));
        s->cur = pr_slice_from(s->cur, n);
        s->chunk_left -= n;
        tx->content_bytes += n;
        inspect(s, before, n);
    }
    if (!s->closing && s->chunk_left == 0)
        end_chunk(s);
}

void ing_body_skip(struct ing_session *s)
{
    size_t n = (size_t)PR_MIN((uint64_t)s->cur.len, s->chunk_left);
    s->cur = pr_slice_from(s->cur, n);
    s->chunk_left -= n;
    s->swallowed += n;
    s->rate_last = s->now.mono;
    s->rate_bytes += n;
    if (s->chunk_left == 0)
        ing_move(s, s->skip_return, "skipped");
}

/* ---- timeouts and rate ---- */

void ing_pace_start(struct ing_session *s)
{
    s->rate_start = s->rate_last = s->now.mono;
    s->rate_bytes = 0;
}

/* The content ends with a timeout when the peer is silent, or slower than the minimum rate after a first allowance. */
pr_mono ing_pace_deadline(const struct ing_session *s)
{
    pr_mono silence = pr_mono_add(s->rate_last, s->o->data_timeout_ms);
    if (s->o->min_rate_bytes_per_s == 0)
        return silence;
    uint64_t earned = s->o->data_timeout_ms + s->rate_bytes * 1000 / s->o->min_rate_bytes_per_s;
    pr_mono slow = pr_mono_add(s->rate_start, earned);
    return slow.ms < silence.ms ? slow : silence;
}
