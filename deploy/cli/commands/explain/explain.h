/* explain.h - the second half of `postrider explain`: how mail for an address is sent. Thread: main. */
#ifndef PR_DEPLOY_CLI_COMMANDS_EXPLAIN_EXPLAIN_H
#define PR_DEPLOY_CLI_COMMANDS_EXPLAIN_EXPLAIN_H

#include <jansson.h>

#include "common/mail/suppression.h"
#include "deploy/cli/base/cli.h"
#include "ingress/core/marks.h"

/* The listener of that name, or else the first one; with a login the first one that has AUTH. NULL: there is none. */
const struct pr_conf_listener *cli_explain_listener(const struct pr_config *c, const char *name, bool login);
/* The marks of the mail that --login and --listener describe. by: the setting that decides and its place, appended. */
void cli_explain_marks(const struct cli *c, const struct pr_config *config, struct mail_marks *ret, struct pr_buf by[MAIL_MARK_NR]);
/* The same marks, and those that the client may name, as one line without its end. trusted: it comes from a trusted network. */
void cli_explain_marks_line(const struct cli *c, const struct pr_config *config, bool trusted, struct pr_buf *out);
/* The question to the suppression list about that mail. at_rcpt: as the ingress asks it, before the header may name other marks. */
struct mail_suppress_query cli_explain_query(const struct cli *c, const struct pr_config *config, struct pr_slice address, bool at_rcpt);
/* *ret: why the list stops the mail, or MAIL_CAUSE_NR. False: no scheduler has answered. */
bool cli_explain_suppressed(struct pr_config *config, const struct mail_suppress_query *q, enum mail_cause *ret);
/* Calls fn for each source of the pool (NULL: the system's) that the destination refuses. destination: as the API shows it. */
void cli_explain_refused(const struct pr_config *c, const json_t *destination, const struct pr_conf_pool *pool, struct pr_slice domain,
                         struct pr_slice class_, void (*fn)(void *data, const char *text), void *data);
/* set_by: the setting and its place. */
typedef void (*cli_explain_fact_fn)(void *data, const char *what, const char *value, const struct pr_buf *set_by);
/* Tells the limits of the destination, to which mail for the domain goes, and those that they replace. */
void cli_explain_limits(const struct pr_config *config, struct pr_slice domain, struct pr_slice destination, cli_explain_fact_fn fact, void *data);
/* Tells the limits for mail of this tenant there. */
void cli_explain_tenant(struct pr_config *config, struct pr_slice tenant, struct pr_slice destination, cli_explain_fact_fn fact, void *data);
/* Appends the destination that a normalised domain has by its mail exchangers; nothing if the DNS does not name them. */
void cli_explain_site(struct pr_config *config, struct pr_slice domain, struct pr_buf *out);
/* Appends the routing key of mail with --to and --from. *ret_pool NULL: the system chooses. False: no address, or a
 * table fails. */
bool cli_explain_route(const struct cli *c, struct pr_config *config, struct pr_buf *key,
                       const struct pr_conf_pool **ret_pool);
/* Prints the result for --to, --from and --login; returns the exit code. */
int cli_explain_way(const struct cli *c, struct pr_config *config);

#endif
