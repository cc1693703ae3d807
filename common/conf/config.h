/* config.h - the configuration of a node as typed values: one immutable snapshot per load, shared by reference count.
 *
 * Owns: everything it points to. Thread: reading any; pr_config_ref/unref any (atomic).
 * Every field has one line in the schema table (schema.c), with its default, range, unit, reload class and help. The
 * parser, the JSON schema, `config show` and the reference page are made from that table. */
#ifndef PR_CONF_CONFIG_H
#define PR_CONF_CONFIG_H

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/slice.h"
#include "common/conf/config_backup.h"
#include "common/conf/config_consumers.h"
#include "common/conf/config_customers.h"
#include "common/conf/config_dkim.h"
#include "common/conf/config_feedback.h"
#include "common/conf/config_ingress.h"
#include "common/conf/config_local.h"
#include "common/conf/config_queue.h"
#include "common/conf/config_reputation.h"
#include "common/conf/config_replies.h"
#include "common/conf/config_routes.h"
#include "common/conf/config_suppression.h"
#include "common/conf/config_tables.h"
#include "common/conf/config_values.h"
#include "common/mail/mime/marks.h"
#include "common/mail/rewrite/rewrite.h"
#include "common/mail/tls_mode.h"

/* TLS settings for a destination. */
struct pr_conf_tls {
    char *destination; /* as in limits */
    enum pr_tls_mode mode;
    char **names; /* VERIFIED: the certificate must contain one of them; none: the host's own name */
    size_t n_names;
    char *ca_file;           /* NULL: delivery.tls_ca_file */
    bool tls_1_3;            /* TLS 1.3 or later only */
    char *ciphers;           /* NULL: by the mode */
    bool own_version;        /* tls_1_3 counts in place of the general settings, even if it is false */
    bool mta_sts;            /* the domain's MTA-STS policy applies too */
    char *certificate, *key; /* our own certificate, for hosts that ask for one; PEM files */
};

/* A proxy that makes the connections of a source, from the source's address. */
enum { PR_PROXY_PASSWORD_MAX = 255 };
enum pr_proxy_protocol { PR_PROXY_SOCKS5, PR_PROXY_V2 /* a PROXY header in front */ };
struct pr_conf_proxy {
    enum pr_proxy_protocol protocol;
    struct pr_hostport address; /* host NULL: there is no proxy */
    char *login, *password;     /* SOCKS5; NULL: none */
    const char *text;           /* "socks5 10.0.0.5:1080", for display; NULL: no proxy. Set during the load */
};

/* How mail from a new source grows; see warmup.h. */
struct pr_conf_warmup {
    char *start;       /* the first day, 2027-01-04; NULL: the source is not new */
    unsigned calendar; /* a shipped one */
    unsigned *days;    /* messages on each day, instead of that */
    size_t n_days;
    char **own;        /* DESTINATION=CALENDAR */
    size_t n_own;
    /* Made from these during the load. */
    uint64_t first_day;
    const unsigned *in_force; /* NULL: none */
    size_t n_in_force;
    const struct pr_conf_source *later; /* a placeholder: what waits for it waits for the next day; NULL: none */
    struct pr_conf_own_calendar {
        struct pr_slice name;
        const unsigned *days;
        size_t n;
    } *own_calendars;
    size_t n_own_calendars;
};

/* An address that mail leaves from, or a relay that takes its place in a pool (delivery/pool_relay.h). */
struct pr_conf_source {
    char *name;
    struct pr_conf_route via; /* text NULL: it is not a relay */
    unsigned daily_cap;       /* messages; 0: none */
    bool gateway;      /* the network gives connections these addresses; the machine has others */
    char *ipv4, *ipv6; /* NULL: this family is not used */
    char *bind_ipv4;   /* the private address that a NAT translates to ipv4; NULL: none */
    char *ehlo;        /* NULL: delivery.ehlo */
    char **deliverers; /* host names of the deliverers that may use it; none: any that has the address, or can reach the proxy */
    size_t n_deliverers;
    struct pr_conf_proxy proxy;
    struct pr_conf_warmup warmup;
    const char *pool;  /* label in metrics: the first pool that lists it; NULL: none. Set during the load */
    bool nobody;       /* not in `sources`: a placeholder for pools without sources, whose mail waits ... */
    const struct pr_conf_source *spent; /* ... or for this new one, when no more may leave from there today */
};

/* An operator of mailboxes, and its domains. */
struct pr_conf_provider {
    char *name;     /* label in metrics */
    char **domains; /* "gmail.com", ".example.com" for all below it */
    size_t n_domains;
    struct pr_cidr *networks; /* of its mail exchangers */
    size_t n_networks;
};

/* Sources that share mail. */
struct pr_conf_pool {
    char *name;
    char **sources; /* NAME or NAME:WEIGHT */
    size_t n_sources;
    char **senders; /* domains of envelope senders that use the pool */
    size_t n_senders;
    char **tenants;
    size_t n_tenants;
    /* Made from `sources` during the load. */
    struct pr_pool_member {
        const struct pr_conf_source *source;
        unsigned weight; /* 0: it takes only the overflow */
    } *members;
    size_t n_members;
};

/* Our login at a next hop. */
struct pr_conf_credentials {
    char *next_hop;      /* as written in routes */
    char *login;         /* NULL: the file holds login:password */
    char *password_file, *oauth2_file; /* one is NULL */
    char **mechanisms;   /* those that may be used */
    size_t n_mechanisms;
    bool in_clear;
};

/* For one destination. The load takes what is not set from delivery.timeouts. */
struct pr_conf_timeouts {
    uint64_t connect_ms, greeting_ms, command_ms, data_ms, block_ms, dot_ms, idle_ms, quit_ms;
};

/* The value of a number that is set to `auto`. */
#define PR_CONF_AUTO UINT32_MAX

/* Limits of one destination (a routing domain, or a next hop as written in `routes`). All numbers apply to the whole
 * cluster. */
struct pr_conf_limit {
    char *destination; /* exact, ".example.com", or "*" for the default */
    unsigned connections; /* may be PR_CONF_AUTO until pr_config_limit_resolve */
    bool learning;
    bool was_auto;        /* then mail without a source counts as one source */
    unsigned messages_per_connection;
    unsigned recipients_per_message; /* RCPTs in one transaction, <= 100 */
    struct pr_rate rate;             /* messages */
    unsigned connections_per_source; /* 0: only `connections` limits them */
    struct pr_rate rate_per_source;
    unsigned connections_per_tenant; /* 0: any number */
    struct pr_rate rate_per_tenant;
    struct pr_rate connection_rate;
    struct pr_rate total_rate; /* for all its destinations together */
    uint64_t *retry_ms; /* none: queue.retry */
    size_t n_retry;
    uint64_t lifetime_ms; /* 0: none of its own */
    struct pr_conf_timeouts timeouts;
};

struct pr_conf_tenant {
    char *name; /* "*": each without an entry */
    unsigned connections; /* at each destination; 0: any number */
    struct pr_rate rate;  /* likewise */
    struct pr_rate quota; /* to all together, in an hour or day of UTC */
    unsigned quota_reserve_percent;
    bool has_reserve; /* the file sets it. Set during the load */
};

/* What a tenant may use of a destination: the lower one of limits[].connections_per_tenant and tenants[].connections, and so on. */
struct pr_tenant_share {
    unsigned connections;
    struct pr_rate rate;
    const struct pr_conf_tenant *by_tenant[2]; /* who set connections, and rate; NULL: limits[] */
};

/* A scheduler node, as all daemons of the cluster know it. */
struct pr_conf_node {
    char *name;         /* never empty */
    char *address;      /* control messages: lanes of ingresses and deliverers connect to it */
    char *bulk_address; /* bodies and checkpoints */
    char *peer_address; /* between schedulers; NULL for a node without `cluster` */
    struct pr_hostport admin; /* empty: unknown */
    char *key;          /* public CURVE key, Z85; NULL: the sockets of the node are not secured */
    char *zone;         /* NULL: none, or the node says it itself */
    bool unlisted;      /* it is not in the file: our own node, or one that the cluster has told of */
};

/* A long-lived secret with which daemons of one role join by themselves. */
struct pr_conf_join_secret {
    char *name;
    unsigned role; /* enum pr_role */
    char *secret;
};

/* Roles for the admin API over TCP. */
enum pr_admin_role { PR_ADMIN_VIEWER, PR_ADMIN_OPERATOR, PR_ADMIN_ADMIN, PR_ADMIN_NOBODY };
struct pr_conf_token {
    char *name;
    enum pr_admin_role role;
    char *token;
    bool content; /* may read the content of messages */
};

/* Members of this group of the identity provider have this role. */
struct pr_conf_group {
    char *name;
    enum pr_admin_role role;
    bool content;
};

struct pr_conf_oidc {
    char *issuer; /* NULL: off */
    char *audience, *groups_claim;
    char *keys_file, *ca_file; /* NULL: not set */
    struct pr_conf_group *groups;
    size_t n_groups;
};

/* What a daemon may use; 0: any amount. shares.h divides it. */
struct pr_conf_budget {
    uint64_t memory_bytes;
    uint64_t files; /* for the databases of a scheduler, or the connections of a deliverer */
};

struct pr_config {
    char *rollback_to; /* the release whose feature level is kept; NULL: none */
    uint64_t text_hash; /* of the settings as written, without this node's own; 0: there is no file */
    char **include;     /* further files, and directories of them: see files.h */
    size_t n_include;
    char *hostname; /* name of this server in banner, EHLO, Received, DSN; default: the machine's name */
    char *data_dir;
    char *runtime_dir; /* sockets; default <data_dir>/run */
    bool one_process, separate_users;
    bool auto_connections;
    uint64_t memory_bytes;        /* 0: what the system allows */
    struct pr_conf_budget budget; /* set by the daemon after the load */
    bool soft_bounce;
    bool reload_on_change; /* reload when the file changes, as after SIGHUP */

    struct {
        char *level;  /* error warn info debug */
        char *format; /* text json */
    } log;

    struct {
        char *address; /* ipc://... or tcp://127.0.0.1:port; default ipc://<runtime_dir>/bus */
        char *bulk_address;
        unsigned threads; /* 0: by the number of processors */
    } bus; /* in a cluster: the addresses of our node, or of the first one if we are none of them */

    struct {
        char *node; /* our name among the nodes; NULL: this machine is none of them */
        char *keys; /* directory, see common/net/bus/keys.h; NULL: no CURVE */
        char *zone; /* NULL: none */
        uint64_t replace_after_ms, heal_after_ms; /* 0: never automatically */
        uint64_t retire_after_ms;
        struct pr_conf_node *listed;
        size_t n_listed;
        char *address; /* of our scheduler, if the list does not have it; NULL: none */
        char *stateful_set, *service_account; /* on Kubernetes; stateful_set NULL: it is never asked */
        char **seeds, **founders;
        size_t n_seeds, n_founders;
        struct pr_conf_join_secret *secrets;
        size_t n_secrets;
        bool on; /* this machine belongs to a cluster: it has a list or seeds, or has joined */
        /* From the files in `dir` (joined.h). */
        char *dir;
        unsigned joined; /* the roles that have joined with a token, one bit each */
        char *token;     /* for the admin API of the other schedulers; NULL: none */
        char *roster;    /* as it was at the load; NULL: none */
        /* The nodes to use: the list, then the unlisted ones; without a cluster one node made from `bus` and `admin`. */
        struct pr_conf_node *nodes;
        size_t n_nodes;
        size_t self; /* our index in nodes; SIZE_MAX: this machine is none of them (an ingress or deliverer on its own machine) */
    } cluster;

    struct {
        struct pr_hostport scheduler, ingress, deliverer; /* admin and metrics; default unix:<runtime_dir>/ROLE.http */
        char *ingress_socket, *deliverer_socket; /* for users on this machine, even if the address above is on the network */
        struct pr_hostport dashboard; /* a second listener of the scheduler; neither host nor path: none */
        struct pr_hostport inbox;     /* of the trial sink; set only in `postrider dev` */
        struct pr_conf_token *tokens;
        size_t n_tokens;
        struct pr_conf_oidc oidc;
        char own_token[129]; /* see own_token.h; empty: none */
        struct {
            char *certificate, *key, *ca_file, *server_name; /* NULL: not set */
        } tls;
        uint64_t history_bytes; /* for the whole node, divided among its shards */
        char *notify_url;       /* NULL: nobody is notified of problems */
        uint64_t notify_after_ms;
    } admin;

    struct pr_conf_ingress ingress;

    struct {
        bool enabled, reject_unlisted_recipient;
        char *spool; /* folder with the socket of the ingress, and with mail that it could not take */
        struct pr_hostport address; /* an ingress on another machine; neither host nor path: the socket in spool */
        struct pr_conf_marks marks; /* may_set alone */
        struct pr_conf_names mailq_users;
    } sendmail;

    struct pr_conf_queue queue;

    struct {
        struct pr_conf_keep {
            struct pr_conf_names tenants, classes; /* none: all */
            uint64_t for_ms;
        } * rules;
        size_t n_rules;
        uint64_t size_bytes;
    } keep;
    struct {
        bool enabled; /* see pr_config_events_on */
        bool subjects, yield_to_mail;
        uint64_t keep_ms, size_bytes;
        struct pr_conf_consumer *consumers;
        size_t n_consumers;
    } events;
    struct {
        bool enabled, sample_data;
        char *time_zone;
        uint64_t size_bytes;
    } statistics;
    struct pr_conf_reputation reputation;
    struct pr_conf_suppression suppression;
    struct pr_conf_feedback feedback;
    struct pr_conf_customers customers;
    struct pr_conf_backup backup;

    struct {
        unsigned threads; /* 0: as many as useful */
        char *ehlo;       /* NULL: hostname */
        char *rehearse_to; /* an address, or "none" */
        char **dns_servers; /* "127.0.0.1:5353"; none: /etc/resolv.conf */
        size_t n_dns_servers;
        bool dns_trusted; /* the servers validate DNSSEC, and their AD bit is believed */
        bool dane_unsigned_mx;
        uint16_t smtp_port; /* for MX delivery; 25 */
        bool ipv4, ipv6;
        bool native_hosts; /* the system's resolver finds next hops in brackets */
        enum pr_tls_mode tls;
        char *tls_ca_file; /* NULL: system store */
        char *tls_ca_dir, *tls_certificate, *tls_key, *tls_ciphers, *tls_mandatory_ciphers, *tls_curves; /* NULL: not set */
        bool tls_1_3, tls_mandatory_1_3, tls_1_2; /* at least TLS 1.3; at most TLS 1.2 */
        struct pr_conf_tls *tls_policies;
        size_t n_tls_policies;
        char *tls_table; /* destination -> policy, for those without an entry; NULL: none */
        struct {
            uint16_t port;
            uint64_t timeout_ms;
        } mta_sts;
        struct {
            char *from; /* NULL: nothing is counted or sent */
            char *organization, *contact; /* NULL: the domain of from; from */
            uint64_t delay_ms;
        } tls_reports;
        struct pr_conf_names status_filter;
        char *credentials_table; /* next hop or host -> login:password; NULL: none */
        bool credentials_by_sender, tls_required_header;
        enum { PR_CREDENTIALS_VERIFIED, PR_CREDENTIALS_REQUIRED, PR_CREDENTIALS_OPTIONAL } credentials_tls;
        struct pr_conf_names credentials_mechanisms;
        struct pr_conf_credentials *credentials;
        size_t n_credentials;
        struct pr_conf_route *fallback_relays; /* for routes without their own fallback */
        size_t n_fallback_relays;
        struct pr_conf_route *when_blocked; /* for routes without their own */
        size_t n_when_blocked;
        char **blocked_classes; /* of the mail that goes there */
        size_t n_blocked_classes;
        uint64_t blocked_after_ms;
        unsigned connections_max; /* of this deliverer */
        uint64_t connect_timeout_ms, greeting_timeout_ms, command_timeout_ms, data_timeout_ms /* 354 */, block_timeout_ms,
            dot_timeout_ms, idle_timeout_ms, quit_timeout_ms;
        struct pr_cidr *refused_networks; /* never connect to mail exchangers there: loopback, link-local, ... ; next
                                           * hops in routes are allowed */
        size_t n_refused_networks;
        uint64_t dns_negative_ttl_max_ms, dns_ttl_max_ms, dns_ttl_min_ms;
        struct pr_conf_checks checks;
    } delivery;

    struct pr_conf_dkim dkim;

    struct pr_conf_source *sources;
    size_t n_sources;
    struct pr_conf_pool *pools;
    size_t n_pools;
    struct pr_conf_provider *providers;
    size_t n_providers;

    struct pr_conf_reply *replies;
    size_t n_replies;
    char *reply_file; /* NULL: the shipped rules */
    char *provider_file; /* NULL, "shipped" or a path: its entries are in providers and limits */

    struct pr_conf_route *routes;
    size_t n_routes;
    struct pr_conf_routing routing;
    struct pr_conf_local local;
    struct pr_conf_limit *limits;
    size_t n_limits;
    struct pr_conf_tenant *tenants;
    size_t n_tenants;
    struct pr_conf_table *tables;
    size_t n_tables;

    struct {
        struct {
            char **tables; /* names */
            size_t n;
        } maps[MAIL_MAP_NR];
        char **canonical_classes; /* where canonical forms apply: canonical_classes in lookup.c */
        size_t n_canonical_classes;
        char **masquerade_domains, **masquerade_exceptions, **masquerade_classes;
        size_t n_masquerade_domains, n_masquerade_exceptions, n_masquerade_classes;
        char **virtual_domains; /* domains whose addresses are all in virtual_aliases */
        size_t n_virtual_domains;
        char *always_bcc; /* NULL: nobody */
        char *recipient_delimiter; /* NULL or "": none */
        bool as_postfix;
        char *origin;              /* NULL: hostname */
        unsigned expansion_max, depth_max;
    } rewrite;

    /* private */
    void *impl;
};

struct pr_conf_errors; /* list of {file, line, col, message, hint}, see load.h */

/* Reads, substitutes and validates. On failure PR_EPARSE or PR_EIO, with all errors in *reterr_errors. path NULL gives
 * the defaults. Warnings (such as a possible open relay) are in the list with PR_OK too. */
PR_MUST_USE int pr_config_load(const char *path, struct pr_config **ret, struct pr_conf_errors **reterr_errors);
struct pr_config *pr_config_ref(struct pr_config *c);
void pr_config_unref(struct pr_config *c);

/* A content filter has a route like a domain. Mail that has to pass it first is stored under this name instead of its domains. */
#define PR_FILTER_PREFIX "filter:"
static inline bool pr_conf_is_filter(struct pr_slice domain) { return pr_slice_starts(domain, PR_SLICE_LIT(PR_FILTER_PREFIX)); }
/* The filter that a text names: NAME, filter:NAME, or as in tables for Postfix TRANSPORT:HOST:PORT, where only the next hop counts.
 * NULL: no route has it. */
const char *pr_config_filter(const struct pr_config *c, struct pr_slice text);
/* That of all mail. NULL: none. */
const char *pr_config_content_filter(const struct pr_config *c);

/* The most specific match for a routing domain (normalised): exact, then longest suffix, then "*"; never NULL (built-in
 * defaults: MX route; 20 connections, 100 messages per connection, no rate). */
const struct pr_conf_route *pr_config_route(const struct pr_config *c, struct pr_slice domain);
const struct pr_conf_limit *pr_config_limit(const struct pr_config *c, struct pr_slice destination);
/* Replaces `auto` by numbers in a copy of the limits of a destination. */
void pr_config_limit_resolve(const struct pr_config *c, struct pr_slice destination, struct pr_conf_limit *l);
/* NULL: there is none of this name. */
const struct pr_conf_table *pr_config_table(const struct pr_config *c, struct pr_slice name);
/* --- tenants.c --- */
/* NULL: no entry. */
const struct pr_conf_tenant *pr_config_tenant(const struct pr_config *c, struct pr_slice name);
/* The last so many messages of its quota are for transactional mail. */
uint64_t pr_config_tenant_reserve(const struct pr_conf_tenant *t);
/* The lifetime of mail; class_: enum mail_class. */
uint64_t pr_config_lifetime(const struct pr_config *c, struct pr_slice tenant, unsigned class_);
/* The next hops to try when the route's own cannot be reached, in order. */
const struct pr_conf_route *pr_config_fallback(const struct pr_config *c, const struct pr_conf_route *route, size_t *ret_n);
/* The same for mail that the route's own host does not want from any of our sources. */
const struct pr_conf_route *pr_config_when_blocked(const struct pr_config *c, const struct pr_conf_route *route, size_t *ret_n);
/* The address at which other machines reach one of our HTTP servers, as "host:port"; our host name replaces a wildcard
 * address. Appends nothing for a unix socket. */
void pr_config_http_address(const struct pr_config *c, const struct pr_hostport *at, struct pr_buf *out);
/* Destination key of a routing domain: the domain itself for MX routes, else the route's text. Borrowed from c or domain. */
struct pr_slice pr_config_destination(const struct pr_config *c, struct pr_slice domain);
/* The next hop named by `text`, in any spelling, as its route has it (borrowed from c). PR_ENOTFOUND: no route uses it;
 * PR_EPARSE: not a next hop. */
PR_MUST_USE int pr_config_next_hop(const struct pr_config *c, struct pr_slice text, struct pr_slice *ret);
/* Does a route or a fallback use the next hop, in any spelling? */
bool pr_config_has_next_hop(const struct pr_config *c, struct pr_slice text);
/* The TLS policy of a destination, never NULL: its entry, or else delivery.tls and delivery.tls_ca_file. *ret_named:
 * there is an entry that names it; "*" does not count. */
const struct pr_conf_tls *pr_config_tls(const struct pr_config *c, struct pr_slice destination, bool *ret_named);
/* Our login at a next hop, given as written; NULL: none. */
const struct pr_conf_credentials *pr_config_credentials(const struct pr_config *c, struct pr_slice next_hop);
/* --- the source that a message leaves from (pool.c) ---
 *
 * When a message is accepted, a source is drawn from its pool by weight; if its recipients have several pools, one from
 * each. The result is stored with the message, so that it keeps its source over all attempts, which greylisting
 * requires. It is a text: "POOL/SOURCE" of the message itself, or nothing, then ",POOL/SOURCE" for the pools of routes. */
struct pr_pool_ask {
    struct pr_slice pool; /* requested by the submitter; empty: by the rules */
    struct pr_slice sender_domain, tenant;
    const struct pr_slice *domains; /* domains of the recipients */
    size_t n_domains;
    uint64_t random;
    bool undivided; /* if its source cannot be used, all such mail for a domain moves to the same other one */
};
void pr_config_draw(const struct pr_config *c, const struct pr_pool_ask *ask, struct pr_buf *out);
/* The source drawn for mail to this domain; NULL: no pool, so the system chooses. has: tells whether a source can be
 * used now. If the drawn one cannot, another one of the pool replaces it, always the same one. If none can be used, the
 * mail waits for the drawn one. */
typedef bool (*pr_source_has_fn)(void *data, const struct pr_conf_source *source);
const struct pr_conf_source *pr_config_source(const struct pr_config *c, struct pr_slice drawn, struct pr_slice domain,
                                              pr_source_has_fn has, void *data);
bool pr_config_has_pool(const struct pr_config *c, struct pr_slice name);
const struct pr_conf_source *pr_config_source_named(const struct pr_config *c, struct pr_slice name);
/* The provider of a destination (a domain; next hops have none); NULL: none is configured. */
const struct pr_conf_provider *pr_config_provider(const struct pr_config *c, struct pr_slice destination);
const struct pr_conf_provider *pr_config_provider_named(const struct pr_config *c, struct pr_slice name);
bool pr_config_trusted(const struct pr_config *c, const struct in6_addr *addr);
bool pr_cidrs_contain(const struct pr_cidr *list, size_t n, const struct in6_addr *addr);

/* The effective setting of a listener, after its kind and certificates are considered; never AUTO. */
enum pr_listener_tls pr_conf_listener_tls(const struct pr_config *c, const struct pr_conf_listener *l);
enum pr_listener_auth pr_conf_listener_auth(const struct pr_conf_listener *l);
/* True if missing fields are added to mail of a client that submits (that has authenticated, or may relay anywhere). */
bool pr_conf_listener_completes(const struct pr_conf_listener *l, bool authenticated);
bool pr_conf_listener_trusts(const struct pr_config *c, const struct pr_conf_listener *l, const struct in6_addr *addr);
/* It refuses the clients that it does not trust. */
bool pr_conf_listener_is_private(const struct pr_conf_listener *l);
/* The i-th certificate of a listener, the default one first; false: there is none. The names were checked during the
 * load. */
bool pr_conf_listener_certificate(const struct pr_config *c, const struct pr_conf_listener *l, size_t i,
                                  struct pr_conf_certificate *ret);
/* True if canonical forms or masquerading may change headers. */
bool pr_config_has_canonical(const struct pr_config *c);
/* For pr_mail_rewrite_new; borrows from c. */
void pr_config_rewrite_rules(const struct pr_config *c, struct mail_rewrite_rules *ret);
/* The network in an entry by client; false: "*". */
bool pr_conf_rate_network(const struct pr_conf_ingress_rate *r, struct pr_cidr *ret);
/* listener: a name, "sendmail" or "http". */
bool pr_conf_milter_applies(const struct pr_conf_milter *m, const char *listener);
/* Is there a class of restrictions with this name? */
bool pr_conf_has_class(const struct pr_config *c, struct pr_slice name);
/* Does a listener have a screen? */
bool pr_conf_screens(const struct pr_config *c);
bool pr_conf_warns_only(const struct pr_config *c, enum pr_access_stage stage);
/* Is mail that arrives at the listener to be checked as a whole (ingress.mailauth, or a rule about its content)? */
bool pr_conf_needs_mailauth(const struct pr_config *c, const struct pr_conf_listener *l);
/* Does the restriction rule apply to the listener? One of a class applies wherever the class is used, unless it names listeners. */
bool pr_conf_rule_applies(const struct pr_conf_rule *r, const struct pr_conf_listener *l);
/* True if a rule has to decide about recipients to whom the client may not relay, so they must not be refused before
 * the list. */
bool pr_conf_rules_check_relay(const struct pr_config *c, const struct pr_conf_listener *l);
/* Compares a reply of a DNS list with a pattern: four fields separated by dots, each a number or a set:
 * 127.0.[0..255].[1;3;5..9]. False also for an invalid pattern. */
bool pr_conf_reply_matches(struct pr_slice pattern, const struct in6_addr *addr);
bool pr_conf_reply_pattern_valid(struct pr_slice pattern);
/* May clients submit mail? The sendmail command alone does not count: it is on by default, for a machine's notices. */
bool pr_config_has_senders(const struct pr_config *c);
/* Are logins limited to their own envelope senders? */
bool pr_config_limits_senders(const struct pr_config *c);
/* NULL: the login has no entry. */
const struct pr_conf_login *pr_config_login(const struct pr_config *c, struct pr_slice login);

/* Is the event log kept? */
bool pr_config_events_on(const struct pr_config *c);

#endif
