/* gate.h - limits of destinations for the whole cluster. Connections and rates are leased to lanes (a lane is one
 * thread of a deliverer), so that all lanes together never exceed the limit, even after crashes and partitions. A path
 * is destination x pool: limits apply to each path, and to all paths of a destination together. scheduler/DESIGN.md
 * explains the rules.
 *
 * Rules for a lane:
 *   - it opens a connection only if open < slots and now < (time it sent the last request that was answered for this
 *     path) + ttl - margin; after that it starts no transaction, and all running ones end within hold_ms, except those
 *     that wait for the reply to a final dot;
 *   - it reports `open`, and acknowledges a grant (acked_seq) only when open <= the grant's slots; from then on it
 *     never opens more; acked_seq is 0 until its process has been granted something for the path;
 *   - it ignores a grant of an epoch below the highest one seen, and a grant whose seq for a path is lower than the
 *     last one's (seq only grows, also from epoch to epoch);
 *   - when it sees a new epoch, it sends its whole table in one or more requests, and marks the last or a later one as
 *     full if it holds everything;
 *   - wants is the number of jobs it could run at once: those it has and those the shards reported; the gate derives
 *     the number of connections;
 *   - it sends a request about every second, and within some 100 ms when something has changed: its wants, an
 *     acknowledgement of fewer slots, failures.
 *
 * Of who has what, only upper bounds are stored (gate_held.c), by the shell. Paths are independent, so destinations are spread
 * over gates by hash: one gate per shard, on the shard's leader, with its term as the epoch. A lane has a separate lease with
 * each gate.
 *
 * Owns: everything it allocates. Borrows: slices until the call returns. Thread: one. Reentrancy: actions are called
 * from within an event and must not call back. */
#ifndef PR_SCHEDULER_CORE_GATE_H
#define PR_SCHEDULER_CORE_GATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/arena.h"
#include "common/base/clock.h"
#include "common/base/err.h"
#include "common/base/slice.h"
#include "common/mail/smtp/learned.h"
#include "common/mail/smtp/slots.h"

enum { GATE_GRANT_BATCH = 64, GATE_ERROR_MAX = 200, GATE_PROVIDER_MAX = 40 };

/* NORMAL -> THROTTLED -> SUSPENDED -> PROBE -> SLOW -> NORMAL; see DESIGN.md. */
enum gate_state { GATE_NORMAL, GATE_THROTTLED, GATE_SUSPENDED, GATE_PROBE, GATE_SLOW, GATE_STATE_NR };
extern const char *const sched_gate_state_names[GATE_STATE_NR];

struct gate_config {
    uint64_t lease_ms; /* L: lifetime of a grant, counted from when the lane sent its request */
    uint64_t hold_ms;  /* H: so long after its deadline, a lane's connections are closed */
    uint64_t missing_ms; /* lanes that a new gate has not heard for so long are missing */
    uint64_t tidy_ms; /* how often records of what lanes may hold are lowered */
    unsigned holder_slots; /* a path is spread over at most ceil(limit / holder_slots) lanes */
    uint32_t first_window; /* connections of a path about which nothing is known */
    uint64_t suspend_first_ms, suspend_last_ms; /* in between, half as long as the host has been away; each x U(0.75, 1.25) */
    uint64_t outage_ms, urgent_outage_ms; /* the longest of those for a host that is down; while transactional mail waits */
    uint64_t forget_ms; /* when an unused path is forgotten */
    uint64_t learned_ms; /* the same for one with learned limits, */
    size_t learned_max;  /* of which so many are kept; beyond half of them, forget_ms applies */
    uint64_t seed;
};
void sched_gate_config_default(struct gate_config *c);

struct gate_limit {
    uint64_t rate_count, rate_per_ms; /* rate_count 0: unlimited */
    uint32_t connections; /* >= 1 */
    uint32_t messages_per_connection;
    uint32_t recipients_per_message;
    /* For all pools of the destination together. 0: as much as for one path. */
    uint32_t all_connections;
    uint64_t all_rate_count; /* in the same rate_per_ms */
    uint64_t open_every_us;  /* from one new connection to the next; 0: unlimited */
    bool fixed;              /* nothing is learned */
    /* Who runs the destination's mailboxes, if known; copied, at most GATE_PROVIDER_MAX octets. */
    struct pr_slice provider;
};

/* A part of what one lane may hold at most, for the next gate. */
enum { GATE_RECORD_STEPS = 64, GATE_HELD_PLACES = 4096, GATE_RECORD_PARTS = GATE_HELD_PLACES / GATE_RECORD_STEPS, GATE_RECORDS_MAX = 128 };
struct gate_record {
    uint64_t holder;
    uint32_t part;
    uint8_t steps[GATE_RECORD_STEPS];
};

/* Learned limits on their way to or from the store. Zeroed: none. */
struct learned_rows {
    struct learned_row {
        struct pr_slice key;
        bool gone;
        struct mail_learned limits;
    } *items;
    size_t n, cap;
    struct pr_arena texts;
};
void sched_learned_rows_add(struct learned_rows *rows, struct learned_row row); /* copies its texts */
void sched_learned_rows_fini(struct learned_rows *rows);

enum gate_lesson {
    GATE_LESSON_CONNECTIONS, GATE_LESSON_NETWORK, GATE_LESSON_PER_CONNECTION, GATE_LESSON_RATE, GATE_LESSON_NR
};
enum { GATE_LESSONS = GATE_LESSON_NR + GATE_GROUPS_MAX }; /* the rates of groups follow */
extern const char *const sched_lesson_names[GATE_LESSON_NR];

struct gate_actions {
    void (*limit)(void *data, struct pr_slice destination, struct pr_slice pool, struct gate_limit *ret);
    /* Sends a grant. It is either the answer to request t_seq, or unasked; then t_seq is that of the lane's last request, and the
     * lease is not prolonged. An answer may have n = 0. A lane gets several grants in a row if n would exceed GATE_GRANT_BATCH. */
    void (*grant)(void *data, uint64_t holder, uint64_t t_seq, const struct gate_slot *items, size_t n);
    /* For the log; may be NULL. for_ms 0: no end time. */
    void (*moved)(void *data, struct pr_slice destination, struct pr_slice pool, enum gate_state from, enum gate_state to,
                  const char *reason, uint64_t for_ms);
    /* The end of the last silence that the remote host asked for, as stored, or 0; may be NULL. Called for each new path. */
    pr_mono (*silence)(void *data, struct pr_slice destination, struct pr_slice pool, struct pr_slice *ret_error);
    /* Stores these records, each in place of the one with the same holder and part, and answers with sched_gate_recorded. covered:
     * after them the records cover all that lanes have. False: it was not possible. Used after sched_gate_keep. */
    bool (*record)(void *data, const struct gate_record *items, size_t n, bool covered);
    /* Stores learned limits for sched_gate_recall; may be NULL. It may take the rows, and leave them zeroed. */
    void (*learned)(void *data, struct learned_rows *rows);
    /* For the log: the window or a learned limit has changed; 0: none. May be NULL. */
    void (*changed)(void *data, struct pr_slice destination, struct pr_slice pool, const char *limit, const char *group,
                    uint32_t from, uint32_t to, const char *reason);
};

struct gate;
/* epoch: higher than that of any gate before it, below 2^32 (the term of the shard's leader). It starts by learning:
 * until all members have sent their whole table and acknowledged the answer, but at most for lease + hold + 1 s, no
 * lane gets more than it has. members: holders that may have slots from an earlier epoch (registered deliverers);
 * members_known false: they are unknown, so it waits for the whole time. */
struct gate *sched_gate_new(const struct gate_config *config, const struct gate_actions *actions, void *data, struct pr_now now,
                      uint64_t epoch, const uint64_t *members, size_t n_members, bool members_known);
/* From now on the gate records what lanes may hold before it lends more than one connection of a destination. found: the stored
 * records. covered: they cover everything that earlier gates lent. Then a missing lane holds back only what its records allow. */
void sched_gate_keep(struct gate *g, struct pr_now now, const struct gate_record *found, size_t n, bool covered);
void sched_gate_recorded(struct gate *g, struct pr_now now, bool ok);
/* The rows of gate_actions.learned that earlier gates have left. */
void sched_gate_recall(struct gate *g, struct pr_now now, const struct learned_rows *rows);
void sched_gate_free(struct gate *g);
uint64_t sched_gate_epoch(const struct gate *g);
/* False: no lane may use anything of this gate, and no part of a rate rests. */
bool sched_gate_has_lent(const struct gate *g);

/* A lane says HELLO. If its boot id has changed, the old process and its sockets are gone, so its slots are free at once. */
void sched_gate_lane_up(struct gate *g, struct pr_now now, uint64_t holder, uint64_t boot_id);
/* A slow lane gets slots only on paths that no sound lane wants. */
void sched_gate_lane_slow(struct gate *g, struct pr_now now, uint64_t holder, bool slow);

/* Handles GATE_REQ. The answer renews the paths in the request. Ignored if epoch or boot id are not current. */
void sched_gate_request(struct gate *g, struct pr_now now, uint64_t holder, uint64_t boot_id, uint64_t epoch_seen, uint64_t t_seq,
                  bool full, const struct gate_want *items, size_t n);

/* Some limits may have changed (reload, an operator). Slots granted under a higher limit count until they are given back. */
void sched_gate_limits_changed(struct gate *g, struct pr_now now);
/* Operator or flush: tries suspended and throttled paths of the destination (empty: all) again now. Returns their number. */
size_t sched_gate_flush(struct gate *g, struct pr_now now, struct pr_slice destination);
/* The same for one path. */
void sched_gate_flush_path(struct gate *g, struct pr_now now, struct pr_slice destination, struct pr_slice pool);
/* Operator: forgets the destination's learned rates, and probes its learned connection limits as soon as mail waits. */
void sched_gate_relearn(struct gate *g, struct pr_now now, struct pr_slice destination);
/* The operator suspends a destination ("*": all), a source (the pool of a path) or all destinations of a provider: they
 * get no connections until the given time or gate_resume (PR_MONO_NEVER: only gate_resume). gate_flush does not lift
 * it. The shell stores what is suspended, and passes it to every new gate. MOVING: a destination whose mail is about to go to another. */
enum gate_stop { GATE_STOP_DESTINATION, GATE_STOP_SOURCE, GATE_STOP_PROVIDER, GATE_STOP_MOVING, GATE_STOP_NR };
void sched_gate_suspend(struct gate *g, struct pr_now now, enum gate_stop what, struct pr_slice name, pr_mono until);
void sched_gate_resume(struct gate *g, struct pr_now now, enum gate_stop what, struct pr_slice name);

pr_mono sched_gate_deadline(const struct gate *g);
void sched_gate_tick(struct gate *g, struct pr_now now);

/* What keeps a path's mail from leaving faster. */
enum gate_bound {
    GATE_BOUND_NONE,        /* no mail waits for a connection */
    GATE_BOUND_SUSPENDED,   /* by an operator */
    GATE_BOUND_BACKOFF,     /* the host is away, or has asked for a pause */
    GATE_BOUND_CONNECTIONS, /* a ceiling, for the source or for all */
    GATE_BOUND_RATE,        /* that is configured, or that a reply rule has set */
    GATE_BOUND_LEARNING,    /* the window is still growing */
    GATE_BOUND_LEARNED_CONNECTIONS,
    GATE_BOUND_LEARNED_NETWORK,
    GATE_BOUND_LEARNED_RATE,
    GATE_BOUND_NR,
};

struct gate_learned {
    uint32_t level;           /* 0: no such limit was met */
    struct pr_slice evidence; /* borrowed until the next event */
    uint64_t evidence_ms, probe_ms; /* wall times; the probe needs waiting mail */
    const char *group; /* borrowed likewise; NULL: it applies to all mail */
};

struct gate_path_info {
    struct pr_slice destination, pool;
    enum gate_state state;
    bool stopped;     /* by gate_suspend */
    bool rated;       /* mail leaves as fast as its rate allows */
    uint32_t limit;   /* configured connections */
    uint32_t window;  /* connections that the state and the controller allow */
    uint32_t granted; /* what counts as held */
    uint32_t open;    /* as last reported */
    uint32_t wants;
    uint64_t left_ms; /* rest of the suspension or hold, 0: no end */
    enum gate_bound bound;
    uint64_t per_hour, all_per_hour; /* messages that leave, from this source and from all, measured over the last 10 to 20 s */
    struct gate_learned learned[GATE_LESSONS];
    uint32_t refusals; /* how often one more connection was tried in vain */
    struct pr_slice last_error; /* borrowed until the next event */
};
/* Works like sched_dest_list. */
size_t sched_gate_path_list(const struct gate *g, struct pr_now now, uint32_t *cursor, struct gate_path_info *out, size_t cap);
PR_MUST_USE int sched_gate_path_get(const struct gate *g, struct pr_now now, struct pr_slice destination, struct pr_slice pool,
                              struct gate_path_info *ret);

#endif
