/* What has become of each message of a request, and the answer that says so. */
#include "common/base/json.h"
#include "ingress/core/expiry_warning.h"
#include "ingress/shell/http/inject_internal.h"

enum { EXPLAINED_BYTES = 16 << 20 }; /* beyond this size of the answer, refusals have only their code */

const struct inject_outcome ing_inject_outcomes[ING_SPOOL_STATUS_NR] = {
    [ING_SPOOL_OK] = {200, "ok", "queued"},
    [ING_SPOOL_MEMORY] = {503, "memory", "no memory for this message now"},
    [ING_SPOOL_DISK_FULL] = {503, "disk_full", "the disk of the queue is full"},
    [ING_SPOOL_UNAVAILABLE] = {503, "unavailable", "the queue cannot take mail now"},
    [ING_SPOOL_UNKNOWN] = {503, "unknown", "the queue has not answered: it may have the message"},
    [ING_SPOOL_INVALID] = {500, "invalid", "the queue does not take this message"},
    [ING_SPOOL_HEADER] = {413, "header", "the header is too large"},
    [ING_SPOOL_LOOKUP] = {503, "lookup", "addresses of the header cannot be looked up"},
    [ING_SPOOL_REFUSED] = {422, "refused", "a mail filter refuses this message"},
    [ING_SPOOL_TAKEN] = {422, "key_used", "another request has used this Idempotency-Key, so this was not sent"},
    [ING_SPOOL_OVER_SHARE] = {429, "over_share", "this tenant has used its share of the service"},
    [ING_SPOOL_QUEUE_LIMIT] = {429, "queue_limit", "this tenant has reached its limit of queued mail"},
    [ING_SPOOL_CANCELLED] = {422, "campaign_cancelled", "this campaign is cancelled: resume it, or use another name"},
};

static const struct inject_outcome troubles[] = {
    [INJECTION_IN_PROGRESS] = {409, "in_progress", "a request with this key is under way"},
    [INJECTION_NO_USER] = {422, "unknown_recipient", "a domain of ours has no such user"},
    [INJECTION_FAULTY] = {422, "sender_fault", "large receivers would refuse this message"},
    [INJECTION_SUPPRESSED] = {422, "suppressed", "every recipient is on the suppression list"},
    [INJECTION_LOOKUP] = {503, "lookup", "a recipient cannot be looked up now"},
    [INJECTION_REFUSED] = {422, "refused", "a mail filter refuses this message"},
    [INJECTION_DEFERRED] = {503, "deferred", "a mail filter does not take this message now"},
    [INJECTION_NOT_OWN] = {403, "sender_refused", "a tenant sends only as its own domains"},
    [INJECTION_REVOKED] = {401, "unauthorized", "this was not sent"},
};

static const struct inject_outcome *outcome_of(const struct injection *one)
{
    return one->trouble != INJECTION_OK ? &troubles[one->trouble] : &ing_inject_outcomes[one->status];
}

static bool is_temporary(unsigned status) { return status == 503 || status == 429 || status == 409; }

bool ing_inject_may_retry(const struct injection *one) { return is_temporary(outcome_of(one)->status); }

/* Appends the reason why message i has no id; the result has no text. */
static struct inject_outcome explain(const struct delivery *d, size_t i, struct pr_buf *out)
{
    const struct inject_fault *fault = &d->request.messages[i].fault;
    const struct injection *one = &d->list[i];
    if (fault->status != 0) {
        pr_buf_add(out, fault->text);
        return (struct inject_outcome){422, fault->status == 413 ? "too_large" : "invalid", NULL};
    }
    pr_buf_str(out, outcome_of(one)->text);
    if (one->why[0] != '\0')
        pr_buf_printf(out, ": %s", one->why);
    if (one->trouble == INJECTION_NO_USER)
        pr_buf_printf(out, ": %.*s", PR_SLICE_ARG(d->request.messages[i].rcpts[one->wrong].address));
    if (one->trouble == INJECTION_FAULTY)
        pr_buf_printf(out, ": %.*s", PR_SLICE_ARG(pr_buf_slice(&d->fault)));
    return (struct inject_outcome){outcome_of(one)->status, outcome_of(one)->code, NULL};
}

static void add_failure(struct delivery *d, size_t i)
{
    struct inject_results *all = &d->results;
    const struct inject_message *m = &d->request.messages[i];
    struct pr_buf text = {0};
    struct inject_outcome is = explain(d, i, &text);
    bool later = is_temporary(is.status), lenient = d->request.lenient;
    all->refused++;
    if (d->list[i].trouble != INJECTION_SUPPRESSED) /* injection_names.c has recorded those */
        ing_inject_note_refused(d, i, i + 1, is.code, pr_buf_slice(&text));
    all->stalled |= later && d->list[i].trouble == INJECTION_OK;
    pr_json(&all->list, J_STR("error", is.code), J_IF(lenient && later, J_BOOL("retry", true)));
    if (lenient && all->list.len < EXPLAINED_BYTES)
        pr_json(&all->list, J_SLICE_IF("field", m->fault.field), J_SLICE("message", pr_buf_slice(&text)));
    if (all->status == 0 || (!is_temporary(all->status) && (later || !lenient))) {
        all->status = is.status;
        all->code = is.code;
        pr_buf_clear(&all->text);
        if (m->line > 0)
            pr_buf_printf(&all->text, "line %zu: ", m->line);
        pr_buf_add(&all->text, pr_buf_slice(&text));
    }
    pr_buf_fini(&text);
}

static void add_message(struct delivery *d, size_t i)
{
    struct inject_results *all = &d->results;
    const struct injection *one = &d->list[i];
    const struct inject_message *m = &d->request.messages[i];
    bool ok = one->status == ING_SPOOL_OK, explained = all->list.len < EXPLAINED_BYTES;
    all->accepted += ok;
    all->may_expire += ok && one->may_expire;
    all->stored |= ok || one->status == ING_SPOOL_UNKNOWN;
    pr_json(&all->list, J_OPEN_OBJECT(NULL), J_IF(m->line > 0, J_UINT("line", m->line)),
            J_IF(ok && one->id[0] != '\0', J_STR("id", one->id)),
            J_IF(d->key_life == WIRE_KEY_READER && ing_inject_is_repeat(d, i), J_BOOL("repeated", true)),
            J_IF(ok && d->uncertain && !ing_inject_is_repeat(d, i), J_BOOL("uncertain", true)));
    if (!ok)
        add_failure(d, i);
    if (one->suppressed.len > 0 && (m->line == 0 || explained))
        pr_json(&all->list, J_ARRAY("suppressed", J_RAW(NULL, pr_buf_slice(&one->suppressed))));
    /* The answer to a stream waits in memory until its end, so it does not repeat the addresses that were fine. */
    if (m->line == 0 || (!ok && explained)) {
        pr_json(&all->list, J_OPEN_ARRAY("recipients"));
        for (size_t k = 0; k < m->n_rcpts; k++)
            pr_json(&all->list, J_SLICE(NULL, m->rcpts[k].address));
        pr_json(&all->list, J_CLOSE_ARRAY);
    }
    pr_json(&all->list, J_CLOSE_OBJECT);
}

void ing_inject_results_add(struct delivery *d)
{
    for (size_t i = 0; i < d->n_given; i++)
        add_message(d, i);
    ing_inject_record_refused(d, NULL);
}

void ing_inject_results_stop(struct inject_results *all, size_t line, unsigned status, const char *code,
                             const char *text)
{
    all->next_line = line;
    all->status = status;
    all->code = code;
    pr_buf_clear(&all->text);
    pr_buf_str(&all->text, text);
}

static void add_error(struct delivery *d, struct pr_buf *head, struct pr_http_response *out)
{
    struct inject_results *all = &d->results;
    bool partial = all->accepted > 0 && is_temporary(all->status);
    out->status = all->status;
    out->retry_after_s = all->status == 503 ? 5 : all->status == 429 ? INJECT_RATE_RETRY_S : all->status == 409;
    if (all->retry_after_s != 0)
        out->retry_after_s = all->retry_after_s;
    if (all->next_line > 0)
        pr_buf_printf(&all->text, "; the lines from %zu on were not sent", all->next_line);
    /* A whole stream may have taken longer than the queue remembers its messages. */
    if (d->request.streamed && all->accepted > 0)
        pr_buf_str(&all->text, "; do not repeat the lines that have an id");
    else if (partial && d->manner != NULL)
        pr_buf_str(&all->text, "; send the same request again, and nobody gets a second copy");
    else if (partial)
        pr_buf_str(&all->text, "; with an Idempotency-Key the request can be sent again as it is");
    pr_json(head, J_OBJECT("error", J_STR("code", partial && all->status != 429 ? "partial" : all->code),
                           J_SLICE("message", pr_buf_slice(&all->text))));
}

/* The header also reaches the clients of dialects, whose bodies are fixed. */
static void add_warning(const struct inject_results *all, struct pr_buf *head, struct pr_http_response *out)
{
    static const struct pr_http_header_line headers[] = {{"Postrider-Warning", ING_EXPIRY_WARNING}, {NULL, NULL}};
    out->headers = headers;
    pr_json(head, J_OBJECT("warning", J_STR("code", "may_expire"), J_UINT("messages", all->may_expire),
                           J_STR("message", ING_EXPIRY_WARNING)));
}

void ing_inject_results_answer(struct delivery *d, struct pr_http_response *out)
{
    struct inject_results *all = &d->results;
    struct pr_buf head = {0};
    pr_json(&head, J_OPEN_OBJECT(NULL));
    /* A permanent failure counts only if no message was stored. */
    if (all->next_line > 0 || is_temporary(all->status) || all->accepted == 0)
        add_error(d, &head, out);
    if (all->may_expire > 0)
        add_warning(all, &head, out);
    pr_json(&head, J_UINT("accepted", all->accepted), J_IF(d->request.lenient, J_UINT("refused", all->refused)),
            J_IF(all->next_line > 0, J_UINT("next_line", all->next_line)), J_OPEN_ARRAY("messages"));
    /* The list may be large, so it is not copied. */
    (void)pr_buf_reserve(&all->list, head.len);
    memmove(all->list.ptr + head.len, all->list.ptr, all->list.len);
    memcpy(all->list.ptr, head.ptr, head.len);
    all->list.len += head.len;
    pr_buf_fini(&head);
    pr_buf_fini(&out->body);
    out->body = all->list;
    pr_buf_init(&all->list);
    pr_json(&out->body, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
}
