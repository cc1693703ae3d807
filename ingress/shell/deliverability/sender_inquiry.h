/* sender_inquiry.h - judges one sending domain (common/delivery/sender) without blocking: asks the resolver, and begins again when
 * the answers are there.
 *
 * Owns: the answers. Borrows: resolver and configuration, until ing_inquiry_free. Thread: the resolver's loop. */
#ifndef PR_INGRESS_SHELL_SENDER_INQUIRY_H
#define PR_INGRESS_SHELL_SENDER_INQUIRY_H

#include "common/net/dns/resolver.h"
#include "common/delivery/sender/facts.h"

struct inquiry;
/* Borrows the report until return; NULL: it took too many questions. May free the inquiry. Never called from inside
 * ing_inquiry_new. */
typedef void (*inquiry_fn)(void *data, const struct sender_report *report);
struct inquiry *ing_inquiry_new(struct pr_resolver *r, const struct pr_config *c, const struct sender_mail *mail, inquiry_fn done,
                                void *data);
/* Drops open questions. NULL is a no-op. */
void ing_inquiry_free(struct inquiry *q);

#endif
