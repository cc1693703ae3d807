/* log_postfix.h - a log event as lines of Postfix's mail log, for programs that read these (fail2ban, pflogsumm).
 *
 *   TIME HOST postfix/smtpd[PID]: ID: client=unknown[192.0.2.1]
 *   TIME HOST postfix/qmgr[PID]: ID: from=<a@b>, size=1234, nrcpt=1 (queue active)
 *   TIME HOST postfix/smtp[PID]: ID: to=<c@d>, relay=mx.d[192.0.2.2]:25, delay=0.2, ..., dsn=2.0.0, status=sent (250 Ok)
 *   TIME HOST postfix/smtpd[PID]: NOQUEUE: reject: RCPT from unknown[192.0.2.1]: 550 5.7.1 <x@y>: ...
 *
 * Events that Postfix does not have keep Postrider's own form after that head. Pure; octets outside graphic ASCII become ?. */
#ifndef PR_BASE_LOG_POSTFIX_H
#define PR_BASE_LOG_POSTFIX_H

#include "common/base/log.h"

struct pr_log_postfix {
    struct pr_slice time; /* RFC 3339 */
    const char *host;
    const char *program; /* postrider-ingress and the like */
    uint64_t pid;
};

void pr_log_postfix(struct pr_buf *out, const struct pr_log_postfix *head, enum pr_log_level level, const char *event,
                    const struct pr_log_field *fields);
/* True if Postfix has a line for the event. */
bool pr_log_postfix_knows(const char *event);

#endif
