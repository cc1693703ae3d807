/* control.h - finds how much a receiver takes from one source: connections, messages over each, and messages in an
 * hour. It gets the reports of lanes and the time, and has no timers: nothing needs to change while no mail moves.
 * scheduler/DESIGN.md, section 9, explains the rules.
 *
 * Owns: nothing. Thread: any one. Errors: none. */
#ifndef PR_SCHEDULER_GATE_CONTROL_H
#define PR_SCHEDULER_GATE_CONTROL_H

#include "common/base/clock.h"
#include "common/mail/smtp/pushback.h"

struct control_report {
    uint32_t ok;
    struct mail_pushback pushback;
    /* Connections, of all lanes: */
    uint32_t ceiling, lent, accepted;
    bool hungry;       /* mail waits that the window has no room for */
    bool others_probe; /* another source tries whether a confirmed limit still holds */
};

/* A number that the receiver would not let us pass, and when to try that again. */
struct control_mark {
    uint32_t level; /* 0: none */
    uint16_t owed;  /* messages to deliver first */
    uint8_t tries;  /* that have failed */
    pr_mono at, until;
};
enum {
    CONTROL_CONFIRMED = 2,        /* after so many tries the next one makes probes rare */
    CONTROL_MS_PER_OWED = 7200,   /* time pays too, so that a small sender also probes */
    CONTROL_COSTLY_PROBE = 30000, /* messages owed for a probe that costs many refusals */
};

/* ---- connections (control_window.c) ---- */

enum delay_stage { DELAY_WATCHING, DELAY_BACK, DELAY_BELOW, DELAY_LOWEST };

struct control_window {
    uint32_t size;
    uint32_t proven;    /* so many have worked together for a round */
    uint32_t candidate; /* is proven at the end of this round */
    uint32_t turned_at; /* where a refusal last ended the way back from a loss */
    uint32_t round_ok;
    uint32_t ok;   /* since `changed` */
    bool raised;   /* since the last refusal */
    bool worked;   /* ever */
    bool careful;  /* it grows by one, after a message for each connection */
    bool by_delay; /* more connections have made the replies slower */
    bool punished; /* it has not recovered from a loss that followed a probe */
    bool punished_before;
    bool fell;                  /* far, since `turned_at` */
    enum delay_stage trial : 8; /* control_delay.c has chosen the size; a refusal ends that */
    pr_mono changed, round_since;
    struct control_mark limit;
    struct control_mark dip; /* below what was proven; it becomes the limit if it lasts */
};
void sched_window_init(struct control_window *w, uint32_t size, pr_mono now);
/* The receiver takes no more than `level` connections now. */
void sched_window_refused(struct control_window *w, uint32_t level, pr_mono now);
/* For a report without refusals. may_rise: nothing else speaks against more connections. */
void sched_window_step(struct control_window *w, const struct control_report *r, bool may_rise, pr_mono now);
/* The receiver takes nothing. The window starts again with one connection. */
void sched_window_away(struct control_window *w, pr_mono now);

void sched_mark_failed(struct control_mark *m, uint64_t least_ms, pr_mono now);
void sched_mark_pay(struct control_mark *m, uint32_t ok);
bool sched_mark_due(const struct control_mark *m, pr_mono now);

/* ---- replies that get slower (control_delay.c) ---- */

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
        uint32_t from; /* the window */
        uint32_t skip; /* messages that began under another one */
        int32_t slow_mean;
        pr_mono began;
    } search;
};
void sched_delay_recall(struct control_delay *d, uint64_t usual);
/* False: the window must not rise now. */
bool sched_delay_step(struct control_delay *d, struct control_window *w, const struct control_report *r, pr_mono now);

/* ---- messages in an hour (control_rate.c) ---- */

struct control_rate {
    uint32_t per_hour; /* 0: unlimited */
    uint32_t settled;  /* before the last rises */
    uint32_t ok;       /* since `since` */
    uint32_t span_ms;  /* how long the receiver takes to object to a rate */
    uint8_t rises;     /* in a row */
    uint8_t futile;    /* reductions in a row that have not ended the refusals */
    bool measuring;    /* `since` was a refusal, and mail has waited ever since */
    pr_mono since;
    struct control_mark limit;
};
void sched_rate_step(struct control_rate *c, const struct control_report *r, pr_mono now);

/* ---- all of them (control.c) ---- */

enum { CONTROL_CUTS_ALIKE = 3 }; /* connections that ended after the same number of messages prove a limit */

struct control {
    struct control_window window;
    struct control_delay delay;
    struct control_rate rate;
    struct control_mark cut; /* messages over one connection */
};
void sched_control_step(struct control *c, const struct control_report *r, pr_mono now);
/* The limits may have changed. */
void sched_control_doubt(struct control *c);

/* What has been learned; 0: no such limit was met. */
struct control_limits {
    uint32_t connections, per_connection, per_hour;
};
struct control_limits sched_control_limits(const struct control *c);

#endif
