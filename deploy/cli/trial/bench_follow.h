/* bench_follow.h - finds out what happened to the messages of a bench that was sent to a trial: asks the sink which
 * ones arrived, and the schedulers whether any are left. Thread: main. */
#ifndef PR_DEPLOY_CLI_TRIAL_BENCH_FOLLOW_H
#define PR_DEPLOY_CLI_TRIAL_BENCH_FOLLOW_H

#include "deploy/cli/client/api.h"
#include "deploy/cli/trial/tally.h"

struct bench_follow {
    struct api *api;
    const struct pr_hostport *sink;
    uint64_t run;
    const char *domain; /* of the recipients */
    uint64_t taken;     /* number of messages to find */
    uint64_t deadline_ms;
    int stop_fd;
    void (*tick)(void *data, const struct tally_count *sofar);
    void *data;

    /* results */
    struct tally_count count;
    bool known;   /* the sink still has the tally */
    bool settled; /* the queue is empty, or all messages are found: what is missing now is lost */
};

/* Announces the messages to the sink. CLI_OK, or an exit code after printing why. */
int cli_bench_follow_begin(const struct bench_follow *f, uint64_t messages);
/* Asks the sink once. False: it does not answer, or no longer has the tally. */
bool cli_bench_follow_look(struct bench_follow *f);
/* Waits until everything has ended, nothing has changed for BENCH_STALL_MS, the deadline has passed, or stop_fd is
 * readable. */
void cli_bench_follow_end(struct bench_follow *f);

#endif
