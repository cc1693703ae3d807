/* trial.h - sends one message and reports its steps with times: shared by `send test` and `dev`.
 *
 * Owns: its texts and steps. Borrows: addresses and callbacks until cli_trial_fini. Thread: main. */
#ifndef PR_DEPLOY_CLI_TRIAL_TRIAL_H
#define PR_DEPLOY_CLI_TRIAL_TRIAL_H

#include <jansson.h>

#include "deploy/cli/base/cli.h"

struct trial {
    const struct pr_hostport *smtp;
    const struct pr_config *config; /* names the scheduler nodes to ask */
    const struct pr_hostport *sink; /* NULL: there is no sink to ask */
    const char *helo, *sender, *recipient, *subject;
    uint64_t deadline_ms;
    bool quiet;      /* prints no steps on standard output */
    bool transcript; /* prints the SMTP dialogue too */
    /* Called between two checks, to pass the time; false: give up. */
    bool (*idle)(void *data, uint64_t ms);
    void *data;

    /* results */
    json_t *steps; /* array of {"at_ms", "step", "text"} */
    struct pr_buf id, message_id;
    bool in_sink, gone, failed, deferred, unreachable;
    /* private */
    uint64_t start_ms, start_wall_ms;
    unsigned attempts_seen;
};

/* Sends the message. CLI_OK: accepted, t->id is set; otherwise the exit code, after printing why. `patience`: after a
 * 4yz or a refused connection it tries again until the deadline. */
int cli_trial_send(struct trial *t, bool patience);
/* Checks until the message is in the sink (if there is one) and has left the queue, is deferred (without a sink), or
 * the deadline has passed. CLI_OK: done; CLI_FAILED: bounced; CLI_PARTIAL: still in the queue; CLI_UNAVAILABLE: no node
 * answers; CLI_TIMEOUT. */
int cli_trial_follow(struct trial *t);
/* Adds a step to the list. */
void cli_trial_step(struct trial *t, uint64_t at_ms, const char *step, const char *fmt, ...) PR_PRINTF(4, 5);
void cli_trial_fini(struct trial *t);

/* `send test`. diagnose is called if the message was accepted, but not delivered. */
typedef void (*cli_diagnose_fn)(const struct cli *c, struct pr_config *config, const char *sender);
int cli_send_test(struct cli *c, cli_diagnose_fn diagnose);

#endif
