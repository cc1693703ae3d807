/* dns_book.h - the DNS for common/delivery/tls_policy: waits for answers and keeps them, so that each question is asked once.
 *
 * Owns: all answers, until cli_dns_book_fini. Thread: main. */
#ifndef PR_DEPLOY_CLI_DNS_BOOK_H
#define PR_DEPLOY_CLI_DNS_BOOK_H

#include "common/base/map.h"
#include "common/mailauth/policy/ask.h"

struct cli_dns_book {
    const char *servers;  /* as in dns_txt.h; NULL: those of this machine */
    uint64_t deadline_ms; /* in the time of cli_now_ms: later questions get no answer */
    struct pr_map answers;
};

/* servers is borrowed. */
void cli_dns_book_init(struct cli_dns_book *b, const char *servers, uint64_t timeout_ms);
void cli_dns_book_fini(struct cli_dns_book *b);
/* A policy_ask_fn whose data is the book; never NULL. */
const struct policy_answer *cli_dns_book_ask(void *book, enum policy_type type, struct pr_slice name);

#endif
