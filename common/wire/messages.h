/* messages.h - the messages of the bus as domain structs. Generated protobuf types never leave common/wire.
 *
 * A frame on the bus is a header (protobuf `Frame`, proto/bus.proto) and an optional payload of raw bytes; slices named
 * *payload* below are parts of that payload. Decoded messages borrow from the received frames and from the arena given
 * to pr_wire_decode; they live as long as both.
 *
 * Directions: I ingress, N scheduler node, D deliverer. A "lane" is one loop thread of an ingress or deliverer: it has its
 * own connection, identity, credit and slots, so threads share nothing.
 *
 * Peers are not trusted: pr_wire_decode checks version, ranges, counts, and that payload parts lie inside the payload. */
#ifndef PR_WIRE_MESSAGES_H
#define PR_WIRE_MESSAGES_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/arena.h"
#include "common/base/bits.h"
#include "common/base/buf.h"
#include "common/base/slice.h"
#include "common/mail/smtp/classify.h"
#include "common/mail/envelope.h"
#include "common/mail/smtp/slots.h"
#include "common/mail/silence.h"
#include "common/wire/key_life.h"

/* WIRE_DESCRIBED_MIN: the envelope says what a content above this size contains, because a job may come without it. */
enum { WIRE_BATCH_MAX = 1024, WIRE_DESCRIBED_MIN = 64 * 1024, WIRE_CHUNK_MAX = 256 * 1024, WIRE_INLINE_BODY_MAX = WIRE_CHUNK_MAX,
       WIRE_SIGNED_MAX = 16 * 1024, WIRE_HEADER_MAX = 2 * 1024 * 1024 };
/* Homes are the shards of the first start, over which names are hashed. Return paths have one octet for a shard. */
enum { WIRE_HOMES_MAX = 64, WIRE_SHARDS_MAX = 256 };

enum wire_type {
    WIRE_NONE,
    WIRE_HELLO,      /* I,D -> N */
    WIRE_HELLO_OK,   /* N -> I,D: the answer, also sent when a shard's leadership or admission changes, and as heartbeat */
    WIRE_HEARTBEAT,  /* I,D -> N every second */
    WIRE_ENQUEUE,    /* I -> N, batch */
    WIRE_ENQUEUE_ACK,/* N -> I, batch; only after commit and apply */
    WIRE_PART,       /* I -> N: one chunk of a large body, ahead of its envelope (bulk socket) */
    WIRE_PART_ACK,   /* N -> I */
    WIRE_DEMAND,     /* N -> D, batch: destinations with jobs that could be sent now */
    WIRE_CREDIT,     /* D -> N, batch: absolute counters */
    WIRE_JOB,        /* N -> D, batch; only after the issue record is committed */
    WIRE_RETURN,     /* N -> D, batch: jobs returned without an attempt */
    WIRE_RESULT,     /* D -> N, batch; repeated until acknowledged */
    WIRE_RESULT_ACK, /* N -> D, batch; only after commit */
    WIRE_CANCEL,     /* N -> D */
    WIRE_INVENTORY,  /* D -> N: the jobs of a shard that this lane has, after HELLO_OK with a new term, and when it stops */
    WIRE_BODY_GET,   /* D -> N (bulk socket) */
    WIRE_BODY_CHUNK, /* N -> D (bulk socket) */
    WIRE_GATE_REQ,   /* D -> N: slots that are wanted and in use */
    WIRE_GATE_GRANT, /* N -> D */
    WIRE_RATE_REQ,   /* I -> N */
    WIRE_RATE_GRANT, /* N -> I */
    WIRE_NOTES_REQ,  /* I -> N */
    WIRE_NOTES,      /* N -> I */
    WIRE_JOIN,       /* N -> N (bulk socket): a node that belongs to no cluster asks to join */
    WIRE_JOIN_OK,    /* N -> N */
    WIRE_CUSTOMERS_REQ, /* I,D -> N: only to nodes whose HELLO_OK says that they have objects */
    WIRE_CUSTOMERS,     /* N -> I,D */
    WIRE_TYPE_NR,
};
extern const char *const pr_wire_type_names[WIRE_TYPE_NR + 1]; /* ends with NULL, like other lists of label values */

enum { WIRE_SOURCES_MAX = 10000, WIRE_SOURCE_NAME_MAX = 40 };
enum { WIRE_SOURCES_SHORT_MAX = 1000 }; /* a HELLO with more sends them on bulk, and only now and then */

enum wire_role { WIRE_ROLE_INGRESS, WIRE_ROLE_DELIVERER, WIRE_ROLE_NR };

struct wire_hello {
    enum wire_role role;
    struct pr_slice node_id; /* stable name of the process: host name and role */
    uint64_t boot_id;        /* random, one per process start */
    uint32_t lane;           /* loop thread, 0.. */
    uint32_t max_jobs;       /* D: the most jobs that it accepts at a time */
    bool fetches;            /* D: a job of no chunks may come without its body */
    bool bulk;               /* this is the bulk socket of the same lane */
    uint32_t version;        /* see version.h; when encoding, 0 means this program's own version, here and in feature_level */
    uint32_t feature_level;
    struct pr_slice *sources; /* D: addresses that it can send from, by name */
    size_t n_sources;         /* <= WIRE_SOURCES_MAX */
    uint64_t sources_digest;  /* not 0, and no sources: the same as in the lane's last HELLO with this digest */
    struct pr_slice http;     /* host:port of its metrics, <= WIRE_ADDRESS_MAX; empty: not given */
};

struct wire_shard_state {
    uint32_t shard;
    uint64_t term;      /* 0: no leader known */
    bool leader;        /* the sender leads it and is ready to work */
    uint8_t admission;  /* 0 accept, 1 slow down, 2 no bulk, 3 refuse (451), 4 disk full (452) */
    uint64_t queued;    /* messages: for choosing the less loaded of two */
    uint64_t window_bytes; /* I: most unacknowledged enqueue bytes that may be on their way to this shard */
    bool closed;        /* it takes no new mail that another shard could take */
    bool packs;         /* the cluster takes packed chunks (common/pack/pack.h); this never ends */
};
/* Which shard stores a message with an idempotency key; key_owners.h explains it. Zeroed: the homes. */
struct wire_key_owners {
    uint64_t since;    /* the revision of the cluster's record that changed the sets last */
    uint64_t until_ms; /* for the planner: they stay as they are until then; later, when the last move ended */
    struct pr_bits now, before;
};
/* What lanes need of the cluster's record. Zeroed: there are only the homes. */
struct wire_layout {
    uint64_t revision;
    uint32_t end;                   /* the numbers of all shards are below this */
    struct pr_bits sealed, retired; /* their heirs take what is heard of their mail; they have no replicas any more */
    struct wire_key_owners key_owners;
};
/* What the sender's replica of shard 0 has of tenants, domains, credentials and webhooks. */
struct wire_customers_state {
    bool usable;       /* it has its state, and is not known to lack changes */
    bool led;          /* it hears the shard's leader */
    uint32_t kinds;    /* a bit for each enum cust_kind of which there are objects */
    uint64_t revision; /* of the last change */
};
struct wire_hello_ok {
    struct pr_slice node_id;
    uint64_t boot_id;
    struct wire_shard_state *shards; /* exactly the homes, because lanes take their number as the divisor for names */
    size_t n_shards;
    struct wire_shard_state *further; /* the other shards that the sender leads */
    size_t n_further;
    struct pr_slice zone; /* of the sender; empty: none */
    struct wire_layout layout;
    struct wire_customers_state customers;
    uint32_t version; /* as in HELLO */
    uint32_t feature_level;
    uint64_t frames; /* frames sent to this lane on the control socket before this one, since it became known; 0: not
                      * given. If the lane has received another number, frames were lost, and both sides start again */
    uint64_t question; /* when it changes, the lane stops using older `customers`, and answers with a heartbeat */
    struct pr_slice roster; /* common/conf/roster.h, in answer to a heartbeat that names an older one; else empty */
    bool unknown;    /* this node does not know the lane that it answers (any more): the lane must send HELLO */
    bool ping;       /* the lane answers at once, with a heartbeat */
};

struct wire_heartbeat {
    uint64_t frames; /* frames sent by this lane on the control socket since its last HELLO, before this one; 0: not given */
    struct pr_slice sender_faults; /* JSON, as an ingress lists them, <= WIRE_FAULTS_MAX; empty: no news */
    struct pr_slice problems;      /* JSON (common/net/problems.h), <= WIRE_FAULTS_MAX; only lane 0 sends them; empty: none */
    struct pr_slice roster;        /* the first line of the lane's roster; empty: it wants none */
    bool idle;                     /* no more heartbeats until the link is used (common/link/idle.h) */
    uint64_t answered;             /* the last `question` of HELLO_OK */
    bool pong;                     /* it answers a `ping` */
    uint32_t unacked_ms;           /* D: for so long no receiver's TCP has acknowledged the mail that it sends */
};
enum { WIRE_IDLE_AFTER_MS = 3000 };
enum { WIRE_FAULTS_MAX = 512 * 1024 };

struct wire_token {
    uint8_t bytes[16];
};

struct wire_enqueue_group {
    struct pr_slice domain;  /* routing domain, normalised */
    struct pr_slice encoded; /* by pr_wire_group_encode; stored as it is */
    uint32_t n_rcpts;
};
/* Both empty: the chunk is not packed. */
struct wire_packing {
    struct pr_slice with;       /* the id of its dictionary */
    struct pr_slice dictionary; /* that dictionary in its packed form; empty: the shard is thought to have it */
};
struct wire_enqueue_item {
    struct wire_token token;       /* random, chosen before the first attempt: shows that a resent message is the same */
    uint64_t request;              /* fingerprint of the request that the token stands for; 0: not known */
    struct pr_slice tenant, pool;  /* as in the envelope; with class and domain they select the flow */
    struct pr_slice campaign;      /* likewise */
    enum mail_class class_;
    enum mail_kind kind;      /* as in the envelope */
    struct pr_slice envelope; /* encoded by pr_wire_envelope_encode (without groups); stored as it is */
    struct wire_enqueue_group *groups;
    size_t n_groups;
    struct pr_slice body;          /* payload part: the whole content if inline, else empty */
    struct wire_packing packing;   /* of body */
    uint64_t body_id;              /* parts already committed under this id, 0 for inline */
    uint32_t n_chunks;             /* parts of body_id */
    uint64_t size_bytes;           /* content */
    uint64_t lifetime_ms;          /* 0: the queue's default for the class */
    bool api;                      /* it came by HTTP; for metrics */
    bool hold;                     /* it begins on hold; only for nodes whose HELLO_OK has holds. The envelope says why */
    struct pr_slice heard;         /* items of common/mail/heard.h, in place of a message: there are no groups then */
    bool only_asks;                /* in place of a message: is one stored under this token? No groups either */
    bool exempt;                   /* from its tenant's share and limits: it returns from a filter, or is imported */
    uint32_t followers;            /* it begins a batch, and is taken only if so many more like it fit too */
    bool admitted;                 /* with the first message of its batch */
    uint64_t owners_since;         /* by the key owners of this revision the shard may take it; 0: not stated */
    enum wire_key_life key_life;   /* of the token, or of those in `tokens` */
    struct pr_slice tokens;        /* with only_asks: the question is about these */
};
struct wire_enqueue {
    uint32_t shard;
    struct wire_enqueue_item *items;
    size_t n;
};

enum wire_ack_status {
    WIRE_ACK_OK,
    WIRE_ACK_NOT_LEADER, /* not stored here: send it to the leader with the same token */
    WIRE_ACK_BUSY,       /* not stored: 451 */
    WIRE_ACK_FULL,       /* not stored: 452 4.3.1 */
    WIRE_ACK_UNKNOWN,    /* leadership was lost meanwhile: it may be stored; resend it with the same token, or answer 451 */
    WIRE_ACK_INVALID,    /* always refused: 554 */
    WIRE_ACK_TAKEN,      /* not stored: the token stands for another request. */
    WIRE_ACK_ELSEWHERE,  /* not stored here, by no earlier hand-over either: the shard is closed, or the key is another's. */
    WIRE_ACK_NO_DICTIONARY, /* not stored this time: send it again with its dictionary */
    /* Not stored, because of its tenant; the shard stays open to others. */
    WIRE_ACK_OVER_SHARE,
    WIRE_ACK_QUEUE_LIMIT,
    WIRE_ACK_SLOW_DOWN, /* send it again in a moment */
    WIRE_ACK_CANCELLED, /* refused until its campaign is resumed; 0.6.0 reads it as INVALID */
    WIRE_ACK_NR,
};
/* The messages that wait for the same daily budgets as a new one. */
struct wire_backlog {
    uint64_t id, pool;        /* hashes; 0: no budget limits the message */
    uint64_t here, elsewhere; /* in this shard; in the others, a moment ago */
    uint64_t room;            /* what can leave before the message expires */
    uint64_t shared_room;     /* what capped relays add to that, for all backlogs of the pool together */
};
struct wire_enqueue_ack_item {
    struct wire_token token;
    enum wire_ack_status status;
    uint64_t msg_id; /* OK */
    bool repeated;   /* OK: its token was known */
    struct wire_backlog backlog;
    struct pr_slice found; /* for each of `tokens` that is known: its index (le32), message and request (le64) */
    bool uncertain;        /* with `tokens` of readers: the shard may have lost some */
};
struct wire_enqueue_ack {
    uint32_t shard;
    uint64_t acked_bytes; /* running total, which opens the window again */
    struct wire_enqueue_ack_item *items;
    size_t n;
};

struct wire_part {
    uint32_t shard;
    struct wire_token token; /* of the message; identifies the upload in the ack */
    uint64_t body_id;        /* 0 for the first part: the leader assigns one */
    uint32_t seq;            /* 0.. */
    struct pr_slice bytes;   /* payload, <= WIRE_CHUNK_MAX */
    struct wire_packing packing;
    struct pr_slice tenant; /* whose share it uses; may be empty */
};
struct wire_part_ack {
    uint32_t shard;
    struct wire_token token;
    uint64_t body_id;
    uint32_t seq;
    enum wire_ack_status status;
};

/* A destination is what limits and connections belong to: the routing domain, the next hop as written in `routes`, or a
 * site or provider (common/conf/delivery/site.h). */
struct wire_demand_item {
    struct pr_slice destination;
    struct pr_slice pool;
    uint32_t backlog; /* jobs ready now, capped */
    uint32_t weight;  /* share of this shard in the deliverer's credit */
    bool urgent;      /* transactional mail is among them */
    bool asks_why;    /* the mail has not moved for a while: a lane that knows a reason answers with `explained` */
    uint32_t mailing; /* a hash of tenant, campaign and class of the mail that came last */
};
/* A remote host has asked for silence. Lanes report it to the shard whose gate keeps the destination (CREDIT), and repeat that until
 * the shard has stored it and tells it to all lanes (DEMAND). */
struct wire_silence {
    enum mail_silence about;
    struct pr_slice name; /* of the source, domain or tenant; may be empty */
    struct pr_slice destination;
    uint64_t left_ms;     /* 0: it is over. From a lane, to every shard: there is a new login, so try the destination again */
    struct pr_slice rule, reply;
    struct mail_heed heed;
};

struct wire_demand {
    uint32_t shard;
    uint64_t term;
    struct wire_demand_item *items;
    size_t n;
    struct pr_slice *find; /* domains: the lane answers with their mail exchangers */
    size_t n_find;
    struct wire_silence *silences;
    size_t n_silences;
};

struct wire_credit_item {
    struct pr_slice destination;
    struct pr_slice pool;
    uint64_t jobs_allowed; /* total since this lane's HELLO to this shard and term, so repeated messages do no harm */
    bool explained;        /* the mail waits for a limit, a suspension, a back-off or the remote host */
    bool declined;         /* the lane can take none of the demand, so another should hear of it; not a new credit */
    bool has_rate;         /* a rate limit applies to this mail, whether configured, learned or from a back-off */
};
/* The mail exchangers of a domain, for a shard that has asked, or has sent mail for it to another site. */
struct wire_site {
    struct pr_slice domain;
    struct pr_slice *hosts; /* all of them; none: the look-up has failed */
    size_t n_hosts;
    uint32_t ttl_s;
    struct pr_slice provider; /* in whose networks they are (providers[].networks); or empty */
};
struct wire_credit {
    uint32_t shard;
    uint64_t term;
    struct wire_credit_item *items;
    size_t n;
    struct wire_site *sites;
    size_t n_sites;
    struct wire_silence *silences;
    size_t n_silences;
};

/* In the place of a site: the domain's exchangers are not known. */
#define WIRE_NO_SITE "-"

struct wire_job {
    uint64_t msg_id;
    uint32_t group;
    uint64_t attempt_id;
    uint32_t attempt;           /* number of this attempt, 1.. */
    struct pr_slice destination;
    struct pr_slice pool;
    struct pr_slice envelope; /* encoded by pr_wire_envelope_encode */
    struct pr_slice
        recipients; /* encoded by pr_wire_group_encode: this group; only pending recipients are to be sent */
    uint64_t size_bytes;
    uint64_t body_id;
    uint32_t n_chunks;
    struct pr_slice body; /* payload part: whole content when <= WIRE_INLINE_BODY_MAX, or empty: BODY_GET */
    struct pr_slice site; /* common/mail/site.h: if the domain has other exchangers, the job must go back; empty: no matter */
    bool shared; /* there are several tenants, so none may take all connections */
    uint64_t line; /* the shard's jobs with this number must run one after the other; 0: none */
    bool alone; /* no other message may be on its connection at the same time */
    struct pr_slice packed_with;   /* for each chunk the id of its dictionary, or zeros; chunks beyond its end are not packed. So is `body` */
    struct pr_slice signed_before; /* signed_as of an earlier attempt */
};
struct wire_jobs {
    uint32_t shard;
    uint64_t term;
    struct wire_job *items;
    size_t n;
};

struct wire_attempt_ref {
    uint64_t msg_id;
    uint32_t group;
    uint64_t attempt_id;
};
enum wire_return_reason {
    WIRE_RETURN_NO_SLOT,
    WIRE_RETURN_DRAINING,
    WIRE_RETURN_STALE_TERM,
    WIRE_RETURN_BEGUN, /* the lane keeps these jobs; only in answer to wire_refs.unless_begun */
    WIRE_RETURN_NR,
};
struct wire_return {
    uint32_t shard;
    uint64_t term;
    enum wire_return_reason reason;
    struct wire_attempt_ref *items;
    size_t n;
};

struct wire_rcpt_result {
    uint32_t index; /* in the group */
    enum mail_outcome outcome;
    uint16_t code;
    struct pr_slice enhanced;
    struct pr_slice diagnostic;
    enum mail_taken taken; /* DELIVERED: who reports the delivery to the sender, if a report is wanted */
};
struct wire_result {
    struct wire_attempt_ref ref;
    struct wire_rcpt_result *rcpts;
    size_t n_rcpts;
    enum mail_scope scope;  /* SITE: counts as a failure of the destination */
    enum mail_stage stage;
    struct pr_slice remote; /* "mx.example [192.0.2.1]" */
    struct pr_slice tls;    /* "TLSv1.3", empty for none */
    struct pr_slice source, local; /* its name, and our address; only while the event log is on */
    struct pr_slice signed_as;     /* signatures for the next attempt; only deliverers read them */
    uint32_t duration_ms;
    bool hold;              /* the message is to wait for an operator */
    bool source_refused;    /* the host does not want this source: another one may get further */
    bool source_slow;       /* this source or relay is throttled or fails: transactional mail should take another */
    uint64_t again_ms;      /* the host wants mail of this sender or tenant again after this time; 0: it has not said so */
};
/* A deliverer reports this diagnostic, without a code, if it crashed each time it worked on a message. The message then
 * goes into quarantine. */
#define WIRE_HARMFUL "the deliverer ended each time it worked on this message"

struct wire_results {
    uint32_t shard;
    uint64_t term; /* term in which the job was received */
    struct wire_result *items;
    size_t n;
    bool interim; /* deferrals after which the jobs go on. They are only counted, and are sent once */
};
struct wire_refs { /* RESULT_ACK, CANCEL */
    uint32_t shard;
    uint64_t term;
    struct wire_attempt_ref *items;
    size_t n;
    bool unless_begun; /* CANCEL: a transaction that has begun goes on */
    bool goodbye;      /* RESULT_ACK: answers that of an inventory. The shard's log has no lease of the lane any more */
};

enum wire_phase { WIRE_PHASE_QUEUED, WIRE_PHASE_STARTED, WIRE_PHASE_DOT, WIRE_PHASE_DONE, WIRE_PHASE_NR };
struct wire_inventory_item {
    struct wire_attempt_ref ref;
    enum wire_phase phase; /* DONE: finished; its RESULT follows or is on its way */
};
/* All jobs of the shard that this lane has, in one or more messages; `last` marks the final one. Before it sends this,
 * the lane raises its highest term for the shard, so it refuses jobs of older terms from then on. */
struct wire_inventory {
    uint32_t shard;
    uint64_t term;
    uint64_t boot_id;
    bool last;
    struct wire_inventory_item *items;
    size_t n;
    bool goodbye; /* the lane is stopping: it has closed its connections, and refuses every job */
};

struct wire_body_get {
    uint32_t shard;
    uint64_t msg_id, body_id;
    uint32_t seq; /* chunk */
    bool as_stored;             /* false: the shard unpacks it */
    struct pr_slice dictionary; /* an id: this dictionary is wanted, in its packed form, instead of the chunk */
};
struct wire_body_chunk {
    uint32_t shard;
    uint64_t msg_id, body_id;
    uint32_t seq;
    bool found;           /* false: the message was deleted, so abort the attempt */
    struct pr_slice bytes; /* payload */
    struct pr_slice packed_with; /* the id of the dictionary, if bytes are a packed chunk */
    struct pr_slice dictionary;  /* as in the request */
};

/* Returns the shard whose leader keeps the limits of a destination (its gate). FNV-1a over the destination's bytes,
 * which must stay the same on every node and in every version. */
uint32_t pr_wire_gate_shard(struct pr_slice destination, uint32_t n_shards);

/* Slots are leased: a deliverer may open a connection while open < slots and its grant is still valid. It counts ttl_ms
 * from the time at which it sent the request. */
struct wire_gate_req {
    uint32_t shard;      /* shard whose gate is asked; it lists only that gate's destinations */
    uint64_t gate_epoch; /* last one seen: the term of the shard's leader */
    uint64_t t_seq;      /* returned in the grant */
    bool full;           /* the table is complete: the lane has no slots for other destinations */
    struct gate_want *items;
    size_t n;
};
struct wire_gate_grant {
    uint32_t shard;
    uint64_t gate_epoch;
    uint64_t t_seq;
    uint32_t ttl_ms;
    struct gate_slot *items;
    size_t n;
};

enum { WIRE_NODE_NAME_MAX = 63, WIRE_ADDRESS_MAX = 255, WIRE_KEY_MAX = 64 };

/* Limits for incoming mail (ingress/cluster/rate_book.h, scheduler/gate/rate_count.h). The leader of shard
 * pr_wire_gate_shard(name) counts a name. It does not answer frames for another term. */
enum { WIRE_RATE_NAME_MAX = 400 };
struct wire_rate_item {
    struct pr_slice name;
    uint64_t count, per_ms, burst; /* the limit; none of them may be 0 */
    uint64_t first, all, ahead;    /* amounts wanted, as for pr_buckets_take */
    bool asks;                     /* an answer is expected */
    uint64_t back, refused, level;
};
struct wire_rate_req {
    uint32_t shard;
    uint64_t term;
    uint64_t asked_ms; /* returned in the grant */
    struct wire_rate_item *items;
    size_t n;
    bool monthly; /* the items are monthly quotas: the burst is the quota, and the name ends with a blank and the tenant */
};
struct wire_rate_share {
    struct pr_slice name;
    uint64_t granted, wait_ms, level;
};
struct wire_rate_grant {
    uint32_t shard;
    uint64_t term, asked_ms;
    struct wire_rate_share *items;
    size_t n;
};

/* What ingress lanes have learned (common/notes/note_book.h). The leader of shard pr_wire_gate_shard(key) keeps a note. It
 * does not answer frames for another term. */
enum { WIRE_NOTE_KEY_MAX = 128, WIRE_NOTE_VALUE_MAX = 1024, WIRE_NOTES_MAX = 256 };
struct wire_note {
    struct pr_slice key, value;
    uint64_t age_ms;  /* since it was learned */
    uint64_t left_ms; /* until it ends; 0 in an answer: there is none; 0 in a request: forget it */
};
struct wire_notes_req {
    uint32_t shard;
    uint64_t term;
    struct pr_slice *asked;
    size_t n_asked;
    struct wire_note *learned;
    size_t n_learned;
};
struct wire_notes {
    uint32_t shard;
    uint64_t term;
    struct wire_note *items;
    size_t n;
};

/* Look-ups of a lane (common/link/customers.h). Any node answers from its replica of shard 0. */
enum { WIRE_CUSTOMERS_MAX = 64 };
struct cust_object;
struct wire_customer {
    uint32_t kind; /* enum cust_kind */
    struct pr_slice name;
    uint64_t revision;                /* that the lane has; in an answer, the present one. 0: none */
    const struct cust_object *object; /* in an answer, unless there is none or the lane has it */
};
struct wire_customers { /* CUSTOMERS_REQ, CUSTOMERS */
    uint32_t shard;     /* always 0 */
    uint64_t asked_ms;  /* returned in the answer */
    struct wire_customers_state state; /* in an answer; there are no items unless it is usable */
    struct wire_customer *items;
    size_t n;
};

/* One run of a scheduler's process: scheduler/member/witness.h. */
struct wire_run {
    uint64_t boot_id;      /* 0: none */
    uint64_t start, count; /* the counter in its data directory: when the process began, and now */
    bool fenced;
};
struct wire_join {
    struct pr_slice name;
    uint64_t incarnation; /* random, of this data directory */
    uint64_t cluster_id, id; /* 0: none assigned yet */
    uint64_t list_hash;   /* of the join list and the number of shards; a cluster is founded only if all nodes have the same */
    uint32_t feature_level; /* of the asking node */
    struct pr_slice address, bulk_address, peer_address, admin, key, zone;
    uint64_t revision; /* a member wants the record only if it is newer than this */
    struct wire_run run;
};
enum wire_join_verdict {
    WIRE_JOIN_FORMING, /* the answering node belongs to no cluster either; name, incarnation and list_hash are its own */
    WIRE_JOIN_MEMBER,  /* the asking node is member your_id of this cluster, and one of its founders */
    WIRE_JOIN_ADDED,   /* the asking node is member your_id and was added later: it must not bootstrap anything */
    WIRE_JOIN_UNKNOWN, /* there is a cluster, but the asking node is not in it: an operator must add it */
    WIRE_JOIN_GONE,    /* the asking node was a member and has been removed */
    WIRE_JOIN_NR,
};
struct wire_join_ok {
    struct pr_slice name;
    uint64_t incarnation, list_hash;
    enum wire_join_verdict verdict;
    uint64_t your_id;
    struct pr_slice record; /* pr_wire_cluster_encode; empty when FORMING, or not wanted */
    uint64_t revision;      /* of the answering node's record */
    struct pr_slice zone;   /* of the answering node */
    uint32_t feature_level; /* of the answering node */
    struct wire_run run;    /* of the answering node */
    struct wire_run seen;   /* the furthest run of the asking node that it knows */
};

struct wire_msg {
    enum wire_type type;
    union {
        struct wire_hello hello;
        struct wire_hello_ok hello_ok;
        struct wire_heartbeat heartbeat;
        struct wire_enqueue enqueue;
        struct wire_enqueue_ack enqueue_ack;
        struct wire_part part;
        struct wire_part_ack part_ack;
        struct wire_demand demand;
        struct wire_credit credit;
        struct wire_jobs jobs;
        struct wire_return return_;
        struct wire_results results;
        struct wire_refs refs; /* RESULT_ACK, CANCEL */
        struct wire_inventory inventory;
        struct wire_body_get body_get;
        struct wire_body_chunk body_chunk;
        struct wire_gate_req gate_req;
        struct wire_gate_grant gate_grant;
        struct wire_rate_req rate_req;
        struct wire_rate_grant rate_grant;
        struct wire_notes_req notes_req;
        struct wire_notes notes;
        struct wire_customers customers; /* CUSTOMERS_REQ, CUSTOMERS */
        struct wire_join join;
        struct wire_join_ok join_ok;
    };
};

/* Encodes m: appends the header to *header, and payload parts (bodies) to *payload, which may be NULL for types without
 * one. Parts that already lie inside *payload are not copied. */
void pr_wire_encode(const struct wire_msg *m, struct pr_buf *header, struct pr_buf *payload);
/* Decodes and checks. PR_EPARSE, PR_EVERSION, PR_ETOOBIG. */
PR_MUST_USE int pr_wire_decode(struct pr_slice header, struct pr_slice payload, struct pr_arena *arena,
                               struct wire_msg *ret);

/* The envelope (without its groups) and one group as stored in the queue (proto/queue.proto); stable on disk. */
void pr_wire_envelope_encode(const struct mail_envelope *e, struct pr_buf *out);
PR_MUST_USE int pr_wire_envelope_decode(struct pr_slice in, struct pr_arena *arena, struct mail_envelope *ret);
void pr_wire_group_encode(const struct mail_group *g, struct pr_buf *out);
PR_MUST_USE int pr_wire_group_decode(struct pr_slice in, struct pr_arena *arena, struct mail_group *ret);

/* Text form of a queue id: 16 characters of Crockford's base32 (shard 16 bits, msg id 64 bits). Parsing ignores case. */
enum { WIRE_QUEUE_ID_LEN = 16, WIRE_ID_TIME_SHIFT = 22 /* a msg_id begins with the time in milliseconds */ };
void pr_wire_queue_id_format(uint32_t shard, uint64_t msg_id, char out[WIRE_QUEUE_ID_LEN + 1]);
PR_MUST_USE int pr_wire_queue_id_parse(struct pr_slice text, uint32_t *ret_shard, uint64_t *ret_msg_id);

#endif
