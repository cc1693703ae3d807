/* list_mail.h - decides whether a message that names no class is list mail, which then gets the class bulk.
 *
 * SMTP and HTTP ask as soon as they have the header, so that plans and rates see the class. An upload stage asks again
 * about the final content (ingress/shell/stages/upload_list_mail.c). Pure. */
#ifndef PR_INGRESS_CORE_LIST_MAIL_H
#define PR_INGRESS_CORE_LIST_MAIL_H

#include "common/base/clock.h"
#include "common/base/lru.h"
#include "ingress/core/marks.h"

enum {
    ING_LIST_RECIPIENTS = 10, /* of one request */
    ING_LIST_RUSH = 20,       /* recipients of one sender's mail with its own List-Unsubscribe, */
    ING_LIST_RUSH_MS = 10 * 60 * 1000,
};

/* Tags and campaigns are no signs, because login codes have them too. */
struct ing_list_signs {
    unsigned header; /* bits of enum mail_header_seen */
    bool wants_link; /* it has a placeholder for our unsubscribe link */
    bool names_list; /* in an HTTP request */
    bool streamed;
    size_t recipients; /* of an application's request; 0 if a person may have written it */
    bool in_rush;      /* see ing_list_rush_count */
};

/* usual: the class of its credential, login or listener. */
bool ing_is_list_mail(enum mail_class usual, const struct ing_list_signs *signs);
/* Sets the audience, and the class of list mail. Call it after ing_marks_decide. */
void ing_list_mail_classify(struct ing_marked *m, const struct ing_list_signs *signs);

/* Wikis and forums write List-Unsubscribe into password resets too. So that field alone is a sign only while its sender
 * sends much of such mail. Counts a message, and returns whether that is so. */
bool ing_list_rush_count(struct pr_lru *senders, struct pr_slice sender, size_t recipients, pr_mono now);

#endif
