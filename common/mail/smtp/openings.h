/* openings.h - when a lane may open connections to a destination that has a connection rate.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_MAIL_SMTP_OPENINGS_H
#define PR_MAIL_SMTP_OPENINGS_H

#include <stdint.h>

/* Turns are given once. One that is lost on its way, or not used in time, is nobody's. */
struct mail_openings {
    uint64_t every_us; /* from one turn to the next; 0: there is no rate */
    uint32_t turns;
    uint32_t first_in_ms;
};

enum {
    MAIL_OPENINGS_AHEAD_MS = 1200, /* turns are given this far ahead: more than the time between a lane's requests */
    MAIL_OPENINGS_LATE_MS = 200,   /* a turn can be used so much later */
};

#endif
