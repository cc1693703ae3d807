/* decode.h - turns the bytes of a list or a letter into text. Nothing is guessed.
 *
 * Thread: any. Errors: exit codes, after saying why. */
#ifndef PR_DEPLOY_CLI_BASE_DECODE_H
#define PR_DEPLOY_CLI_BASE_DECODE_H

#include "common/base/buf.h"

/* Reads the bytes as their byte order mark says, else in `encoding`, else (NULL) as UTF-8. Bytes that are not text stay
 * invalid as UTF-8: check the parts that you use. *ret_text borrows from `bytes` or from `room`, an empty buffer. */
int cli_decode(const char *path, struct pr_slice bytes, const char *encoding, struct pr_buf *room,
               struct pr_slice *ret_text);

#endif
