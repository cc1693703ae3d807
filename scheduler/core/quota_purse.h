/* quota_purse.h - the borrower's data (quota.h), private to quota_purse.c and quota_session.c. */
#ifndef PR_SCHEDULER_CORE_QUOTA_PURSE_H
#define PR_SCHEDULER_CORE_QUOTA_PURSE_H

#include "scheduler/core/internal.h"

/* The tickets of one quota for one class of this shard's mail. */
struct purse {
    struct sched_quota limit;
    enum mail_class class_;
    uint64_t serial;
    uint32_t keeper, refs; /* refs: wallets */
    uint32_t busy, spare, want;
    uint64_t seen, back;
    uint32_t accepted; /* by hosts; the keeper has not been told yet */
    pr_mono spare_until;
    bool empty;       /* the keeper has no more, or for a calendar: does not answer */
    bool spent;       /* a calendar: its flows should use other sources */
    bool plenty;      /* as the keeper says: it keeps unused tickets, and outlasts its wallets */
    uint32_t uses[2]; /* tickets, in the second of `used` and in the one before */
    pr_mono used;
    uint64_t message_ms; /* in its lines, from one end to the next */
    struct pr_list lines;
    pr_mono renewed; /* when they were last called back */
    struct pr_list parked, dirty, spares, unused, of_calendars;
    struct pr_slice key, name; /* key: the name and an octet for the class */
};

/* What this shard has told one keeper, and heard from it. */
struct quota_session {
    uint64_t epoch, session; /* 0: none yet */
    uint64_t sent, got;      /* frames */
    bool list, greeted;      /* a new session is due; the keeper wants to hear from us */
    bool urgent;             /* the changes cannot wait for the next beat */
    bool deaf;               /* its answers do not arrive, so we ask for nothing: the tickets would be lost to others */
    pr_mono beat_at;
    pr_mono asked; /* the first frame that is still without an answer; 0: none */
    size_t n_purses;
    struct pr_list dirty;
    uint64_t *gone; /* serials */
    size_t n_gone, cap_gone;
};

struct quotas {
    struct pr_map purses, by_serial;
    bool active; /* there is something to say */
    uint64_t serials, listings;
    uint64_t commit_ms, commits_ms;           /* the recent mean, and a sum for it */
    struct line *joined;                      /* by the job that is about to begin */
    uint64_t moves;                           /* changes of `spent` */
    struct pr_list spares, unused, calendars; /* purses: with unused tickets; without a wallet; with a calendar */
    struct pr_list kept;                      /* without a wallet, but likely to get one soon; the oldest first */
    struct pr_map found;                      /* quota_found.c: by flow, the leases whose site is unknown */
    pr_mono found_until;                      /* the listing waits for their sites until then */
    struct quota_session sessions[];          /* by shard */
};

/* quota_purse.c */
/* The keeper hears of it with the next frame. */
void sched_purse_touch(struct sched *s, struct purse *p);
/* The same, but that may be the next beat if it has plenty. */
void sched_purse_touch_later(struct sched *s, struct purse *p);
/* The unused tickets that it would like to have. */
uint32_t sched_purse_ahead(const struct sched *s, const struct purse *p);
/* It no longer has plenty, so it returns what it does not need now. */
void sched_purse_run_short(struct sched *s, struct purse *p);
void sched_purse_return_spares(struct sched *s, struct purse *p);
/* Gives the queues that wait for it their turn. */
void sched_purse_wake(struct sched *s, struct purse *p);
/* Moves those that were kept for long enough to `unused`. */
void sched_purses_age(struct sched *s);
void sched_purse_free(struct sched *s, struct purse *p);

/* quota_line.c */
struct line *sched_line_with_room(const struct sched *s, const struct purse *p, struct dest *d, bool with_credit);
bool sched_lines_are_useful(const struct sched *s);
/* For a job that takes a ticket of this purse. The line belongs to the wallet. */
struct line *sched_line_new(struct sched *s, struct purse *p, struct wallet *w, const struct job *j);
void sched_line_free(struct line *l); /* NULL is a no-op */
struct wallet *sched_line_wallet(const struct line *l);
uint32_t sched_line_connection(const struct line *l);
uint64_t sched_line_id(const struct line *l); /* NULL: 0 */
/* A job begins (1) or ends (-1); l may be NULL. Returns the change in what p has on its way. */
int sched_line_count(struct sched *s, struct line *l, const struct purse *p, int by);
/* They take no more jobs. */
void sched_lines_close(struct purse *p);

/* quota_found.c */
bool sched_found_awaits_sites(const struct sched *s);
void sched_found_fini(struct sched *s);

/* quota_session.c: for how long the keeper has left a frame unanswered. */
uint64_t sched_purse_unanswered_ms(const struct sched *s, const struct purse *p);

#endif
