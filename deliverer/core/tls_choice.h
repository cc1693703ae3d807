/* tls_choice.h - how a host must prove its identity, given what it and its domain publish (RFC 7672, 8461, 8689).
 *
 * Precedence: usable TLSA records, then the MTA-STS policy, then the configured mode, which is never lowered. A host is
 * left out if its TLSA records cannot be looked up.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_DELIVERER_CORE_TLS_CHOICE_H
#define PR_DELIVERER_CORE_TLS_CHOICE_H

#include "common/delivery/tls_policy/sts.h"
#include "common/delivery/tls_policy/tls_report.h"
#include "common/mail/client/mail.h"
#include "common/mail/tls_mode.h"

enum dlv_tlsa_state { DLV_TLSA_UNSIGNED, DLV_TLSA_ABSENT, DLV_TLSA_FAILED, DLV_TLSA_UNUSABLE, DLV_TLSA_USABLE };
enum dlv_sts_state {
    DLV_STS_ABSENT,
    DLV_STS_FOUND,
    DLV_STS_BROKEN,  /* the domain announces a policy that cannot be had, so mail goes without (RFC 8461 3.3) */
    DLV_STS_UNKNOWN, /* we cannot tell, by our own fault: mail waits */
};

struct dlv_tls_facts {
    enum pr_tls_mode mode; /* configured */
    bool mx_secure;
    enum dlv_tlsa_state tlsa;
    bool sts_asked; /* the rest is about MTA-STS */
    enum dlv_sts_state sts;
    enum pr_sts_mode sts_mode;
    bool names_host, dns_failed;
    enum pr_tlsrpt_result fault; /* of DLV_STS_BROKEN */
    const char *why;
};

struct dlv_tls_choice {
    enum pr_tlsrpt_policy by;
    enum pr_tls_mode mode;       /* never DANE; DANE_ONLY: the TLSA records must match */
    bool testing;                /* the certificate is checked as for VERIFIED, but only to report it */
    bool host_proven;            /* DNSSEC or the policy says that this is the domain's host (RFC 8689 4.2.1) */
    bool unsure;                 /* that could not be found out at present */
    bool left_out;               /* no connection is made */
    enum pr_tlsrpt_result fault; /* known before any connection */
    const char *why;             /* of fault or left_out; borrowed */
};
struct dlv_tls_choice dlv_tls_choose(const struct dlv_tls_facts *f);
/* True if the domain's policy cannot change the choice for such a host. */
bool dlv_tlsa_decides(enum dlv_tlsa_state tlsa);
/* True if what is published demands an authenticated host. */
bool dlv_tls_binds(const struct dlv_tls_facts *f);
/* A failure of TLS for mail with REQUIRETLS: it bounces at once (RFC 8689 4.2.1), and other mail is not affected. */
void dlv_tls_required_failed(struct dlv_verdict *v, bool unsure);
/* The mail was sent in cleartext because TLS had failed. Defers what may have been refused for that reason: always if
 * the reply says so, otherwise at the first attempt. True if it has deferred a recipient. */
bool dlv_tls_fallback_defer(struct dlv_mail *m, bool first_attempt);

#endif
