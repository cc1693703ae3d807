/* shard_links.h - a leader tells the operator of members that it does not hear. */
#ifndef PR_SCHEDULER_SHARD_SHARD_LINKS_H
#define PR_SCHEDULER_SHARD_SHARD_LINKS_H

struct shard;
void sched_shard_links_second(struct shard *s);

#endif
