/* quota.h - what the borrowers and keepers of quotas (scheduler/core/quota.h) say to each other. */
#ifndef PR_MAIL_QUOTA_H
#define PR_MAIL_QUOTA_H

#include "common/mail/envelope.h"

/* A ticket is used within this time of the borrower's last frame to the keeper, or not at all. */
enum { QUOTA_USE_MS = 4000 };

struct sched_quota {
    uint32_t connections;             /* messages at a time; 0: any number */
    uint64_t rate_count, rate_per_ms; /* messages in a time; 0: any number */
    uint64_t budget, budget_ms;       /* messages in each period of UTC; 0: any number */
    uint64_t reserve;                 /* the last so many of the budget are for transactional mail */
    bool calendar;                    /* the keeper takes the budget of each day from a calendar */
    bool reserve_if_used;             /* the reserve applies only if the keeper has seen transactional mail lately */
};

/* The state of a purse: the tickets of one quota for one class of a shard's mail. */
struct quota_ask_item {
    struct pr_slice name;
    uint64_t serial; /* of this purse: one that is opened again has another */
    struct sched_quota limit;
    enum mail_class class_;
    uint32_t busy, spare, want; /* messages on their way; unused tickets; tickets that it could use now */
    uint64_t seen, back;        /* totals: tickets received; tickets returned, because nothing was sent */
    bool empty;                 /* it takes the budget for used up, and wants to hear when that changes */
    bool gone;                  /* it needs no more, and the rest is not stated */
    uint32_t ahead;             /* unused tickets that it would like to have, if there are plenty */
    uint32_t accepted;          /* of a calendar: messages that hosts have accepted since its last item */
};
struct quota_ask {
    uint32_t keeper; /* the shard whose leader is asked */
    uint64_t epoch;  /* its term; 0: not known, it should say */
    uint32_t shard;
    uint64_t session; /* the borrower's term << QUOTA_SESSION_BITS, plus a counter */
    uint64_t seq;     /* 1: the listing */
    const struct quota_ask_item *items;
    size_t n;
    pr_mono sent; /* by the borrower's clock */
    struct pr_slice
        complaint; /* outside a session: why the day did not go well for the calendars that the items name */
};
enum { QUOTA_SESSION_BITS = 24 };

struct quota_grant_item {
    uint64_t serial, total; /* all tickets given to this purse */
    uint32_t use_ms;        /* they can be used for so long after `asked` */
    bool empty;             /* the budget is used up for this class */
    bool recall;            /* transactional mail waits for the tickets that it does not use */
    bool plenty;            /* nobody waits: it may keep unused tickets, and tell of changes later */
};
struct quota_grant {
    uint32_t keeper;
    uint64_t epoch;
    uint32_t shard;
    uint64_t session, seq; /* seq 0: it asks for a listing */
    const struct quota_grant_item *items;
    size_t n;
    pr_mono asked; /* `sent` of the latest ask */
};

#endif
