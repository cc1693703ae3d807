/* gate_internal.h - the data structures of the gate; private to its files.
 *
 * Invariants (gate_check_invariants asserts them):
 *   - charged(entry) >= max(slots, what an unacknowledged grant may still allow);
 *   - growth never makes the sum of charged exceed what the path allows; the same holds for rates;
 *   - each holder of a path with a rate has a share of at least one message. */
#ifndef PR_SCHEDULER_CORE_GATE_INTERNAL_H
#define PR_SCHEDULER_CORE_GATE_INTERNAL_H

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/buf.h"
#include "common/base/list.h"
#include "common/base/map.h"
#include "common/base/rng.h"
#include "common/base/timerq.h"
#include "scheduler/gate/control.h"
#include "scheduler/gate/gate.h"

enum {
    GATE_WANTS_MAX = 65535,
    GATE_SILENT_MS = 3000, /* three requests of a lane have not come */
    GATE_LEARN_EXTRA_MS = 1000,
    GATE_DEAD_FAILURES = 10, /* without a success */
    GATE_WORKS_MS = 5000,    /* a host counts as working for so long after a success */
    GATE_PACE_MS = 10 * 1000, /* how fast mail leaves is measured over this span at least, and over three messages at the rate */
    GATE_REPEAT_MS = 500, /* a grant without an acknowledgement goes out again after so long, with the next answer */
};

/* How fast mail leaves. */
struct pace {
    uint32_t went, went_before; /* results in this span and in the one before */
    pr_mono since;
    uint64_t before_ms;
};

/* A receiver's limit for all sources together (gate_network.c). */
struct site_network {
    struct control_window *window; /* NULL: there is no sign of one */
    uint32_t witnesses;
    pr_mono worked_at;
    struct first_probe { /* of a source's limit of connections */
        uint32_t path, level; /* level 0: it has passed */
        pr_mono until;
    } first;
};

/* The source whose connections get no greeting (gate_ignored.c). */
struct site_ignored {
    struct path *path; /* NULL: there is none */
    enum { IGNORED_WAITS, IGNORED_HAS_ROOM, IGNORED_TRIES_AGAIN } step;
    pr_mono until;
};

/* Paths whose controllers have found a limit (gate_learned.c). */
struct path_learned {
    struct path_lesson {
        uint32_t level; /* as last logged */
        struct pr_buf evidence;
        uint64_t evidence_ms;
        char group[GATE_GROUP_NAME_SIZE]; /* this and the next: from GATE_LESSON_NR on */
        struct mail_throttle rate;
    } lessons[GATE_LESSONS];
};
struct learned_paths {
    size_t n;
    struct learned_rows rows; /* to be stored */
};

/* The paths of one destination, which share its limits (gate_site.c). */
struct site {
    struct pr_slice destination;
    struct pr_list paths;
    uint32_t n_paths;
    uint32_t connections; /* limit for all paths together */
    uint64_t rate;        /* 0: unlimited */
    uint64_t step;        /* step in which it was last distributed */
    pr_mono kept_until;   /* the parts of its paths stay as they are */
    struct pr_timer overdue; /* then they are distributed again */
    uint32_t idle_ms;     /* as in gate_slot */
    uint32_t working;          /* this and the next two are sums over its paths */
    uint64_t charged, windows;
    struct site_network network;
    struct site_ignored ignored;
    struct pace pace; /* paths come and go */
    bool tight;           /* its paths took from each other when it was last distributed */
    bool all_flagged;
    bool has_failing;     /* a lane may be failing on one of its paths */
    uint16_t place;       /* in the records of what lanes may hold */
};

/* A path's claim on the limits of its site (gate_site.c). */
struct site_turn {
    pr_mono since;
    uint32_t wants; /* connections */
    bool urgent;
    bool has;      /* it is among the paths that share the limits now */
    bool favoured; /* it came ahead of others for transactional mail */
};

struct path {
    struct site *site;
    struct pr_list of_site; /* those that have their turn first, then those that wait, in order */
    struct site_turn turn;
    uint32_t part;      /* its part of the site's connections */
    uint32_t claim;     /* when it last reported */
    uint64_t rate_part; /* its part of the site's rate; 0 for a path with a rate: none */
    struct pr_slice destination, pool; /* parts of its key */
    uint32_t id;
    uint32_t accepted;        /* this and the next are sums over its entries */
    uint64_t charged;
    struct gate_limit limit;  /* its provider is unset, see below */
    char provider[GATE_PROVIDER_MAX + 1];
    bool in_trial;            /* gate_network.c */
    bool witnessed;           /* its refusals have been counted for the network */
    bool stopped;             /* suspended by the operator, whatever the state */
    bool asked;               /* the remote host asked for silence */
    uint16_t urgent_saves_s;  /* transactional mail ends the suspension so much earlier */
    uint32_t per_hour;        /* the learned rate, as the lanes have it; 0: none */
    uint32_t logged_window;
    struct control control;
    struct path_learned *learned; /* NULL: nothing */
    uint32_t in_windows, working; /* its parts of the site's sums */
    struct pr_list entries;
    uint32_t n_entries;
    enum gate_state state;
    struct pr_list flag_link;
    struct pr_timer timer;    /* end of suspension; otherwise the time to forget the path */
    uint64_t resting;         /* part of the rate that was given back, and is not granted again until `rested` fires */
    struct pr_timer rested;
    pr_mono worked_at;
    uint32_t lone_failures; /* of probes in a row, while other sources worked */
    uint32_t streak;          /* site failures without a success */
    pr_mono streak_since;
    struct pace pace;
    uint32_t recovered;       /* successes in state SLOW */
    uint16_t error_len;
    uint16_t place; /* in the records of what lanes may hold; that of the site if it is the path without a source */
    char *error; /* text of the last failure; NULL: none */
};
/* Those that failed stay for a day, and a mailing may leave a million of them. */
static_assert(sizeof(struct path) <= 768, "without its texts a path is small");
static inline struct pr_slice path_key_of(const struct path *p) { return pr_slice(p->pool.ptr, p->pool.len + 1 + p->destination.len); }

/* Whether a lane reaches a path's destination (gate_reach.c). */
struct gate_reach {
    enum mail_reach state;
    enum mail_standing standing;
    bool last_resort; /* it fails, but no other deliverer wants the path */
    bool aside;  /* it gets no more slots than it has connections */
    bool probes; /* but one for a probe, before all others */
    bool yields; /* its lane is slow, and a sound one wants the path */
    bool blamed; /* it has reported site failures, and no success since */
    pr_mono failed_at, outdone_until;
    pr_mono probe_after; /* until then it gets no slot for a probe while others want the path */
};

/* A lane's claim on the connection rate (gate_openings.c). */
struct entry_openings {
    struct pr_list link;
    uint32_t turns, first_in_ms; /* for the next grant */
};

/* What one lane has of one path. */
struct entry {
    struct path *path;
    struct glane *lane;
    struct pr_list of_path, of_lane, out; /* out: in the lane's list of entries to grant */
    uint64_t seq;
    uint32_t slots, charged;
    uint32_t open, wants, accepted;
    uint64_t rate, rate_charged; /* share, in messages per rate_per_ms */
    bool acked, urgent;
    pr_mono sent;           /* the grant, last */
    struct pr_list unacked; /* in the lane's list, while !acked */
    struct gate_reach reach;
    struct entry_openings openings;
    uint32_t target; /* used during an allocation */
};

struct glane {
    struct pr_list link;
    uint64_t holder, boot_id;
    bool leased;    /* `expires` is valid */
    bool silent;    /* what it wants does not count until it speaks again; what it holds does */
    bool slow;      /* see sched_gate_lane_slow */
    bool full_seen; /* its whole table was seen in this epoch */
    bool answer;
    uint64_t t_seq;
    pr_mono expires, heard;
    struct pr_list entries, out;
    struct pr_list unacked; /* entries, the one that was granted longest ago first */
};

struct gate {
    struct gate_config cfg;
    const struct gate_actions *act;
    void *data;
    struct pr_now now;
    uint64_t epoch;
    bool learning, in_step;
    pr_mono learn_until, lend_from;
    uint64_t seq, step;
    struct pr_rng rng;
    struct pr_map sites, paths, lanes, entries, members; /* members: those whose table is still missing while learning */
    struct pr_map stops[GATE_STOP_NR]; /* name -> struct stop */
    bool members_known;
    struct pr_list all_lanes, flagged;
    struct path **by_id;
    size_t n_ids, cap_ids, live_ids;
    uint32_t *free_ids;
    struct pr_timerq timers, rests, overdue_sites;
    struct entry **scratch;
    size_t cap_scratch;
    struct gate_openings *openings;
    struct learned_paths learned;

    /* gate_held.c */
    bool keeps;    /* what lanes may hold is recorded */
    bool complete; /* the records cover everything */
    bool lends;    /* while learning: all but what missing lanes may hold */
    bool held_sending, held_marks;
    struct pr_map held; /* holder -> struct held */
    struct pr_list held_news, held_on_way;
    pr_mono held_next, held_tidy;
    uint32_t *waiting; /* ids of paths that get more after the next record */
    size_t n_waiting, cap_waiting;
};

/* gate.c */
struct entry *sched_entry_find(const struct gate *g, const struct glane *l, const struct path *p);
/* Takes up limits that have changed. */
void sched_path_relimit(struct gate *g, struct path *p);

/* gate_path.c */
struct path *sched_path_find(const struct gate *g, struct pr_slice destination, struct pr_slice pool);
struct path *sched_path_get(struct gate *g, struct pr_slice destination, struct pr_slice pool);
void sched_path_destroy(struct gate *g, struct path *p);
void sched_path_flag(struct gate *g, struct path *p);
void sched_path_limit(struct gate *g, struct path *p);
/* A lane has given back its whole share of the rate, which was `rate`. */
void sched_path_rest(struct gate *g, struct path *p, uint64_t rate);
uint64_t sched_path_wants(const struct path *p);
/* More mail is due than the open connections are carrying, and more than single messages that have just arrived. */
bool sched_path_mail_waits(const struct path *p);
/* What counts as held, without the lanes that have fallen silent. */
uint32_t sched_path_lent(const struct path *p);
/* Connections allowed now, for all lanes together. */
uint32_t sched_path_allows(const struct path *p);

/* gate_site.c */
void sched_site_join(struct gate *g, struct path *p);
void sched_site_leave(struct gate *g, struct path *p);
/* Its limits have room for all that its paths may use, so a change of one path means nothing to the others. */
bool sched_site_is_roomy(const struct site *s);
/* True: the path wants and holds what it did, so the other paths of its site need no look now. */
bool sched_site_postpone(struct gate *g, struct path *p);
/* Gives the path its part, and if need be all others of its site, once per step. */
void sched_site_share(struct gate *g, struct path *of);
/* What the site's limits leave after what counts as held on its other paths, and what missing lanes may have. */
uint64_t sched_site_room(const struct gate *g, const struct path *p);
uint64_t sched_site_rate_room(const struct gate *g, const struct path *p);
/* As in gate_slot. */
bool sched_path_withheld(const struct gate *g, const struct path *p);

/* gate_state.c */
/* The remote host asked for silence: from this pool's addresses, or from all. */
void sched_path_silence(struct gate *g, struct path *p, uint64_t for_ms, bool all, struct pr_slice error);
/* A new path takes up the silence that was asked for under an earlier gate; where it ended a while ago, one connection begins. */
void sched_path_recall(struct gate *g, struct path *p);
void sched_path_feedback(struct gate *g, struct path *p, const struct gate_want *w);
bool sched_path_works(const struct path *p, pr_mono now);
void sched_path_timer(struct gate *g, struct path *p);
/* Ends a suspension, and keeps what was learned. */
void sched_path_probe_now(struct gate *g, struct path *p);
/* True if the path was suspended or throttled. */
bool sched_path_flush(struct gate *g, struct path *p);

/* Mail leaves about as fast as the rate allows, so the rate holds back what waits. */
bool sched_path_at_rate(const struct path *p, pr_mono now);

/* gate_network.c */
uint32_t sched_site_allows(const struct site *s);
uint32_t sched_network_limit(const struct site *s); /* 0: none */
void sched_network_drop(struct site_network *n);
void sched_network_count(struct path *p, pr_mono now);
void sched_network_make_room(struct path *p, pr_mono now);
void sched_network_end_trial(struct site *s, bool passed, pr_mono now);
void sched_network_before_probe(struct path *p, pr_mono now);
void sched_network_after_probe(struct path *p, bool passed, pr_mono now);
void sched_network_set(struct site *s, uint32_t connections, pr_mono now);
/* Call it before the path's controller gets a report. */
void sched_network_await_probe(struct path *p, pr_mono now);
/* Call it after the path's controller has had the report. */
void sched_network_report(struct path *p, uint32_t ok, bool refused, pr_mono now);

/* gate_ignored.c */
void sched_ignored_report(struct path *p, pr_mono now);
/* Its lanes should give up the connections that have no greeting. */
bool sched_ignored_tries_again(const struct path *p);

/* gate_learned.c */
/* Call it after each step of the path's controller. w: the report, or NULL. */
void sched_learned_note(struct gate *g, struct path *p, const struct gate_want *w);
void sched_learned_show(const struct path *p, struct pr_now now, struct gate_learned ret[GATE_LESSONS]);
/* Forgets the rates, and lets the connection limit be probed. */
void sched_learned_doubt(struct gate *g, struct path *p);
void sched_learned_drop(struct gate *g, struct path *p);
void sched_learned_read(struct gate *g, const struct learned_rows *rows);
/* The key of the row of a group of mail on the path. It lasts until the rows are flushed. */
struct pr_slice sched_learned_group_key(struct gate *g, const struct path *p, const char *group);
void sched_learned_flush(struct gate *g);

/* gate_stop.c */
void sched_path_stop(const struct gate *g, struct path *p); /* call it for a new path, or when its provider has changed */
void sched_stops_init(struct gate *g);
void sched_stops_set(struct gate *g, enum gate_stop what, struct pr_slice name, pr_mono until);
void sched_stops_end(struct gate *g, enum gate_stop what, struct pr_slice name);
void sched_stops_expire(struct gate *g);
uint64_t sched_stops_next(const struct gate *g);
void sched_stops_fini(struct gate *g);

/* gate_held.c */
void sched_held_init(struct gate *g);
void sched_held_fini(struct gate *g);
uint16_t sched_held_place(struct pr_slice name);
uint64_t sched_held_value(uint8_t step);
uint8_t sched_held_step(uint64_t n);
void sched_held_found(struct gate *g, const struct gate_record *r);
/* How much of `wanted` the lane may get now. For the rest a record is on its way. */
uint32_t sched_held_slots(struct gate *g, const struct entry *e, uint32_t wanted);
uint64_t sched_held_rate(struct gate *g, const struct entry *e, uint64_t wanted);
/* What missing lanes may have of the path, or (all) of its destination: connections, or messages of the rate. */
uint64_t sched_held_sum(const struct gate *g, const struct path *p, bool all, bool rate);
static inline uint64_t sched_held_missing(const struct gate *g, const struct path *p, bool all, bool rate)
{
    return g->learning ? sched_held_sum(g, p, all, rate) : 0;
}
void sched_held_flush(struct gate *g);
void sched_held_arrived(struct gate *g, bool ok);
void sched_held_tick(struct gate *g);
uint64_t sched_held_next(const struct gate *g);
void sched_held_check(const struct gate *g);

/* gate_openings.c */
struct gate_openings *sched_openings_new(pr_mono now, uint64_t seed);
/* After all entries have gone. */
void sched_openings_free(struct gate_openings *o);
/* For each item of a request. */
void sched_openings_ask(struct gate *g, struct entry *e, uint32_t wanted);
/* For each grant. */
struct mail_openings sched_openings_take(struct entry *e);

/* gate_reach.c */
/* Call it after the feedback of the same item. */
void sched_reach_report(struct gate *g, struct entry *e, const struct gate_want *w);
/* Decides which lanes are set aside, and queues grants for those whose standing has changed. */
void sched_reach_judge(const struct gate *g, struct path *p);

/* gate_alloc.c */
void sched_path_allocate(struct gate *g, struct path *p);
void sched_entry_charge(struct entry *e, uint32_t connections);
void sched_entry_push(struct entry *e);
/* Whether the lane has acknowledged the present grant. */
void sched_entry_mark(struct entry *e, bool acked);
/* Sets the entry's shares, and queues a grant if they have changed. */
void sched_entry_set(struct gate *g, struct entry *e, uint32_t slots, uint64_t rate);
/* Jobs that its lane could run now. */
uint32_t sched_entry_wants(const struct entry *e);
/* Number of connections that is useful for n jobs: limit x (1 - e^(-0.023 n)), rounded up, or one for two jobs if that is more; at most n. */
uint32_t sched_connections_for(uint32_t limit, uint64_t n);

#endif
