/* file_probe.h - finds out, on a thread of its own, whether some files may have changed. A network file system
 * may hang for hours, and a loop that touched it would hang with it.
 *
 * Owns: copies of the paths. Thread: any; `done` is called on the probe's. Errors: none. */
#ifndef PR_SYS_FILE_PROBE_H
#define PR_SYS_FILE_PROBE_H

#include <stdint.h>

struct pr_file_probe;

struct pr_file_probe *pr_file_probe_new(void (*done)(void *data), void *data);
void pr_file_probe_add(struct pr_file_probe *p, const char *path);
void pr_file_probe_start(struct pr_file_probe *p);
/* A hash of the files' inodes, sizes and times, and of which are missing. 0: the probe is still running. */
uint64_t pr_file_probe_result(struct pr_file_probe *p);
/* For a probe that was started. It does not wait for the thread, and `done` is not called afterwards. NULL is a no-op.
 */
void pr_file_probe_free(struct pr_file_probe *p);

#endif
