#include "common/mail/suppression.h"

#include "common/base/scan.h"
#include "common/mail/address.h"
#include "common/mail/protections.h"

#define QUERY_PREFIX "suppress/"

enum mail_cause pr_mail_cause_named(struct pr_slice name)
{
    return (enum mail_cause)pr_name_iindex(name, pr_mail_cause_names, MAIL_CAUSE_NR);
}

const char *pr_mail_cause_status(enum mail_cause cause) { return cause == MAIL_CAUSE_BOUNCE ? "5.1.1" : "5.7.1"; }

const char *pr_mail_cause_text(enum mail_cause cause)
{
    static const char *const texts[MAIL_CAUSE_NR] = {
        [MAIL_CAUSE_MANUAL] = "Recipient is on the suppression list: an operator has added the address",
        [MAIL_CAUSE_BOUNCE] = "Recipient is on the suppression list: earlier mail to the address has bounced",
        [MAIL_CAUSE_COMPLAINT] = "Recipient is on the suppression list: the recipient has complained",
        [MAIL_CAUSE_UNSUBSCRIBE] = "Recipient is on the suppression list: the recipient has unsubscribed",
    };
    return texts[cause];
}

enum mail_cause pr_mail_cause_of_text(struct pr_slice text)
{
    enum mail_cause cause = 0;
    while (cause < MAIL_CAUSE_NR && !pr_slice_eq_str(text, pr_mail_cause_text(cause)))
        cause++;
    return cause;
}

uint32_t pr_mail_list_group(struct pr_slice list)
{
    uint32_t id = 0;
    bool is_group = pr_slice_istarts(list, PR_SLICE_LIT(MAIL_GROUP_LIST)) &&
                    pr_parse_u32(pr_slice_from(list, strlen(MAIL_GROUP_LIST)), UINT32_MAX, &id) == 0;
    return is_group ? id : 0;
}

bool pr_mail_suppression_yields(const struct mail_suppression *e, enum mail_authority to)
{
    return e->authority == to || e->authority == MAIL_AUTHORITY_TENANT || to == MAIL_AUTHORITY_OPERATOR;
}

bool pr_mail_suppression_heard(const struct mail_heard *h, struct mail_suppression *ret)
{
    enum mail_cause cause = h->kind == MAIL_EVENT_UNSUBSCRIBED ? MAIL_CAUSE_UNSUBSCRIBE : h->cause;
    *ret = (struct mail_suppression){.address = h->recipient,
                                     .tenant = h->tenant,
                                     .list = h->list,
                                     .cause = cause < MAIL_CAUSE_NR ? cause : MAIL_CAUSE_MANUAL,
                                     .reason = h->reason,
                                     .authority = h->authority,
                                     .at_ms = h->time_ms,
                                     .until_ms = h->until_ms,
                                     .removed = h->kind == MAIL_EVENT_UNSUPPRESSED};
    if (h->kind == MAIL_EVENT_UNSUBSCRIBED && h->tenant.len == 0) /* only an operator speaks for all tenants */
        ret->tenant = PR_SLICE_LIT("default");
    return h->kind == MAIL_EVENT_UNSUBSCRIBED || h->kind == MAIL_EVENT_SUPPRESSED || h->kind == MAIL_EVENT_UNSUPPRESSED;
}

struct mail_heard pr_mail_suppression_item(const struct mail_suppression *e)
{
    return (struct mail_heard){.kind = e->removed ? MAIL_EVENT_UNSUPPRESSED : MAIL_EVENT_SUPPRESSED,
                               .time_ms = e->at_ms,
                               .until_ms = e->until_ms,
                               .recipient = e->address,
                               .tenant = e->tenant,
                               .list = e->list,
                               .class_ = MAIL_CLASS_NORMAL,
                               .cause = e->cause,
                               .authority = e->authority,
                               .reason = e->reason};
}

void pr_mail_suppression_encode(const struct mail_suppression *e, struct pr_buf *out)
{
    const struct mail_heard h = pr_mail_suppression_item(e);
    pr_mail_heard_encode(&h, out);
}

struct mail_suppress_query pr_mail_suppress_query_of(const struct mail_envelope *e)
{
    return (struct mail_suppress_query){
        .tenant = e->tenant, .list = e->list, .tags = e->data.tags, .class_ = e->class_,
        .individual = e->audience == MAIL_AUDIENCE_INDIVIDUAL};
}

static bool names_a_tag(struct pr_slice list, struct pr_slice tags)
{
    if (!pr_slice_istarts(list, PR_SLICE_LIT(MAIL_TAG_LIST)))
        return false;
    for (list = pr_slice_from(list, strlen(MAIL_TAG_LIST)); list.len > 0;) {
        struct pr_slice left = pr_slice_trim(pr_slice_cut(list, ',', &list));
        for (struct pr_slice rest = tags; rest.len > 0;)
            if (pr_slice_ieq(left, pr_slice_cut(rest, ',', &rest)))
                return true;
    }
    return false;
}

bool pr_mail_suppression_stops(const struct mail_suppression *e, const struct mail_suppress_query *q,
                               const struct mail_suppress_rules *rules, uint64_t now_ms)
{
    if (e->removed || (e->until_ms != 0 && e->until_ms <= now_ms))
        return false;
    if (q->former_until_ms != 0 && (e->at_ms > q->former_until_ms || !pr_mail_cause_is_opt_out(e->cause)))
        return false;
    if (q->reused_ms != 0 && e->at_ms >= q->reused_ms && e->tenant.len > 0 && e->authority != MAIL_AUTHORITY_OPERATOR)
        return false;
    if (q->tenant_open && e->tenant.len > 0 && e->cause != MAIL_CAUSE_BOUNCE)
        return false;
    enum mail_class class_ = q->individual && pr_mail_cause_is_opt_out(e->cause) ? MAIL_CLASS_TRANSACTIONAL : q->class_;
    return class_ >= rules->stops[e->cause] &&
           (e->list.len == 0 || pr_slice_ieq(e->list, pr_slice_head(q->list, MAIL_SUPPRESS_NAME_MAX)) ||
            names_a_tag(e->list, q->tags));
}

bool pr_mail_is_suppressible(const struct mail_envelope *e)
{
    return e->submitted && !pr_mail_is_bounce(e) && pr_mail_kind(e->kind)->suppressible;
}

void pr_mail_suppression_address(struct pr_slice mailbox, struct pr_buf *out)
{
    char plain[MAIL_LOCAL_MAX];
    size_t at = pr_slice_rfind(mailbox, '@'), from = out->len;
    struct pr_slice local = pr_slice_head(mailbox, at);
    pr_buf_add(out, local.len <= MAIL_LOCAL_MAX ? pr_mail_local_plain(local, plain) : local);
    if (at != SIZE_MAX) {
        pr_buf_char(out, '@');
        pr_mail_domain_normalize(pr_slice_from(mailbox, at + 1), out);
    }
    for (size_t i = from; i < out->len; i++)
        out->ptr[i] = pr_lower(out->ptr[i]);
}

bool pr_mail_suppression_address_valid(struct pr_slice mailbox)
{
    struct mail_address a;
    struct pr_slice rest;
    return mailbox.len <= MAIL_SUPPRESS_NAME_MAX &&
           pr_mail_address_parse(mailbox, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) == 0 &&
           (a.kind == MAIL_ADDRESS_DOMAIN || a.kind == MAIL_ADDRESS_LITERAL) && a.text.ptr == mailbox.ptr;
}

/* The prefix, a digit for the class, "?" or "=", then address, tenant and list, each on a line. */
bool pr_mail_suppress_query_format(const struct mail_suppress_query *q, size_t max, struct pr_buf *out)
{
    enum mail_class class_ = q->individual ? MAIL_CLASS_TRANSACTIONAL : q->class_; /* the queue checks again */
    pr_buf_clear(out);
    pr_buf_printf(out, QUERY_PREFIX "%u%c", (unsigned)class_, q->tenant_open ? '?' : '=');
    pr_buf_add(out, q->address);
    pr_buf_char(out, '\n');
    pr_buf_add(out, q->tenant);
    pr_buf_char(out, '\n');
    if (out->len + q->list.len <= max)
        pr_buf_add(out, q->list);
    return out->len <= max;
}

bool pr_mail_suppress_query_parse(struct pr_slice key, struct mail_suppress_query *ret)
{
    if (!pr_slice_starts(key, PR_SLICE_LIT(QUERY_PREFIX)))
        return false;
    struct pr_slice rest = pr_slice_from(key, sizeof QUERY_PREFIX - 1);
    if (rest.len < 2 || rest.ptr[0] < '0' || rest.ptr[0] >= '0' + MAIL_CLASS_NR)
        return false;
    *ret = (struct mail_suppress_query){.class_ = (enum mail_class)(rest.ptr[0] - '0'), .tenant_open = rest.ptr[1] == '?'};
    ret->address = pr_slice_cut(pr_slice_from(rest, 2), '\n', &rest);
    ret->tenant = pr_slice_cut(rest, '\n', &ret->list);
    return true;
}
