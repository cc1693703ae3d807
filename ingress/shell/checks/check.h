/* check.h - what one check of the SMTP dialogue provides, and what it may use. checks.inc lists them all.
 *
 * Thread: the connection's. */
#ifndef PR_INGRESS_SHELL_CHECK_H
#define PR_INGRESS_SHELL_CHECK_H

#include <netinet/in.h>

#include "common/conf/receiving/domain_class.h"
#include "common/sys/in_hand.h"
#include "ingress/core/verdicts.h"

/* Who is at the other end of a connection. */
struct client {
    uint64_t id; /* of its session in the log */
    pr_mono since;
    struct in6_addr addr, local_addr; /* its address and ours, also behind a proxy */
    uint16_t port, local_port;
    bool has_addr, has_local, trusted;
    bool probe; /* a balancer's health check */
    char addr_text[INET6_ADDRSTRLEN], local_text[INET6_ADDRSTRLEN];
    struct pr_buf tls_text;
    struct pr_buf tls_issuer;   /* of its certificate, if that is verified */
    struct pr_buf fingerprints; /* as pr_stream_tls_fingerprints writes them */
    bool certificate_verified;
    bool name_given;       /* by XCLIENT */
    char auth_type[24];    /* mechanism of its last login */
    struct screen *screen; /* NULL: no test of it is left */
    bool talks_early;      /* it did not wait for the greeting, and may go on */
};

/* What checks find out for later checks, and for the connection. */
struct check_findings {
    enum pr_domain_class listed;             /* RCPT: what the tables of domains say */
    const struct mailauth_results *mailauth; /* end of data; NULL: the content was not checked */
    bool sender_is_own;                      /* the login may use the sender that it gave */
    bool permitted;                          /* a rule about the client has let it relay */
    bool stored_domain;                      /* end of data: a sending domain signs it, or it will be refused */
    struct in_hand_work work;                /* the transaction, once it has a recipient */
};

struct check_context {
    /* The connection keeps these up to date. */
    struct worker *worker;
    const struct policy *policy;
    const struct policy_listener *listener;
    struct lookups *lookups; /* the tables of the policy's configuration */
    const struct client *client;
    const struct ing_session *session;
    struct upload *upload; /* NULL: no content is under way */

    void *state; /* of the check that is called, or that waits */
    const struct ing_question *question;
    struct ing_verdict verdict; /* of the checks so far; a reply refuses. Its texts must last until the next question */
    struct check_findings found;
    /* Ends the wait of a check. Call it from the loop only. */
    void (*resume)(struct check_context *x);
};

/* Who has logged in; without a login its name is empty. Borrowed until the next step. */
struct principal ing_check_principal(const struct check_context *x);
/* The most urgent class that the message can turn out to have. */
enum mail_class ing_check_top_class(const struct check_context *x);
/* Is this the step at which limits refuse a message early? That is MAIL, or RCPT after a login, whose refusals are
 * recorded. */
bool ing_check_begins_message(const struct check_context *x);

/* All but stages and ask may be left out. */
struct check {
    size_t state_size;          /* per connection; zeroed before the first call */
    const struct check *shares; /* it uses the state of this earlier check instead */
    bool filtered_too;          /* also for mail that comes back from a content filter, which was checked before */
    bool imported_too;          /* also for mail from the queue of another MTA */
    /* The stages at which it is asked on this listener, as bits (1 << stage); 0: it is off. */
    unsigned (*stages)(const struct pr_config *config, const struct pr_conf_listener *listener);
    /* True: x->verdict has its answer. False: it waits, and will call x->resume. */
    bool (*ask)(struct check_context *x);
    /* Nobody waits any more: it must not call x->resume. */
    void (*abort)(struct check_context *x);
    /* The content begins. own_report: it is a DSN of ours that passes no filter. False: no memory for it. */
    bool (*open)(struct check_context *x, bool own_report);
    /* The message is accepted. False: the check has ended the upload, and the queue does not get it. */
    bool (*commit)(struct check_context *x, const struct mail_envelope *envelope);
    /* A reload or XCLIENT, between messages. Without it, the state is freed. */
    void (*renew)(struct check_context *x);
    /* Releases what the state holds. */
    void (*fini)(struct check_context *x);
};

#define CHECK(name) extern const struct check ing_check_##name;
#include "ingress/shell/checks/checks.inc"
#undef CHECK

#endif
