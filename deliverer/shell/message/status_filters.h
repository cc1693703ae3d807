/* status_filters.h - the files of delivery.status_filter and routes[].status_filter, and which apply to a message.
 *
 * Owns: the patterns, which never change. Thread: any. */
#ifndef PR_DELIVERER_SHELL_STATUS_FILTERS_H
#define PR_DELIVERER_SHELL_STATUS_FILTERS_H

#include "common/base/map.h"
#include "common/filter/content/status.h"
#include "common/mail/client/mail.h"

struct status_filters {
    struct pr_map by_file;
};

/* One that reached the limits of matching, and did not count. line 0: none did. */
struct slow_pattern {
    const char *file;
    unsigned line;
};

/* Files and lines that cannot be used are left out, and appended to `faults`. */
void dlv_status_filters_read(struct status_filters *f, const struct pr_config *c, struct pr_buf *faults);
void dlv_status_filters_fini(struct status_filters *f);
/* Changes the results in m. remote: "mx.example [192.0.2.1]". A value that is no failure status with a text is ignored.
 */
struct slow_pattern dlv_status_filters_apply(const struct status_filters *f, const struct pr_config *c,
                                             struct pr_slice routing_key, struct pr_slice remote, struct dlv_mail *m);

#endif
