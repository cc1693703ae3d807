/* answers.h - what `init` needs to know: from options, from questions on a terminal, or by default. Thread: main. */
#ifndef PR_DEPLOY_CLI_INIT_ANSWERS_H
#define PR_DEPLOY_CLI_INIT_ANSWERS_H

#include "common/base/arena.h"
#include "deploy/cli/base/cli.h"

/* All are checked, and in canonical form. */
struct init_answers {
    const char *hostname, *domain, *listen, *selector;
    const char *networks;            /* separated by ", " */
    const char *relay, *relay_login; /* as in routes[].via; empty: none */
    const char *source, *bind;       /* NULL without --warm-up; bind also without NAT */
    /* NULL unless --service or --mailings needs them. */
    const char *certificate, *key; /* absolute */
    const char *submission, *api, *unsubscribe;
};

/* dir: of the new file. The texts live in the arena. CLI_OK, or an exit code after printing why. */
int cli_init_ask(const struct cli *c, const char *dir, struct pr_arena *arena, struct init_answers *ret);

#endif
