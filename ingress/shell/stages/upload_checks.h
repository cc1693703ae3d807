/* upload_checks.h - rules about the content of a message, as a part of its upload. */
#ifndef PR_INGRESS_SHELL_UPLOAD_CHECKS_H
#define PR_INGRESS_SHELL_UPLOAD_CHECKS_H

#include "common/base/slice.h"

struct lookups;
struct pr_checks_rules;
struct upload;

/* Call before the first byte. rules: NULL is a no-op. client: its address, for the log. What the envelope of the commit points to
 * is then borrowed until the upload has ended. */
void ing_upload_check(struct upload *u, struct lookups *lookups, struct pr_checks_rules *rules, struct pr_slice client);

void ing_upload_canonical(struct upload *u, struct lookups *lookups, bool utf8);
void ing_upload_copy(struct upload *u, struct lookups *lookups);
void ing_upload_find_hosted(struct upload *u, struct lookups *lookups);
bool ing_upload_proxy(struct upload *u, struct lookups *lookups, const char *filter);

#endif
