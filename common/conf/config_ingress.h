/* config_ingress.h - settings for receiving mail. A part of config.h. */
#ifndef PR_CONF_CONFIG_INGRESS_H
#define PR_CONF_CONFIG_INGRESS_H

#include "common/base/slice.h"
#include "common/conf/config_values.h"
#include "common/mail/mime/marks.h"

/* The purpose of a listener; decides what AUTO means in the other settings. */
enum pr_listener_kind { PR_LISTENER_SMTP, PR_LISTENER_SUBMISSION, PR_LISTENER_SUBMISSIONS, PR_LISTENER_PRIVATE, PR_LISTENER_IMPORT };
enum pr_listener_tls {
    PR_LISTENER_TLS_AUTO,
    PR_LISTENER_TLS_NONE,
    PR_LISTENER_TLS_OFFERED,
    PR_LISTENER_TLS_REQUIRED, /* STARTTLS before MAIL and AUTH */
    PR_LISTENER_TLS_IMPLICIT,
};
enum pr_listener_auth { PR_LISTENER_AUTH_AUTO, PR_LISTENER_AUTH_OFF, PR_LISTENER_AUTH_OPTIONAL, PR_LISTENER_AUTH_REQUIRED };

/* When Date, Message-ID and From are added to mail that lacks them (RFC 6409 8). */
enum pr_listener_complete { PR_LISTENER_COMPLETE_AUTO, PR_LISTENER_COMPLETE_ALWAYS, PR_LISTENER_COMPLETE_NEVER };

struct pr_conf_certificate {
    char *name; /* label in metrics */
    char *certificate, *key; /* PEM files */
};

/* The marks (common/mail/mime/marks.h) that a listener or login gives its mail; NULL: none. */
struct pr_conf_marks {
    char *tenant, *class_, *campaign, *pool;
    char **may_set; /* those that clients may name; NULL: the default of ing_marks_may */
    size_t n_may_set;
};

/* A login with its special settings. */
struct pr_conf_login {
    char *login;
    struct pr_conf_marks marks;
    char **senders; /* address, @domain, or "*" */
    size_t n_senders;
};

enum pr_sender_login { PR_SENDER_LOGIN_OFF, PR_SENDER_LOGIN_WARN, PR_SENDER_LOGIN_REJECT, PR_SENDER_LOGIN_AUTO };

enum pr_rate_of { PR_RATE_MESSAGES, PR_RATE_RECIPIENTS, PR_RATE_CONNECTIONS, PR_RATE_BYTES };
enum pr_rate_by { PR_RATE_CLIENT, PR_RATE_SENDER, PR_RATE_SENDER_DOMAIN, PR_RATE_LOGIN, PR_RATE_TENANT };

/* A limit for incoming mail, over the whole cluster. */
struct pr_conf_ingress_rate {
    enum pr_rate_of of;
    enum pr_rate_by by;
    char *match; /* "*", or a value of the kind in `by`; use pr_conf_rate_network for networks */
    bool each;   /* false: everything it matches is counted together */
    unsigned prefix_v4, prefix_v6; /* networks of this length count as one client */
    struct pr_quota quota;
    char *reply; /* NULL: a standard text */
    bool warn_only;
};

/* Faults that make large receivers refuse our mail, and what to do with a message that has one. */
enum pr_fault {
    PR_FAULT_DOMAIN, PR_FAULT_SPF, PR_FAULT_DKIM, PR_FAULT_DMARC, PR_FAULT_NAMES, PR_FAULT_HEADER, PR_FAULT_UNSUBSCRIBE, PR_FAULT_NR,
};
extern const char *const pr_fault_names[PR_FAULT_NR + 1];
enum pr_fault_then { PR_FAULT_IGNORE, PR_FAULT_WARN, PR_FAULT_HOLD, PR_FAULT_REFUSE, PR_FAULT_THEN_NR };
extern const char *const pr_fault_then_names[PR_FAULT_THEN_NR + 1];

/* What a test of the screen does with a client that fails it. */
enum pr_screen_then { PR_SCREEN_OFF, PR_SCREEN_IGNORE, PR_SCREEN_ENFORCE, PR_SCREEN_DROP, PR_SCREEN_THEN_NR };
enum pr_screen_test {
    PR_SCREEN_DENIED, /* in the permanent list; the others are tests */
    PR_SCREEN_EARLY, PR_SCREEN_DNSBL, PR_SCREEN_COMMANDS, PR_SCREEN_NEWLINES, PR_SCREEN_PIPELINING, PR_SCREEN_TEST_NR,
};
extern const char *const pr_screen_test_names[PR_SCREEN_TEST_NR + 1], *const pr_screen_then_names[PR_SCREEN_THEN_NR + 1];

/* Files of rules for the content of messages; see common/filter/content. */
enum pr_checks_part { PR_CHECKS_HEADER, PR_CHECKS_MIME, PR_CHECKS_NESTED, PR_CHECKS_BODY, PR_CHECKS_PART_NR };
struct pr_conf_checks {
    struct {
        char **files; /* NULL: not set */
        size_t n;
    } of[PR_CHECKS_PART_NR];
    uint64_t header_max, body_max; /* octets that are compared: of a field, of each part of a body */
};

enum pr_client_certificate { PR_CLIENT_CERTIFICATE_AUTO, PR_CLIENT_CERTIFICATE_ASK, PR_CLIENT_CERTIFICATE_REQUIRE };
enum pr_client_name { PR_CLIENT_NAME_AUTO, PR_CLIENT_NAME_ALWAYS, PR_CLIENT_NAME_NEVER };

struct pr_conf_listener {
    char *name; /* label in metrics: at most 16 listeners */
    enum pr_listener_kind kind;
    struct pr_hostport address;
    bool implicit_tls;         /* the same as tls_mode implicit */
    enum pr_listener_tls tls_mode; /* use pr_conf_listener_tls, which resolves AUTO */
    char *tls_certificate, *tls_key; /* PEM files; NULL: those of tls_certificates */
    char **tls_certificates;         /* names; NULL: all of ingress.certificates */
    size_t n_tls_certificates;
    char *tls_client_ca; /* NULL: clients are not asked for a certificate */
    bool tls_1_3;        /* TLS 1.3 or later only */
    bool tls_1_2;        /* TLS 1.2 at most */
    bool tls_client_order, tls_tickets;
    char *tls_ciphers, *tls_curves, *tls_client_ca_dir; /* NULL: not set */
    char *milter_daemon_name;                           /* NULL: that of the ingress */
    enum pr_listener_auth auth; /* use pr_conf_listener_auth, which resolves AUTO */
    bool auth_in_clear;
    struct pr_cidr *trusted_networks; /* NULL: depends on the kind; use pr_conf_listener_trusts */
    size_t n_trusted_networks;
    struct pr_cidr *proxy_networks; /* their connections begin with a PROXY header */
    size_t n_proxy_networks;
    unsigned max_connections;
    unsigned max_connections_per_client; /* 0: half of max_connections */
    bool filtered;                       /* its mail comes back from a content filter, or is imported */
    bool imports_submitted;
    char *proxy_filter;                  /* filter that its mail passes before it is answered; NULL: none */
    struct pr_cidr *xforward_networks, *xclient_networks; /* who may use XFORWARD and XCLIENT */
    size_t n_xforward_networks, n_xclient_networks;
    bool normalize_line_endings;         /* false: refuse bare CR, LF, NUL */
    bool strict_envelopes;
    bool require_brackets, helo_required;
    enum { PR_UTF8_UNTRUSTED, PR_UTF8_ALWAYS, PR_UTF8_NEVER } require_smtputf8;
    uint64_t timeout_ms; /* 0: those of ingress.timeouts */
    enum pr_client_certificate client_certificate;
    enum pr_client_name client_name;
    bool received_client, received_tls, received_login;
    bool reject_unlisted_recipient, check_bounces;
    unsigned max_connections_per_trusted_client; /* 0: as for other clients */
    /* These replace settings of the whole ingress; NULL or 0: not set. See overrides.h. */
    char *hostname, *banner, *content_filter;
    uint64_t message_size_max;
    struct pr_conf_names sender_owners;
    struct pr_conf_checks checks;
    bool chunking, smtputf8, dsn, pipelining, requiretls;
    bool screen; /* strangers pass the tests of ingress.screen first */
    enum pr_listener_complete complete; /* use pr_conf_listener_completes, which resolves AUTO */
    enum pr_fault_then faults_max; /* the strictest of ingress.sender_faults that counts here */
    struct pr_conf_marks marks;
};

/* Restriction lists: one per stage of the dialogue. The rules are applied in order, and the first one that decides ends
 * the list. */
enum pr_access_stage {
    PR_ACCESS_CONNECT, PR_ACCESS_HELO, PR_ACCESS_MAIL, PR_ACCESS_RCPT, PR_ACCESS_DATA, PR_ACCESS_END, PR_ACCESS_STAGE_NR,
};
/* Behind the lists of the stages there is one with all classes: rules with a name, to which other rules and tables refer. */
enum { PR_ACCESS_CLASSES = PR_ACCESS_STAGE_NR, PR_ACCESS_LIST_NR };
extern const char *const pr_access_stage_names[PR_ACCESS_STAGE_NR + 1]; /* ends with NULL, like the arrays below */

/* The conditions of rules; see conditions.h. */
enum pr_access_if {
#define CONDITION(id, ...) PR_IF_##id,
#include "common/conf/conditions.inc"
#undef CONDITION
    PR_IF_NR
};
extern const char *const pr_access_if_names[PR_IF_NR + 1];

enum pr_access_then {
    PR_THEN_AUTO,   /* the default of the condition; for tables the value found */
    PR_THEN_PERMIT, /* skip the rest of the list */
    PR_THEN_RELAY,  /* the same, and the client may relay, whoever it is */
    PR_THEN_REJECT,
    PR_THEN_DEFER,
    PR_THEN_WARN,   /* only log it */
    PR_THEN_NR,
};
extern const char *const pr_access_then_names[PR_THEN_NR + 1];

/* What an access table is asked about: the name itself, or the hosts in its DNS records. */
enum pr_access_lookup { PR_LOOKUP_NAME, PR_LOOKUP_MX, PR_LOOKUP_NS, PR_LOOKUP_A, PR_LOOKUP_NR };
extern const char *const pr_access_lookup_names[PR_LOOKUP_NR + 1];

struct pr_conf_rule {
    char *name; /* of the class that the rule belongs to; NULL in the lists of the stages */
    enum pr_access_if if_;
    enum pr_access_then then;
    char *table;
    char *service;  /* POLICY_SERVICE */
    char *class_;   /* CLASS, LIST */
    enum pr_access_lookup lookup;
    char *zone;     /* a DNS list; NULL: those of ingress.dnsbl */
    char **replies; /* as in pr_conf_dnsbl */
    size_t n_replies;
    unsigned score; /* DNSBL: minimum; DNSWL: the score must be at most minus this */
    char **results; /* SPF, DKIM, ARC, DMARC: those for which the rule applies */
    size_t n_results;
    unsigned code;  /* 0: default of the condition */
    char *text;     /* text of the reply; NULL: default of the condition */
    char **listeners; /* names; NULL: the listeners for everybody (kinds smtp and private) */
    size_t n_listeners;
};
struct pr_conf_rules {
    struct pr_conf_rule *rules;
    size_t n;
};

/* What happens to mail while a milter, or a policy server, does not answer. */
enum pr_milter_default { PR_MILTER_ACCEPT, PR_MILTER_TEMPFAIL, PR_MILTER_REJECT, PR_MILTER_QUARANTINE };
struct pr_conf_milter {
    char *name, *address;
    struct pr_hostport at; /* what address means; neither host nor path: nothing */
    char **listeners;      /* names; NULL: all, and sendmail and http */
    size_t n_listeners;
    enum pr_milter_default default_action;
    uint64_t connect_timeout_ms, command_timeout_ms, content_timeout_ms;
    unsigned connections_max; /* of each loop thread */
    unsigned protocol;
    bool after_filter;
    char **command; /* of a policy server that is a program, in place of address */
    size_t n_command;
};

/* What happens to mail while a filter before the queue does not answer. */
enum pr_filter_default { PR_FILTER_ACCEPT, PR_FILTER_TEMPFAIL, PR_FILTER_REJECT, PR_FILTER_QUEUE /* it gets the mail later */ };

/* The path in an entry of `files`, which may begin with regexp: or pcre:. */
static inline const char *pr_conf_checks_path(const char *file) { return file == NULL ? NULL : file + strcspn(file, "/"); }

/* What may happen to mail that fails DMARC: at most this, and at most what the author's domain asks for. */
enum pr_mailauth_policy { PR_MAILAUTH_OFF, PR_MAILAUTH_MARK, PR_MAILAUTH_QUARANTINE, PR_MAILAUTH_REJECT };

struct pr_conf_dnsbl {
    char *zone;
    char **replies; /* patterns; NULL: all of 127.0.0.0/8 except 127.255.255.0/24, which means that the list refuses to answer */
    size_t n_replies;
    unsigned weight;
    bool allows; /* its weight is subtracted */
};

struct pr_conf_ingress {
    unsigned threads; /* 0: as many as useful */
    struct pr_conf_listener *listeners;
    size_t n_listeners;
    struct pr_conf_certificate *certificates;
    size_t n_certificates;
    struct {
        char *users;                /* file; NULL: none */
        struct pr_hostport dovecot; /* its auth-client socket; neither host nor path: none */
        char **tables; /* that know the users */
        size_t n_tables;
        char **mechanisms;          /* in the order of EHLO */
        size_t n_mechanisms;
        unsigned failures_per_connection;
        struct pr_rate failures_per_network;
        uint64_t failure_delay_ms, timeout_ms;
        enum pr_sender_login sender_login;
        struct pr_conf_names sender_owners; /* tables */
        struct pr_conf_login *logins;
        size_t n_logins;
    } auth;
    struct {
        char **names;
        size_t n;
    } mark_fields[MAIL_FIELD_NR]; /* header fields that name marks or carry the sender's data */
    struct pr_conf_names dialects;
    struct pr_cidr *trusted_networks;
    size_t n_trusted_networks;
    char **own_domains;
    size_t n_own_domains;
    char **relay_domains;
    size_t n_relay_domains;
    struct pr_conf_names relay_domain_tables, alias_domain_tables, trusted_certificates; /* tables */
    struct pr_conf_names match_subdomains;
    bool untrusted_routing;
    char *fingerprint_digest, *mail_name;
    char *command_filter; /* a table of patterns; NULL: none */
    struct {
        char **tables; /* whose keys are more own domains */
        size_t n_tables;
        char *route; /* the domain in routes whose way their mail takes */
    } hosted;
    char **own_recipients, **relay_recipients; /* tables of existing recipients in these domains */
    size_t n_own_recipients, n_relay_recipients;
    struct pr_conf_rules restrictions[PR_ACCESS_LIST_NR];
    char **warn_only; /* stages whose refusals are only logged; use pr_conf_warns_only */
    size_t n_warn_only;
    struct {
        bool off; /* the next hops of our domains are not asked by themselves */
        char *sender; /* NULL or "": null sender */
        uint64_t wait_ms, positive_refresh_ms, positive_expire_ms, negative_refresh_ms, negative_expire_ms;
    } callouts;
    struct pr_conf_dnsbl *dnsbl;
    size_t n_dnsbl;
    char *banner; /* NULL: "<hostname> ESMTP Postrider" */
    bool vrfy;    /* true: 252; false: 502 */
    uint64_t message_size_max, memory_bytes;
    unsigned recipients_max, command_line_max, hops_max, errors_soft, errors_hard, harmless_max;
    unsigned messages_per_connection_max; /* 0: unlimited */
    uint64_t header_max;                  /* one header field */
    uint64_t command_timeout_ms, data_timeout_ms, tls_timeout_ms, min_rate_bytes_per_s, commit_timeout_ms;
    uint64_t error_delay_ms;
    uint64_t shutdown_delay_ms; /* how long /readyz answers 503 before the listeners close */
    struct {
        unsigned share_percent; /* of a listener's max_connections; 0: never */
        uint64_t command_timeout_ms;
        unsigned errors_hard, harmless_max;
    } stress;
    struct pr_conf_milter *milters; /* in the order in which they are asked */
    size_t n_milters;
    char *milter_daemon_name; /* NULL: by the listener */
    struct pr_conf_milter *services; /* policy servers; without listeners, content_timeout_ms and protocol */
    size_t n_services;
    struct pr_conf_checks checks;
    char *content_filter; /* NULL: none */
    struct {
        enum pr_filter_default default_action;
        uint64_t timeout_ms;
    } proxy_filter;
    struct {
        enum pr_mailauth_policy policy;
        char *name; /* in Authentication-Results; NULL: hostname */
        char **trusted_sealers, **exempt_domains;
        size_t n_trusted_sealers, n_exempt_domains;
        struct pr_cidr *exempt_networks;
        size_t n_exempt_networks;
        uint64_t timeout_ms;
    } mailauth;
    enum pr_fault_then faults[PR_FAULT_NR];
    struct {
        uint64_t delay_ms, retry_window_ms, max_age_ms;
        unsigned auto_pass; /* 0: never */
        unsigned prefix_v4, prefix_v6;
    } greylist;
    struct {
        enum pr_screen_then then[PR_SCREEN_TEST_NR];
        char **tables; /* names: the permanent lists */
        size_t n_tables;
        uint64_t greet_wait_ms;
        unsigned dnsbl_score, dnswl_score; /* 0: never */
        uint64_t remember_greet_ms, remember_dnsbl_ms, remember_dialogue_ms;
        unsigned connections_per_client;
    } screen;
    struct pr_conf_ingress_rate *rates;
    size_t n_rates;
    unsigned rates_of; /* bits 1 << enum pr_rate_of: everything that some entry limits */
    unsigned transactional_reserve; /* percent */
    bool rates_refuse; /* refuse if no queue node answers */
    struct {
        struct pr_hostport address; /* neither host nor path: off */
        char *certificate, *key;    /* PEM files; NULL: no TLS */
        char *tokens;               /* file, see `postrider token` */
        unsigned max_connections, max_connections_per_client;
        struct pr_cidr *proxy_networks;
        size_t n_proxy_networks;
    } http; /* messages over HTTP */
    struct pr_conf_listener *local; /* unix socket for the sendmail command; NULL: off */
    struct pr_conf_listener *forward; /* unix socket for mail that postrider-local forwards; NULL: no route needs it */
};

#endif
