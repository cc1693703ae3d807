/* restrict.h - the state of the check that applies the restriction lists (common/filter/access), shared by restrict.c and the files that
 * answer the questions of a run with pr_access_said. Each _ask is for pr_access_ops and takes the state as its data; each _abort is
 * idempotent. Thread: the connection's. */
#ifndef PR_INGRESS_SHELL_RESTRICT_H
#define PR_INGRESS_SHELL_RESTRICT_H

#include "common/filter/access/access.h"
#include "ingress/shell/checks/callouts.h"
#include "ingress/shell/checks/check.h"

struct exists {
    struct mail_rewrite_rules rules;
    struct mail_rewrite *machine; /* NULL: no look-up of aliases is under way */
    uint64_t lookup;              /* 0: none */
    bool asking;                  /* inside pr_table_find */
    bool sender;
    struct callout_ask callout;
};

struct restrictions {
    struct check_context *x;
    struct pr_access_run *run;  /* for the last question */
    enum pr_access_stage stage; /* of its list */
    uint64_t judged_by;         /* revision of the lookups that let the client in */
    struct mail_address sender;
    bool bare_sender;
    struct mail_reply reply;
    char rule[PR_ACCESS_PLACE_MAX];
    struct delegate *delegate; /* a list: the policy servers that were asked about this message */
    unsigned instance;         /* number of the message, for policy servers */
    struct greylist *greylist; /* NULL: the greylist is not being asked */
    struct exists exists;
    struct orders *orders; /* NULL: the lists have ordered nothing */
};

void ing_delegate_ask(void *data, const char *service, const struct pr_access_client *client);
void ing_delegate_abort(struct restrictions *r);
/* The message is over: gives its connections back. */
void ing_delegate_end(struct restrictions *r);
void ing_greylist_ask(void *data);
void ing_greylist_abort(struct restrictions *r);
void ing_exists_ask(void *data, const struct mail_address *a, bool sender);
void ing_exists_abort(struct restrictions *r);

/* A list has accepted the command. What the session itself does with a message goes into the verdict, which borrows it. */
void ing_orders_take(struct restrictions *r, const struct pr_access_orders *given);
/* Forgets the orders of lists that a reload has removed, and those for the last message. */
void ing_orders_renew(struct restrictions *r);
/* As check.commit: carries out the orders. */
bool ing_orders_commit(struct check_context *x, const struct mail_envelope *envelope);
void ing_orders_free(struct restrictions *r);

/* For the check sender_login and the restriction login_mismatch. */
bool ing_login_may_send(const struct check_context *x, const struct mail_address *sender);

#endif
