/* reports.h - the section `reports`: who is told, and in which words. Results are borrowed from the configuration. Thread: any. */
#ifndef PR_CONF_REPORTS_H
#define PR_CONF_REPORTS_H

#include "common/conf/config.h"
#include "common/mail/dsn/dsn.h"

enum pr_notice { PR_NOTICE_BOUNCE, PR_NOTICE_DOUBLE_BOUNCE, PR_NOTICE_DELAY };
bool pr_config_notifies(const struct pr_config *c, enum pr_notice notice);
/* Appends the address, which is ASCII. */
void pr_config_notice_recipient(const struct pr_config *c, enum pr_notice notice, struct pr_buf *out);
/* The words for a report about a message with this sender and header; NULL: Postrider's own. */
const struct mail_dsn_text *pr_config_report_text(const struct pr_config *c, enum mail_dsn_kind kind, struct pr_slice sender,
                                                  struct pr_slice header);
bool pr_conf_template_is_for(const struct pr_conf_template *t, enum mail_dsn_kind kind, struct pr_slice domain);

#endif
