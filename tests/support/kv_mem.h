/* kv_mem.h - the store in memory: the reference for the conformance tests, and the store of tests and simulations.
 * Nothing outlives the process; "durable" is what the last checkpoint saw, as with RocksDB without automatic flushes. */
#ifndef PR_STORE_KV_MEM_H
#define PR_STORE_KV_MEM_H

#include "scheduler/storage/store/kv.h"

struct kv *pr_kv_mem_new(void);
/* Simulates a crash: forgets everything since the last checkpoint. */
void pr_kv_mem_crash(struct kv *kv);
/* Replaces the content of `to` by that of `from`, durably. */
void pr_kv_mem_copy(struct kv *to, struct kv *from);
/* Breaches of the single-delete rules seen so far (a key put twice, a double or wrong kind of delete). */
uint64_t pr_kv_mem_violations(const struct kv *kv);

#endif
