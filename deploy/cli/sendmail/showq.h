/* showq.h - mailq for users without access to the admin API. The process that empties the maildrop answers on the
 * socket `showq` there. A request is one octet, which only chooses the format, so a user cannot change anything. Users
 * of sendmail.mailq_users get the list, and others the totals. The last octet of the answer is the exit code.
 *
 * Thread: main. */
#ifndef PR_DEPLOY_CLI_SENDMAIL_SHOWQ_H
#define PR_DEPLOY_CLI_SENDMAIL_SHOWQ_H

#include "deploy/cli/client/api.h"

struct showq {
    int fd; /* -1: not listening */
    unsigned children;
};

void cli_showq_listen(struct showq *s, const struct pr_config *config);
/* Answers one client in a child process, so that the maildrop never waits for it. */
void cli_showq_accept(struct showq *s, const char *config_file);
/* Collects the children that have ended. */
void cli_showq_reap(struct showq *s);

/* Prints the answer and sets an exit code. False: the user needs no such help, or nobody offers it. */
bool cli_showq_ask(struct api *a, bool json, int *ret_code);

#endif
