/* books.h - fills the node's stop_book and silence_book from its own replicas of all shards. Thread: the main one. */
#ifndef PR_SCHEDULER_NODE_BOOKS_H
#define PR_SCHEDULER_NODE_BOOKS_H

#include "scheduler/api/context.h"

void sched_node_books_update(struct node *n);

#endif
