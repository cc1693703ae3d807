/* access_internal.h - shared by the files of a run: access.c applies the rules in order and makes the reply,
 * conditions.c evaluates one condition, client.c finds the client's name and its score in DNS lists, sender.c whether the sender is genuine, keys.c makes the
 * keys for table look-ups. */
#ifndef PR_ACCESS_ACCESS_INTERNAL_H
#define PR_ACCESS_ACCESS_INTERNAL_H

#include "common/conf/conditions.h"
#include "common/filter/access/access.h"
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
    struct pr_resolver *resolver; /* NULL: no rule needs one, or it could not be created */
    void (*on_closed)(void *data);
    void *on_closed_data;
};

/* The keys of one look-up, in order. A client whose name has many labels must not use up the room for the last keys,
 * which are the most general ones. So domains with more than ACCESS_PARENTS_MAX labels are left out. */
enum { ACCESS_PARENTS_MAX = 16, ACCESS_KEYS_MAX = 2 * ACCESS_PARENTS_MAX };
struct access_keys {
    struct pr_buf text;
    struct {
        size_t at, len;
    } keys[ACCESS_KEYS_MAX];
    size_t n;
};

enum name_state { NAME_UNKNOWN, NAME_ASKED, NAME_CHECKED, NAME_NONE, NAME_FALSE, NAME_FAILED, NAME_TRUE };
enum { NAMES_MAX = 4, ZONES_MAX = 32 };

struct zone_query {
    struct pr_access_run *run;
    size_t zone;
    uint64_t id; /* 0: no look-up under way */
};

/* A list that continues after the class that one of its rules has called. */
enum { CLASS_DEPTH_MAX = 10 };
struct access_frame {
    const struct pr_conf_rules *list;
    size_t i;
    const char *class_;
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

    /* Progress and answers of the present condition; cleared for each rule. */
    unsigned step;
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
};

/* access.c: call this when an answer has arrived; continues the run, unless it is running already. */
void pr_access_heard(struct pr_access_run *r);

/* One function for each row of conditions.inc. What it has found may go into r->detail. */
#define CONDITION(id, name, ...) enum answer pr_condition_##name(struct pr_access_run *r, const struct pr_conf_rule *rule);
#include "common/conf/conditions.inc"
#undef CONDITION

/* client.c */
/* WAIT, or the result is in name_state. */
enum answer pr_access_client_name(struct pr_access_run *r);
/* WAIT, or the result is in score and listed. */
enum answer pr_access_client_score(struct pr_access_run *r);
void pr_access_client_fini(struct pr_access_run *r);

/* sender.c */
void pr_access_sender_fini(struct pr_access_run *r);

/* keys.c */
void pr_access_keys_clear(struct access_keys *k);
void pr_access_keys_fini(struct access_keys *k);
struct pr_slice pr_access_key(const struct access_keys *k, size_t i);
/* whole: the table contains patterns, so parts of the name are not tried (as in Postfix). */
void pr_access_keys_domain(struct access_keys *k, struct pr_slice domain, bool whole);
void pr_access_keys_address(struct access_keys *k, struct pr_slice address, bool whole);
void pr_access_keys_mailbox(struct access_keys *k, const struct mail_address *a, const char *delimiter, bool whole);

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
