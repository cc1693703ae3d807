/* tokens.h - the file of tokens for clients that send mail over HTTP.
 *
 *   NAME TENANT SHA-256(token) [class=bulk] [campaign=NAME] [pool=NAME] [may_set=pool]... [SENDER...]
 *
 * The settings after the hash are those of logins in ingress.auth.logins; may_set=none for an empty list.
 * One token a line; # begins a comment; white space or commas separate the words. A wrong line disables only its own
 * token. Tokens are random (256 bits), so a plain hash does not reveal them. SENDER is an address, @example.com or *;
 * without any, every sender is allowed.
 *
 * Owns: all of it. Immutable once loaded, shared by reference between threads. */
#ifndef PR_AUTH_TOKENS_H
#define PR_AUTH_TOKENS_H

#include <stdbool.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/mail/mime/principal.h"

enum { PR_TOKEN_HASH_LEN = PRINCIPAL_HASH_LEN, PR_TOKENS_FILE_MAX = 16 << 20 };

struct pr_tokens;
/* PR_EPARSE, PR_EIO: the text cannot be read; *reterr_text says why (the caller frees it with pr_free). */
PR_MUST_USE int pr_tokens_parse(struct pr_slice text, struct pr_tokens **ret, char **reterr_text);
PR_MUST_USE int pr_tokens_load(const char *path, struct pr_tokens **ret, char **reterr_text);
/* "line N: ..." for each line that is ignored, up to PR_TOKENS_NOTES_MAX; "": none. */
enum { PR_TOKENS_NOTES_MAX = 50 };
const char *pr_tokens_notes(const struct pr_tokens *t);
struct pr_tokens *pr_tokens_ref(struct pr_tokens *t);
void pr_tokens_unref(struct pr_tokens *t);
size_t pr_tokens_count(const struct pr_tokens *t);
/* In the order of the file. */
const struct principal *pr_tokens_at(const struct pr_tokens *t, size_t i);
/* Always compares with every entry, so that the time reveals nothing. NULL: unknown token. */
const struct principal *pr_tokens_find(const struct pr_tokens *t, struct pr_slice secret);
/* The token that a line of the file belongs to; empty for a comment. */
struct pr_slice pr_token_line_name(struct pr_slice line);

/* Derives an id for the i-th message that the token's holder sends under this key. The same key gives the same id, and
 * no other token or key does. */
bool pr_token_derive(const struct principal *t, struct pr_slice key, uint64_t i, unsigned char ret[PR_TOKEN_HASH_LEN]);

/* Makes a new secret, and the line for the file with its line end. PR_EINVAL: name or tenant is not one word; PR_EIO:
 * no entropy. The caller may add settings and senders before the line end. */
PR_MUST_USE int pr_token_make(struct pr_slice name, struct pr_slice tenant, struct pr_buf *ret_secret, struct pr_buf *ret_line);

#endif
