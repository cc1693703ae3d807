/* resolver_internal.h - what resolver.c (questions and answers) and resolver_channel.c (c-ares, its sockets, the list of name servers) share. */
#ifndef PR_NET_RESOLVER_INTERNAL_H
#define PR_NET_RESOLVER_INTERNAL_H

#include <ares.h>
#include <sys/stat.h>

#include "common/base/buf.h"
#include "common/base/list.h"
#include "common/base/map.h"
#include "common/net/dns/dns_cache.h"
#include "common/net/dns/dns_pace.h"
#include "common/net/dns/resolver.h"

enum { PARTS_MAX = 2, EDNS_BYTES = 1232, TIMEOUT_DEFAULT_MS = 2000, TRIES_DEFAULT = 3, SERVERS_MAX = 8, RECEIVE_BYTES = 1024 * 1024 };

union address {
    struct sockaddr any;
    struct sockaddr_in four;
    struct sockaddr_in6 six;
};

struct query;
struct part {
    struct pr_list link; /* in the question's list, while waiting */
    struct query *query;
    struct dns_record *record;
    bool cached;
};

struct query {
    uint64_t id;
    pr_dns_fn fn;
    void *data;
    bool for_hosts;
    unsigned n_parts, waiting;
    struct part parts[PARTS_MAX]; /* for both families: AAAA, then A */
    struct pr_list ready;
};

struct question {
    struct pr_resolver *resolver;
    enum pr_dns_type type;
    uint64_t started_us;
    uint64_t sent_ms;
    unsigned sends; /* since it has left `waiting` */
    bool trusting; /* it asked for the AD bit */
    uint16_t id;   /* of its packet */
    struct pr_list parts;
    struct pr_list link; /* in `waiting`, then in `fresh`, then perhaps in `denials.held` */
    struct dns_record *denial; /* while it is held */
    size_t key_len;
    char key[DNS_KEY_MAX];
};

/* State of the system's list of name servers when it was last read. */
struct stamp {
    struct timespec changed;
    ino_t inode;
    off_t size;
};

struct pr_resolver {
    uv_loop_t *loop;
    ares_channel channel;
    struct resolver_direct *direct; /* NULL: it has no questions */
    struct pr_resolver_options o;
    struct dns_cache cache;
    struct pr_map questions; /* by type and name */
    struct pr_map queries;   /* by id */
    struct pr_map ids;       /* questions on their way, by the packet's id */
    struct pr_list ready, watches;
    struct pr_list waiting; /* questions that are not sent yet */
    struct pr_list fresh;   /* sent less than FRESH_MS ago and not answered, the oldest first */
    struct denials {
        struct pr_list held;     /* denied questions that wait for the answer about the root */
        enum pr_dns_status root; /* the best such answer of these servers */
        bool asking, failing;
        uint64_t learn_ms; /* when to ask again while the root is unknown */
    } denials;
    struct dns_pace rate;
    struct first_server {
        bool suspect; /* it has left a question unanswered, and has not been heard since */
        uint64_t asked_ms, replaced_ms; /* since then: our first question, and the latest answer of another server */
    } first;
    union address servers[SERVERS_MAX]; /* as configured: newer versions of c-ares reorder their list */
    size_t n_servers, n_fresh, n_waiting;
    bool sending;
    bool trusted;
    uint64_t next_id;
    char *resolv_conf; /* NULL: the servers are given in the options */
    struct stamp stamp;
    uint64_t looked_ms;
    uv_timer_t tick, pace;
    uv_idle_t idle;
    size_t handles;
    bool closing;
    void (*on_closed)(void *data);
    void *on_closed_data;
};

/* resolver_channel.c */
/* Opens c-ares with the servers of the options, or those of the system. ARES_SUCCESS or an error of c-ares. */
int pr_resolver_open_channel(struct pr_resolver *r);
/* Notes the state of the system's list of name servers, which is about to be read. */
void pr_resolver_note_servers(struct pr_resolver *r);
/* The system's list of name servers may have changed: then questions go to the new ones. */
void pr_resolver_look_for_servers(struct pr_resolver *r);
/* A handle has closed. The last one frees the resolver. */
void pr_resolver_handle_closed(struct pr_resolver *r);

/* resolver_ares.c */
size_t pr_resolver_ares_servers(const struct pr_resolver *r, union address ret[SERVERS_MAX]);
/* Ends in pr_resolver_ares_done, perhaps at once. */
void pr_resolver_ares_send(struct question *q, struct pr_slice packet);
/* resolver.c. packet: empty if no reply has come. */
void pr_resolver_ares_done(struct question *q, int status, struct pr_slice packet);
void pr_resolver_write_packet(const struct question *q, uint16_t id, struct pr_buf *out);

/* resolver_denials.c */
/* For new servers. */
void pr_resolver_denials_reset(struct pr_resolver *r);
/* Sees each reply. True: it has taken the question and the reference, and calls pr_resolver_conclude later. */
bool pr_resolver_denials_hold(struct question *q, struct dns_record *rec);
void pr_resolver_denials_close(struct pr_resolver *r);
/* resolver.c: caches the record, hands it out, and frees the question and the reference. */
void pr_resolver_conclude(struct question *q, struct dns_record *rec);
void pr_resolver_ask_again(struct question *q);
struct dns_record *pr_resolver_own_record(struct pr_resolver *r, enum pr_dns_status status, const char *error);

/* resolver_direct.c */
/* Takes a question that c-ares has given up, or would send to a dead server. False: its time is up. */
bool pr_resolver_direct_ask(struct question *q);
/* Ends its questions without a reply. */
void pr_resolver_direct_close(struct pr_resolver *r);
/* resolver.c: the end of such a question. reply: empty if none has come. */
void pr_resolver_direct_done(struct question *q, struct pr_slice reply);

#endif
