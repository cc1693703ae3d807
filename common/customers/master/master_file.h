/* master_file.h - files of master keys. A scheduler's own is MASTER_FILE in its data directory: beside the queue, so
 * that no checkpoint or backup contains it. The scheduler and the command both change it.
 *
 * Owns: nothing. Thread: any that may block. Errors: PR_EIO or as said, with a sentence in reterr. */
#ifndef PR_CUSTOMERS_MASTER_FILE_H
#define PR_CUSTOMERS_MASTER_FILE_H

#include "common/customers/master/master_key.h"

#define MASTER_FILE "master-keys"

/* PR_ENOTFOUND; PR_EPARSE: a line is not valid, and *ret has the others. */
PR_MUST_USE int pr_master_file_read(const char *path, struct master_list *ret, struct pr_buf *reterr);

/* Reads the directory's file under a lock, lets `edit` change the list, and stores it durably if it has changed. After
 * success *ret is what the file has. A damaged file is kept as MASTER_FILE.damaged. Returns the error of `edit` too. */
PR_MUST_USE int pr_master_file_edit(const char *dir, int (*edit)(void *data, struct master_list *l), void *data,
                                    struct master_list *ret, struct pr_buf *reterr);

#endif
