/* life.h - the life cycle of a sending domain: what follows from a look at the DNS, what its keys need, and when to
 * look again. Pure: the time is an argument, and all state is in the object, so any leader can go on where another
 * stopped.
 *
 *   a key:  next --(its record is seen for `settle`)--> signing --(its successor signs)--> retired --(`keep`)--> gone
 *
 * Owns: nothing. A changed object borrows from the sight and the arena. Thread: any. Errors: none. */
#ifndef PR_CUSTOMERS_DOMAIN_LIFE_H
#define PR_CUSTOMERS_DOMAIN_LIFE_H

#include "common/customers/domain/inspect.h"

struct domain_rules {
    uint64_t check_new_ms, check_every_ms, checks_per_second;
    uint64_t rotate_after_ms, settle_ms, keep_ms, ttl_ms;
};
struct domain_rules pr_domain_rules(const struct pr_config *c);

/* The rules for one key, which `dkim rotate` follows for the keys of the configuration too. */
/* Notes whether the DNS has its record. True: the key has changed. */
bool pr_domain_key_seen(struct cust_key *key, enum cust_finding finding, pr_wall now);
/* When a next key may sign, or a retired one takes its next step. UINT64_MAX: it is not published.
 * delegated: we publish its record, by dkim.rotation.program. */
uint64_t pr_domain_key_due(const struct domain_rules *rules, const struct cust_key *key, bool delegated);
enum key_step { KEY_STEP_WAIT, KEY_STEP_PUBLISH, KEY_STEP_SIGN, KEY_STEP_WITHDRAW, KEY_STEP_FORGET };
/* What to do with it now. finding: what the DNS has just said of its record. */
enum key_step pr_domain_key_step(const struct domain_rules *rules, const struct cust_key *key, bool delegated,
                                 enum cust_finding finding, pr_wall now);

/* One change of a domain. */
struct domain_step {
    struct cust_object *domain;
    pr_wall now;
    struct pr_arena *arena;
    bool changed, rotated;
    struct pr_buf events; /* items of common/mail/heard.h; the caller frees them */
};

/* Appends the events of a move. after: NULL if a check has told the new owner already. */
void pr_domain_tell_move(const struct cust_object *before, const struct cust_object *after, struct pr_buf *events);

/* Applies what a check of this revision of the domain has seen. */
void pr_domain_judge(const struct domain_rules *rules, const struct domain_sight *sight, struct domain_step *step);
/* Gives it a next key. False: pr_domain_has_room says no. */
bool pr_domain_begin_rotation(struct cust_key key, struct domain_step *step);

/* Work that takes long, in the order of urgency. */
enum domain_chore { DOMAIN_PUBLISH, DOMAIN_WITHDRAW, DOMAIN_MAKE_KEY, DOMAIN_NO_CHORE };
/* *ret_key: the one to put into our zone, or to take out of it. */
enum domain_chore pr_domain_chore(const struct domain_rules *rules, const struct cust_object *domain, pr_wall now,
                                  const struct cust_key **ret_key);
/* The record of a key is in our zone now, or no longer. */
void pr_domain_zone_changed(struct pr_slice record, bool in_zone, struct domain_step *step);

enum domain_urgency { DOMAIN_NEW, DOMAIN_SOON, DOMAIN_LATER, DOMAIN_ROUTINE, DOMAIN_URGENCY_NR };
struct domain_plan {
    uint64_t delay_ms;
    enum domain_urgency urgency;
};
/* The next check after one that has just ended. */
struct domain_plan pr_domain_plan(const struct domain_rules *rules, const struct cust_object *domain, pr_wall now);

#endif
