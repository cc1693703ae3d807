/* match.h - which message of ours a bounce, complaint or automatic reply is about, and the event that it gives.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_FEEDBACK_MATCH_H
#define PR_FEEDBACK_MATCH_H

#include "common/delivery/feedback/report.h"
#include "common/delivery/feedback/verp.h"
#include "common/mail/heard.h"

enum pr_match { PR_MATCH_NO_REPORT /* or none that belongs at this address */, PR_MATCH_NONE, PR_MATCH_FOUND };

/* The report came to a complaint address, then *name is set if FOUND; or to the valid return path *name; or to neither.
 */
enum pr_match pr_report_match(const struct pr_report *r, const struct verp_rules *rules, bool complaint_address,
                              bool return_path, pr_wall now, struct verp_name *name);
/* False: this kind of report gives none. The event borrows from the report and from room. */
bool pr_report_event(const struct pr_report *r, const struct verp_rules *rules, const struct verp_name *name,
                     struct pr_buf *room, struct mail_heard *ret);

#endif
