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
    bool has_backlog;  /* mail waits that the window has no room for */
    bool worked;       /* the host has taken mail */
    bool careful;      /* after a back-off: one connection more for a message over each */
    bool others_probe; /* another source tries whether a confirmed limit still holds */
};

/* A number that the receiver would not let us pass, and when to try that again. */
struct control_mark {
    uint32_t level;    /* 0: none */
    uint32_t tries;    /* that have failed */
    uint64_t known_ms; /* from the first of them to the last */
    pr_mono at, until;
};
/* A limit that has held for so long is no accident, and a receiver's reaction to a probe has shown by then. */
enum { CONTROL_CONFIRMED_MS = 240 * 1000 };
/* The wait for the next try grows with known_ms. */
void sched_mark_failed(struct control_mark *m, uint64_t least_ms, pr_mono now);

/* ---- connections (control_window.c) ---- */

enum window_state {
    WINDOW_RAISED,
    WINDOW_HOLDING, /* at what the host has allowed */
    WINDOW_TESTING, /* control_delay.c tries fewer connections */
    WINDOW_STATE_NR
};

struct control_window {
    enum window_state state;
    uint32_t size;
    const char *reason; /* of the last change */
    uint32_t proven;    /* so many have worked together for a round */
    uint32_t candidate; /* is proven at the end of this round */
    uint32_t turned_at; /* where a refusal last ended the way back from a loss */
    uint32_t round_ok;
    uint32_t ok;   /* since `changed` */
    bool by_delay; /* more connections have made the replies slower */
    bool punished; /* it has not recovered from a loss that followed a probe */
    bool punished_before;
    bool dropped_sharply; /* since `turned_at` */
    pr_mono changed, round_since;
    struct control_mark limit;
    struct control_mark dip; /* below what was proven; it becomes the limit if it lasts */
};
void sched_window_init(struct control_window *w, uint32_t size, pr_mono now);
/* The only writer of `state` and `size`. */
void sched_window_move(struct control_window *w, enum window_state to, uint32_t size, const char *reason, pr_mono now);
/* The receiver takes no more than `level` connections now. */
void sched_window_refused(struct control_window *w, uint32_t level, pr_mono now);
/* For a report without refusals. may_rise: nothing else speaks against more connections. */
void sched_window_step(struct control_window *w, const struct control_report *r, bool may_rise, pr_mono now);
/* The receiver takes nothing. The window starts again with one connection. */
void sched_window_away(struct control_window *w, bool worked, pr_mono now);
static inline const struct control_mark *sched_window_mark(const struct control_window *w)
{
    return w->dip.level != 0 ? &w->dip : &w->limit;
}

/* ---- replies that get slower (control_delay.c) ---- */

enum delay_stage { DELAY_BACK, DELAY_BELOW, DELAY_LOWEST };

/* Times are pr_mail_delay. */
struct control_delay {
    int32_t usual;
    int32_t recent, weight; /* a mean of so many messages */
    int32_t noise, last;    /* the variance, from the jumps between reports */
    uint32_t quick_at;      /* the last window with usual times */
    struct {
        uint32_t size, n;
    } next; /* the one that follows it, and the usual messages since */
    struct delay_sample {
        uint32_t sum, n;
        int32_t excess;
    } sample;
    struct delay_search {
        enum delay_stage stage;
        uint32_t from; /* the window */
        uint32_t skip; /* messages that began under another one */
        int32_t slow_mean;
        pr_mono began;
    } search;
};
void sched_delay_recall(struct control_delay *d, uint64_t usual);
/* False: the window must not rise now. */
bool sched_delay_step(struct control_delay *d, struct control_window *w, const struct control_report *r, pr_mono now);

/* ---- all of them (control.c) ---- */

enum {
    CONTROL_WITNESSES = 3,                 /* connections that end alike, or sources that are refused, prove a limit */
    CONTROL_CUT_KEPT_MS = 6 * 3600 * 1000, /* nothing shows that a host would now take more over a connection */
};

struct control {
    struct control_window window;
    struct control_delay delay;
    struct mail_throttle rate;
    struct control_mark cut; /* messages over one connection */
};
void sched_control_step(struct control *c, const struct control_report *r, pr_mono now);
/* The limits may have changed. */
void sched_control_doubt(struct control *c);

static inline uint32_t sched_control_per_connection(const struct control *c)
{
    return c->cut.tries == CONTROL_WITNESSES ? c->cut.level : 0;
}

#endif
