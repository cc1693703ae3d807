/* filewatch.h - reports when the content of files has changed: certificates, keys, tables.
 *
 * It watches the folder of each file, and of each symbolic link that leads to it (inotify), and compares the content. So
 * a file may be written in place, replaced by rename, or be a link whose target changes, again and again. (Kubernetes swaps
 * a link named ..data in the folder; a watch on the file itself would notice only the first swap.) A slow poll finds
 * changes without events: replaced folders, network file systems. While a folder hangs, the watch waits and the loop
 * goes on; only pr_filewatch_set would hang.
 *
 * Owns: copies of the names. Thread: that of its loop; files are read on it, so use the main loop. */
#ifndef PR_NET_FILEWATCH_H
#define PR_NET_FILEWATCH_H

#include <uv.h>

struct pr_filewatch;
/* on_change: some content differs from the last call of on_change or pr_filewatch_set; files that appeared or vanished
 * count too. Called from the loop, once for several changes in a short time. */
struct pr_filewatch *pr_filewatch_new(uv_loop_t *loop, uint64_t poll_ms, void (*on_change)(void *data), void *data);
/* For large files: compares device, inode, size and times instead of the content. Call it before pr_filewatch_set. */
void pr_filewatch_by_stat(struct pr_filewatch *w);
/* Sets the files to watch, and takes their present content as unchanged. For the names in a folder, give "FOLDER/.". */
void pr_filewatch_set(struct pr_filewatch *w, const char *const *paths, size_t n);
/* No callback comes after this call. The handles are closed on the loop, and the memory is freed after that. NULL is a no-op. */
void pr_filewatch_stop(struct pr_filewatch *w);

#endif
