/* rate_rules.h - finds the limits that apply to a client's action, and the name under which each one is counted. Pure.
 *
 * For each thing that is limited (messages, recipients, connections, bytes) and each side from which it is counted
 * (client, sender, sender's domain, login, tenant) only the most specific rule applies: the longest network, the exact
 * name, the nearest domain above it, then "any". So up to five rules apply to one message.
 *
 * The name of a count is also shown to people: "messages client 192.0.2.1". All lanes and nodes must build the same
 * name for the same client.
 *
 * Owns: copies of the texts. Thread: adding one, asking any. */
#ifndef PR_INGRESS_CORE_RATE_RULES_H
#define PR_INGRESS_CORE_RATE_RULES_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buckets.h"
#include "common/base/buf.h"
#include "common/mail/reply.h"

enum ing_rate_of { ING_RATE_MESSAGES, ING_RATE_RECIPIENTS, ING_RATE_CONNECTIONS, ING_RATE_BYTES, ING_RATE_OF_NR };
enum ing_rate_by {
    ING_RATE_CLIENT,
    ING_RATE_SENDER,
    ING_RATE_SENDER_DOMAIN,
    ING_RATE_LOGIN,
    ING_RATE_TENANT, /* of logins */
    ING_RATE_BY_NR,
};
/* These end with a NULL. */
extern const char *const ing_rate_of_names[ING_RATE_OF_NR + 1], *const ing_rate_by_names[ING_RATE_BY_NR + 1];

struct ing_rate_rule {
    enum ing_rate_of of;
    enum ing_rate_by by;
    struct pr_slice match; /* name; domain, .domain for all below it; text of the network; "*" */
    uint8_t network[16];   /* CLIENT, unless "*": v4-mapped for IPv4 */
    unsigned prefix;       /* of network, 0-128 */
    bool each;             /* each name it matches has its own count; always so with "*" */
    unsigned prefix_v4, prefix_v6; /* one client is a network of that length: 1-32, 1-128 */
    struct pr_bucket_limit limit;  /* count 0: no limit, which also hides less specific rules */
    bool warn_only;
    bool resumes; /* a lane that applies it alone starts from the last level that it has heard */
    char *label; /* for the log: "messages client 192.0.2.0/24"; made by ing_rate_rules_add */
    struct mail_reply refusal; /* text may be NULL: a standard text is made. The code and status are always Postrider's */
};

struct ing_rate_rules;
struct ing_rate_rules *ing_rate_rules_new(uint64_t seed);
/* NULL is a no-op. */
void ing_rate_rules_free(struct ing_rate_rules *r);
/* Of several rules with the same `of`, `by` and `match` the first one counts. */
void ing_rate_rules_add(struct ing_rate_rules *r, const struct ing_rate_rule *rule);

struct ing_rate_subject {
    const uint8_t *client; /* 16 octets, NULL if unknown */
    bool trusted;          /* in a trusted network: "*" does not apply to it, a rule for a network that contains it does */
    struct pr_slice sender; /* mailbox; empty for <> */
    struct pr_slice login, tenant; /* empty: not authenticated */
};
struct ing_rate_match {
    const struct ing_rate_rule *rule; /* lives as long as the rules */
    struct pr_slice name;             /* borrowed from `text` */
};
/* Fills out (one per side at most) and returns how many. text: scratch, overwritten. */
size_t ing_rate_rules_find(const struct ing_rate_rules *r, enum ing_rate_of of, const struct ing_rate_subject *s,
                           struct pr_buf *text, struct ing_rate_match out[ING_RATE_BY_NR]);
/* Appends the client's network: 192.0.2.1, 192.0.2.0/24, 2001:db8:0:1::/64. */
void ing_rate_client_text(const uint8_t client[16], unsigned prefix_v4, unsigned prefix_v6, struct pr_buf *out);
/* True if nothing is limited. r may be NULL. */
bool ing_rate_rules_empty(const struct ing_rate_rules *r, enum ing_rate_of of);

#endif
