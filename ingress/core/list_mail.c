#include "ingress/core/list_mail.h"

#include "common/mail/mime/header.h"

bool ing_is_list_mail(enum mail_class usual, const struct ing_list_signs *signs)
{
    unsigned fields = MAIL_HEADER_LIST | MAIL_HEADER_ONE_CLICK | (signs->in_rush ? MAIL_HEADER_UNSUBSCRIBE : 0);
    return usual == MAIL_CLASS_BULK || (signs->header & fields) != 0 || signs->wants_link || signs->names_list ||
           signs->streamed || signs->recipients >= ING_LIST_RECIPIENTS;
}

void ing_list_mail_classify(struct ing_marked *m, const struct ing_list_signs *signs)
{
    if (m->class_named)
        return;
    if (ing_is_list_mail(m->class_, signs)) {
        m->audience = MAIL_AUDIENCE_LIST;
        m->class_ = MAIL_CLASS_BULK;
        m->marks.of[MAIL_MARK_CLASS] = pr_slice_str(pr_mail_class_names[m->class_]);
    } else {
        m->audience = m->may_bypass ? MAIL_AUDIENCE_INDIVIDUAL : MAIL_AUDIENCE_UNKNOWN;
    }
}

struct rush {
    pr_mono counted_until, until;
    size_t recipients;
};

bool ing_list_rush_count(struct pr_lru *senders, struct pr_slice sender, size_t recipients, pr_mono now)
{
    enum { SENDERS_MAX = 20000 };
    struct rush *r = pr_lru_get(senders, sender);
    if (r == NULL) {
        pr_lru_trim(senders, SENDERS_MAX, NULL);
        r = pr_lru_add(senders, sender, sizeof *r);
    }
    if (now.ms >= r->counted_until.ms) {
        r->counted_until = pr_mono_add(now, ING_LIST_RUSH_MS);
        r->recipients = 0;
    }
    r->recipients += recipients;
    if (r->recipients >= ING_LIST_RUSH)
        r->until = pr_mono_add(now, ING_LIST_RUSH_MS);
    return now.ms < r->until.ms;
}
