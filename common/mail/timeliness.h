/* timeliness.h - how much transactional mail was on time, in one shard or in all of them. */
#ifndef PR_MAIL_TIMELINESS_H
#define PR_MAIL_TIMELINESS_H

#include "common/mail/envelope.h"

/* Their order is that on the bus. */
enum mail_period { MAIL_LAST_5M, MAIL_LAST_30M, MAIL_LAST_1H, MAIL_LAST_6H, MAIL_LAST_1D, MAIL_PERIOD_NR };

struct mail_timeliness {
    uint64_t on_time[MAIL_PERIOD_NR], late[MAIL_PERIOD_NR];
    uint64_t waiting; /* late, and still in the queue */
};

/* A bounce has the class of the mail that it returns, but nobody is waiting for it. */
static inline enum mail_class mail_class_counted(enum mail_class class_, bool has_sender)
{
    return class_ == MAIL_CLASS_TRANSACTIONAL && !has_sender ? MAIL_CLASS_NORMAL : class_;
}

#endif
