/* keep.h - which mail is kept after it has left the queue. */
#ifndef PR_CONF_KEEP_H
#define PR_CONF_KEEP_H

#include "common/conf/config.h"
#include "common/mail/envelope.h"

/* 0: it is not kept. */
uint64_t pr_config_keep_ms(const struct pr_config *c, struct pr_slice tenant, enum mail_class class_);

#endif
