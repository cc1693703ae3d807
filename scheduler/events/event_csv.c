#include "scheduler/events/event_csv.h"

#include "common/base/csv/csv.h"
#include "common/mail/address.h"
#include "common/wire/messages.h"
#include "scheduler/events/event_traits.h"

const char sched_event_csv_header[] =
    "type,timeLogged,timeQueued,orig,rcpt,orcpt,dsnAction,dsnStatus,dsnDiag,dsnMta,bounceCat,srcType,srcMta,dlvType,dlvSourceIp,"
    "dlvDestinationIp,dlvEsmtpAvailable,dlvSize,vmta,jobId,envId,queue,vmtaPool,header_Message-Id,shard,number,event,tenant,id,place,reason,"
    "metadata,tags,provider,filter\r\n";

/* The kinds that PowerMTA has no record for go by their own names. */
static const struct {
    const char *type, *action;
} records[MAIL_EVENT_NR] = {
    [MAIL_EVENT_ACCEPTED] = {"r", NULL},    [MAIL_EVENT_DEFERRED] = {"t", "delayed"},      [MAIL_EVENT_DELIVERED] = {"d", "relayed"},
    [MAIL_EVENT_BOUNCED] = {"b", "failed"}, [MAIL_EVENT_EXPIRED] = {"b", "failed"},        [MAIL_EVENT_DELETED] = {"b", "failed"},
    [MAIL_EVENT_COMPLAINED] = {"f", NULL},  [MAIL_EVENT_BOUNCED_LATER] = {"rb", "failed"},
};

static void word_cell(struct pr_buf *out, const char *word)
{
    pr_buf_add(out, pr_slice_str(word));
    pr_buf_char(out, ',');
}

static void number_cell(struct pr_buf *out, uint64_t v)
{
    pr_buf_u64(out, v);
    pr_buf_char(out, ',');
}

/* 2026-12-25 22:01:42+0000 */
static void time_cell(struct pr_buf *out, uint64_t ms)
{
    size_t start = out->len;
    if (ms != 0) {
        sched_event_time(ms, out);
        out->ptr[start + strlen("2026-12-25")] = ' ';
        out->len -= strlen(".000Z");
    }
    word_cell(out, ms != 0 ? "+0000" : "");
}

/* mx.example (192.0.2.1) */
static void host_cell(struct pr_buf *out, struct pr_slice name, struct pr_slice address)
{
    size_t start = out->len;
    pr_buf_add(out, name);
    if (address.len > 0) {
        pr_buf_str(out, name.len > 0 ? " (" : "(");
        pr_buf_add(out, address);
        pr_buf_char(out, ')');
    }
    pr_csv_end_cell(out, start);
}

/* As Diagnostic-Code in a report (RFC 3464 2.3.6). */
static void diagnostic_cell(struct pr_buf *out, const struct event *e)
{
    size_t start = out->len;
    uint32_t code;
    if (e->code != 0 || e->diagnostic.len > 0)
        pr_buf_str(out, e->code != 0 ? "smtp;" : "x-postrider;");
    if (e->code != 0 && (pr_parse_u32(pr_slice_head(e->diagnostic, 3), 999, &code) != 0 || code != e->code)) {
        pr_buf_u64(out, e->code);
        pr_buf_char(out, ' ');
    }
    pr_buf_add(out, e->diagnostic);
    pr_csv_end_cell(out, start);
}

static void queue_cell(struct pr_buf *out, const struct event *e)
{
    size_t start = out->len, at = pr_slice_rfind(e->recipient, '@');
    if (at != SIZE_MAX && e->envelope->pool.len > 0) {
        pr_mail_domain_normalize(pr_slice_from(e->recipient, at + 1), out);
        pr_buf_char(out, '/');
        pr_buf_add(out, e->envelope->pool);
    }
    pr_csv_end_cell(out, start);
}

/* After a semicolon, put_quoted may add an apostrophe. JSON has semicolons only in strings, where they can be escaped. */
static void metadata_cell(struct pr_buf *out, struct pr_slice json)
{
    size_t start = out->len;
    while (json.len > 0) {
        pr_buf_add(out, pr_slice_cut(json, ';', &json));
        pr_buf_str(out, json.len > 0 ? "\\u003b" : "");
    }
    pr_csv_end_cell(out, start);
}

static void put_ours(uint32_t shard, const struct event *e, struct pr_buf *out)
{
    char id[WIRE_QUEUE_ID_LEN + 1] = "";
    number_cell(out, shard);
    number_cell(out, e->number);
    word_cell(out, pr_mail_event_names[e->kind]);
    pr_csv_cell(out, e->envelope->tenant);
    if (e->msg_id != 0)
        pr_wire_queue_id_format(pr_event_message_shard(e, shard), e->msg_id, id);
    word_cell(out, id);
    if (e->msg_id != 0) {
        pr_buf_u64(out, e->group);
        pr_buf_char(out, '.');
        pr_buf_u64(out, e->index);
    }
    pr_buf_char(out, ',');
    pr_csv_cell(out, e->reason);
    metadata_cell(out, e->envelope->data.metadata);
    pr_csv_cell(out, e->envelope->data.tags);
}

void sched_event_csv(const struct pr_replies *rules, uint32_t shard, const struct event *e, struct pr_buf *out)
{
    const struct mail_envelope *v = e->envelope;
    enum pr_failure failure = e->kind == MAIL_EVENT_DELETED ? PR_FAILURE_OTHER : sched_event_failure(rules, e);
    struct pr_slice rest, host = pr_slice_trim(pr_slice_cut(e->remote, '[', &rest)), address = pr_slice_cut(rest, ']', &rest);
    word_cell(out, records[e->kind].type != NULL ? records[e->kind].type : pr_mail_event_names[e->kind]);
    time_cell(out, e->time_ms);
    time_cell(out, e->received_ms);
    pr_csv_cell(out, v->sender);
    pr_csv_cell(out, e->recipient);
    pr_csv_cell(out, e->orcpt);
    word_cell(out, records[e->kind].action);
    pr_csv_cell(out, e->enhanced);
    diagnostic_cell(out, e);
    host_cell(out, host, address);
    word_cell(out, failure != PR_FAILURE_NONE ? pr_failure_powermta(failure) : e->kind == MAIL_EVENT_DELIVERED ? "success" : "");
    word_cell(out, v->protocol.len == 0 ? "" : pr_slice_istarts(v->protocol, PR_SLICE_LIT("HTTP")) ? "api" : "smtp");
    host_cell(out, v->helo, v->client_address);
    word_cell(out, address.len > 0 ? "smtp" : "");
    pr_csv_cell(out, e->local);
    pr_csv_cell(out, address);
    word_cell(out, ""); /* dlvEsmtpAvailable */
    if (v->size_bytes != 0)
        pr_buf_u64(out, v->size_bytes);
    pr_buf_char(out, ',');
    pr_csv_cell(out, e->source);
    pr_csv_cell(out, v->campaign);
    pr_csv_cell(out, v->envid);
    queue_cell(out, e);
    pr_csv_cell(out, v->pool);
    pr_csv_cell(out, v->message_id);
    put_ours(shard, e, out);
    pr_csv_cell(out, sched_event_provider(rules, e));
    pr_csv_cell(out, sched_event_content_filter(e));
    out->len--; /* the last comma */
    pr_buf_str(out, "\r\n");
}
