/* slots.h - what a lane tells the gate about one path, and what it may use of it from then on. */
#ifndef PR_MAIL_SMTP_SLOTS_H
#define PR_MAIL_SMTP_SLOTS_H

#include "common/base/slice.h"
#include "common/mail/smtp/openings.h"
#include "common/mail/smtp/pushback.h"
#include "common/mail/smtp/reach.h"

struct gate_want {
    struct pr_slice destination;
    struct pr_slice pool;
    uint32_t open;              /* connections open now */
    uint32_t wants;             /* connections it could use */
    uint64_t acked_seq;         /* last grant that the lane applied: since then open <= its slots */
    uint32_t ok, site_failures; /* attempts since the last acknowledged request */
    struct pr_slice last_error; /* text of the last site failure */
    uint32_t silence_ms;        /* the remote host asked for silence, and so much of it is left */
    bool silence_all;           /* from all pools, not only from this one */
    bool urgent;                /* transactional mail waits */
    enum mail_reach reach;
    uint32_t openings; /* connections that wait for a turn of the connection rate */
    uint32_t accepted; /* connections that the host has accepted at the same time */
    struct mail_pushback pushback;
};

struct gate_slot {
    struct pr_slice destination;
    struct pr_slice pool;
    uint64_t seq;
    uint32_t slots;
    uint32_t messages_per_connection;
    uint32_t recipients_per_message;
    uint64_t rate_count, rate_per_ms; /* this lane's share; 0: unlimited */
    uint32_t idle_ms; /* other sources wait, so idle connections close after this time; 0: nobody waits */
    bool withheld;    /* a limit, suspension or back-off keeps the path from getting connections */
    bool others_work; /* other lanes deliver mail on this path */
    enum mail_standing standing;
    struct mail_openings openings;
    struct gate_groups groups;
};

#endif
