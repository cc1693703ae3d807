/* file.h - reads and writes whole files. Thread: any. Returns 0 or an errno; on reading, EINVAL if it is not a regular file,
 * EFBIG if it has more than `max` octets (out may then hold a part). */
#ifndef PR_SYS_FILE_H
#define PR_SYS_FILE_H

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/text.h"

/* Appends the content from the descriptor's position on. Reserves room for all of it first, so that growing leaves no
 * copy of a secret in freed memory. */
PR_MUST_USE int pr_file_read_fd(int fd, size_t max, struct pr_buf *out);
/* The same by name. Does not block on a fifo. */
PR_MUST_USE int pr_file_read(const char *path, size_t max, struct pr_buf *out);

/* Reads a file that people write into an empty buffer, and applies pr_text_open (common/base/text.h). Returns EILSEQ if
 * that refuses the text; reterr_fault says why. Copies of the text outside `out` are overwritten. */
PR_MUST_USE int pr_file_read_text(const char *path, size_t max, struct pr_buf *out, struct pr_text_fault *reterr_fault);
PR_MUST_USE int pr_file_read_text_fd(int fd, size_t max, struct pr_buf *out, struct pr_text_fault *reterr_fault);

/* These two also leave the error in errno. */
PR_MUST_USE int pr_file_write(int fd, struct pr_slice bytes);
int pr_file_sync_dir(const char *dir);
/* Writes dir/name.new, syncs and renames it, and syncs the directory: after a crash the file is the old one or the new one. */
PR_MUST_USE int pr_file_replace(const char *dir, const char *name, unsigned mode, struct pr_slice bytes);
/* The directory that a path names a file in; the caller frees it. */
char *pr_file_dir_of(const char *path);
/* ENOTEMPTY if it has an entry. But with `mount_point`, hidden entries and lost+found do not count. */
int pr_file_dir_empty(const char *dir, bool mount_point);
/* Does not follow links. */
int pr_file_remove_tree(const char *path);

#endif
