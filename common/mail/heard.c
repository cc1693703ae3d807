#include "common/mail/heard.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/mail/sender_data.h"

const char *const pr_mail_event_names[MAIL_EVENT_NR] = {
    [MAIL_EVENT_ACCEPTED] = "accepted",
    [MAIL_EVENT_DEFERRED] = "deferred",
    [MAIL_EVENT_DELIVERED] = "delivered",
    [MAIL_EVENT_BOUNCED] = "bounced",
    [MAIL_EVENT_EXPIRED] = "expired",
    [MAIL_EVENT_HELD] = "held",
    [MAIL_EVENT_RELEASED] = "released",
    [MAIL_EVENT_DELETED] = "deleted",
    [MAIL_EVENT_BOUNCED_LATER] = "bounced_later",
    [MAIL_EVENT_COMPLAINED] = "complained",
    [MAIL_EVENT_UNSUBSCRIBED] = "unsubscribed",
    [MAIL_EVENT_REPLIED] = "replied",
    [MAIL_EVENT_SUPPRESSED] = "suppressed",
    [MAIL_EVENT_UNSUPPRESSED] = "unsuppressed",
    [MAIL_EVENT_DOMAIN_VERIFIED] = "domain_verified",
    [MAIL_EVENT_DOMAIN_BROKEN] = "domain_broken",
    [MAIL_EVENT_DOMAIN_REPAIRED] = "domain_repaired",
    [MAIL_EVENT_DOMAIN_KEY_PENDING] = "domain_key_pending",
    [MAIL_EVENT_DOMAIN_KEY_ROTATED] = "domain_key_rotated",
    [MAIL_EVENT_DOMAIN_KEY_REMOVED] = "domain_key_removed",
    [MAIL_EVENT_DOMAIN_MOVED] = "domain_moved",
    [MAIL_EVENT_GUARD_SLOWED] = "guard_slowed",
    [MAIL_EVENT_GUARD_SUSPENDED] = "guard_suspended",
    [MAIL_EVENT_GUARD_LIFTED] = "guard_lifted",
    [MAIL_EVENT_TENANT_SUSPENDED] = "tenant_suspended",
    [MAIL_EVENT_TENANT_RESUMED] = "tenant_resumed",
    [MAIL_EVENT_TENANT_DELETED] = "tenant_deleted",
    [MAIL_EVENT_REFUSED] = "refused",
    [MAIL_EVENT_LIMIT_NEAR] = "limit_near",
    [MAIL_EVENT_LIMIT_REACHED] = "limit_reached",
    [MAIL_EVENT_OPENED] = "opened",
    [MAIL_EVENT_CLICKED] = "clicked",
};

const char *const pr_mail_cause_names[MAIL_CAUSE_NR] = {"manual", "bounce", "complaint", "unsubscribe"};

enum { QUIET = 1, LOOK_UP = 2, AUTHORITY_SHIFT = 5, ELSEWHERE = 128 };
enum { DATA_MAX = MAIL_METADATA_MAX + MAIL_TAGS_MAX * (MAIL_TAG_MAX + 1) };

enum mail_event pr_mail_event_named(struct pr_slice name)
{
    return (enum mail_event)pr_name_iindex(name, pr_mail_event_names, MAIL_EVENT_NR);
}

void pr_mail_heard_encode(const struct mail_heard *h, struct pr_buf *out)
{
    const struct pr_slice texts[] = {h->recipient,  h->sender,   h->tenant,     h->campaign, h->list,
                                     h->message_id, h->enhanced, h->diagnostic, h->remote,   h->reason};
    size_t at = out->len;
    pr_buf_le16(out, 0);
    pr_buf_u8(out, h->kind);
    pr_buf_u8(out, (h->quiet ? QUIET : 0U) | (h->look_up ? LOOK_UP : 0U) | (h->elsewhere ? ELSEWHERE : 0U) |
                       (unsigned)h->authority << AUTHORITY_SHIFT);
    pr_buf_u8(out, h->class_);
    pr_buf_u8(out, h->cause);
    pr_buf_le16(out, h->code);
    pr_buf_le64(out, h->msg_id);
    pr_buf_le32(out, h->group);
    pr_buf_le32(out, h->index);
    pr_buf_le64(out, h->time_ms);
    pr_buf_le64(out, h->until_ms);
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        pr_buf_len16(out, pr_slice_head(texts[i], MAIL_HEARD_TEXT_MAX));
    size_t data_len = h->data.metadata.len + h->data.tags.len;
    bool has_data = data_len > 0 && data_len <= DATA_MAX; /* JSON cannot be cut */
    const struct pr_slice delivery[] = {h->source, h->delivered_to, h->signers};
    bool has_delivery = h->source.len + h->delivered_to.len + h->signers.len + h->subject.len > 0 || h->link_msg_id != 0;
    if (h->orcpt.len > 0 || h->former_shard != 0 || has_data || has_delivery)
        pr_buf_len16(out, pr_slice_head(h->orcpt, MAIL_HEARD_TEXT_MAX));
    if (h->former_shard != 0 || has_data || has_delivery)
        pr_buf_u8(out, h->former_shard);
    if (has_data || has_delivery) {
        pr_buf_len16(out, has_data ? h->data.metadata : PR_SLICE_LIT(""));
        pr_buf_len16(out, has_data ? h->data.tags : PR_SLICE_LIT(""));
    }
    for (size_t i = 0; has_delivery && i < PR_ARRAY_LEN(delivery); i++)
        pr_buf_len16(out, pr_slice_head(delivery[i], MAIL_HEARD_TEXT_MAX));
    if (h->link_msg_id != 0 || h->subject.len > 0)
        pr_buf_le64(out, h->link_msg_id);
    if (h->subject.len > 0)
        pr_buf_len16(out, pr_slice_head(h->subject, MAIL_HEARD_TEXT_MAX));
    size_t len = out->len - at - 2;
    out->ptr[at] = (char)(len & 0xff);
    out->ptr[at + 1] = (char)(len >> 8);
}

int pr_mail_heard_next(struct pr_slice *in, struct mail_heard *ret)
{
    struct pr_slice *const texts[] = {&ret->recipient,  &ret->sender,   &ret->tenant,     &ret->campaign, &ret->list,
                                      &ret->message_id, &ret->enhanced, &ret->diagnostic, &ret->remote,   &ret->reason};
    struct pr_slice item;
    uint8_t kind, flags, class_, cause;
    if (pr_get_len16(in, &item) != 0 || pr_get_u8(&item, &kind) != 0 || pr_get_u8(&item, &flags) != 0 || pr_get_u8(&item, &class_) != 0 ||
        pr_get_u8(&item, &cause) != 0 || pr_get_le16(&item, &ret->code) != 0 || pr_get_le64(&item, &ret->msg_id) != 0 || pr_get_le32(&item, &ret->group) != 0 ||
        pr_get_le32(&item, &ret->index) != 0 || pr_get_le64(&item, &ret->time_ms) != 0 || pr_get_le64(&item, &ret->until_ms) != 0)
        return PR_EPARSE;
    if (kind < MAIL_EVENT_BOUNCED_LATER || kind >= MAIL_EVENT_NR || class_ >= MAIL_CLASS_NR || cause >= MAIL_CAUSE_NR)
        return PR_EPARSE;
    ret->kind = (enum mail_event)kind;
    ret->quiet = (flags & QUIET) != 0;
    ret->look_up = (flags & LOOK_UP) != 0;
    ret->elsewhere = (flags & ELSEWHERE) != 0;
    ret->authority = (enum mail_authority)((flags >> AUTHORITY_SHIFT & 3) % MAIL_AUTHORITY_NR);
    ret->class_ = (enum mail_class)class_;
    ret->cause = (enum mail_cause)cause;
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        if (pr_get_len16(&item, texts[i]) != 0 || texts[i]->len > MAIL_HEARD_TEXT_MAX)
            return PR_EPARSE;
    if (pr_get_len16(&item, &ret->orcpt) != 0)
        ret->orcpt = pr_slice(NULL, 0);
    if (pr_get_u8(&item, &ret->former_shard) != 0)
        ret->former_shard = 0;
    if (pr_get_len16(&item, &ret->data.metadata) != 0 || pr_get_len16(&item, &ret->data.tags) != 0)
        ret->data = (struct mail_sender_data){0};
    if (pr_get_len16(&item, &ret->source) != 0 || pr_get_len16(&item, &ret->delivered_to) != 0 || pr_get_len16(&item, &ret->signers) != 0)
        ret->source = ret->delivered_to = ret->signers = pr_slice(NULL, 0);
    if (pr_get_le64(&item, &ret->link_msg_id) != 0)
        ret->link_msg_id = 0;
    if (pr_get_len16(&item, &ret->subject) != 0)
        ret->subject = pr_slice(NULL, 0);
    ret->subject = pr_slice_head(ret->subject, MAIL_HEARD_TEXT_MAX);
    return ret->orcpt.len > MAIL_HEARD_TEXT_MAX ? PR_EPARSE : 0;
}

bool pr_mail_heard_valid(struct pr_slice items)
{
    struct mail_heard h;
    if (items.len == 0 || items.len > MAIL_HEARD_BYTES_MAX)
        return false;
    while (items.len > 0)
        if (pr_mail_heard_next(&items, &h) != 0)
            return false;
    return true;
}
