/* lex.h - the tokens of a structured field on one line (RFC 5322 3.2, RFC 2045 5.1): quoted strings, comments, text in
 * <>, and parameters. Owns: nothing. Thread: any. Errors: none; an unclosed token ends with the text. */
#ifndef PR_MAIL_LEX_H
#define PR_MAIL_LEX_H

#include <stdbool.h>

#include "common/base/buf.h"

/* The position after the quoted string, comment or <> that begins at `at`. */
size_t pr_mail_lex_skip(struct pr_slice s, size_t at);
/* Appends the text without quotes, and without the backslashes in them. */
void pr_mail_lex_unquote(struct pr_slice s, struct pr_buf *out);
/* Takes the text before the next ; from *s, without surrounding blanks. */
struct pr_slice pr_mail_lex_parameter(struct pr_slice *s);
/* Appends a value with a space for each fold and tab. Any other line end stays, unless it ends the value. */
void pr_mail_lex_unfold(struct pr_slice s, struct pr_buf *out);

#endif
