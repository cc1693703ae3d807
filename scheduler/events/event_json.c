/* A consumer writes this twice for each message, so it uses neither printf nor gmtime. */
#include "scheduler/events/event_json.h"

#include "common/base/json.h"
#include "common/delivery/replies/treatment.h"
#include "common/mail/sender_data.h"
#include "common/mail/suppression.h"
#include "common/wire/messages.h"
#include "scheduler/events/event_traits.h"

#define NUMBER_IF(key, value) J_IF((value) != 0, J_UINT(key, value))

static void put_digits(char *at, uint64_t v, unsigned n)
{
    for (; n > 0; v /= 10)
        at[--n] = (char)('0' + v % 10);
}

/* Years begin on 1 March here, so that the leap day is the last one; 400 years have 146,097 days. */
void sched_event_time(uint64_t ms, struct pr_buf *out)
{
    static const char form[] = "0000-00-00T00:00:00.000Z";
    char *text = memcpy(pr_buf_reserve(out, sizeof form), form, sizeof form);
    uint64_t s = ms / 1000, days = s / 86400 + 719468, of_era = days % 146097;
    uint64_t year = (of_era - of_era / 1460 + of_era / 36524 - of_era / 146096) / 365;
    uint64_t of_year = of_era - (365 * year + year / 4 - year / 100), month = (5 * of_year + 2) / 153;
    put_digits(text, days / 146097 * 400 + year + (month >= 10), 4);
    put_digits(text + 5, (month + 2) % 12 + 1, 2);
    put_digits(text + 8, of_year - (153 * month + 2) / 5 + 1, 2);
    put_digits(text + 11, s / 3600 % 24, 2);
    put_digits(text + 14, s / 60 % 60, 2);
    put_digits(text + 17, s % 60, 2);
    put_digits(text + 20, ms % 1000, 3);
    out->len += sizeof form - 1;
}

static void put_time(struct pr_buf *out, const char *key, uint64_t ms)
{
    if (ms == 0)
        return;
    size_t begin = pr_json_begin_string(out, key);
    sched_event_time(ms, out);
    pr_json_end_string(out, begin);
}

static struct pr_refusal refusal_of(const struct event *e)
{
    return (struct pr_refusal){e->stage, e->code, e->remote, e->enhanced, e->diagnostic, e->recipient};
}

enum pr_failure sched_event_failure(const struct pr_replies *rules, const struct event *e)
{
    if (e->kind == MAIL_EVENT_EXPIRED)
        return pr_failure_of(rules, e->remote, 0, PR_SLICE_LIT("4.4.7"), PR_SLICE_LIT(""));
    if (e->kind != MAIL_EVENT_DEFERRED && e->kind != MAIL_EVENT_BOUNCED && e->kind != MAIL_EVENT_BOUNCED_LATER)
        return PR_FAILURE_NONE;
    const struct pr_refusal refusal = refusal_of(e);
    return pr_refusal_class(rules, &refusal);
}

void sched_event_json_treatment(const struct pr_replies *rules, const struct event *e, struct pr_buf *out)
{
    const struct pr_refusal refusal = refusal_of(e);
    struct pr_buf action = {0};
    if ((e->kind != MAIL_EVENT_DEFERRED && e->kind != MAIL_EVENT_BOUNCED) || e->code < 400 || e->stage < MAIL_STAGE_GREETING)
        return;
    const char *rule = pr_refusal_action(rules, &refusal, &action);
    out->len--; /* the object goes on */
    pr_json(out, J_STR("stage", pr_mail_stage_names[e->stage]), J_IF(rule[0] != '\0', J_STR("rule", rule)), J_SLICE("action", pr_buf_slice(&action)), J_CLOSE_OBJECT);
    pr_buf_fini(&action);
}

static void put_message(uint32_t shard, const struct event *e, struct pr_buf *out)
{
    const struct mail_envelope *v = e->envelope;
    char id[WIRE_QUEUE_ID_LEN + 1];
    pr_json(out, J_SLICE_IF("tenant", v->tenant), J_SLICE_IF("list", v->list));
    if (e->msg_id == 0)
        return;
    pr_wire_queue_id_format(pr_event_message_shard(e, shard), e->msg_id, id);
    pr_json(out, J_SLICE("id", pr_slice(id, WIRE_QUEUE_ID_LEN)));
    size_t begin = pr_json_begin_string(out, "place");
    pr_buf_u64(out, e->group);
    pr_buf_char(out, '.');
    pr_buf_u64(out, e->index);
    pr_json_end_string(out, begin);
    bool heard = e->kind >= MAIL_EVENT_BOUNCED_LATER;
    if (heard && e->recipient.len == 0) /* the log had forgotten the message */
        return;
    bool has_sender = !heard || v->sender.len > 0; /* an empty one would mean a report */
    pr_json(out, J_IF(has_sender, J_SLICE("sender", v->sender)), J_STR("class", pr_mail_class_names[v->class_]),
            J_SLICE_IF("campaign", v->campaign), J_SLICE_IF("pool", v->pool), J_SLICE_IF("message_id", v->message_id),
            J_SLICE_IF("envid", v->envid), NUMBER_IF("size", v->size_bytes));
    pr_mail_sender_data_json(&v->data, out);
    put_time(out, "received", e->received_ms);
    if (e->kind == MAIL_EVENT_ACCEPTED)
        pr_json(out, J_SLICE_IF("client", v->client_address), J_SLICE_IF("resend_of", v->resend_of));
}

static void put_sending_domain(const struct event *e, struct pr_buf *out)
{
    struct pr_slice value, name = pr_slice_cut(e->diagnostic, ' ', &value), type = pr_slice_cut(value, ' ', &value);
    pr_json(out, J_SLICE("tenant", e->envelope->tenant), J_SLICE("domain", e->remote), J_SLICE_IF("record", e->enhanced),
            J_SLICE_IF("reason", e->reason), J_SLICE_IF("dns_name", name), J_SLICE_IF("dns_type", type), J_SLICE_IF("dns_value", value),
            J_CLOSE_OBJECT);
}

static void put_refused(const struct event *e, struct pr_buf *out)
{
    const struct mail_envelope *v = e->envelope;
    pr_json(out, J_SLICE_IF("recipient", e->recipient), J_SLICE("tenant", v->tenant), J_SLICE_IF("sender", v->sender),
            J_STR("class", pr_mail_class_names[v->class_]), J_SLICE_IF("campaign", v->campaign),
            J_SLICE("reason", e->reason), NUMBER_IF("code", e->code), J_SLICE_IF("enhanced", e->enhanced),
            J_SLICE("reply", e->diagnostic), J_CLOSE_OBJECT);
}

static void put_read(const struct pr_replies *rules, uint32_t shard, const struct event *e, struct pr_buf *out)
{
    const struct pr_slice provider = sched_event_provider(rules, e);
    pr_json(out, J_SLICE_IF("recipient", e->recipient), J_SLICE_IF("orcpt", e->orcpt));
    put_message(shard, e, out);
    pr_json(out, J_SLICE_IF("provider", provider), J_SLICE_IF("source", e->source), J_SLICE_IF("url", e->diagnostic),
            J_IF((e->marks & MAIL_BY_MACHINE) != 0, J_STR("machine", (e->marks & MAIL_BY_PREFETCH) != 0 ? "prefetch" : "scanner")),
            J_BOOL("first", (e->marks & MAIL_FIRST) != 0), J_CLOSE_OBJECT);
}

void sched_event_json(const struct pr_replies *rules, uint32_t shard, const struct event *e, struct pr_buf *out)
{
    enum pr_failure failure = sched_event_failure(rules, e);
    pr_json(out, J_OPEN_OBJECT(NULL), J_UINT("shard", shard), NUMBER_IF("number", e->number), J_STR("event", pr_mail_event_names[e->kind]));
    put_time(out, "time", e->time_ms);
    if (e->kind == MAIL_EVENT_REFUSED) {
        put_refused(e, out);
        return;
    }
    if (pr_mail_event_is_read(e->kind)) {
        put_read(rules, shard, e, out);
        return;
    }
    if (e->kind >= MAIL_EVENT_GUARD_SLOWED && e->kind != MAIL_EVENT_DOMAIN_MOVED) {
        pr_json(out, J_SLICE("tenant", e->envelope->tenant), J_SLICE_IF("tenant_id", e->remote), J_SLICE_IF("campaign", e->envelope->campaign),
                J_SLICE_IF("reason", e->reason));
        put_time(out, "until", e->until_ms);
        pr_json(out, J_CLOSE_OBJECT);
        return;
    }
    if (e->kind >= MAIL_EVENT_DOMAIN_VERIFIED) {
        put_sending_domain(e, out);
        return;
    }
    pr_json(out, J_SLICE_IF("recipient", e->recipient), J_SLICE_IF("orcpt", e->orcpt));
    put_message(shard, e, out);
    struct pr_slice filter = sched_event_content_filter(e), provider = sched_event_provider(rules, e);
    pr_json(out, J_SLICE_IF("filter", filter), J_SLICE_IF("provider", provider));
    enum mail_cause cause = e->kind == MAIL_EVENT_SUPPRESSED ? e->cause
                            : e->kind == MAIL_EVENT_DELETED  ? pr_mail_cause_of_text(e->reason)
                                                             : MAIL_CAUSE_NR;
    pr_json(out, NUMBER_IF("attempt", e->attempt), NUMBER_IF("code", e->code), J_SLICE_IF("enhanced", e->enhanced),
            J_SLICE_IF("reply", e->diagnostic), J_SLICE_IF("remote", e->remote), J_SLICE_IF("source", e->source),
            J_SLICE_IF("local", e->local), J_SLICE_IF("tls", e->tls), J_IF(failure != PR_FAILURE_NONE, J_STR("failure", pr_failure_names[failure])),
            J_IF(cause != MAIL_CAUSE_NR, J_STR("cause", pr_mail_cause_names[cause])),
            J_SLICE_IF(e->kind == MAIL_EVENT_BOUNCED_LATER ? "reported_recipient" : "reason", e->reason));
    put_time(out, "until", e->until_ms);
    pr_json(out, J_CLOSE_OBJECT);
}
