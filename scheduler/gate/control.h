/* control.h - finds how much a receiver takes from one source: connections, messages over each, and messages in an
 * hour. It gets the reports of lanes and the time, and has no timers: nothing needs to change while no mail moves.
 * scheduler/DESIGN.md, section 9, explains the rules.
 *
 * Owns: nothing. Thread: any one. Errors: none. */
#ifndef PR_SCHEDULER_GATE_CONTROL_H
#define PR_SCHEDULER_GATE_CONTROL_H

#include "common/base/clock.h"
#include "common/mail/smtp/throttle.h"

struct control_report {
    uint32_t ok;
    struct mail_pushback pushback;
    /* Connections, of all lanes: */
    uint32_t ceiling, lent, accepted;
    bool has_backlog; /* mail waits that the window has no room for */
    bool waits;       /* sched_path_mail_waits */
    bool worked;      /* the host has taken mail */
    bool careful;     /* after a back-off or slow replies: one connection more for a message over each */
    bool inherited;   /* the lane has delivered mail there under the previous gate */
    uint64_t since_ok_ms;
};

/* A number that the receiver would not let us pass, and when to try that again. */
struct learned_limit {
    uint32_t level;    /* 0: none */
    uint32_t tries;    /* that have failed */
    uint64_t known_ms; /* from the first of them to the last */
    pr_mono at, until;
};
/* How long the level has held. The time for which a probe is overdue does not count: no mail was there to make it. */
uint64_t sched_limit_held_ms(const struct learned_limit *m, pr_mono now);

/* ---- connections (control_window.c) ---- */

enum window_state {
    WINDOW_RAISED,
    WINDOW_HOLDING, /* at what the host has allowed */
    WINDOW_TESTING, /* control_delay.c tries fewer connections */
    WINDOW_STATE_NR
};

struct control_window {
    enum window_state state : 8;
    uint32_t size;
    const char *reason;   /* of the last change */
    uint32_t proven;      /* so many have worked together for a round */
    uint32_t ok;          /* since `changed` */
    uint32_t refused_at;  /* the size after the last refusal */
    uint32_t punished_at; /* a block has followed one connection more than this */
    pr_mono changed, began;
    struct learned_limit turn; /* where a refusal has last ended a rise */
    struct learned_limit limit;
    struct learned_limit dip; /* below what was proven; it becomes the limit if it lasts */
};
void sched_window_init(struct control_window *w, uint32_t size, pr_mono now);
/* The only writer of `state` and `size`. */
void sched_window_move(struct control_window *w, enum window_state to, uint32_t size, const char *reason, pr_mono now);
/* The receiver takes no more than `level` connections now. */
void sched_window_refused(struct control_window *w, uint32_t level, pr_mono now);
/* Ends a test: replies are quick again. at_limit: with one connection more they were slow. */
void sched_window_slowed(struct control_window *w, bool at_limit, pr_mono now);
/* For a report without refusals. may_rise: nothing else speaks against more connections. */
void sched_window_step(struct control_window *w, const struct control_report *r, bool may_rise, pr_mono now);
/* Other sources have the connections, so the receiver has not seen the last rise yet. */
void sched_window_withheld(struct control_window *w, pr_mono now);
/* All mail has been deferred for a while. With a single connection, a block at MAIL looks like that. */
void sched_window_paused(struct control_window *w, pr_mono now);
/* The receiver takes nothing. The window starts again with one connection. */
void sched_window_away(struct control_window *w, bool worked, pr_mono now);
static inline const struct learned_limit *sched_window_mark(const struct control_window *w)
{
    return w->dip.level != 0 ? &w->dip : &w->limit;
}

/* ---- replies that get slower (control_delay.c) ---- */

enum { CONTROL_DELAY_SAMPLE = 48 /* messages */ };
struct control_delay {
    int32_t usual, weight;      /* the mean pr_mail_delay of so many messages */
    uint32_t quick_at, slow_at; /* sizes of the window */
    bool is_limit;              /* fewer connections have been quicker */
    struct delay_sample {
        uint32_t size, skip; /* the window at its start; messages that began earlier */
        int32_t n, sum, excess;
    } sample;
};
/* The window is taken over from another gate. If replies are very slow, it may have been in a tarpit. */
void sched_delay_inherit(struct control_delay *d);
/* False: the window must not rise now. */
bool sched_delay_step(struct control_delay *d, struct control_window *w, const struct control_report *r, pr_mono now);

/* ---- all of them (control.c) ---- */

enum {
    CONTROL_CUTS = 3,                      /* connections that end alike prove a limit */
    CONTROL_CUT_KEPT_MS = 6 * 3600 * 1000, /* nothing shows that a host would now take more over a connection */
};

struct control {
    struct control_window window;
    struct control_delay delay;
    struct mail_throttle rate;
    struct learned_limit cut; /* messages over one connection */
};
void sched_control_step(struct control *c, const struct control_report *r, pr_mono now);

static inline uint32_t sched_control_per_connection(const struct control *c)
{
    return c->cut.tries == CONTROL_CUTS ? c->cut.level : 0;
}

#endif
