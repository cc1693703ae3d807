/* stamp.h - tells whether a file may have changed, without reading it. Owns: nothing. Thread: any. */
#ifndef PR_SYS_STAMP_H
#define PR_SYS_STAMP_H

#include <stdbool.h>
#include <stdint.h>

enum { PR_STAMP_YOUNG_MS = 2000 }; /* some file systems keep whole seconds */

struct stat;

/* A hash of device, inode, size and times. Take it before you read the file. 0: nothing can be said, because the file
 * is missing, or so young that another change could get the same times. */
uint64_t pr_file_stamp(const char *path);
/* That hash, however young the file is. */
uint64_t pr_stamp_of(const struct stat *st);

static inline bool pr_stamp_unchanged(uint64_t before, uint64_t now) { return before != 0 && before == now; }

#endif
