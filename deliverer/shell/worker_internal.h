/* worker_internal.h - the inside of a worker, shared by its files:
 *   worker.c    loop, turns, timers, stopping        settings.c  state built from the configuration
 *   link.c      sessions with the scheduler nodes    link_in.c   messages from them
 *   link_out.c  messages to them                     jobs.c      from JOB to RESULT
 *   sign_once.c      signatures                           generic_addresses.c   addresses replaced in outgoing mail
 *   attempt.c   from a destination to a connection   convert.c       conversion for hosts that lack an extension
 *   next_hop.c   TLS and logins of next hops          sources.c   addresses that mail leaves from
 *   proxy.c     proxies that hold them               conn.c      a connection and its client
 *   body.c      large contents                       report.c    log lines and metrics
 *   checking.c  rules about its content              contents.c  contents that come with their jobs
 *   hop_tls.c   TLS by table, DANE and MTA-STS       tls_reports.c   counts for TLS reports
 *   sites.c     mail exchangers of domains, for the queue
 *   hearing.c   what refusals mean                   silences.c  the silences that follow from them */
#ifndef PR_DELIVERER_SHELL_WORKER_INTERNAL_H
#define PR_DELIVERER_SHELL_WORKER_INTERNAL_H

#include "common/auth/login.h"
#include "common/base/map.h"
#include "common/base/rng.h"
#include "common/base/timerq.h"
#include "common/filter/content/checks.h"
#include "common/conf/shares.h"
#include "common/mailauth/dkim/hash.h"
#include "common/mail/mime/transcode.h"
#include "common/sys/clock.h"
#include "common/daemon/daemon_metrics.h"
#include "common/daemon/dialogue.h"
#include "common/net/dns/resolver.h"
#include "common/net/stream.h"
#include "common/table/table.h"
#include "common/wire/detour.h"
#include "common/wire/messages.h"
#include "common/sys/in_hand.h"
#include "common/mail/client/client.h"
#include "deliverer/core/habits.h"
#include "deliverer/core/lane.h"
#include "deliverer/core/tunnel.h"
#include "deliverer/nexthop/events.h"
#include "deliverer/shell/connect/hop_tls.h"
#include "deliverer/nexthop/lookup.h"
#include "deliverer/shell/metrics.h"
#include "deliverer/shell/link/notes.h"
#include "deliverer/shell/link/resolver_watch.h"
#include "deliverer/shell/message/signing.h"
#include "deliverer/shell/link/tls_reports.h"
#include "deliverer/shell/connect/ways.h"
#include "deliverer/shell/worker.h"

enum {
    DEAD_HOST_MS = 60000,
    SOURCES_EVERY_MS = 5000,
    STOP_RUNNING_MS = 35000, /* longest time for running transactions after a request to stop */
    STOP_ACKS_MS = 5000,     /* longest time for the acknowledgement of their results */
    OUTPUT_MAX = 512 * 1024,
    NAME_MAX_LEN = 256,
};

/* TLS and login for a next hop. Borrowed from the settings. */
struct security {
    const struct pr_conf_tls *tls;
    struct pr_tls_ctx *ctx; /* NULL: no TLS */
    const struct pr_conf_credentials *credentials; /* NULL: no login */
    struct pr_login *login; /* NULL with credentials set: the file could not be read */
    bool dane, sts;         /* what the hosts and the domain publish counts too */
};

struct proxy;
struct pr_replies;

/* A source of the configuration. */
struct source {
    const struct pr_conf_source *conf;
    struct in6_addr v4, v6;
    struct proxy *proxy; /* NULL: the addresses are this machine's */
    bool has; /* usable now: this machine has all of its addresses, or its proxy works */
};

/* State built from one configuration; connections keep the one they began with. */
struct settings {
    struct pr_replies *replies; /* rules for refusals */
    unsigned refs;
    struct pr_config *config;
    struct dlv_signing *signing; /* NULL: nothing is signed */
    struct dlv_rules rules;
    struct source *sources; /* [config->n_sources] */
    struct pr_map tls;    /* parameters of a context -> struct pr_tls_ctx */
    struct pr_map logins; /* next hop -> struct pr_login */
    struct pr_conf_credentials from_table; /* for logins from the table: any mechanism, never without TLS */
    struct dlv_route_options route;
    struct pr_arena arena; /* holds what the fields above point to */
    struct dlv_client_options client;
    struct dlv_lane_options lane;
    struct pr_lane_shares shares;
};

struct batch;
struct job {
    struct dlv_job core; /* first */
    struct dlv_mail mail;
    struct mail_envelope envelope;
    struct mail_group group;
    struct pr_arena arena;
    size_t held;         /* size of the content, counted in the worker's held */
    struct batch *batch; /* holds the content, or */
    void *copy;          /* this does; neither if it comes in chunks or was dropped */
    struct pr_list in_line; /* in worker->droppable or worker->asked */
    struct conn *conn;
    uint64_t body_id;
    uint32_t n_chunks, attempt;
    uint32_t journal_slot;
    struct pr_slice site; /* to which the queue believes the domain to belong; empty: this need not be checked */
    struct pr_slice key;  /* decides its route (common/mail/routing_key.h); group.domain is the domain in it */
    bool leftover; /* a result of an earlier process */
    bool masked;   /* the addresses of rewrite.generic have been applied */
    bool checked;  /* rules about content apply to it */
    struct pr_slice here; /* a content that came with the job but is sent as a chunk; empty: it did not, or is sent at once */
    struct pr_slice own_fields; /* header fields for its one recipient (personal.h); they become the end of mail.prefix */
    bool sealed;   /* signed, or known to stay unsigned: mail.prefix is final */
    struct mail_transcoder *coder; /* converts a content in chunks as mail.fit says; NULL: not begun, or not needed */
    bool looked;                   /* it has read the content once */
    bool hashed;                   /* the envelope has the hash of the converted body */
    pr_mono started;
    /* for the result */
    struct pr_slice remote, tls, cipher;
    struct pr_slice proxy, local; /* empty: sent without a proxy */
    bool for_events;              /* the event log is on, so the result has the next two and all replies */
    struct pr_slice source_name, left_from; /* our address as the host saw it */
    bool verified;
    uint32_t duration_ms;
    uint64_t again_ms; /* so long a silence keeps it from being tried */
};

/* A large content on its way from the queue to a connection. At most two chunks are requested ahead. */
enum { FETCH_AHEAD = 2 };
/* Why the chunks are fetched. A content that must be converted is read before it is sent: first to find out what
 * changes, then to hash the converted body. */
enum fetch_pass { FETCH_SEND, FETCH_LOOK, FETCH_HASH };
struct checking;
struct fetch {
    struct job *job; /* NULL: none */
    struct checking *checking; /* NULL: no rules for this pass */
    struct pr_list link;
    bool wanted;      /* the client waits for `next` */
    bool feeding;     /* a step with a chunk is under way */
    uint32_t next;    /* chunk the client gets next */
    uint32_t asked;   /* number of chunks requested so far: next <= asked <= next + FETCH_AHEAD */
    pr_mono asked_at; /* when the oldest missing one was requested */
    unsigned tries;
    struct pr_buf head; /* chunks collected until the header, which must be signed, is complete */
    uint32_t gathered;  /* number of chunks in head */
    struct pr_buf masked; /* head with replaced addresses */
    struct pr_buf coded;  /* converted chunks */
    enum fetch_pass pass;
    struct dkim_hash *hash; /* FETCH_HASH */
    struct {
        struct pr_bus_msg *msg;
        struct pr_slice bytes;
    } ready[FETCH_AHEAD]; /* by seq % FETCH_AHEAD */
};

/* Signatures made recently, for the other jobs of the same message. */
enum { SEALS = 64 };
struct seal {
    uint32_t shard;
    uint64_t msg_id; /* 0: empty */
    bool masked;     /* the header was changed by rewrite.generic */
    unsigned fit;    /* how the content was converted */
    struct dlv_signing *signing;
    pr_mono made;
    struct pr_buf fields;
};

enum conn_phase { CONN_RESOLVING, CONN_CONNECTING, CONN_TALKING, CONN_OVER };

struct attempt;
struct other_host;
struct conn {
    struct dlv_conn core; /* first */
    struct in_hand_work work; /* the message that it was given last; see in_hand.h */
    struct dlv_worker *w;
    struct pr_list link; /* in worker->conns, then in worker->graves */
    struct settings *set;
    const struct source *source; /* NULL: the system chooses */
    enum conn_phase phase;
    struct attempt *attempt; /* until a client is ready */
    struct dlv_client *client;
    struct pr_stream *stream;
    struct dialogue dialogue;
    unsigned streams; /* streams not closed yet, including abandoned ones */
    struct pr_timer timer;
    bool lmtp;
    enum dlv_wish wish; /* of all its mail */
    struct security security;
    struct hop_tls *hop_tls;      /* during the attempt; NULL: the settings alone decide */
    enum pr_tlsrpt_policy tls_by; /* what was published for its host */
    struct pr_login *login; /* login from the table; owned */
    struct dlv_auth auth;
    struct pr_exchange *exchange; /* the AUTH exchange under way */
    char remote[NAME_MAX_LEN + 64]; /* "mx.example [192.0.2.1]" */
    char host[NAME_MAX_LEN];        /* for SNI; empty for none */
    struct dlv_target target;
    bool has_target;
    struct dlv_visit visit; /* of a target that was silent lately */
    bool others; /* the domain has other hosts */
    struct pr_buf named; /* the domain that the last refusal names */
    const struct pr_conf_route *hop;
    struct other_host *other_host; /* set while the connection carries a mail from one host of the domain to another */
    struct dlv_tunnel *tunnel; /* set during the dialogue with the proxy */
    bool proxy_failed;         /* the failure was the proxy's and says nothing about the destination */
    char local[INET6_ADDRSTRLEN]; /* the address that the proxy connects from */
    char left_from[INET6_ADDRSTRLEN]; /* without a proxy; empty until it is asked for */
    char tls[16]; /* version; empty: no TLS */
    char cipher[40];
    bool verified, resumed;
    struct fetch fetch;
};

/* The link to one scheduler node. */
struct link {
    struct dlv_worker *w;
    uint32_t node; /* index, which the lane uses as the node's number */
    char *name, *address, *bulk_address;
    struct pr_bus *control, *bulk, *scout;
    struct wire_detour detour;
    unsigned session;
    bool registered;    /* HELLO_OK has arrived */
    bool bulk_up;       /* on bulk too; until then the node drops requests there */
    bool gone;          /* no longer in the configuration: no sockets */
    bool broken;        /* a message was lost: start a new session */
    uint32_t level;     /* its feature level */
    uint64_t node_boot; /* boot id of the scheduler; 0: not known yet */
    pr_mono heard, next_hello, next_bulk_hello, next_heartbeat, last_beat, next_version_log;
    uint64_t owed; /* one bit per shard whose inventory is due */
    uint64_t sent, received; /* frames on control in this session, except HELLO */
};

struct dlv_worker {
    struct dlv_node *node;
    unsigned index, lanes;
    struct pr_worker *thread;
    uv_loop_t *loop;
    uv_prepare_t prepare;
    uv_idle_t idle;
    uv_timer_t timer;
    unsigned handles; /* how many of the three handles are not closed */
    struct settings *set;
    struct dlv_lane *lane;
    struct dlv_deadlist dead;
    struct dlv_habits habits;
    struct pr_rng rng;
    struct pr_resolver *resolver;
    struct dlv_resolver_watch resolver_watch;
    struct pr_tables *tables; /* NULL: no table of logins or of TLS policies */
    unsigned n_tables;        /* tables not closed yet, including former ones */
    struct dlv_notes *notes;
    struct dlv_https *https;
    struct dlv_sts *sts;
    struct dlv_tls_counts *tls_counts; /* NULL: nothing was counted yet */
    pr_mono next_dnssec_probe;
    struct pr_timerq timers; /* timers of the connections */
    pr_mono timer_due;
    struct pr_list conns, graves;
    struct pr_list fetches;
    struct pr_list agents; /* agents.c: processes whose end is not known yet */
    struct pr_list questions, answers; /* sites.c */
    struct pr_list silences;           /* silences.c: what the queue does not know yet */
    struct pr_buf send;   /* output of a step */
    struct pr_buf header; /* header of a bus message */
    struct pr_tables *generic_tables; /* tables of rewrite.generic; NULL: not needed yet */
    struct pr_config *generic_conf;   /* the configuration they were made from; referenced */
    struct dlv_journal_file journal;
    struct seal seals[SEALS]; /* indexed by message */
    size_t n_fetches;
    size_t pinned;
    size_t held; /* octets of content of all jobs in hand */
    bool full;
    struct pr_list droppable, asked; /* jobs that can do without their contents, oldest first; that want them back */
    size_t leftovers; /* results of earlier processes not acknowledged yet */
    pr_mono next_second, next_sources;
    struct pr_slice has[WIRE_SOURCES_MAX]; /* names of the sources that can be used; borrowed from set */
    size_t n_has;
    struct { /* values already added to the gauges */
        int64_t jobs[3], connections[PR_PROVIDER_LABELS + 1][DM_CONN_NR], capacity[PR_POOL_LABELS + 1];
    } told;
    /* bus */
    struct link *links; /* room for the largest possible number */
    uint32_t n_links;
    uint32_t n_shards; /* 0: not known yet */
    unsigned buses; /* not closed */
    /* stopping */
    bool stopping, closing, resolver_open;
    pr_mono stop_deadline, drained_at;
    /* for other threads */
    unsigned n_registered, n_listed; /* atomic: links */
    bool is_settled, has_ended; /* atomic */
};

/* worker.c: call this when there may be something to do before the loop sleeps. */
void dlv_worker_touch(struct dlv_worker *w);

/* settings.c */
/* References config and signing (which may be NULL). */
PR_MUST_USE int dlv_settings_new(struct pr_config *c, struct dlv_signing *signing, struct dlv_rules rules, unsigned lanes,
                                 struct pr_log *log, struct settings **ret);
struct settings *dlv_settings_ref(struct settings *s);
void dlv_settings_unref(struct settings *s);

/* sources.c */
void dlv_sources_make(struct settings *s);
/* Checks which sources can be used now, and tells the lane and the log what changed. */
void dlv_sources_check(struct dlv_worker *w, pr_mono now);
/* NULL: no such source. */
const struct source *dlv_source_find(const struct settings *s, struct pr_slice name);
/* IPv4 is given v4-mapped. Returns out. */
const struct sockaddr *dlv_socket_address(const struct in6_addr *addr, uint16_t port, struct sockaddr_storage *out);

/* proxy.c: each lane tests by itself whether a proxy works. */
/* The proxy that the connection uses; NULL: none. */
struct proxy *dlv_conn_proxy(const struct conn *c);
const char *dlv_proxy_name(const struct proxy *p);
/* Valid once the proxy has passed a check. */
const struct sockaddr *dlv_proxy_address(const struct proxy *p, struct sockaddr_storage *out);
/* NULL: the source has no proxy. Borrows both. */
struct proxy *dlv_proxy_new(struct settings *set, const struct source *s);
void dlv_proxy_free(struct proxy *p);
/* Looks up the proxy's address, and tests the proxy while it fails. True: it can be used, as far as known. */
bool dlv_proxy_check(struct proxy *p, struct dlv_worker *w, pr_mono now);
bool dlv_proxy_is_down(const struct proxy *p);
/* The proxy failed: its source is not used until the proxy works again. */
void dlv_proxy_down(struct proxy *p, struct dlv_worker *w, const char *reason);
/* Call this before the settings are replaced, and at the end. */
void dlv_proxies_stop(struct dlv_worker *w);
/* The host behind the proxy closed the connection before a greeting; proxy_spoke: it sent something. */
void dlv_proxy_hung_up(struct conn *c);
void dlv_proxy_spoke(struct conn *c);
/* The hosts that did not answer lately, as seen from the source of this connection. */
struct dlv_deadlist *dlv_conn_dead(const struct conn *c);
/* tunnel_begin: the connection to the proxy is up; requests the destination. The next function takes the proxy's
 * answers and returns what comes from the remote host. */
void dlv_tunnel_begin(struct conn *c);
struct pr_slice dlv_tunnel_data(struct conn *c, struct pr_slice data);

/* next_hop.c */
/* Makes the TLS contexts and reads the logins. A context that cannot be made is an error; a login that cannot be read
 * is only logged. */
/* hearing.c: for dlv_client_options.hear, with the connection as data. */
void dlv_hear(void *conn, struct dlv_verdict *v);
/* silences.c: applies the silence that the host asked for, if it did. */
void dlv_wait(struct dlv_worker *w, const struct job *job);
/* The host wants no mail of this sender or tenant now; *ret defers it. */
bool dlv_must_wait(struct dlv_worker *w, struct job *job, struct dlv_verdict *ret);
/* A shard tells what it has stored. */
void dlv_silences_told(struct dlv_worker *w, const struct wire_demand *d);
/* Reports what shards do not know yet. */
void dlv_silences_flush(struct dlv_worker *w, pr_mono now);
void dlv_silences_free(struct dlv_worker *w);
/* The next hop of a domain's mail, and those to try after it. The queue has chosen the destination: it may be that of the relay for mail
 * that is blocked. */
const struct pr_conf_route *dlv_hops_of(const struct pr_config *c, struct pr_slice domain, struct pr_slice destination,
                                        const struct pr_conf_route **ret_others, size_t *ret_n);
PR_MUST_USE int dlv_hop_security_make(struct settings *s, struct pr_log *log);
void dlv_hop_security_free(struct settings *s);
/* Opens the tables of logins and TLS policies of the present settings; closes the previous ones. */
void dlv_tables_open(struct dlv_worker *w);
void dlv_tables_close(struct dlv_worker *w);
/* The login for the connection's next client; NULL: none. */
const struct dlv_auth *dlv_conn_login(struct conn *c);

/* visits.c: one connection at a time tries a host that was silent lately. */
/* Call this before connecting to the target. True: the connection waits for what another one finds; dlv_attempt_waited follows. */
bool dlv_visit_must_wait(struct conn *c);
void dlv_visit_heard(struct conn *c, enum dlv_heard heard);
/* Lets those go on whose waiting is over. */
void dlv_visits_wake(struct dlv_worker *w);

/* other_host.c */
/* Call this when all recipients are decided. True: do not report the mail yet, another host will be tried. */
bool dlv_other_host_take(struct conn *c, struct job *job);
/* The other host left the mail undecided. */
void dlv_other_host_return(struct conn *c, struct job *job);
/* Call this after a step. True: the connection has left its host and looks for the other one. */
bool dlv_other_host_go(struct conn *c);
/* The mail to give to the other host now, or NULL. */
struct job *dlv_other_host_bring(struct conn *c);
/* True for the host that deferred the mail. */
bool dlv_other_host_tried(const struct conn *c, const char *host, const struct in6_addr *addr);
/* The connection ends: if the mail is still undecided, it is reported with the first host's answer. */
void dlv_other_host_end(struct conn *c);

/* link.c */
PR_MUST_USE int dlv_links_open(struct dlv_worker *w);
/* Applies a changed list of nodes; links to nodes that stay are kept. */
void dlv_links_configure(struct dlv_worker *w, const struct pr_config *c, pr_mono now);
void dlv_links_tick(struct dlv_worker *w, pr_mono now);
pr_mono dlv_links_deadline(const struct dlv_worker *w);
void dlv_links_close(struct dlv_worker *w);
void dlv_links_free(struct dlv_worker *w);
/* The link to the leader of a shard. NULL: there is no leader, or the link is down. */
struct link *dlv_link_leader(const struct dlv_worker *w, uint32_t shard);
/* With link NULL the message is dropped, because everything important is repeated or follows from the next inventory. */
void dlv_link_send(struct link *l, bool bulk, const struct wire_msg *m);
/* The node has registered this lane. */
void dlv_link_registered(struct link *l, uint64_t node_boot, pr_mono now);
/* A message was lost: the next tick starts a new session. */
void dlv_link_lost(struct link *l);
/* Starts again with HELLO; both sides count from zero. */
void dlv_link_begin_anew(struct link *l, pr_mono now);

/* Replaces the sockets. control: one that is connected already, or NULL. */
void dlv_link_new_session(struct link *l, struct pr_bus *control, pr_mono now);
void dlv_link_open_scout(struct link *l);
void dlv_link_close_scout(struct link *l);

/* link_detour.c */
void dlv_link_detour_tick(struct link *l, pr_mono now);

/* link_in.c */
void dlv_link_on_message(void *data, struct pr_bus *bus, struct pr_bus_msg *msg);

/* link_out.c: sends all results, inventories, credits and requests that are due. */
void dlv_links_flush(struct dlv_worker *w, pr_mono now);

/* jobs.c */
void dlv_jobs_received(struct link *from, struct pr_bus_msg *msg, const struct wire_jobs *jobs);
void dlv_jobs_cancelled(struct dlv_worker *w, const struct wire_refs *refs);
void dlv_jobs_acknowledged(struct dlv_worker *w, const struct wire_refs *refs);
void dlv_jobs_left_over(struct dlv_worker *w);
/* The key under which in_hand notes the job while the lane works on it. */
struct in_hand_work dlv_job_work(const struct job *job);
void dlv_job_free(struct dlv_worker *w, struct job *job);
/* The job is in doubt from now on: writes that to the journal before the bytes are sent. */
void dlv_job_dot(struct dlv_worker *w, struct job *job);
/* All recipients are decided. conn may be NULL. */
void dlv_job_report(struct dlv_worker *w, struct job *job, struct conn *conn);
/* The job is undecided: it gets another connection, or is decided by the client's verdict. */
void dlv_job_requeue(struct dlv_worker *w, struct job *job, struct conn *conn, bool free);
static inline struct job *job_of(struct dlv_job *core) { return pr_container_of(core, struct job, core); }
static inline struct job *job_of_mail(struct dlv_mail *mail) { return pr_container_of(mail, struct job, mail); }

/* sign_once.c */
/* Makes the signatures, once per attempt, before the first part of the content is sent. head begins with the whole
 * header; whole: it is the whole content. False: the message must not be sent, and *ret_verdict says why. */
bool dlv_job_seal(struct dlv_worker *w, struct job *job, struct pr_slice head, bool whole, struct dlv_verdict *ret_verdict);
void dlv_seals_free(struct dlv_worker *w);

/* convert.c */
/* Converts addresses and content as far as the connection's host lacks extensions. A content in chunks is converted
 * while it is sent. False: the message cannot be sent to this host, and *ret_verdict says why. */
bool dlv_job_fit(struct conn *c, struct job *job, struct dlv_verdict *ret_verdict);
/* Writes the header with domains in ASCII; clears out first. */
void dlv_job_fit_header(struct pr_slice head, struct pr_buf *out);
/* The verdict for a message with an address that has no ASCII form. */
struct dlv_verdict dlv_job_unfit(void);

/* checking.c */
/* A mail for an SMTP host begins: rules apply to its content. False: it must wait, and *ret_verdict says why. */
bool dlv_job_checks(struct dlv_worker *w, struct job *job, struct dlv_verdict *ret_verdict);
/* One pass over a content. */
struct checking *dlv_checking_new(struct conn *c);
/* NULL is a no-op. */
void dlv_checking_free(struct checking *k);
/* Compares the next octets (copied); dlv_fetch_feed is called when they are ready to be taken. */
void dlv_checking_give(struct checking *k, struct pr_slice bytes, bool last);
bool dlv_checking_works(const struct checking *k);
/* Borrowed until the next call of give. */
bool dlv_checking_take(struct checking *k, struct pr_slice *ret, bool *ret_last);
void dlv_checking_log(const struct checking *k, const struct job *job);

/* generic_addresses.c */
/* Applies rewrite.generic to the envelope, and to the header if the content is complete; once per attempt. False: the
 * message must wait, and *ret_verdict says why. */
bool dlv_job_mask(struct dlv_worker *w, struct job *job, struct dlv_verdict *ret_verdict);
/* The same for the header of a content in chunks, each time it is sent; clears out first. */
bool dlv_job_mask_header(struct dlv_worker *w, struct job *job, struct pr_slice head, struct pr_buf *out,
                     struct dlv_verdict *ret_verdict);
void dlv_generic_close(struct dlv_worker *w);

/* attempt.c */
void dlv_conn_open(struct dlv_worker *w, struct dlv_dest *dest);
/* When a session ends before it has taken any mail, attempt_session_failed tries the next address, or gives up. */
/* A client is ready: keeps only what is still needed of the attempt. */
void dlv_attempt_done(struct conn *c);
/* The connection has no host any more: looks for another one of this domain. */
void dlv_attempt_again(struct conn *c, struct pr_slice domain, const struct pr_conf_route *hop);
void dlv_attempt_session_failed(struct conn *c, enum dlv_close_reason reason, const struct dlv_verdict *v);
void dlv_attempt_free(struct conn *c);
/* The domain that the certificate must name although its mail exchangers are used; NULL: the host's name is enough. */
const char *dlv_attempt_host(const struct conn *c);
/* The table of logins was replaced: repeats the look-ups under way. */
void dlv_attempts_ask_again(struct dlv_worker *w);
void dlv_conn_on_connect(struct pr_stream *s, int status);
/* The target may be tried now, or another connection has found it silent. */
void dlv_attempt_waited(struct conn *c, bool may_try);
void dlv_attempt_timeout(struct conn *c);
/* The connection to the remote host is up. */
void dlv_attempt_connected(struct conn *c);
/* The proxy reported a failure or closed the connection: tries the next address, or ends. */
void dlv_attempt_tunnel_failed(struct conn *c, const char *reason);

/* conn.c */
extern const struct pr_stream_ops dlv_conn_stream_ops;
void dlv_conn_talk(struct conn *c);
void dlv_conn_give(struct conn *c, struct job *job);
void dlv_conn_quit(struct conn *c);
void dlv_conn_abort(struct conn *c);
void dlv_conn_event(struct conn *c, const struct dlv_client_event *ev);
void dlv_conn_timer(struct conn *c, pr_mono now);
/* Ends the connection; it is freed when its streams are closed. */
void dlv_conn_over(struct conn *c);
void dlv_conns_bury(struct dlv_worker *w);
void dlv_conn_arm(struct conn *c, pr_mono due);

/* contents.c */
struct batch *dlv_batch_new(struct dlv_worker *w, struct pr_bus_msg *msg); /* takes msg */
void dlv_batch_unref(struct dlv_worker *w, struct batch *b);
/* content lies in b. */
void dlv_contents_hold(struct dlv_worker *w, struct job *job, struct batch *b, struct pr_slice content);
void dlv_contents_release(struct dlv_worker *w, struct job *job);
/* From the first call until the second, a job that waits may lose its content. */
void dlv_contents_may_drop(struct dlv_worker *w, struct job *job);
void dlv_contents_keep(struct job *job);
void dlv_contents_ask(struct dlv_worker *w, struct job *job);
/* True: a job has asked for it, and msg is taken. */
bool dlv_contents_arrived(struct dlv_worker *w, struct pr_bus_msg *msg, const struct wire_body_chunk *chunk);

/* body.c */
void dlv_fetch_want(struct conn *c, struct job *job, uint32_t seq);
void dlv_fetch_stop(struct conn *c);
/* Call this when the output may have room. */
void dlv_fetch_feed(struct conn *c);
void dlv_fetch_arrived(struct link *from, struct pr_bus_msg *msg, const struct wire_body_chunk *chunk);
/* The shard has a new leader: requests the missing chunks from it. */
void dlv_fetch_again(struct dlv_worker *w, uint32_t shard, pr_mono now);
void dlv_fetch_tick(struct dlv_worker *w, pr_mono now);

/* report.c */
void dlv_report_delivery(struct dlv_worker *w, const struct job *job);
void dlv_report_connect(struct conn *c, enum dm_connect result);
void dlv_report_tls(struct conn *c, enum dm_tls result);
void dlv_report_failed(struct conn *c, const struct dlv_verdict *v);
void dlv_report_gauges(struct dlv_worker *w);

#endif
