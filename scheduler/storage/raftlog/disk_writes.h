/* disk_writes.h - when the running writes of a log began. Thread: any, also while the log's loop is blocked. */
#ifndef PR_RAFTLOG_DISK_WRITES_H
#define PR_RAFTLOG_DISK_WRITES_H

#include <stdint.h>

enum { DISK_WRITES_MAX = 5 };
struct disk_writes {
    _Atomic uint64_t began_ns[DISK_WRITES_MAX]; /* 0: free */
};

/* Returns the slot for pr_disk_writes_end. In both, w may be NULL. */
unsigned pr_disk_writes_begin(struct disk_writes *w);
void pr_disk_writes_end(struct disk_writes *w, unsigned slot);
/* 0: none is running. */
uint64_t pr_disk_writes_oldest_ms(const struct disk_writes *w);

#endif
