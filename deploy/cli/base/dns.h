/* dns.h - the resolver and the answers of the daemons (common/net/dns), for a command that waits for each answer.
 *
 * Owns: all answers, until cli_dns_fini. Thread: main. */
#ifndef PR_DEPLOY_CLI_BASE_DNS_H
#define PR_DEPLOY_CLI_BASE_DNS_H

#include "common/net/dns/answers.h"

struct cli_dns {
    uv_loop_t loop;
    uv_timer_t deadline;
    struct pr_resolver *resolver; /* NULL: it cannot be set up */
    struct pr_answers *answers;
    struct policy_answer failed; /* for the questions that no server has answered */
};

/* servers: "address" or "address:port", separated by commas; empty: those of this machine. timeout_ms: for all
 * questions together. */
void cli_dns_init(struct cli_dns *d, const char *servers, uint64_t timeout_ms);
void cli_dns_fini(struct cli_dns *d);
/* A policy_ask_fn whose data is the struct cli_dns; never NULL. */
const struct policy_answer *cli_dns_ask(void *dns, enum policy_type type, struct pr_slice name);

/* Single look-ups. PR_ENOTFOUND: no such record; PR_EUNAVAIL: no answer. *reterr_text gives details (static). */

/* The only TXT record at name, its strings joined. PR_ECONFLICT: there are several. */
PR_MUST_USE int cli_dns_txt(const char *servers, const char *name, uint64_t timeout_ms, struct pr_buf *out,
                            const char **reterr_text);

#endif
