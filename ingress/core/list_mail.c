#include "ingress/core/list_mail.h"

#include "common/mail/mime/header.h"

bool ing_is_list_mail(enum mail_class usual, const struct ing_list_signs *signs)
{
    bool has_field = (signs->header & (MAIL_HEADER_LIST | MAIL_HEADER_UNSUBSCRIBE | MAIL_HEADER_ONE_CLICK)) != 0;
    return usual == MAIL_CLASS_BULK || has_field || signs->wants_link || signs->names_list || signs->streamed;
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
