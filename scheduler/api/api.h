/* api.h - private to the admin API: handlers and shared functions. All run on HTTP threads. */
#ifndef PR_SCHEDULER_API_API_H
#define PR_SCHEDULER_API_API_H

#include "common/base/map.h"
#include "common/http/http.h"
#include "common/mail/silence.h"
#include "scheduler/api/context.h"
#include "scheduler/api/operations/operation.h"

enum { API_TIMEOUT_MS = 30000, API_LANES_MAX = 4096 /* as many as the bus takes */ };

/* api_guard.c */
/* With the cluster's token: "ROLE CONTENT" of the caller that another node has checked, as two digits. */
#define API_RIGHTS_HEADER "X-Postrider-Rights"
struct sched_api_caller {
    enum api_role role;
    bool content;
    bool ambient;     /* allowed without a token, in the sandbox */
    bool by_cluster;  /* it has shown the cluster's own token */
    bool by_own_token; /* see common/conf/own_token.h */
    bool wrong_token, tokens /* tokens: some are configured */;
    bool by_provider;    /* it has shown a valid token of admin.oidc */
    const char *refusal; /* what is wrong with such a token; or NULL */
    enum pr_http_peer peer;
    struct pr_buf who; /* for the audit log */
    struct pr_slice tenant; /* as sched_api_tenant */
};
/* The tenant whose credential the guard has let in; the caller may see and change nothing of others. Empty: the caller is
 * an operator. It is followed by a NUL, and stays the same for the whole request. */
struct pr_slice sched_api_tenant(const struct pr_http_request *req);
/* Empty: the request has no such token. */
struct pr_slice sched_api_bearer(const struct pr_http_request *req);
void sched_api_caller(struct node *n, const struct pr_http_request *req, struct sched_api_caller *ret);
void sched_api_caller_fini(struct sched_api_caller *c);
/* How the caller of an answer without end was let in. */
struct sched_api_pass {
    enum pr_http_peer peer;
    char *token;  /* owned; NULL: none was given */
    char *tenant; /* owned; as sched_api_tenant */
};
void sched_api_pass_init(struct sched_api_pass *p, const struct pr_http_request *req);
void sched_api_pass_fini(struct sched_api_pass *p);
/* False after a reload that took the right to read away, or when the credential has been revoked. */
bool sched_api_pass_holds(struct node *n, const struct sched_api_pass *p);
bool sched_api_guard(void *data, const struct pr_http_request *req, const struct pr_http_route *route,
                     struct pr_http_response *out);
/* Does the route wait for a shard, a disk or another node? Routes open to everybody do not, so probes are answered even
 * while other requests wait. */
bool sched_api_waits(const struct pr_http_route *route);
/* The last step of the guard. False after an error reply. */
bool sched_api_begin(struct node *n, const struct pr_http_route *route, struct pr_http_response *out);
/* Adds a header with the shards that the answer covers. Clients that ask all nodes can see from it whether a shard is
 * missing. A partial answer also gets missing_shards. */
void sched_api_finish(void *data, const struct pr_http_route *route, struct pr_http_response *out);
/* The same as `finish` of the HTTP server. */
void sched_api_conclude(void *data, const struct pr_http_request *req, const struct pr_http_route *route,
                        struct pr_http_response *out);
void sched_api_revision(void *data, const struct pr_http_request *req, struct pr_http_response *out);
/* Writes an operator's action to the audit log, whether it was done or refused. */
void sched_api_audit(struct node *n, const struct pr_http_request *req, const char *act, struct pr_slice target,
                     struct pr_slice reason, unsigned status);

void sched_api_metrics(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_metrics_detailed(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_targets(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_livez(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_readyz(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_startupz(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_status(void *data, const struct pr_http_request *req, struct pr_http_response *out);
/* The status of the cluster without asking the other schedulers, whose own problems it lacks. Gives a reference. */
struct json_t *sched_api_own_status(struct node *n);
void sched_api_messages(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_message(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_content(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_letter(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_copy(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_resend(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_shape(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_destinations(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_sources(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_destination(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_suspensions(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_suspend(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_overrides(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_override(void *data, const struct pr_http_request *req, struct pr_http_response *out);
/* Writes the suspension as a JSON object. */
void sched_api_write_suspension(const struct suspension *x, struct pr_buf *b);
/* Reads all suspensions in force in the cluster, in wall clock time; free the list even after an error. */
PR_MUST_USE int sched_api_suspensions_read(struct node *n, enum suspension_of of, struct suspensions *ret);
/* Adds the suspensions of one shard. */
PR_MUST_USE int sched_api_suspensions_add(struct node *n, uint32_t shard, struct suspensions *l);
void sched_api_faults(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_silences(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_silence_forget(void *data, const struct pr_http_request *req, struct pr_http_response *out);
/* Writes a list of those for one destination, or for all if it is empty. led: only those of the shards that this node leads. */
PR_MUST_USE int sched_api_write_silences(struct node *n, struct pr_slice destination, bool led, struct pr_buf *b);
void sched_api_count_silences(struct node *n, int64_t counts[MAIL_SILENCE_NR]);
void sched_api_trace(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_history(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_events(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_event_stream(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_log(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_log_search(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_mail(void *data, const struct pr_http_request *req, struct pr_http_response *out);
/* Appends the member "suppressions": the entries that the caller may see, and how to lift each. */
PR_MUST_USE int sched_api_suppressions_of(struct node *n, const struct pr_http_request *req, struct pr_slice address,
                                          struct pr_buf *out);
void sched_api_balance(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_usage(void *data, const struct pr_http_request *req, struct pr_http_response *out);
/* False after an error reply: the event log is off and empty, or the shards do not run yet. */
bool sched_api_has_log(struct node *n, struct pr_http_response *out);
void sched_api_flow(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_actions(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_flush(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_config(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_config_schema(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_audit_list(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_config_reload(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_tls_reports(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_tls_reports_send(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_consumers(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_consumer_move(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_notes(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_note_forget(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_suppressions(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_suppress(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_rates(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_rates_reset(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_cluster(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_backup(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_backups(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_backups_start(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_backup_read(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_cluster_edit(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_recovery(void *data, const struct pr_http_request *req, struct pr_http_response *out);

/* Parses the body as a JSON object; NULL after an error reply. */
struct json_t *sched_api_read_json(const struct pr_http_request *req, const char *known, struct pr_http_response *out);
/* Converts an operator's text to the name of a destination. A domain that is sent through a route has no destination of
 * its own, because it shares that of the next hop. A change there affects other domains too, so such a domain is
 * refused, unless the action ends a suspension (`ends`). Returns 0, or an error reply has been made. */
PR_MUST_USE int sched_api_destination_named(const struct pr_config *c, const char *text, bool ends, struct pr_buf *ret,
                                            struct pr_http_response *out);
/* A NUMBER of table.inc; the guard has checked its range. */
uint32_t sched_api_number(const struct pr_http_request *req, const char *name, uint32_t absent);
/* True if this node answers for the shard: it has a replica that leads, or there is no cluster. So clients that ask all
 * nodes get each message once. */
bool sched_api_holds(const struct node *n, uint32_t shard);
/* whereabouts.c: the member that leads the shard, as far as this node knows; 0: none, or there is no cluster. */
uint64_t sched_api_leader_of(struct node *n, uint32_t shard);
struct pr_bits sched_api_retired(struct node *n);
/* True if this node has a replica with the shard's data; one that is being added may still be empty. */
bool sched_api_can_read(struct node *n, uint32_t shard);
void sched_api_not_leader(struct pr_slice leader, struct pr_http_response *out);
/* Answers 421 with the name of the node that leads the shard, 503 if none does, and 404 if it is retired. */
void sched_api_say_leader(struct node *n, uint32_t shard, struct pr_http_response *out);

/* One message in a listing; strings and groups live in `arena`. */
enum api_state { API_READY, API_SCHEDULED, API_INFLIGHT, API_HELD, API_STATE_NR };
extern const char *const sched_api_state_names[API_STATE_NR];
struct api_recipient {
    uint16_t group; /* its number in the store */
    bool held, deleted;
};
struct api_row {
    uint32_t shard;
    struct qread_msg msg;
    struct mail_envelope envelope;
    struct mail_group *groups;
    struct api_recipient **recipients; /* like those of the groups */
    size_t n_groups;
    enum api_state state; /* of the recipients that are not on hold, if there are any */
    uint64_t arrival_ms; /* for people; msg.received_ms gives the age by the queue's clock */
    bool leased;         /* a deliverer has it, which may also be so on hold */
    uint64_t due_ms;
    uint32_t attempts;
};
/* PR_ENOTFOUND, PR_ECORRUPT, ... */
PR_MUST_USE int sched_api_read_row(struct shard *s, const struct qread_msg *msg, struct pr_arena *arena,
                                   struct api_row *ret);

/* Selects messages, by query parameters or the "filter" object of an action. Empty fields match everything. */
struct api_filter {
    struct pr_slice domain, sender, recipient, tenant, campaign;
    struct pr_slice destination;    /* as in the list of destinations: a domain, or the next hop of a route */
    struct pr_slice provider;       /* that the destination names too; its mail matches as well */
    const struct pr_replies *rules; /* required with that */
    const struct pr_config *config; /* its routes; required with destination */
    const struct site_names *sites; /* may be NULL */
    const struct preview *preview;  /* only its recipients; may be NULL */
    bool by_state;
    enum api_state state;
    uint64_t older_than_ms;
    uint64_t since_ms; /* as sched_tenant_since_ms */
    uint64_t at_ms; /* ages and due times count at this time, so that a long action selects no more than at its start */
};
/* True: it may select only some of a message's recipients. */
static inline bool sched_api_names_recipients(const struct api_filter *f)
{
    return f->recipient.len + f->domain.len + f->destination.len > 0 || f->by_state;
}
/* For a message that matches: is this recipient waiting, and meant? */
bool sched_api_selects(const struct api_filter *f, const struct api_row *row, size_t group, size_t index);
/* A message that matches has a routing key, and a group of recipients, for which these are true. */
bool sched_api_domain_matches(const struct api_filter *f, struct pr_slice key);
bool sched_api_group_matches(const struct api_filter *f, const struct pr_qread_group *g);
/* As sched_api_read_row, but reads only as much as it takes to find that the message does not match. */
bool sched_api_read_match(struct shard *s, const struct api_filter *f, const struct qread_msg *msg,
                          struct pr_arena *arena, struct api_row *ret);
/* True if both are the same mailbox, whatever the spelling of the domain; "<>" is the null sender. `asked` is a term
 * of names/terms.h, so it may stand for a whole domain. */
bool sched_api_same_address(struct pr_slice have, struct pr_slice asked);
/* The destination of mail for a domain, as in the list of destinations. *scratch is used for domains that an earlier version
 * stored without normalising them. */
struct pr_slice sched_api_destination_of(const struct pr_config *config, struct pr_slice domain,
                                         struct pr_buf *scratch);
/* A destination that a person names, as it is in that list: domains and next hops may be written in any spelling. */
struct pr_slice sched_api_destination_plain(const struct pr_config *config, struct pr_slice text, struct pr_buf *scratch);
PR_MUST_USE int sched_api_state_parse(const char *text, enum api_state *ret);

/* Calls fn for matching rows in order, shard by shard, from *cursor ("" to start). Stops when fn returns false, after
 * `scan_max` messages, or at the end. *cursor is then the place to continue, "" at the end. */
typedef bool (*api_row_fn)(void *data, const struct api_row *row);
PR_MUST_USE int sched_api_scan(struct node *n, struct api_cursor *cursor, const struct api_filter *f, uint32_t scan_max,
                               api_row_fn fn, void *data);
/* Returns 0, or an error reply has been made. */
PR_MUST_USE int sched_api_parse_id(struct node *n, struct pr_slice text, uint32_t *ret_shard, uint64_t *ret_msg_id,
                                   struct pr_http_response *out);
void sched_api_error_reply(struct pr_http_response *out, int rc);

/* The feature level that all members have (wire/version.h); 0 while one of them has not reported. Any thread. */
uint32_t sched_api_cluster_level(struct node *n, const struct cluster_map *map);

/* site_of.c: to which site or provider the domains with waiting mail belong, in the shards that this node leads.
 * Domains of a shard that does not answer are missing. It owns copies; all zero is empty. */
struct site_names {
    struct pr_map map; /* domain -> name */
    struct pr_arena arena;
};
void sched_site_names_read(struct site_names *names, struct node *n);
/* The destination that this one is a part of, or itself. names may be NULL. */
struct pr_slice sched_site_names_of(const struct site_names *names, struct pr_slice destination);
void sched_site_names_fini(struct site_names *names);

/* warmups.c: the budgets of new sources (common/conf/delivery/warmup.h), read from the store of the shards that this node leads. Clients ask all nodes.
 * A JSON array; [] if the source is not new. */
void sched_api_write_warmups(struct node *n, const struct pr_config *c, const struct pr_conf_source *s, struct pr_buf *out);
/* For the sandbox: stores that every warm-up has kept to its plan so far. The errors of sched_write. */
PR_MUST_USE int sched_api_invent_warmups(struct node *n, const struct pr_config *c);
/* Number of budgets that will not grow tomorrow. */
int64_t sched_api_count_paused(struct node *n, const struct pr_config *c);

/* problem_list.c: the problems of this node and of the processes connected to it, for /api/v1/status. Appends a JSON array. */
void sched_api_write_problems(struct node *n, struct pr_buf *out);

/* forward.c: GET /api/v1/inbox, /api/v1/inbox/N, which the trial sink answers. */
void sched_api_inbox(void *data, const struct pr_http_request *req, struct pr_http_response *out);

/* dest_replies.c: the latest replies of a destination, from the memory of this node's shards. Thread: any but the
 * shards'. */
void sched_dest_replies(const struct node *n, struct pr_slice name, struct replies *ret);
/* Appends the members "outcomes" and, if all is set, "replies". */
void sched_dest_replies_write(const struct replies *r, bool all, struct pr_buf *b);

/* The message that the path names, if this node leads its shard. Otherwise the answer says why not, but for PR_ENOTFOUND. */
PR_MUST_USE int sched_api_find_message(struct node *n, const struct pr_http_request *req, struct pr_http_response *out, uint32_t *ret_shard,
                                       uint64_t *ret_id);
/* The cause for which an attempt would drop the recipient, or "unknown"; NULL: it would not. */
const char *sched_api_why_suppressed(struct node *n, const struct mail_envelope *e, const struct mail_rcpt *r);

#endif
