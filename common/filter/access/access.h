/* access.h - evaluates restriction lists: the rules of a stage, with the facts about a client and the DNS and table
 * look-ups they need. The ingress and `postrider explain` run the same code.
 *
 * Owns: a resolver; each run owns its look-ups and the text of its result. Borrows: the tables; facts until the run is
 * freed. Thread: that of its loop. Errors: a DNS list that does not answer adds nothing to the score (RFC 5782). Any
 * other failed look-up makes its rule defer, whether it would reject or permit. */
#ifndef PR_ACCESS_ACCESS_H
#define PR_ACCESS_ACCESS_H

#include <uv.h>

#include "common/conf/receiving/virtual.h"
#include "common/mail/address.h"
#include "common/mailauth/mailauth.h"
#include "common/table/table.h"

struct pr_access;
/* Takes a reference to the configuration. reterr_text: set if the resolver could not be created, to be freed by the
 * caller; then rules that need the DNS defer. */
struct pr_access *pr_access_new(uv_loop_t *loop, struct pr_config *config, struct pr_tables *tables, char **reterr_text);
/* All runs must have been freed. on_closed may be NULL; the memory is freed right after it. */
void pr_access_close(struct pr_access *a, void (*on_closed)(void *data), void *data);

/* For other checks of the same clients; NULL: it could not be created. */
struct pr_resolver *pr_access_resolver(const struct pr_access *a);

struct pr_access_facts {
    enum pr_access_stage stage;
    const struct pr_conf_listener *listener;
    const struct in6_addr *address; /* NULL: unknown */
    struct pr_slice login, helo;    /* empty: none yet */
    bool trusted;                   /* in a trusted network */
    bool relays;                    /* RCPT: the domain is not ours and the client may not relay */
    bool login_mismatch;            /* from MAIL on: the login may not use this sender */
    bool credential;                /* the login is a tenant's credential, whose senders are checked elsewhere */
    bool foreign;                   /* RCPT: only clients that may relay can send there */
    bool bare_sender, bare_recipient; /* the client gave it without a domain */
    bool tls, certificate_verified;
    struct pr_slice fingerprints;      /* of the client's certificate and of its key, separated by a blank; empty: none */
    struct pr_slice name;              /* of the client, from XCLIENT; empty: the DNS is asked */
    const struct pr_virtual *virtuals; /* NULL: those of the configuration */
    const struct mail_address *sender, *recipient; /* NULL: not yet known */
    size_t n_rcpts;
    struct pr_slice only_recipient; /* from DATA on; empty: there are several */
    const struct mailauth_results *mailauth; /* end of data; NULL: the content was not checked */
};

/* The result of one rule. Borrowed until return. */
struct pr_access_step {
    const struct pr_conf_rule *rule;
    size_t index;             /* in its list, or among all rules of classes if it has a name */
    enum pr_access_then then; /* AUTO: the rule does not apply */
    bool decides;             /* the first rule that decided */
    bool elsewhere;           /* the rule is for other listeners */
    bool calls;               /* the rules of a class come next */
    bool orders;              /* the action adds to the result's orders */
    const char *detail;       /* what the look-ups found; may be empty */
};

/* What actions order for a message that is accepted. A zeroed struct is valid; an empty text orders nothing. */
struct pr_access_orders {
    bool discard;
    struct pr_buf hold;             /* why the message begins on hold; the first reason counts */
    struct pr_buf prepend;          /* header fields for the top of the message, with CRLF */
    struct pr_buf redirect, filter; /* an address, a text for pr_config_filter; the last one counts */
    struct pr_buf bcc;              /* addresses, each with LF */
};
bool pr_access_orders_any(const struct pr_access_orders *o);
void pr_access_orders_add(struct pr_access_orders *o, const struct pr_access_orders *later);
/* Leaves it zeroed. */
void pr_access_orders_fini(struct pr_access_orders *o);

struct pr_access_result {
    enum pr_access_then then; /* AUTO: no rule decided */
    const struct pr_conf_rule *rule;
    size_t index;
    uint16_t code; /* REJECT, DEFER */
    char enhanced[16];
    struct pr_buf text;
    struct pr_access_orders orders;
};

struct pr_access_client {
    const char *name;    /* resolves back to the address; "" if none does */
    const char *pointer; /* from the reverse zone; may be "" */
    const char *resolve; /* OK, FAIL, FORGED or TEMP, as sendmail's {client_resolve} */
};

struct pr_access_ops {
    void (*done)(void *data); /* never called from inside pr_access_run_start */
    void (*step)(void *data, const struct pr_access_step *step); /* may be NULL; with `all` called for each rule, otherwise for warnings
                                                                  * and orders only */
    bool all; /* continue after the rule that decides */
    /* Asks a policy server. pr_access_said gives the answer, perhaps at once. NULL: such rules do not apply. */
    void (*ask)(void *data, const char *service, const struct pr_access_client *client);
    /* Finds out whether an address exists, by asking its next hop. Likewise. */
    void (*exists)(void *data, const struct mail_address *a, bool sender);
    /* The same for the greylist, about the present recipient of a stranger. */
    void (*greylist)(void *data);
};

/* Is the value of an access table a known action, or a list of classes and of Postfix's restrictions?
 * Unknown ones defer the mail, and so does a filter without a route. */
bool pr_access_value_known(const struct pr_config *config, struct pr_slice value);

/* What the value of a permanent list of the screen says. */
enum pr_access_screen { PR_ACCESS_SCREEN_DUNNO, PR_ACCESS_SCREEN_PERMIT, PR_ACCESS_SCREEN_REJECT, PR_ACCESS_SCREEN_UNKNOWN };
enum pr_access_screen pr_access_screen_value(struct pr_slice value);

/* Writes the place and the condition of a rule for people: rcpt.4:dnsbl, classes.2:dnsbl for one of a class, or
 * value.1:dnsbl for one in the value of a table. */
enum { PR_ACCESS_PLACE_MAX = 64 };
void pr_access_place(enum pr_access_stage stage, const struct pr_conf_rule *rule, size_t index, char ret[PR_ACCESS_PLACE_MAX]);
/* The first word of that. */
const char *pr_access_list_name(enum pr_access_stage stage, const struct pr_conf_rule *rule);

struct pr_access_run;
struct pr_access_run *pr_access_run_new(struct pr_access *a, const struct pr_access_facts *facts, const struct pr_access_ops *ops,
                                        void *data);
/* Before the start: in place of the rules, finds out whether sender_owners lists the login for the sender. The result is
 * PERMIT if so, and DEFER if a table fails. */
void pr_access_run_owner(struct pr_access_run *r);
/* True: done already, and ops.done will not be called. */
bool pr_access_run_start(struct pr_access_run *r);
/* action: as in access tables. */
void pr_access_said(struct pr_access_run *r, struct pr_slice action);
const struct pr_access_result *pr_access_result(const struct pr_access_run *r);
/* May be called at any time except from ops.step; cancels look-ups under way. NULL is a no-op. */
void pr_access_run_free(struct pr_access_run *r);

/* A run that only finds the client's name, without any rules. address: borrowed until pr_access_run_free. */
struct pr_access_run *pr_access_client_new(struct pr_access *a, const struct in6_addr *address, const struct pr_access_ops *ops,
                                           void *data);
bool pr_access_client_start(struct pr_access_run *r);
/* The same for its score in ingress.dnsbl, with another run. */
bool pr_access_score_start(struct pr_access_run *r);
struct pr_access_score {
    int64_t score;
    const char *listed; /* the zones that name the client; borrows from the run */
};
struct pr_access_score pr_access_score_found(struct pr_access_run *r);
/* Borrows from the run. */
struct pr_access_client pr_access_client_found(const struct pr_access_run *r);

#endif
