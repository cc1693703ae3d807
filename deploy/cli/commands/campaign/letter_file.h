/* letter_file.h - turns a file into the text of a letter, or refuses it because it has another format.
 *
 * Thread: any. Errors: exit codes, after saying why. */
#ifndef PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_LETTER_FILE_H
#define PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_LETTER_FILE_H

#include "common/base/buf.h"

/* encoding: for a file that is not UTF-8 and declares nothing; or NULL. out: an empty buffer. */
int cli_letter_file_read(const char *path, const char *encoding, struct pr_buf *out, bool *ret_is_html);
/* What the content is, such as "an RTF document"; NULL if it can be sent. */
const char *cli_letter_other_format(struct pr_slice content, bool as_html);
/* CLI_OK if the format is NULL. */
int cli_letter_refuse_format(const char *path, const char *format);
/* The name of the encoding in HTML's own declaration; empty if it has none. */
struct pr_slice cli_letter_charset(struct pr_slice html);

#endif
