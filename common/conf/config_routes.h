/* config_routes.h - next hops. A part of config.h. */
#ifndef PR_CONF_CONFIG_ROUTES_H
#define PR_CONF_CONFIG_ROUTES_H

#include "common/conf/config_ingress.h"
#include "common/conf/config_values.h"

/* The first two rows of hop_kinds.h, which send by SMTP. Other kinds have no names: ask pr_route_kind for what matters. */
enum { PR_ROUTE_MX, PR_ROUTE_HOST };

enum pr_ip_version { PR_IP_AUTO, PR_IP_4, PR_IP_6, PR_IP_BOTH };

/* What a route sets in place of `delivery`. Zero and NULL: not set. */
struct pr_conf_route_options {
    char *ehlo, *credentials_table;
    enum pr_ip_version ip_version;
    bool auth; /* counts only with has_own */
    struct {
        unsigned mode;        /* 1 + enum pr_tls_mode */
        unsigned min_version; /* 1: TLS 1.2, 2: TLS 1.3 */
        char *ciphers, *ca_file, *certificate, *key;
        bool implicit;
    } tls;
    struct pr_conf_checks checks;
    struct pr_conf_names status_filter;
    struct {
        bool return_path, original_to, delivered_to;
    } prepend;
};

struct pr_conf_route {
    char *domain; /* exact, ".example.com" (below), or "*" (the default route) */
    unsigned kind; /* its row in hop_kinds.h */
    struct pr_hostport next_hop; /* of a server */
    bool mx_of_host;             /* a smarthost written without brackets: look up its MX */
    char *text;                  /* as written: names the destination in limits, metrics, listings */
    bool implicit_tls;           /* TLS from the first byte: smtps:, or port 465 */
    const char *target; /* of an agent, within text: a path, a URL, or the words of the reply */
    /* Only for entries of `routes`, not for the next hops within one. */
    char *pool; /* NULL: the pool of the sender */
    struct pr_conf_route *fallback; /* tried in order when via cannot be reached */
    size_t n_fallback;
    struct pr_conf_route *when_blocked; /* a last resort for mail that via does not want from any source of its pool */
    size_t n_when_blocked;
    struct pr_conf_names senders, logins, tenants, listeners, pools; /* whose mail takes a transport */
    struct pr_conf_names recipient_domains;                   /* and for whom */
    struct pr_conf_names arguments; /* of a program */
    uint64_t timeout_ms;            /* for a program, or a request */
    uint64_t memory_bytes;          /* of a program; 0: no limit */
    char *token;                    /* for requests; NULL: none */
    bool create;                    /* a Maildir that does not exist */
    struct pr_conf_route_options own; /* the load copies them to the route's fallbacks */
    /* Set during the load. */
    bool has_own;            /* one of these options is set */
    bool has_limits;         /* a transport with an entry in `limits` */
    const char *destination; /* then, unless it is mx: "TEXT transport:NAME" */
};

enum pr_hop_tls {
    PR_HOP_TLS_NONE,      /* the mail does not leave the machine */
    PR_HOP_TLS_BY_POLICY, /* the deliverer negotiates it, unless the server is on a Unix socket */
    PR_HOP_TLS_ALWAYS,    /* the agent uses it, and verifies the certificate */
    PR_HOP_TLS_NEVER,     /* the agent sends in clear, so mail that needs TLS waits */
};

/* Settings of `routes[]` that only some kinds use. */
enum { PR_HOP_ARGUMENTS = 1, PR_HOP_MEMORY = 2, PR_HOP_TIMEOUT = 4, PR_HOP_TOKEN = 8, PR_HOP_CREATE = 16, PR_HOP_NETWORK = 32 /* pool, fallback, when_blocked */ };

struct conf_fault;
/* A row of hop_kinds.h. */
struct pr_hop_kind {
    const char *prefix, *word; /* `via` begins with the prefix, or is the word; NULL: there is none */
    const char *form, *noun, *hint; /* for messages: "program:/path", "a program", and what follows a syntax error */
    /* Reads the whole value of `via` into a route whose kind is set. */
    int (*parse)(struct pr_slice via, struct pr_arena *arena, struct pr_conf_route *r, struct conf_fault *f);
    /* NULL, or looks at a complete route on this machine; a failure is a warning. */
    int (*check)(const struct pr_conf_route *r, struct conf_fault *f);
    unsigned options;
    enum pr_hop_tls tls;
    bool final;       /* final delivery: a reply for each recipient (LMTP), no signature, no general fallback, no pool of sources */
    bool agent;       /* it is no server: the deliverer starts an agent (deliverer/agent) */
    bool as_user;     /* its agent passes the message to postrider-local (deliverer/local) */
    bool in_tables;   /* a lookup table may name it */
    bool refuses;     /* it takes no mail, and `target` is the reply */
    bool retry_after; /* its replies may say how long to wait (DLV_AGENT_RETRY_AFTER) */
};
extern const struct pr_hop_kind pr_hop_kinds[];
extern const unsigned pr_n_hop_kinds;
static inline const struct pr_hop_kind *pr_route_kind(const struct pr_conf_route *r) { return &pr_hop_kinds[r->kind]; }

/* Tables that choose next hops; see transport.h. */
struct pr_conf_routing {
    struct pr_conf_names recipient_tables, sender_tables;
    char *socket_directory;
};

#endif
