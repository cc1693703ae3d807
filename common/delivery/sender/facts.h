/* facts.h - what the configuration has for mail of a domain: the addresses it leaves from, and the keys that sign it.
 * Reads key files, so do not call it on a loop that serves clients. */
#ifndef PR_SENDER_FACTS_H
#define PR_SENDER_FACTS_H

#include "common/conf/config.h"
#include "common/delivery/sender/sender.h"

struct sender_mail {
    struct pr_slice domain;       /* as struct sender_facts has it */
    struct pr_slice tenant, pool; /* empty: any */
    bool all_pools;               /* it may leave from any of them */
    bool direct;                  /* it goes to mail exchangers, whatever the default route is */
    bool keys_elsewhere;          /* keys that cannot be read are on other machines, and no fault */
    size_t sources_max;           /* about so many addresses are enough; 0: all */
};
/* Fills all but ask and data. Borrows the configuration; the rest is in the arena. */
void pr_sender_facts(const struct pr_config *c, const struct sender_mail *mail, struct pr_arena *arena, struct sender_facts *ret);
/* The same without keys; it reads no file. */
void pr_sender_sources(const struct pr_config *c, const struct sender_mail *mail, struct pr_arena *arena, struct sender_facts *ret);

/* The next hop that takes all mail to the large providers; NULL: it goes to their mail exchangers. */
const char *pr_sender_relay(const struct pr_config *c);
/* The domain (d=) of a key's signatures; for "*" the domain asked for, or NULL. */
const char *pr_sender_signing_domain(const struct pr_conf_dkim_key *k, const char *asked);
/* Does the key sign mail of the domain? Only the entries with the most specific pattern do. */
bool pr_sender_signs(const struct pr_config *c, const struct pr_conf_dkim_key *k, const char *domain);

#endif
