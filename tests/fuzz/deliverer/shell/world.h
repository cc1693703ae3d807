/* world.h - what surrounds the lane of fuzz_deliverer_shell. As in tests/sim/cluster, a function is replaced by
 * defining it again. Each step returns true if it has done anything. */
#ifndef FUZZ_DELIVERER_SHELL_WORLD_H
#define FUZZ_DELIVERER_SHELL_WORLD_H

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/buf.h"
#include "common/base/scan.h"

#define SENDER_DOMAIN "src.example"

enum { MAILS_MAX = 4, RCPTS_MAX = 3 };

/* The kind of mail and of servers, from the first byte of the input. */
enum plan {
    PLAN_SEVERAL = 1,   /* MAILS_MAX messages instead of one */
    PLAN_RELAYED = 2,   /* each has RCPTS_MAX recipients, and so neither a signature nor a return path */
    PLAN_EIGHT_BIT = 4, /* in header and body */
    PLAN_DSN = 8,
    PLAN_PARALLEL = 16, /* the gate allows two connections */
    PLAN_GMAIL = 32,    /* so that a provider's rules apply */
    PLAN_BULK = 64,
    PLAN_ONE_SCRIPT = 128, /* connections share the turns; otherwise each gets all of them */
};

/* scheduler.c: one shard and its gate. Recipient r of mail m is "u<m><r>@...". */
void scheduler_begin(unsigned plan);
bool scheduler_step(void);
bool scheduler_awaits_result(void);
bool scheduler_has_delivered_all(void);
void scheduler_end(void);

/* server.c: all mail exchangers. */
void servers_begin(unsigned plan, struct pr_slice script);
bool servers_step(void);
/* True if the lane has written RCPT for this recipient, and then the whole content. */
bool servers_got(unsigned mail, unsigned rcpt);
void servers_end(void);

/* dns.c: each domain has two mail exchangers. */
bool dns_step(void);

#endif
