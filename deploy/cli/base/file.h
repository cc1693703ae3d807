/* file.h - reads and replaces small files as a whole, and removes folders. Thread: any. Errors: errno. */
#ifndef PR_DEPLOY_CLI_BASE_FILE_H
#define PR_DEPLOY_CLI_BASE_FILE_H

#include <stddef.h>
#include <sys/stat.h>

#include "common/base/buf.h"

/* 0 or an errno; EFBIG above max. ret_st may be NULL. "-" is standard input. */
int cli_read_file(const char *path, size_t max, struct pr_buf *out, struct stat *ret_st);
/* Replaces the file by renaming a synced new one, so readers see the old or the new text, even after a crash. Keeps the
 * owner and mode given in old. A new file (old NULL) gets the owner of its folder, so that a daemon without root rights
 * can read a file created by root. 0 or an errno. */
int cli_replace_file(const char *path, struct pr_slice text, const struct stat *old);

#endif
