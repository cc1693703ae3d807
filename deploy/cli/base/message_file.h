/* message_file.h - reads a message that was saved in a file, as it was sent.
 *
 * Owns: nothing. Thread: main. */
#ifndef PR_DEPLOY_CLI_BASE_MESSAGE_FILE_H
#define PR_DEPLOY_CLI_BASE_MESSAGE_FILE_H

#include "common/base/buf.h"

/* Appends the message with CRLF at the end of each line, as signatures cover it. Undoes what an editor and the format
 * mbox have changed; of several messages in an mbox it takes the first. "-" is standard input. CLI_OK, or CLI_FAILED
 * after a message to the user. */
int cli_read_message(const char *path, struct pr_buf *out);

#endif
