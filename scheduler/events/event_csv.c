#include "scheduler/events/event_csv.h"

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

static bool begins_formula(char c) { return c == '=' || c == '+' || c == '-' || c == '@'; }

/* Some spreadsheets split at semicolons, and some readers end a line at U+0085, U+2028 or U+2029. */
static void put_quoted(struct pr_slice s, struct pr_buf *out)
{
    bool at_start = true;
    pr_buf_char(out, '"');
    for (size_t n; s.len > 0; s = pr_slice_from(s, n == 0 ? 1 : n)) {
        uint32_t code = 0;
        n = pr_utf8_first(s, &code);
        bool blank = n > 0 && (code <= ' ' || (code >= 0x7f && code <= 0x9f) || code == 0x2028 || code == 0x2029);
        if (at_start && begins_formula(s.ptr[0]))
            pr_buf_char(out, '\'');
        if (code == '"')
            pr_buf_char(out, '"');
        pr_buf_add(out, blank ? PR_SLICE_LIT(" ") : n == 0 ? PR_SLICE_LIT("\xef\xbf\xbd") : pr_slice_head(s, n));
        at_start = code == ';' || (at_start && (blank || code == '"'));
    }
    pr_buf_char(out, '"');
}

/* Ends the cell that was appended from `start` on. Most cells stay as they are. */
static void end_cell(struct pr_buf *out, size_t start)
{
    bool plain = start == out->len || (!begins_formula(out->ptr[start]) && out->ptr[start] != ' ');
    for (size_t i = start; plain && i < out->len; i++) {
        unsigned char c = (unsigned char)out->ptr[i];
        plain = c >= ' ' && c < 0x7f && c != '"' && c != ',' && c != ';';
    }
    if (!plain) {
        struct pr_buf text = {0};
        pr_buf_append(&text, out->ptr + start, out->len - start);
        out->len = start;
        put_quoted(pr_buf_slice(&text), out);
        pr_buf_fini(&text);
    }
    pr_buf_char(out, ',');
}

static void cell(struct pr_buf *out, struct pr_slice s)
{
    size_t start = out->len;
    pr_buf_add(out, s);
    end_cell(out, start);
}

void sched_csv_cell(struct pr_buf *out, struct pr_slice text) { cell(out, text); }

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
    end_cell(out, start);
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
    end_cell(out, start);
}

static void queue_cell(struct pr_buf *out, const struct event *e)
{
    size_t start = out->len, at = pr_slice_rfind(e->recipient, '@');
    if (at != SIZE_MAX && e->envelope->pool.len > 0) {
        pr_mail_domain_normalize(pr_slice_from(e->recipient, at + 1), out);
        pr_buf_char(out, '/');
        pr_buf_add(out, e->envelope->pool);
    }
    end_cell(out, start);
}

/* After a semicolon, put_quoted may add an apostrophe. JSON has semicolons only in strings, where they can be escaped. */
static void metadata_cell(struct pr_buf *out, struct pr_slice json)
{
    size_t start = out->len;
    while (json.len > 0) {
        pr_buf_add(out, pr_slice_cut(json, ';', &json));
        pr_buf_str(out, json.len > 0 ? "\\u003b" : "");
    }
    end_cell(out, start);
}

static void put_ours(uint32_t shard, const struct event *e, struct pr_buf *out)
{
    char id[WIRE_QUEUE_ID_LEN + 1] = "";
    number_cell(out, shard);
    number_cell(out, e->number);
    word_cell(out, pr_mail_event_names[e->kind]);
    cell(out, e->envelope->tenant);
    if (e->msg_id != 0)
        pr_wire_queue_id_format(pr_event_message_shard(e, shard), e->msg_id, id);
    word_cell(out, id);
    if (e->msg_id != 0) {
        pr_buf_u64(out, e->group);
        pr_buf_char(out, '.');
        pr_buf_u64(out, e->index);
    }
    pr_buf_char(out, ',');
    cell(out, e->reason);
    metadata_cell(out, e->envelope->data.metadata);
    cell(out, e->envelope->data.tags);
}

void sched_event_csv(const struct pr_replies *rules, uint32_t shard, const struct event *e, struct pr_buf *out)
{
    const struct mail_envelope *v = e->envelope;
    enum pr_failure failure = e->kind == MAIL_EVENT_DELETED ? PR_FAILURE_OTHER : sched_event_failure(rules, e);
    struct pr_slice rest, host = pr_slice_trim(pr_slice_cut(e->remote, '[', &rest)), address = pr_slice_cut(rest, ']', &rest);
    word_cell(out, records[e->kind].type != NULL ? records[e->kind].type : pr_mail_event_names[e->kind]);
    time_cell(out, e->time_ms);
    time_cell(out, e->received_ms);
    cell(out, v->sender);
    cell(out, e->recipient);
    cell(out, e->orcpt);
    word_cell(out, records[e->kind].action);
    cell(out, e->enhanced);
    diagnostic_cell(out, e);
    host_cell(out, host, address);
    word_cell(out, failure != PR_FAILURE_NONE ? pr_failure_powermta(failure) : e->kind == MAIL_EVENT_DELIVERED ? "success" : "");
    word_cell(out, v->protocol.len == 0 ? "" : pr_slice_istarts(v->protocol, PR_SLICE_LIT("HTTP")) ? "api" : "smtp");
    host_cell(out, v->helo, v->client_address);
    word_cell(out, address.len > 0 ? "smtp" : "");
    cell(out, e->local);
    cell(out, address);
    word_cell(out, ""); /* dlvEsmtpAvailable */
    if (v->size_bytes != 0)
        pr_buf_u64(out, v->size_bytes);
    pr_buf_char(out, ',');
    cell(out, e->source);
    cell(out, v->campaign);
    cell(out, v->envid);
    queue_cell(out, e);
    cell(out, v->pool);
    cell(out, v->message_id);
    put_ours(shard, e, out);
    cell(out, sched_event_provider(rules, e));
    cell(out, sched_event_content_filter(e));
    out->len--; /* the last comma */
    pr_buf_str(out, "\r\n");
}
