/* list_mail.h - decides whether a message that names no class is list mail, which then gets the class bulk.
 *
 * SMTP and HTTP ask as soon as they have the header, so that plans and rates see the class. An upload stage asks again
 * about the final content (ingress/shell/stages/upload_list_mail.c). Pure. */
#ifndef PR_INGRESS_CORE_LIST_MAIL_H
#define PR_INGRESS_CORE_LIST_MAIL_H

#include "ingress/core/marks.h"

/* Tags and campaigns are no signs, because login codes have them too. */
struct ing_list_signs {
    unsigned header; /* bits of enum mail_header_seen */
    bool wants_link; /* it has a placeholder for our unsubscribe link */
    bool names_list; /* in an HTTP request */
    bool streamed;
};

/* usual: the class of its credential, login or listener. */
bool ing_is_list_mail(enum mail_class usual, const struct ing_list_signs *signs);
/* Sets the audience, and the class of list mail. Call it after ing_marks_decide. */
void ing_list_mail_classify(struct ing_marked *m, const struct ing_list_signs *signs);

#endif
