/* sender.h - the real gate and real lanes, on a virtual clock. The queue only counts new messages. */
#ifndef TESTS_SIM_RECEIVERS_SENDER_H
#define TESTS_SIM_RECEIVERS_SENDER_H

#include "tests/sim/receivers/host.h"

enum { DELIVERERS_MAX = 30, CODE_LATE_MS = 30 * 1000 };

struct sender;
struct sender *sender_new(struct host *h, uint32_t deliverers, bool traces, uint64_t now_ms);
void sender_free(struct sender *s);
/* Before the start, and for one source: the queue has only what is submitted. Otherwise it never runs out. */
void sender_empty_queue(struct sender *s);
/* Likewise: deferred mail comes back. Otherwise it is dropped. */
void sender_retry_mail(struct sender *s);
void sender_submit(struct sender *s, uint32_t messages);
/* Transactional mail; it needs sender_retry_mail. */
void sender_submit_code(struct sender *s);
struct sender_codes {
    unsigned late, waiting;
};
struct sender_codes sender_codes(const struct sender *s);
/* Of the first source, as the operator sees it. */
uint32_t sender_learned_rate(const struct sender *s);
/* Starts the gate from its stored rows, and all deliverers. */
void sender_start(struct sender *s, uint64_t now_ms);
void sender_stop(struct sender *s);
void sender_run(struct sender *s, uint64_t until_ms);
/* Each is replaced at once. */
void sender_kill_gate(struct sender *s);
void sender_kill_deliverer(struct sender *s, uint32_t number);
/* One line about the first source. */
void sender_trace(const struct sender *s);

#endif
