/* table_index.h - writes the cdb or LMDB file of a text table. Thread: main. */
#ifndef PR_DEPLOY_CLI_SENDMAIL_TABLE_INDEX_H
#define PR_DEPLOY_CLI_SENDMAIL_TABLE_INDEX_H

#include "common/conf/config.h"

/* Replaces `path` atomically, with the owner and mode of the text file. NULL, or a static text that says what failed.
 */
const char *cli_table_index_write(const struct pr_conf_table *text, bool lmdb, const char *path);

#endif
