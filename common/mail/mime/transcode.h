/* transcode.h - converts a message for hosts that lack an extension it needs: parts get another transfer encoding,
 * header fields their ASCII form (RFC 2045, 2046, 2047, 6152 3). It reads the same afterwards.
 *
 * There are two passes over the same octets, which may be split at any point. The first finds out what each part needs
 * and writes nothing; the second writes, and can be repeated. So only parts that need it change, and memory holds a
 * small plan but never a body.
 *
 *   - Only leaf parts are encoded, never composite ones (RFC 2045 6.4). Parts already encoded only get shorter lines.
 *   - Long lines in signed or encrypted parts stay, because nearly every host accepts them, and a change would break
 *     the signature. 8-bit octets there are encoded all the same, as in Postfix: RFC 1847 2.1 forbids them, and a text
 *     with a broken signature is better than none.
 *
 * Owns: the plan, and the present line or field (of limited length). Thread: one at a time. Errors: none. */
#ifndef PR_MAIL_TRANSCODE_H
#define PR_MAIL_TRANSCODE_H

#include <stdbool.h>

#include "common/base/buf.h"

/* What the next host accepts. */
enum mail_target {
    MAIL_TO_7BIT = 1,         /* no octet above 127 */
    MAIL_TO_TEXT = 2,         /* lines that end in CRLF, no NUL; implied by 7BIT */
    MAIL_TO_LINES = 4,        /* at most 998 octets in a line */
    MAIL_TO_ASCII_HEADER = 8, /* implied by 7BIT */
    MAIL_TO_FILLED = 16,      /* no placeholder: see pr_mail_transcoder_fill */
};

struct mail_transcoder;
struct mail_transcoder *pr_mail_transcoder_new(unsigned to);
void pr_mail_transcoder_free(struct mail_transcoder *t);
/* Call before the first pass, for each placeholder: the value replaces the placeholder (filler.h) in all text that is not attached, signed or
 * encrypted. Borrows both. */
void pr_mail_transcoder_fill(struct mail_transcoder *t, struct pr_slice placeholder, struct pr_slice value);
/* Likewise, for the links of such HTML. */
struct mail_tracker;
void pr_mail_transcoder_track(struct mail_transcoder *t, const struct mail_tracker *tracker);

/* The first pass. */
void pr_mail_transcoder_look(struct mail_transcoder *t, struct pr_slice in);
/* Ends the first pass and begins the second, in which the content is written from its first octet. Call it also before
 * each repetition. False: nothing has to change. */
bool pr_mail_transcoder_begin(struct mail_transcoder *t);
/* True if a header contains an address without an ASCII form (RFC 6531 3.2), which would be written with '?'. */
bool pr_mail_transcoder_loses_address(const struct mail_transcoder *t);
void pr_mail_transcoder_write(struct mail_transcoder *t, struct pr_slice in, struct pr_buf *out);
void pr_mail_transcoder_end(struct mail_transcoder *t, struct pr_buf *out);

/* Runs both passes over a whole message. False: nothing had to change, and nothing was appended. */
bool pr_mail_transcoder_run(struct mail_transcoder *t, struct pr_slice content, struct pr_buf *out);
bool pr_mail_transcode(unsigned to, struct pr_slice content, struct pr_buf *out, bool *ret_loses_address);

#endif
