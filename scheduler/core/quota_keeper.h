/* quota_keeper.h - the data of a keeper (quota.h), private to its files: quota_keeper.c talks to the shards,
 * quota_account.c decides who gets a ticket, and quota_budget.c counts hours and days. */
#ifndef PR_SCHEDULER_CORE_QUOTA_KEEPER_H
#define PR_SCHEDULER_CORE_QUOTA_KEEPER_H

#include "common/base/alloc.h"
#include "common/base/list.h"
#include "common/base/map.h"
#include "common/base/timerq.h"
#include "scheduler/core/quota.h"
#include "scheduler/core/quota_bounds.h"

enum { QUOTA_AGAIN_MS = 1000 /* after the log has refused a row */ };

struct quota_budget {
    uint64_t amount;                 /* in this period; UINT64_MAX: any number */
    uint64_t reserve[MAIL_CLASS_NR]; /* of that, what each class leaves for the higher ones */
    uint64_t period;                 /* its number */
    uint64_t spent, bound;           /* lent in it; what is stored */
    bool turned;                     /* the period began without a stored row */
    bool storing, has_row;
    bool made_up;                 /* for what a recovery has lost */
    bool unsaved;                 /* the calendar's state has changed */
    pr_mono save_at;              /* for the count of accepted mail; 0: it is stored */
    struct warmup_record *warmup; /* NULL: no calendar */
};

/* One quota. */
struct quota_account {
    struct sched_quota limit;
    uint64_t id, hash;
    uint64_t out;    /* tickets lent, used or not */
    uint64_t unused; /* of these */
    uint64_t level;  /* messages that the rate allows now, times rate_per_ms */
    pr_mono filled;
    pr_mono short_until; /* somebody had to wait, so nothing is lent ahead until then */
    struct quota_budget budget;
    unsigned empty; /* classes for which the budget is used up, a bit each */
    struct pr_list loans, wanting[MAIL_CLASS_NR];
    uint64_t pass[MAIL_CLASS_NR], last_pass; /* classes take turns by stride, as in pick.c */
    struct pr_list unrecorded;               /* it waits for stored bounds */
    struct pr_timer timer;
    struct pr_slice name;
};

/* What a purse has of an account. */
struct quota_loan {
    struct quota_account *account;
    struct quota_borrower *of;
    enum mail_class class_;
    uint64_t serial, busy, spare, want;
    uint64_t given, seen, back;
    bool recalled, listed, plenty;
    struct pr_list of_account, of_borrower, wanting, dirty;
};

struct quota_borrower {
    uint64_t session, seq, sent;
    pr_mono heard, asked; /* its last frame, by our clock and by its own */
    bool missing;         /* it has not listed yet, so its stored bounds count */
    bool listed, answer;
    bool silent;         /* for so long that it can use no more tickets */
    struct pr_map loans; /* serial -> struct quota_loan */
    struct pr_list all, dirty;
    struct quota_bounds bounds;
};

struct quota_keeper {
    uint32_t shard, n_missing;
    uint32_t n_shards; /* the borrowers in use; it grows */
    uint64_t epoch, ids;
    const struct quota_keeper_actions *act;
    void *data;
    struct pr_now now;
    pr_mono since; /* the takeover */
    pr_mono begun; /* tickets of the keeper before may have been used until then */
    pr_mono hello_at, lower_at, write_at;
    bool draining;
    uint64_t recovered_ms, spent_ms; /* sched_quota_keeper_recovered */
    struct pr_map accounts, by_id;
    struct pr_list unrecorded;
    struct pr_timerq timers;
    struct quota_borrower borrowers[QUOTA_BORROWERS_MAX];
};

static inline uint64_t loan_pending(const struct quota_loan *l) { return l->given - l->seen; }
static inline uint64_t loan_out(const struct quota_loan *l) { return l->busy + l->spare + loan_pending(l); }
static inline uint64_t loan_unused(const struct quota_loan *l)
{
    return l->of->silent ? 0 : l->spare + loan_pending(l);
}

/* quota_account.c */
struct quota_account *sched_account_get(struct quota_keeper *k, struct pr_slice name, const struct sched_quota *limit);
void sched_account_free(struct quota_account *a);
/* Brings rate and budget up to the present. Call it before any change. */
void sched_account_settle(struct quota_keeper *k, struct quota_account *a);
/* Lends what can be lent, and frees the account if nothing of it need be remembered. */
void sched_account_serve(struct quota_keeper *k, struct quota_account *a);
/* After that: brings the unused tickets of the loan up to so many, as far as there are plenty. */
void sched_loan_stock(struct quota_keeper *k, struct quota_loan *l, uint64_t ahead);
/* Serves it again after at most so long. */
void sched_account_wake(struct quota_keeper *k, struct quota_account *a, uint64_t after_ms);
void sched_account_refund(struct quota_account *a, uint64_t n);
/* Adds the loan to the sums of its account (by = 1), or takes it out (-1). */
void sched_loan_count(struct quota_loan *l, int by);
/* Puts it into the line of its class, or takes it out. */
void sched_loan_queue(struct quota_loan *l);
/* Its shard hears of it with the next grant. */
void sched_loan_touch(struct quota_loan *l);
/* True: its shard's stored bounds cover what it has, and so many more. */
bool sched_loan_cover(const struct quota_loan *l, uint64_t more);

/* quota_budget.c */
void sched_budget_settle(struct quota_keeper *k, struct quota_account *a);
/* Transactional mail has asked for this quota. */
void sched_budget_use_reserve(struct quota_keeper *k, struct quota_account *a);
bool sched_budget_empty(const struct quota_account *a, enum mail_class class_);
/* Tickets that may be lent, and stored, before they are used. */
uint64_t sched_budget_ahead(const struct quota_account *a);
/* True: the stored row covers one more ticket. Otherwise it asks for one that does. */
bool sched_budget_covered(struct quota_keeper *k, struct quota_account *a);
/* For how long a ticket may be used. */
uint32_t sched_budget_use_ms(const struct quota_keeper *k, const struct quota_account *a);
/* False: the account may be forgotten, and its row is being deleted. */
bool sched_budget_keep(struct quota_keeper *k, struct quota_account *a);
void sched_budget_accepted(struct quota_keeper *k, struct quota_account *a, enum mail_class class_, uint32_t n);
void sched_budget_spoil(struct quota_keeper *k, struct quota_account *a, struct pr_slice why);

#endif
