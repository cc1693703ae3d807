/* reach_internal.h - the state of reach.h, and what the other files of the lane ask it. */
#ifndef PR_DELIVERER_CORE_REACH_INTERNAL_H
#define PR_DELIVERER_CORE_REACH_INTERNAL_H

#include "common/base/buf.h"
#include "common/base/map.h"
#include "deliverer/core/reach.h"
#include "deliverer/core/results/record.h"

enum { REACH_REMEMBERED = 1024 };

struct dest_reach {
    enum mail_standing standing;
    enum mail_reach told;
    bool failing;         /* its last new connection got no answer */
    bool resting;         /* it asks for no further slots, so that other deliverers get them */
    bool hungry;          /* it had more mail than connections when it was last looked at */
    bool one_domain;      /* as in the last dlv_try, like host and route */
    bool looks_up, by_mx; /* likewise */
    bool witnessed;       /* its last failure is in the evidence */
    bool moved;           /* the host has decided a job since it was last looked at */
    bool moving;          /* and lately: its connections do not hang */
    uint8_t rests;        /* in a row */
    uint64_t host;
    struct pr_buf route;
    pr_mono stalls_at; /* 0: no connection waits for its first answer */
    pr_mono rests_until, failing_until, moved_at;
    struct pr_list link; /* in lane_reach.failing */
};

struct probe_target {
    struct pr_buf destination, route;
};

struct source_checks {
    const struct dlv_source_ops *ops; /* NULL: sources are not checked */
    void *data;
    struct pr_map suspects;  /* by source */
    bool probing;            /* the lane's probe checks a source */
    struct suspect *current; /* whose check that is; NULL if it has ended meanwhile */
    pr_mono slot_by, next_check;
    bool changed;
    struct probe_target reached[2]; /* the last destinations that a source has connected to */
    unsigned latest;
};

struct lane_reach {
    bool ailing;                 /* it reaches nothing */
    struct dlv_record evidence;  /* hosts that work, and have failed since the last success */
    pr_mono succeeded, moved_at; /* a connection; a job */
    struct {
        uint64_t name;
        pr_mono at;
    } reached[REACH_REMEMBERED]; /* destinations, by hash */
    struct pr_list failing;      /* destinations, the next one to probe first */
    struct dlv_dest *probed;
    struct dlv_conn *probe; /* NULL: it waits for a slot */
    pr_mono next_probe;
    uint8_t probes; /* that have failed in a row */
    bool troubled, news;
    bool doubts_resolver, lacks_resolver;
    struct pr_buf destination, error;
    struct source_checks sources;
};

void dlv_reach_init(struct dlv_lane *l);
void dlv_reach_fini(struct dlv_lane *l);
void dlv_reach_tick(struct dlv_lane *l, pr_mono now);
void dlv_reach_dest_free(struct dlv_lane *l, struct dlv_dest *d);
void dlv_reach_opened(struct dlv_lane *l, struct dlv_conn *conn);
void dlv_reach_ready(struct dlv_lane *l, struct dlv_conn *conn, pr_mono now);
void dlv_reach_closed(struct dlv_lane *l, const struct dlv_conn *conn, pr_mono now);
/* Comes before all other plans for the destination. True: *ret is an action. */
bool dlv_reach_plan(struct dlv_lane *l, struct dlv_dest *d, struct dlv_lane_action *ret, pr_mono now);
/* When the destination must be looked at again. */
pr_mono dlv_reach_deadline(const struct dlv_lane *l, const struct dlv_dest *d);
/* It opens no connection for mail; those that work go on. */
bool dlv_reach_holds_back(const struct dlv_lane *l, const struct dlv_dest *d);
/* The connections that get jobs meanwhile. */
uint32_t dlv_reach_working(const struct dlv_dest *d);
bool dlv_reach_wants_probe(const struct dlv_lane *l, const struct dlv_dest *d);
/* What to ask the gate for, if so many jobs could run. */
uint64_t dlv_reach_wants(const struct dlv_lane *l, const struct dlv_dest *d, uint64_t need);
enum mail_reach dlv_reach_state(const struct dlv_lane *l, const struct dlv_dest *d, uint32_t wants);

/* source_check.c */
void dlv_source_checks_fini(struct source_checks *c);
void dlv_source_checks_plan(struct dlv_lane *l, pr_mono now);
/* A host has said something to the destination's source; a new connection from it is ready. */
void dlv_source_answered(struct dlv_lane *l, const struct dlv_dest *d);
void dlv_source_connected(struct dlv_lane *l, const struct dlv_dest *d);
/* The lane's probe got no answer, or no slot. */
void dlv_source_probe_failed(struct dlv_lane *l, pr_mono now);
/* Failures at the destination are put down to its source, and not to this deliverer. */
bool dlv_source_is_blamed(const struct dlv_dest *d);
bool dlv_source_is_barred(const struct dlv_lane *l, struct pr_slice source);

#endif
