/* checksum.h - XXH3 of 64 bits, as fast as this processor allows. Thread: any, no state. */
#ifndef PR_RAFTLOG_CHECKSUM_H
#define PR_RAFTLOG_CHECKSUM_H

#include <stddef.h>
#include <stdint.h>

uint64_t pr_disk_checksum(const void *p, size_t n, uint64_t seed);
/* The same value; on x86-64 only for processors with AVX2. */
uint64_t pr_disk_checksum_wide(const void *p, size_t n, uint64_t seed);

#endif
