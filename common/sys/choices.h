/* choices.h - seeds for random choices that tests want to repeat: of a shard, a source or a mail exchanger, and jitter.
 * Never for tokens, ids or keys. Thread: any. */
#ifndef PR_SYS_CHOICES_H
#define PR_SYS_CHOICES_H

#include <stdint.h>

/* Random, unless POSTRIDER_TEST_SEED is set: then it follows from that text and the arguments, such as "shard", 3. */
uint64_t pr_choices_seed(const char *owner, uint64_t number);

#endif
