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
    struct pr_buf servers; /* name servers in the form of blocking.h; empty: those of this machine */
    json_t *findings;      /* array of {"check", "verdict", "text", "advice", "publish"} */
    unsigned bad;
    size_t silent;      /* checks that the name servers left unanswered */
    const char *domain; /* whose mail is checked; NULL: the one that the configuration signs for */
    bool running;       /* the daemons are there to answer visits */
    bool mail_fails;    /* the rehearsal or the DNS has shown a fault */
};

/* advice may be NULL. */
void cli_doctor_find(struct doctor *d, const char *check, enum doctor_verdict v, const char *advice, const char *fmt,
                     ...) PR_PRINTF(5, 6);
struct sender_finding;
/* about: what the text is about, or "". */
void cli_doctor_take(struct doctor *d, const char *label, const char *about, const struct sender_finding *f);
/* Loads api.config, and checks it with the rights of the daemons. CLI_OK, or an exit code after printing why. */
int cli_doctor_check_config(struct doctor *d);
/* Keys, certificates and tables; a part of that check. */
void cli_doctor_check_files(struct doctor *d);
void cli_doctor_check_changes(struct doctor *d);
void cli_doctor_check_users(struct doctor *d);
/* Runs the other checks of this machine. */
void cli_doctor_check(struct doctor *d);
/* return_path: the domain of the return paths, or NULL. */
void cli_doctor_visit(struct doctor *d, const char *return_path);
/* Says how to end the pauses in an answer of /api/v2/silences, and those among the findings. Call it last. */
void cli_doctor_backoffs(struct doctor *d, const json_t *answer);
/* Prints the findings as table or JSON. */
void cli_doctor_print(const struct cli *c, const json_t *list, struct pr_buf *out);
/* Writes the report into a new directory, and as one archive beside it. CLI_OK, or an exit code after printing why. */
int cli_doctor_report(struct doctor *d, const char *dir);
void cli_doctor_problems(struct doctor *d, const json_t *status);
/* Rehearses a delivery, and checks what receivers look up (doctor_domain.c). machine: for all sources, not only the
 * domain's. Returns the domain if it was checked and has no fault, or else NULL. */
const char *cli_doctor_mail(struct doctor *d, bool machine);

#endif
