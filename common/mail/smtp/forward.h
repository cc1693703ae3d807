/* forward.h - what XFORWARD and XCLIENT say of a client (Postfix: XFORWARD_README, XCLIENT_README): attributes with values in
 * xtext, [UNAVAILABLE] where nothing is known.
 *
 * Owns: nothing. Thread: any. Errors: PR_EPARSE for an attribute that was not offered, or a value that does not parse. */
#ifndef PR_MAIL_FORWARD_H
#define PR_MAIL_FORWARD_H

#include "common/base/arena.h"
#include "common/base/buf.h"

enum mail_forward {
    MAIL_FORWARD_NAME,
    MAIL_FORWARD_ADDR,
    MAIL_FORWARD_PORT,
    MAIL_FORWARD_PROTO,
    MAIL_FORWARD_HELO,
    MAIL_FORWARD_IDENT,  /* queue id at the sender; XFORWARD */
    MAIL_FORWARD_SOURCE, /* LOCAL: from a client who may relay, otherwise REMOTE; XFORWARD */
    MAIL_FORWARD_LOGIN,  /* XCLIENT, with the next two */
    MAIL_FORWARD_DESTADDR,
    MAIL_FORWARD_DESTPORT,
    MAIL_FORWARD_NR,
};
extern const char *const pr_mail_forward_names[MAIL_FORWARD_NR];
enum {
    MAIL_XFORWARD = 1 << MAIL_FORWARD_NAME | 1 << MAIL_FORWARD_ADDR | 1 << MAIL_FORWARD_PORT | 1 << MAIL_FORWARD_PROTO |
                    1 << MAIL_FORWARD_HELO | 1 << MAIL_FORWARD_IDENT | 1 << MAIL_FORWARD_SOURCE,
    MAIL_XCLIENT = 1 << MAIL_FORWARD_NAME | 1 << MAIL_FORWARD_ADDR | 1 << MAIL_FORWARD_PORT | 1 << MAIL_FORWARD_PROTO |
                   1 << MAIL_FORWARD_HELO | 1 << MAIL_FORWARD_LOGIN | 1 << MAIL_FORWARD_DESTADDR | 1 << MAIL_FORWARD_DESTPORT,
    MAIL_FORWARD_VALUE_MAX = 255,
};

struct mail_forwarded {
    unsigned said; /* bits of the attributes given, known or not */
    struct pr_slice of[MAIL_FORWARD_NR]; /* decoded; an address without IPV6:; empty: not known */
};

/* Adds what the arguments of a command say. allowed: MAIL_XFORWARD or MAIL_XCLIENT. Texts live in the arena. */
PR_MUST_USE int pr_mail_forward_parse(struct pr_slice args, unsigned allowed, struct pr_arena *arena, struct mail_forwarded *f);
/* The attributes that the argument of an EHLO keyword lists, as bits. */
unsigned pr_mail_forward_offered(struct pr_slice args);
/* Appends " NAME=value" for each attribute in `which`. Values that are too long count as unknown. */
void pr_mail_forward_write(const struct mail_forwarded *f, unsigned which, struct pr_buf *out);

#endif
