#include "common/delivery/formats/reported.h"

#include "common/base/scan.h"
#include "common/delivery/replies/replies.h"
#include "common/json/tree.h"
#include "common/mail/suppression.h"

enum { MAILGUN_BOUNCED = 605, MAILGUN_UNSUBSCRIBED, MAILGUN_COMPLAINED, ENHANCED_MAX = 9 };

static struct pr_slice text(const json_t *event, const char *key) { return pr_slice_str(pr_tree_text(event, key)); }

static struct mail_heard begin(const json_t *event, const char *recipient)
{
    double seconds = json_number_value(json_object_get(event, "timestamp"));
    return (struct mail_heard){.kind = MAIL_EVENT_NR,
                               .recipient = text(event, recipient),
                               .time_ms = seconds > 0 && seconds < UINT32_MAX ? (uint64_t)(seconds * 1000) : 0};
}

/* Our own rules judge the reply, as for any bounce. */
static void put_bounce(struct mail_heard *h, json_int_t code, struct pr_slice enhanced, struct pr_slice reply)
{
    struct pr_slice rest;
    h->kind = MAIL_EVENT_BOUNCED_LATER;
    h->enhanced = enhanced.len <= ENHANCED_MAX && pr_slice_find(enhanced, '.') == 1 ? enhanced : PR_SLICE_LIT("");
    h->diagnostic = reply;
    if (code >= 400 && code < 600)
        h->code = (uint16_t)code;
    else if (!pr_reply_parse(reply, &h->code, &rest))
        h->code = pr_slice_starts(enhanced, PR_SLICE_LIT("4")) ? 450 : 550;
}

static void put_dropped(struct mail_heard *h, enum mail_cause cause)
{
    if (cause == MAIL_CAUSE_BOUNCE) {
        put_bounce(h, 0, PR_SLICE_LIT("5.1.1"), PR_SLICE_LIT("550 5.1.1 The relay knows that there is no such user"));
        return;
    }
    h->kind = MAIL_EVENT_SUPPRESSED;
    h->cause = cause;
    h->reason = PR_SLICE_LIT("on the relay's list");
}

static void put_list(struct mail_heard *h, struct pr_slice list)
{
    if (list.len <= MAIL_SUPPRESS_NAME_MAX && pr_no_controls(list))
        h->list = list;
}

bool pr_reported_by_sendgrid(const json_t *event, struct pr_arena *arena, struct mail_heard *ret)
{
    struct pr_slice name = text(event, "event"), reason = text(event, "reason");
    bool dropped = pr_slice_eq_str(name, "dropped"), of_group = pr_slice_eq_str(name, "group_unsubscribe");
    long long group = pr_tree_number(event, "asm_group_id");
    *ret = begin(event, "email");
    if (pr_slice_eq_str(name, "bounce"))
        put_bounce(ret, 0, text(event, "status"), reason);
    else if (pr_slice_eq_str(name, "spamreport"))
        ret->kind = MAIL_EVENT_COMPLAINED;
    else if (of_group || pr_slice_eq_str(name, "unsubscribe"))
        ret->kind = MAIL_EVENT_UNSUBSCRIBED;
    else if (dropped && (pr_slice_eq_str(reason, "Bounced Address") || pr_slice_eq_str(reason, "Invalid")))
        put_dropped(ret, MAIL_CAUSE_BOUNCE);
    else if (dropped && pr_slice_eq_str(reason, "Spam Reporting Address"))
        put_dropped(ret, MAIL_CAUSE_COMPLAINT);
    else if (dropped && pr_slice_eq_str(reason, "Unsubscribed Address"))
        put_dropped(ret, MAIL_CAUSE_UNSUBSCRIBE);
    if (of_group)
        put_list(ret, group > 0 ? pr_arena_format(arena, MAIL_GROUP_LIST "%lld", group) : text(event, "list"));
    return ret->kind != MAIL_EVENT_NR;
}

bool pr_reported_by_mailgun(const json_t *event, struct pr_arena *arena, struct mail_heard *ret)
{
    const json_t *status = json_object_get(event, "delivery-status");
    struct pr_slice name = text(event, "event"), reply = text(status, "message"), tag = text(event, "tag");
    json_int_t code = pr_tree_number(status, "code");
    bool failed = pr_slice_eq_str(name, "failed") && pr_slice_eq_str(text(event, "severity"), "permanent");
    *ret = begin(event, "recipient");
    if (failed && code >= MAILGUN_BOUNCED && code <= MAILGUN_COMPLAINED) {
        static const enum mail_cause causes[] = {MAIL_CAUSE_BOUNCE, MAIL_CAUSE_UNSUBSCRIBE, MAIL_CAUSE_COMPLAINT};
        put_dropped(ret, causes[code - MAILGUN_BOUNCED]);
    } else if (failed) {
        put_bounce(ret, code, text(status, "enhanced-code"), reply.len > 0 ? reply : text(status, "description"));
    } else if (pr_slice_eq_str(name, "complained")) {
        ret->kind = MAIL_EVENT_COMPLAINED;
    } else if (pr_slice_eq_str(name, "unsubscribed")) {
        ret->kind = MAIL_EVENT_UNSUBSCRIBED;
        put_list(ret, tag.len > 0 && !pr_slice_eq_str(tag, "*")
                          ? pr_arena_format(arena, MAIL_TAG_LIST "%s", tag.ptr)
                          : text(json_object_get(event, "mailing-list"), "address"));
    }
    return ret->kind != MAIL_EVENT_NR;
}
