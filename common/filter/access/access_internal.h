/* access_internal.h - shared by the files of a run: access.c applies the rules in order and makes the reply,
 * conditions.c evaluates one condition, client.c finds the client's name and its score in DNS lists, sender.c whether the sender is genuine, keys.c makes the
 * keys for table look-ups. */
#ifndef PR_ACCESS_ACCESS_INTERNAL_H
#define PR_ACCESS_ACCESS_INTERNAL_H

#include "common/base/arena.h"
#include "common/conf/conditions.h"
#include "common/conf/receiving/domain_class.h"
#include "common/filter/access/access.h"
#include "common/filter/access/keys.h"
#include "common/net/dns/answers.h"
#include "common/net/dns/resolver.h"

enum answer {
    ANSWER_NO,
    ANSWER_YES,
    ANSWER_WAIT,   /* a look-up is under way; the condition is evaluated again when it has ended */
    ANSWER_UNSURE, /* a look-up failed */
};

struct pr_access {
    struct pr_config *config;
    struct pr_tables *tables;
    struct pr_resolver *resolver; /* NULL: it could not be created */
    void (*on_closed)(void *data);
    void *on_closed_data;
};

enum name_state { NAME_UNKNOWN, NAME_ASKED, NAME_CHECKED, NAME_NONE, NAME_FALSE, NAME_FAILED, NAME_TRUE };
enum { NAMES_MAX = 4, ZONES_MAX = 64, SERVERS_MAX = 16 };

struct zone_query {
    struct pr_access_run *run;
    size_t zone;
    uint64_t id; /* 0: no look-up under way */
};

/* A list that continues after the class that one of its rules has called. */
enum { CLASS_DEPTH_MAX = 10, CLASS_CALLS_MAX = 1000 };
struct access_frame {
    const struct pr_conf_rules *list;
    size_t i;
    const char *class_;
    bool lenient; /* of the run, at the call */
};

/* The hosts that the DNS names for a domain, while a table is asked about them. The pointers are in the run's arena. */
struct access_servers {
    struct pr_slice domain, names[SERVERS_MAX];
    size_t n_names, name;
    struct in6_addr *addresses;
    size_t n_addresses, address;
};

struct pr_access_run {
    struct pr_access *access;
    struct pr_access_facts facts;
    const struct pr_access_ops *ops;
    void *data;
    const struct pr_conf_rules *list;
    size_t i; /* index of the rule being evaluated */
    const char *class_; /* whose rules are being evaluated; NULL: all of the list */
    struct access_frame callers[CLASS_DEPTH_MAX];
    size_t n_callers;
    bool running, decided;
    bool only_owner; /* see pr_access_run_owner */
    unsigned calls;  /* of classes and values so far */
    struct pr_arena arena;

    /* Progress and answers of the present condition; cleared for each rule. */
    unsigned phase, step;
    bool classified; /* domain_class is known */
    enum pr_domain_class domain_class;
    struct access_servers *servers;
    const struct pr_conf_rule *rule;
    bool in_zone; /* the rule's DNS list has the name */
    uint64_t dns_id, table_id;
    bool heard;
    enum pr_dns_status dns;
    bool null_mx;
    enum pr_table_status found;
    struct pr_buf value;
    struct access_keys keys;
    struct pr_buf detail;

    /* About the client; kept for the following rules. */
    enum name_state name_state;
    uint64_t name_id;
    char *names[NAMES_MAX]; /* as in the reverse zone */
    size_t n_names, name;   /* name: the one that resolves back to the address, or is being looked up */
    bool name_failed;
    bool scored;
    size_t zones_waiting;
    int64_t score;
    struct pr_buf listed; /* the zones that list the client, separated by spaces */
    struct zone_query zones[ZONES_MAX];

    /* SPF, kept for the following rules. NULL: no rule has asked, or the result is among the facts. */
    struct mailauth *spf;
    struct pr_answers *answers;
    bool spf_asked;

    struct pr_access_result result;
    const struct pr_conf_rule *later; /* has said DEFER_IF_PERMIT; NULL: none */
    size_t later_index;
    struct pr_buf later_text;
    bool lenient; /* a rule has said DEFER_IF_REJECT */
    const struct pr_conf_rule *relayed; /* has ended a list, and allows relaying unless a later rule refuses; NULL: none */
    size_t relayed_index;
    bool spared; /* warn_only has turned a refusal into a warning */
};

/* access.c: call this when an answer has arrived; continues the run, unless it is running already. */
void pr_access_heard(struct pr_access_run *r);
/* Has a `list` called the present rule? Two conditions then apply at more stages, as in Postfix. */
bool pr_access_in_list(const struct pr_access_run *r);

/* One function for each row of conditions.inc. What it has found may go into r->detail. */
#define CONDITION(id, name, ...) enum answer pr_condition_##name(struct pr_access_run *r, const struct pr_conf_rule *rule);
#include "common/conf/conditions.inc"
#undef CONDITION

static inline enum answer yes_if(bool yes) { return yes ? ANSWER_YES : ANSWER_NO; }

/* The domain of an address; empty if there is none. */
static inline struct pr_slice access_domain(const struct mail_address *a)
{
    return a == NULL || a->kind < MAIL_ADDRESS_DOMAIN ? pr_slice("", 0) : a->domain;
}

/* tables.c. YES: the value is in r->value. After WAIT, call them again with the same arguments. */
enum answer pr_access_find(struct pr_access_run *r, struct pr_slice table, struct pr_slice key);
/* Looks up each of r->keys in each table. whole: how many of the first keys are for tables of patterns too. */
enum answer pr_access_search(struct pr_access_run *r, char *const *tables, size_t n, size_t whole);

/* servers.c: asks the rule's table about the hosts that the DNS has for the domain. */
enum answer pr_access_servers(struct pr_access_run *r, const struct pr_conf_rule *rule, struct pr_slice domain);

/* users.c */
/* YES: r->domain_class is that of the address. */
enum answer pr_access_classify(struct pr_access_run *r, const struct mail_address *a);
/* Does sender_owners list the login for the sender? */
enum answer pr_access_login_owns(struct pr_access_run *r);

/* values.c */
/* Takes the next word of a list with commas or blanks. False: there is none. */
bool pr_access_word(struct pr_slice *rest, struct pr_slice *ret);
/* The rules that the value of a table names, in the arena, as a class whose name is empty. NULL: it is not such a list. */
const struct pr_conf_rules *pr_access_value_rules(const struct pr_config *config, struct pr_slice value, struct pr_arena *arena);

/* client.c */
/* Does the answer of a DNS list match one of the patterns? */
bool pr_access_listed(char *const *replies, size_t n, const struct pr_dns_answer *answer);
/* The part of a zone's name that replies and logs may show. */
const char *pr_access_zone_shown(const char *zone);
/* WAIT, or the result is in name_state. */
enum answer pr_access_client_name(struct pr_access_run *r);
/* WAIT, or the result is in score and listed. */
enum answer pr_access_client_score(struct pr_access_run *r);
void pr_access_client_fini(struct pr_access_run *r);

/* sender.c */
void pr_access_sender_fini(struct pr_access_run *r);

/* keys.c */
/* The value of an access table: OK, DUNNO, REJECT text, DEFER text, WARN text, 4yz or 5yz text, or one of the following.
 * False: not a known action. */
enum access_extra {
    ACCESS_NOTHING,
    ACCESS_DEFER_IF_PERMIT,
    ACCESS_DEFER_IF_REJECT,
    ACCESS_HOLD, /* from here on: orders */
    ACCESS_PREPEND,
    ACCESS_DISCARD,
    ACCESS_REDIRECT,
    ACCESS_BCC,
    ACCESS_FILTER,
};
struct access_action {
    enum pr_access_then then; /* AUTO: DUNNO, or extra */
    enum access_extra extra;
    uint16_t code;            /* 0: not given */
    struct pr_slice text;
};
bool pr_access_action_parse(struct pr_slice value, struct access_action *ret);
/* The same, and false for a filter without a route. */
bool pr_access_action_read(const struct pr_config *config, struct pr_slice value, struct access_action *ret);

/* orders.c */
void pr_access_order(struct pr_access_orders *o, enum access_extra what, struct pr_slice text);

#endif
