/* A mailing that is sent while it arrives, one batch of lines at a time. Nothing is read while a batch is with the
 * queue, which slows the client down. The answer follows the end of the request, because most clients do not read
 * before; so after a refusal the rest is read and skipped. */
#include <time.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "ingress/dialects/gzip.h"
#include "ingress/inject/inject_lines.h"
#include "ingress/shell/http/inject_internal.h"

enum { STREAM_RECIPIENTS_MAX = 250000, SKIPPED_MAX = 1 << 30, LINGER_MS = 200, PAUSE_MS = 20 };
enum { RECORDED_MAX = 4 << 20 }; /* of the skipped lines: more would not fit on the way to the event log */

struct inject_stream {
    struct delivery *d;
    struct pr_http_response *out; /* with a status: the request is refused as a whole */
    struct inject_lines lines;
    size_t held; /* of the budget */
    size_t skipped;
    uint64_t sent_ms; /* when the last batch had ended */
    bool begun;
    struct z_stream_s *gzip; /* NULL: the body is plain */
    int gzip_state;          /* the last result of ing_gzip_read */
};

bool ing_inject_is_stream(const struct pr_http_request *req)
{
    static const char *const types[] = {"application/x-ndjson", "application/ndjson", "application/jsonl"};
    struct pr_slice rest,
        type = pr_slice_trim(pr_slice_cut(pr_slice_str(pr_http_header(req, "Content-Type")), ';', &rest));
    for (size_t i = 0; i < PR_ARRAY_LEN(types); i++)
        if (pr_slice_ieq_str(type, types[i]))
            return true;
    return false;
}

static void on_parameter(void *data, const char *name, const char *value)
{
    struct inject_stream *s = data;
    bool on = pr_slice_eq_str(pr_slice_str(value), "true");
    if (on && strcmp(name, "once") == 0)
        s->d->key_life = WIRE_KEY_READER;
    else if (on && strcmp(name, "dry_run") == 0)
        s->d->dry_run = true;
    else if (s->out->status == 0)
        pr_http_error(s->out, 422, "invalid",
                      "but for once=true and dry_run=true, only message/rfc822 has parameters in the query: write "
                      "them into the first line");
}

struct inject_stream *ing_inject_stream_new(struct delivery *d, const struct pr_http_request *req,
                                            struct pr_http_response *out)
{
    struct inject_stream *s = pr_new(struct inject_stream);
    struct inject_limits limits = ing_inject_limits(d);
    *s = (struct inject_stream){.d = d, .out = out, .sent_ms = pr_clock_now().mono.ms};
    ing_inject_lines_init(&s->lines, &d->request, &limits, inject_body_max(d->policy->config));
    if (out->status == 0)
        (void)ing_inject_read_key(d, req, out);
    pr_http_params(req, on_parameter, s);
    return s;
}

void ing_inject_stream_free(struct inject_stream *s)
{
    budget_give(budget_of(s->d->in), s->held);
    ing_inject_close(s->d);
    ing_inject_lines_fini(&s->lines);
    ing_gzip_free(s->gzip);
    pr_free(s);
}

static bool is_stopped(const struct inject_stream *s) { return s->out->status != 0 || s->d->results.next_line > 0; }

static void stop(struct inject_stream *s, size_t line, enum ing_spool_status why)
{
    const struct inject_outcome *o = &ing_inject_outcomes[why];
    ing_inject_results_stop(&s->d->results, line, o->status, o->code, o->text);
}

static size_t first_unsent(const struct inject_stream *s)
{
    const struct inject_request *r = &s->d->request;
    return r->n_messages > 0 ? r->messages[0].line : s->lines.line + 1;
}

void ing_inject_stream_revoke(struct inject_stream *s)
{
    if (!is_stopped(s))
        ing_inject_results_stop(&s->d->results, first_unsent(s), 401, "unauthorized",
                                "the token has been revoked or changed");
}

/* Counts what the stream keeps in the budget. */
static enum ing_spool_status hold(struct inject_stream *s)
{
    size_t bytes = s->lines.head_bytes + s->lines.begun.len + s->lines.batch_bytes + s->d->results.list.len;
    if (!ing_share_memory(s->d->use, bytes)) {
        ing_share_blame(s->d->use, SHARE_MEMORY);
        return ING_SPOOL_OVER_SHARE;
    }
    if (bytes > s->held && !budget_take(budget_of(s->d->in), bytes - s->held, false))
        return ING_SPOOL_MEMORY;
    if (bytes < s->held)
        budget_give(budget_of(s->d->in), s->held - bytes);
    s->held = s->d->kept = bytes;
    return ING_SPOOL_OK;
}

/* A mailing waits while others use half of the memory, so that there is always some for mail that cannot wait. */
static enum ing_spool_status wait_for_room(const struct inject_stream *s)
{
    const struct budget *budget = budget_of(s->d->in);
    uint64_t until = pr_clock_now().mono.ms + s->d->policy->config->ingress.commit_timeout_ms;
    while (!atomic_load(&s->d->in->draining)) {
        bool led = atomic_load(&ing_worker_state(s->d->worker)->intake) != ING_INTAKE_NO_LEADER;
        if (led && (ing_share_applies(s->d->use) || budget_used(budget) <= s->held + budget_ceiling(budget, true) / 2))
            return ING_SPOOL_OK;
        if (pr_clock_now().mono.ms >= until)
            return led ? ING_SPOOL_MEMORY : ING_SPOOL_UNAVAILABLE;
        (void)nanosleep(&(struct timespec){.tv_nsec = PAUSE_MS * 1000000L}, NULL);
    }
    return ING_SPOOL_UNAVAILABLE;
}

/* Returns how many of the batch may go. *ret_rate has a status if the next one exceeds a rate. */
static size_t count_allowed(struct delivery *d, struct ing_denial *ret_rate)
{
    size_t n = PR_MIN(d->request.n_messages, STREAM_RECIPIENTS_MAX - d->results.accepted - d->results.refused);
    d->no_plan = false;
    for (size_t i = 0; i < n; i++) {
        ing_inject_pace(d->use);
        if (!ing_inject_is_repeat(d, i) && ing_inject_check(&d->request, i) && !d->dry_run)
            *ret_rate = ing_inject_admit(d, 1, 1);
        if (ret_rate->status != 0)
            return i;
    }
    return n;
}

static void clear_batch(struct inject_stream *s)
{
    ing_inject_lines_clear(&s->lines);
    pr_free(s->d->tokens);
    s->d->tokens = NULL;
}

static void record_batch(struct inject_stream *s)
{
    struct delivery *d = s->d;
    if (d->request.n_messages == 0)
        return;
    if (d->results.status == 429 && s->out->status == 0) /* those who have their copy are not refused */
        (void)ing_inject_find_repeats(d);
    if (s->out->status == 0)
        ing_inject_note_refused(d, 0, d->request.n_messages, d->results.code, pr_buf_slice(&d->results.text));
    ing_inject_record_refused(d, s->out);
    clear_batch(s);
}

/* Those who follow a refusal get no mail either, and a search must be able to say so. */
static void record_skipped(struct inject_stream *s, struct pr_slice piece)
{
    if (!s->d->parsed || s->skipped > RECORDED_MAX)
        return;
    for (record_batch(s); piece.len > 0; record_batch(s))
        (void)ing_inject_lines_read(&s->lines, &piece);
}

static void send_batch(struct inject_stream *s)
{
    struct delivery *d = s->d;
    struct inject_request *r = &d->request;
    struct ing_denial rate = {0};
    enum ing_spool_status room = wait_for_room(s);
    const struct inject_outcome *no = room != ING_SPOOL_OK ? &ing_inject_outcomes[room] : ing_inject_find_repeats(d);
    if (no != NULL) {
        ing_inject_results_stop(&d->results, first_unsent(s), no->status, no->code, no->text);
        record_batch(s);
        return;
    }
    size_t all = r->n_messages;
    d->octets = s->lines.head_bytes + s->lines.batch_bytes / all;
    r->n_messages = count_allowed(d, &rate);
    if (r->n_messages > 0 && d->dry_run)
        ing_inject_dry_run(d);
    else if (r->n_messages > 0)
        (void)ing_inject_send(d, s->out);
    d->results.retry_after_s = rate.retry_after_s;
    if (rate.status != 0)
        ing_inject_results_stop(&d->results, r->messages[r->n_messages].line, rate.status, rate.code, rate.reply.text);
    else if (r->n_messages < all)
        ing_inject_results_stop(&d->results, r->messages[r->n_messages].line, 413, "too_large",
                                "too many recipients for one request");
    else if (d->results.stalled)
        d->results.next_line = r->messages[all - 1].line + 1;
    if (r->n_messages < all)
        ing_inject_note_refused(d, r->n_messages, all, d->results.code, pr_buf_slice(&d->results.text));
    ing_inject_record_refused(d, NULL);
    clear_batch(s);
    s->sent_ms = pr_clock_now().mono.ms;
}

static void read_piece(struct inject_stream *s, struct pr_slice piece)
{
    while (piece.len > 0 && !is_stopped(s)) {
        switch (ing_inject_lines_read(&s->lines, &piece)) {
        case INJECT_MORE:
            break;
        case INJECT_HEAD:
            (void)ing_inject_open(s->d, s->out);
            break;
        case INJECT_FULL:
            send_batch(s);
            break;
        case INJECT_FAILED:
            ing_inject_say_error(&s->d->request, s->out);
            ing_inject_lines_skip_head(&s->lines);
            s->d->parsed = true;
            break;
        }
    }
    if (is_stopped(s))
        record_skipped(s, piece);
}

static bool take_plain(struct inject_stream *s, struct pr_slice piece)
{
    const struct inject_request *r = &s->d->request;
    if (is_stopped(s)) {
        s->skipped += piece.len;
        record_skipped(s, piece);
        return s->skipped <= (s->d->token != NULL ? SKIPPED_MAX : 2 * s->lines.head_max) && ing_inject_skip(s->d->use);
    }
    ing_inject_pace(s->d->use);
    read_piece(s, piece);
    if (!is_stopped(s) && r->n_messages > 0 && pr_clock_now().mono.ms >= s->sent_ms + LINGER_MS)
        send_batch(s);
    enum ing_spool_status room = is_stopped(s) ? ING_SPOOL_OK : hold(s);
    if (room != ING_SPOOL_OK)
        stop(s, first_unsent(s), room);
    return true;
}

bool ing_inject_stream_take(struct inject_stream *s, struct pr_slice piece)
{
    if (!s->begun && s->d->token != NULL && ing_gzip_begins(piece))
        s->gzip = ing_gzip_new();
    s->begun = true;
    if (s->gzip == NULL)
        return take_plain(s, piece);
    do {
        s->gzip_state = ing_gzip_read(s->gzip, &piece, &s->d->unzipped);
        if (!take_plain(s, pr_buf_slice(&s->d->unzipped)))
            return false;
    } while (s->d->unzipped.len > 0);
    return true;
}

void ing_inject_stream_end(struct inject_stream *s)
{
    const struct inject_results *results = &s->d->results;
    if (s->gzip_state != 0 && !is_stopped(s))
        ing_inject_results_stop(&s->d->results, first_unsent(s), 400, "bad_request", "the gzip data is damaged");
    read_piece(s, PR_SLICE_LIT("\n"));
    if (!is_stopped(s) && s->d->request.n_messages > 0)
        send_batch(s);
    if (!is_stopped(s) && results->accepted + results->refused == 0)
        pr_http_error(s->out, 422, "invalid",
                      "no recipient: the first line is the message, and each further line one recipient");
    ing_inject_record_refused(s->d, s->out);
    if (s->out->status == 0)
        ing_inject_results_answer(s->d, s->out);
    ing_inject_close(s->d);
}
