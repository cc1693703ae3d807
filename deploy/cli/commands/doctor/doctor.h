/* doctor.h - the checks of `doctor` on this machine, and the report it writes for support.
 *
 * Owns: findings own their texts. Thread: main. */
#ifndef PR_DEPLOY_CLI_COMMANDS_DOCTOR_DOCTOR_H
#define PR_DEPLOY_CLI_COMMANDS_DOCTOR_DOCTOR_H

#include <jansson.h>

#include "deploy/cli/client/request.h"

enum doctor_verdict { DOCTOR_GOOD, DOCTOR_WARNING, DOCTOR_BAD, DOCTOR_VERDICT_NR };

struct doctor {
    const struct cli *cli;
    struct api api;        /* config is NULL if it has errors */
    struct pr_buf servers; /* name servers in the form of dns.h; empty: those of this machine */
    json_t *findings;      /* array of {"check", "verdict", "text", "advice", "publish"} */
    unsigned bad;
    size_t silent;      /* checks that the name servers left unanswered */
    const char *domain; /* whose mail is checked; NULL: the one that the configuration signs for */
};

/* advice may be NULL. */
void cli_doctor_find(struct doctor *d, const char *check, enum doctor_verdict v, const char *advice, const char *fmt,
                     ...) PR_PRINTF(5, 6);
/* Runs all checks that need the configuration. */
void cli_doctor_check(struct doctor *d);
/* Prints the findings as table or JSON. */
void cli_doctor_print(const struct cli *c, const json_t *list, struct pr_buf *out);
/* Writes the report into a new directory, and as one archive beside it. CLI_OK, or an exit code after printing why. */
int cli_doctor_report(struct doctor *d, const char *dir);
void cli_doctor_problems(struct doctor *d, const json_t *status);
/* Rehearses a delivery, and checks what receivers look up (doctor_domain.c). machine: for all sources, not only the
 * domain's. */
void cli_doctor_mail(struct doctor *d, bool machine);

#endif
