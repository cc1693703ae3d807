/* marks.h - decides the marks of a message (common/mail/mime/marks.h): whose mail it is.
 *
 * For each mark the most specific party counts: the client, by header field or HTTP request, then its login or token, then the listener.
 * What the client may not name, or nobody knows, is passed over, with a reason for the log: the message is taken all the same.
 *
 * Owns: nothing; results borrow from the parties. Thread: any. Errors: none. */
#ifndef PR_INGRESS_CORE_MARKS_H
#define PR_INGRESS_CORE_MARKS_H

#include "common/mail/envelope.h"
#include "common/mail/mime/principal.h"

struct ing_pools {
    bool (*has)(const void *data, struct pr_slice name);
    const void *data;
};

/* The marks that a client who may relay can name. login: NULL if it comes without, from a trusted network. By default such clients name all
 * marks, and logins name class, campaign, and the tenant if they have none. Only its own rule lets a login leave its tenant. */
unsigned ing_marks_may(const struct principal *listener, const struct principal *login);
/* The most urgent class that it can name; MAIL_CLASS_NR: none. */
enum mail_class ing_marks_top_class(const struct principal *listener, const struct principal *login);

struct ing_marked {
    struct mail_marks marks; /* the tenant is "default", and so is the pool, if nobody names one */
    enum mail_class class_;
    bool class_named;            /* by the message, and with the right to do so */
    bool may_bypass;             /* opt-outs need not stop it, unless it is list mail */
    enum mail_audience audience; /* set by ing_list_mail_classify */
    struct pr_slice passed_over[MAIL_MARK_NR]; /* what the client named in vain; empty: nothing */
    const char *why[MAIL_MARK_NR];
};
/* said: by the client; NULL: nothing. listener and login may be NULL. */
void ing_marks_decide(const struct mail_marks *said, const struct principal *listener, const struct principal *login,
                      const struct ing_pools *pools, struct ing_marked *ret);
/* Why nobody can use this value; NULL: it is good. */
const char *ing_mark_fault(enum mail_mark mark, struct pr_slice value, const struct ing_pools *pools);

#endif
