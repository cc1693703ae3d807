/* Large contents. The chunks are requested on the bulk socket of the shard's leader, two ahead. The client gets the
 * next one when it wants it and the output has room. A chunk that does not arrive is requested again, at once if the
 * shard has a new leader. If the content no longer exists, the attempt ends.
 *
 * A content that must be converted for this host is fetched up to three times: to find out what changes, to hash the
 * converted body (if the message is signed), and to send it. Only a plan is kept in between, not the content. */
#include "common/base/alloc.h"
#include "common/mail/mime/transcode.h"
#include "common/mailauth/dkim/field.h"
#include "common/mailauth/dkim/hash.h"
#include "deliverer/shell/connect/conn.h"
#include "deliverer/shell/link/link.h"
#include "deliverer/shell/message/body.h"
#include "deliverer/shell/message/checking.h"
#include "deliverer/shell/message/contents.h"
#include "deliverer/shell/message/convert.h"
#include "deliverer/shell/message/generic_addresses.h"
#include "deliverer/shell/message/replaced_fields.h"
#include "deliverer/shell/message/sign_once.h"
#include "deliverer/shell/message/signing.h"
#include "deliverer/shell/message/unpacking.h"

enum { RETRY_MS = 5000, TRIES_MAX = 12 };

static void ask(struct conn *c, uint32_t seq)
{
    if (c->fetch.job->here.len == 0)
        dlv_unpacking_ask(c->w, c->fetch.job, seq);
}

/* True if the lane has memory for all large contents that are being sent to be so many chunks ahead. */
static bool has_room(const struct dlv_worker *w, size_t chunks)
{
    return dlv_contents_fetches(w->contents, 0) * ((chunks + 1) * WIRE_CHUNK_MAX + OUTPUT_MAX) <= w->set->shares.ahead_bytes;
}

/* True if so many large contents are being sent that each gets one chunk at a time. */
static bool is_crowded(const struct dlv_worker *w) { return !has_room(w, FETCH_AHEAD); }

static void ask_for(struct conn *c, uint32_t chunks)
{
    struct fetch *f = &c->fetch;
    while (f->asked < f->job->n_chunks && f->asked < f->next + chunks) {
        f->asked_at = pr_clock_now().mono;
        f->tries = 0;
        ask(c, f->asked++);
    }
}

static void ask_ahead(struct conn *c)
{
    struct fetch *f = &c->fetch;
    ask_for(c, is_crowded(c->w) ? 0 : FETCH_AHEAD);
    /* A packed chunk is mostly so small that the round trip is all the time it takes. */
    while (f->asked < PR_MIN(f->job->n_chunks, f->next + FETCH_AHEAD_MAX) && has_room(c->w, f->asked - f->next + 1) &&
           dlv_unpacking_can(c->w, f->job, f->asked))
        ask_for(c, f->asked - f->next + 1);
}

/* ---- from chunks to the bytes to send ---- */

static bool is_front(const struct fetch *f) { return f->next == f->gathered + 1; }

/* Collects chunks until the whole header is there, because its addresses may change and the signature that precedes it
 * covers it. False: more chunks are needed. */
static bool gather(struct fetch *f, struct pr_slice *bytes, bool last)
{
    const struct job *job = f->job;
    if (!is_front(f) || (job->sealed && !job->masked && !job->replaces && job->mail.fit == 0))
        return true;
    if (f->gathered == 0 && (last || pr_dkim_header_end(*bytes) != SIZE_MAX))
        return true;
    pr_buf_add(&f->head, *bytes);
    *bytes = pr_buf_slice(&f->head);
    if (last || pr_dkim_header_end(*bytes) != SIZE_MAX || bytes->len > DKIM_HEADER_MAX)
        return true;
    f->gathered++;
    return false;
}

/* Replaces addresses in the header at the beginning of *bytes. */
static bool change_header(struct conn *c, struct pr_slice *bytes, struct dlv_verdict *v)
{
    struct fetch *f = &c->fetch;
    struct pr_buf ascii = {0};
    if (f->job->masked) {
        if (!dlv_job_mask_header(c->w, f->job, *bytes, &f->masked, v))
            return false;
        *bytes = pr_buf_slice(&f->masked);
    }
    struct pr_buf without = {0};
    if (f->job->replaces && dlv_job_drop_replaced(f->job, *bytes, &without)) {
        pr_buf_fini(&f->masked);
        f->masked = without;
        *bytes = pr_buf_slice(&f->masked);
    }
    if ((f->job->mail.fit & (MAIL_TO_7BIT | MAIL_TO_ASCII_HEADER)) != 0) {
        dlv_job_fit_header(*bytes, &ascii);
        pr_buf_fini(&f->masked);
        f->masked = ascii;
        *bytes = pr_buf_slice(&f->masked);
    }
    return true;
}

static enum fetch_pass first_pass(const struct dlv_worker *w, const struct job *job)
{
    if (job->mail.fit != 0 && !job->looked)
        return FETCH_LOOK;
    /* The ingress hashed the body as it arrived; one that rules or a conversion may change needs a new hash. */
    bool changes = job->coder != NULL || (job->checked && job->n_chunks > 1);
    bool lacks = (job->domain != NULL || job->envelope.submitted) && job->n_chunks > 1 && job->envelope.body_hash.len == 0;
    bool hashes = (changes || lacks) && !job->hashed && !job->sealed && dlv_signing_may_sign(w->set->signing, job->domain) &&
                  (job->envelope.submitted || job->envelope.verified.len > 0);
    return hashes ? FETCH_HASH : FETCH_SEND;
}

static void begin_pass(struct conn *c)
{
    struct fetch *f = &c->fetch;
    struct job *job = f->job;
    f->pass = first_pass(c->w, job);
    dlv_checking_free(f->checking);
    f->checking = job->checked ? dlv_checking_new(c, dlv_fetch_feed) : NULL;
    f->gathered = 0;
    pr_buf_clear(&f->head);
    if (f->pass == FETCH_LOOK) {
        pr_mail_transcoder_free(job->coder);
        job->coder = dlv_job_transcoder(job, job->mail.fit);
    } else if (job->coder != NULL) {
        (void)pr_mail_transcoder_begin(job->coder);
    }
    pr_dkim_hash_free(f->hash);
    f->hash = NULL;
    if (f->pass == FETCH_HASH && pr_dkim_hash_new(dlv_signing_canon(c->w->set->signing), DKIM_NO_LIMIT, &f->hash) != 0)
        f->hash = NULL; /* the message is sent unsigned, and job_seal counts that */
}

static void encode(struct fetch *f, struct pr_slice *bytes, bool last)
{
    if (f->job->coder == NULL)
        return;
    pr_buf_clear(&f->coded);
    pr_mail_transcoder_write(f->job->coder, *bytes, &f->coded);
    if (last)
        pr_mail_transcoder_end(f->job->coder, &f->coded);
    *bytes = pr_buf_slice(&f->coded);
}

static bool end_look(struct job *job, struct dlv_verdict *v)
{
    bool lost = pr_mail_transcoder_loses_address(job->coder);
    job->looked = true;
    if (!pr_mail_transcoder_begin(job->coder)) {
        pr_mail_transcoder_free(job->coder);
        job->coder = NULL;
    }
    if (lost)
        *v = dlv_job_unfit();
    return !lost;
}

static void end_hash(struct fetch *f)
{
    struct job *job = f->job;
    uint8_t hash[DKIM_HASH_LEN];
    job->hashed = true;
    job->envelope.body_hash = pr_slice(NULL, 0);
    if (f->hash == NULL || pr_dkim_hash_finish(f->hash, hash, NULL) != 0)
        return;
    job->envelope.body_hash = pr_arena_dup(&job->arena, pr_slice(hash, sizeof hash));
    job->envelope.body_canon = pr_dkim_hash_canon(f->hash);
}

/* Reads the content before it is sent. After the last chunk the chunks are requested once more. */
static bool study(struct conn *c, struct pr_slice bytes, bool last, struct dlv_verdict *v)
{
    struct fetch *f = &c->fetch;
    if (f->pass == FETCH_LOOK) {
        pr_mail_transcoder_look(f->job->coder, bytes);
    } else {
        encode(f, &bytes, last);
        if (f->hash != NULL)
            pr_dkim_hash_message(f->hash, bytes);
    }
    f->gathered = 0;
    if (!last)
        return true;
    if (f->pass == FETCH_HASH)
        end_hash(f);
    else if (!end_look(f->job, v))
        return false;
    f->next = f->asked = 0;
    begin_pass(c);
    ask_ahead(c);
    return true;
}

/* Turns *bytes into what is sent. False: they must not be sent, and *v says why. */
static bool seal(struct conn *c, struct pr_slice *bytes, bool last, struct dlv_verdict *v)
{
    struct fetch *f = &c->fetch;
    bool whole = last && is_front(f);
    encode(f, bytes, last);
    return f->job->sealed || dlv_job_seal(c->w, f->job, *bytes, whole, v);
}

/* ---- called by the client ---- */

void dlv_fetch_stop(struct conn *c)
{
    struct fetch *f = &c->fetch;
    for (size_t i = 0; i < FETCH_AHEAD_MAX; i++)
        if (f->ready[i].msg != NULL)
            pr_bus_msg_free(f->ready[i].msg);
    if (f->job != NULL) {
        pr_list_remove(&f->link);
        (void)dlv_contents_fetches(c->w->contents, -1);
    }
    pr_buf_fini(&f->head);
    pr_buf_fini(&f->masked);
    pr_buf_fini(&f->coded);
    pr_dkim_hash_free(f->hash);
    dlv_checking_free(f->checking);
    *f = (struct fetch){.tell = f->tell, .feeding = f->feeding};
    pr_list_init(&f->link);
}

void dlv_fetch_want(struct conn *c, struct job *job, uint32_t seq)
{
    struct fetch *f = &c->fetch;
    if (f->job != job || f->next != seq) {
        /* The client has begun another mail, or another transaction of the same one. */
        dlv_fetch_stop(c);
        f->job = job;
        f->next = f->asked = seq;
        pr_list_push_back(&c->w->fetches, &f->link);
        (void)dlv_contents_fetches(c->w->contents, 1);
        if (seq == 0)
            begin_pass(c);
    }
    f->wanted = true;
    ask_ahead(c);
}

/* The content cannot be completed. Only closing the connection tells the peer that. */
static void break_off(struct conn *c)
{
    struct dlv_client_event ev = {.type = DLV_EV_ABORT};
    dlv_fetch_stop(c);
    c->fetch.tell(c, &ev);
}

enum readiness { READY, MORE, NEVER };

/* Prepares a chunk for the client. MORE: it was only part of the header, or for an earlier pass. */
static enum readiness prepare(struct conn *c, struct pr_slice *bytes, bool last, struct dlv_verdict *v)
{
    struct fetch *f = &c->fetch;
    if (bytes->len == 0 && !last && !is_front(f)) { /* rules have removed it, or wait for the end of a line */
        f->gathered++;
        return MORE;
    }
    if (!gather(f, bytes, last))
        return MORE;
    if (is_front(f) && !change_header(c, bytes, v))
        return NEVER;
    if (f->pass != FETCH_SEND)
        return study(c, *bytes, last, v) ? MORE : NEVER;
    return seal(c, bytes, last, v) ? READY : NEVER;
}

/* Takes the next chunk, whatever has become of it on the way. *ret_msg: holds it, or NULL. False: it is not here yet. */
static bool next_chunk(struct conn *c, struct pr_slice *ret, bool *ret_last, struct pr_bus_msg **ret_msg)
{
    struct fetch *f = &c->fetch;
    size_t at = f->next % FETCH_AHEAD_MAX;
    *ret_msg = NULL;
    if (dlv_checking_take(f->checking, ret, ret_last))
        return true;
    if (dlv_checking_works(f->checking) || f->next >= f->job->n_chunks || (f->ready[at].msg == NULL && f->job->here.len == 0))
        return false;
    struct pr_bus_msg *msg = f->ready[at].msg;
    struct pr_slice bytes = msg == NULL ? f->job->here : f->ready[at].bytes;
    f->ready[at].msg = NULL;
    if (msg != NULL && f->ready[at].packed) {
        bytes = dlv_unpacking_chunk(c->w, f->job, f->next, bytes);
        pr_bus_msg_free(msg);
        msg = NULL;
        if (bytes.len == 0) {
            ask(c, f->next);
            return false;
        }
    }
    *ret_last = ++f->next == f->job->n_chunks;
    if (!*ret_last)
        ask_ahead(c);
    if (f->checking != NULL) {
        dlv_checking_give(f->checking, bytes, *ret_last);
        if (msg != NULL)
            pr_bus_msg_free(msg);
        return false;
    }
    *ret = bytes;
    *ret_msg = msg;
    return true;
}

static void chunk_free(struct pr_bus_msg *msg)
{
    if (msg != NULL)
        pr_bus_msg_free(msg);
}

void dlv_fetch_feed(struct conn *c)
{
    struct fetch *f = &c->fetch;
    if (f->feeding)
        return;
    size_t output_max = is_crowded(c->w) ? PR_STREAM_LOW_MARK + 1 : OUTPUT_MAX;
    while (f->job != NULL && f->wanted && c->client != NULL && pr_stream_queued(c->stream) < output_max) {
        struct pr_bus_msg *msg;
        struct dlv_verdict v;
        struct dlv_client_event ev = {.type = DLV_EV_CHUNK, .mail = &f->job->mail};
        if (!next_chunk(c, &ev.bytes, &ev.last, &msg)) {
            if (f->job != NULL)
                ask_for(c, 1);
            return;
        }
        if (ev.last && f->checking != NULL && f->pass == FETCH_SEND)
            dlv_checking_log(f->checking, f->job);
        enum readiness readiness = prepare(c, &ev.bytes, ev.last, &v);
        if (readiness != READY)
            chunk_free(msg);
        if (readiness == NEVER) {
            dlv_mail_decide_rest(&f->job->mail, &v);
            break_off(c);
            return;
        }
        if (readiness == MORE)
            continue;
        f->wanted = false;
        ev.chunks = f->gathered + 1;
        f->gathered = 0;
        /* The client takes the bytes during the step, and may end this fetch in it. */
        f->feeding = true;
        c->fetch.tell(c, &ev);
        f->feeding = false;
        chunk_free(msg);
        if (f->gathered == 0)
            pr_buf_clear(&f->head);
    }
}

static void gone(struct conn *c)
{
    struct dlv_client_event ev = {.type = DLV_EV_CHUNK_GONE, .mail = &c->fetch.job->mail};
    pr_metric_inc1(c->w->node->metrics, DM_BODY_CHUNKS, 1);
    dlv_fetch_stop(c);
    c->fetch.tell(c, &ev);
}

static bool waits_for(const struct fetch *f, const struct wire_body_chunk *k)
{
    return f->job->here.len == 0 && f->job->core.shard == k->shard && f->job->core.ref.msg_id == k->msg_id && f->job->body_id == k->body_id &&
           k->seq >= f->next && k->seq < f->asked && f->ready[k->seq % FETCH_AHEAD_MAX].msg == NULL;
}

void dlv_fetch_arrived(struct pr_link *from, struct pr_bus_msg *msg, const struct wire_body_chunk *chunk)
{
    struct dlv_worker *w = from->set->data;
    struct pr_list *it, *tmp;
    if (chunk->dictionary.len > 0) {
        dlv_unpacking_arrived(w, chunk);
        pr_bus_msg_free(msg);
        return;
    }
    /* A replica that lags behind may not have the content yet; only the leader can tell that it is gone. */
    if (!chunk->found && dlv_link_leader(w, chunk->shard) != from) {
        pr_bus_msg_free(msg);
        return;
    }
    if (dlv_contents_arrived(w, msg, chunk))
        return;
    pr_list_foreach(it, tmp, &w->fetches)
    {
        struct fetch *f = pr_list_entry(it, struct fetch, link);
        struct conn *c = pr_container_of(f, struct conn, fetch);
        if (!waits_for(f, chunk))
            continue;
        if (!chunk->found) {
            pr_bus_msg_free(msg);
            gone(c);
            return;
        }
        pr_metric_inc1(w->node->metrics, DM_BODY_CHUNKS, 0);
        f->ready[chunk->seq % FETCH_AHEAD_MAX].msg = msg;
        f->ready[chunk->seq % FETCH_AHEAD_MAX].bytes = chunk->bytes;
        f->ready[chunk->seq % FETCH_AHEAD_MAX].packed = chunk->packed_with.len > 0;
        dlv_fetch_feed(c);
        return;
    }
    pr_bus_msg_free(msg);
}

static void ask_missing(struct conn *c, pr_mono now)
{
    struct fetch *f = &c->fetch;
    f->asked_at = now;
    for (uint32_t seq = f->next; seq < f->asked; seq++)
        if (f->ready[seq % FETCH_AHEAD_MAX].msg == NULL)
            ask(c, seq);
}

static void retry(struct conn *c, pr_mono now)
{
    if (++c->fetch.tries > TRIES_MAX)
        gone(c);
    else
        ask_missing(c, now);
}

void dlv_fetch_again(struct dlv_worker *w, uint32_t shard, pr_mono now)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &w->fetches)
    {
        struct fetch *f = pr_list_entry(it, struct fetch, link);
        if (f->job->core.shard == shard)
            ask_missing(pr_container_of(f, struct conn, fetch), now);
    }
}

void dlv_fetch_tick(struct dlv_worker *w, pr_mono now)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &w->fetches)
    {
        struct fetch *f = pr_list_entry(it, struct fetch, link);
        bool missing = f->wanted && f->next < f->asked && f->job->here.len == 0 && f->ready[f->next % FETCH_AHEAD_MAX].msg == NULL;
        if (missing && pr_mono_since(now, f->asked_at) >= RETRY_MS)
            retry(pr_container_of(f, struct conn, fetch), now);
    }
}
