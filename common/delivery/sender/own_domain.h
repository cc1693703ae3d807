/* own_domain.h - the checks of sender.h for a domain of the operator, together with the domain of its return paths.
 * `doctor` prints the findings, and deliverers turn them into problems.
 *
 * Owns: nothing. Thread: one that may block, because `ask` of the facts must wait for its answers. */
#ifndef PR_SENDER_OWN_DOMAIN_H
#define PR_SENDER_OWN_DOMAIN_H

#include "common/conf/config.h"
#include "common/delivery/sender/sender.h"

struct sender_listener {
    /* path: the finding is about this domain of return paths; NULL: about that of the facts. */
    void (*found)(void *data, const char *path, const struct sender_finding *f);
    void *data;
};

/* Both return the number of checks without an answer. */
size_t pr_sender_check_own_domain(const struct pr_config *c, struct sender_facts facts, struct sender_listener to);
/* The SPF and MX records of feedback.verp.domain alone. */
size_t pr_sender_check_return_path(const struct pr_config *c, struct sender_facts facts, struct sender_listener to);

#endif
