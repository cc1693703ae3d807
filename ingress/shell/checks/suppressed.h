/* suppressed.h - asks the queue nodes which of some recipients are on the suppression list, all at once. The questions travel as those
 * about notes do. A recipient without an answer counts as not listed, because the queue checks again before each attempt.
 *
 * Owns: the questions. Thread: the worker's. */
#ifndef PR_INGRESS_SHELL_SUPPRESSED_H
#define PR_INGRESS_SHELL_SUPPRESSED_H

#include "common/conf/config.h"
#include "ingress/core/admission.h"

struct worker;
struct suppressed;

/* like: all but the address. The addresses are borrowed until return. `done` is called with the last answer, unless none is awaited on
 * return (ing_suppressed_waits). It may free the questions. */
struct suppressed *ing_suppressed_ask(struct worker *w, const struct mail_suppress_query *like, const struct pr_slice *addresses, size_t n,
                                      void (*done)(void *data), void *data);
bool ing_suppressed_waits(const struct suppressed *x);
/* About address i. */
struct ing_admission ing_suppressed_facts(const struct suppressed *x, size_t i);
/* NULL is a no-op. */
void ing_suppressed_free(struct suppressed *x);

#endif
