/* sink_behaviour.h - how the trial sink treats its clients: normally, with the faults that real servers show at times, or as large
 * providers do. Pure: the caller passes the time.
 *
 * Owns: the senders, recipients and clients it remembers, in tables of fixed size. Thread: one at a time; only `now` may be
 * changed and the counts read by others at any time. */
#ifndef PR_DEPLOY_CLI_TRIAL_SINK_BEHAVIOUR_H
#define PR_DEPLOY_CLI_TRIAL_SINK_BEHAVIOUR_H

#include <stdatomic.h>

#include "deploy/cli/trial/sink_provider.h"

enum manner {
    MANNER_GOOD,
    MANNER_THROTTLE,
    MANNER_GREYLIST,
    MANNER_BOUNCE,
    MANNER_FULL,
    MANNER_SLOW,
    MANNER_STRICT,
    MANNER_BUSY,
    MANNER_TLS,
    MANNER_GMAIL,
    MANNER_OUTLOOK,
    MANNER_YAHOO,
    MANNER_APPLE,
    MANNER_BLOCKED,
    MANNER_NR,
};
struct manner_info {
    const char *name, *help;
    const struct provider *provider; /* NULL: it is none */
};
extern const struct manner_info cli_manner_infos[MANNER_NR];
/* MANNER_NR: unknown name. */
enum manner cli_manner_find(const char *name);
/* Appends all names, separated by commas. */
void cli_manner_names(struct pr_buf *out);

enum { MANNER_ASKS = 1 << ING_AT_CONNECT | 1 << ING_AT_MAIL | 1 << ING_AT_RCPT, GREYLIST_SLOTS = 1 << 16 };

struct manners {
    atomic_uint now;                /* enum manner */
    unsigned open;                  /* other open connections */
    uint64_t connections;           /* number of connections since the start */
    uint64_t first[GREYLIST_SLOTS]; /* when a pair of sender and recipient was first seen; 0: never */
    struct provider_memory memory;
    struct manner_counts counts[MANNER_NR]; /* since the start */
};

/* Who asks. */
struct manner_client {
    struct pr_slice address;
    unsigned open; /* its other connections */
};
/* The answer to a connection, a message or a recipient; static. */
const struct ing_verdict *cli_manners_judge(struct manners *m, const struct ing_question *q, const struct manner_client *client,
                                            uint64_t now_ms);
/* The answer to a message with this content. */
const struct ing_verdict *cli_manners_judge_content(struct manners *m, struct pr_slice content, uint64_t now_ms);
/* The delay of the reply to a message. */
uint64_t cli_manners_reply_ms(const struct manners *m);

#endif
