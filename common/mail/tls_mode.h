/* tls_mode.h - what the configuration may demand of TLS towards a host. */
#ifndef PR_MAIL_TLS_MODE_H
#define PR_MAIL_TLS_MODE_H

/* From the weakest to the strictest. DANE is opportunistic towards hosts without TLSA records. */
enum pr_tls_mode {
    PR_TLS_NONE,
    PR_TLS_OPPORTUNISTIC,
    PR_TLS_DANE,
    PR_TLS_REQUIRED,
    PR_TLS_VERIFIED,
    PR_TLS_DANE_ONLY,
    PR_TLS_MODE_NR
};

#endif
