/* dot.h - the message stream of DATA: inbound decoder and outbound encoder (RFC 5321 4.5.2).
 *
 * Inbound: only CRLF.CRLF (or .CRLF as the first line) ends data. A leading dot is removed only after a genuine CRLF.
 * Bare CR, bare LF and NUL are either noted for refusal (policy reject: the message is read to its genuine end and
 * dropped) or normalised: a bare CR or LF becomes CRLF, and so does CR CR LF; a NUL is removed. The input may be split
 * at any byte without changing the result. */
#ifndef PR_MAIL_DOT_H
#define PR_MAIL_DOT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/slice.h"

enum mail_dot_policy { MAIL_DOT_REJECT, MAIL_DOT_NORMALIZE };
enum mail_dot_defect { MAIL_DOT_BARE_LF = 1, MAIL_DOT_BARE_CR = 2, MAIL_DOT_NUL = 4, MAIL_DOT_LONG_LINE = 8 };

enum { MAIL_LINE_MAX = 998 }; /* RFC 5321 4.5.3.1.6, without CRLF */

struct mail_dot_decoder {
    enum mail_dot_policy policy;
    unsigned state;   /* private */
    unsigned defects; /* enum mail_dot_defect bits seen */
    bool done;
    bool eight_bit;                /* saw a byte >= 0x80 */
    size_t line_len, longest_line; /* octets without CRLF; over MAIL_LINE_MAX sets MAIL_DOT_LONG_LINE */
};

void pr_mail_dot_decoder_init(struct mail_dot_decoder *d, enum mail_dot_policy policy);
/* Reads `in` up to the end of data or of the input, and appends decoded octets to out (nothing is appended once a bare
 * CR, bare LF or NUL was seen under MAIL_DOT_REJECT; a long line is only noted, the caller decides). Returns bytes
 * consumed; d->done tells that the genuine end was among them. */
size_t pr_mail_dot_decode(struct mail_dot_decoder *d, struct pr_slice in, struct pr_buf *out);

/* Outbound: doubles leading dots, turns stray CR and LF into CRLF, drops NUL (8-bit otherwise untouched), and ends with
 * CRLF.CRLF exactly once (nothing may follow finish). The caller refuses lines over MAIL_LINE_MAX (pr_mail_line_check over
 * the same octets). */
struct mail_dot_encoder {
    unsigned state; /* private */
};
void pr_mail_dot_encoder_init(struct mail_dot_encoder *e);
void pr_mail_dot_encode(struct mail_dot_encoder *e, struct pr_slice in, struct pr_buf *out);
void pr_mail_dot_finish(struct mail_dot_encoder *e, struct pr_buf *out);

/* Normalises line ends for BDAT without BINARYMIME: a lone CR or LF becomes CRLF. No dot stuffing; finish adds a final
 * CRLF if the last line lacks one. */
struct mail_crlf_encoder {
    unsigned state;   /* private */
    unsigned defects; /* MAIL_DOT_BARE_LF, _BARE_CR, _NUL: what was normalised; a CR at the very end counts only after finish */
};
void pr_mail_crlf_encoder_init(struct mail_crlf_encoder *e);
void pr_mail_crlf_encode(struct mail_crlf_encoder *e, struct pr_slice in, struct pr_buf *out);
void pr_mail_crlf_finish(struct mail_crlf_encoder *e, struct pr_buf *out);

/* Finds out what the content requires of the next host: its longest line as either encoder writes it, without doubled
 * dots (RFC 5321 4.5.3.1.6), and whether it is 8-bit. The input may be split at any byte. */
struct pr_mail_line_check {
    size_t line_len;     /* private */
    size_t longest_line; /* octets without CRLF */
    bool eight_bit;
};
void pr_mail_line_check_init(struct pr_mail_line_check *c);
void pr_mail_line_check(struct pr_mail_line_check *c, struct pr_slice in);
/* The same question about a whole content, answered faster: true if it is ASCII without long lines. False may also mean that a line
 * has just MAIL_LINE_MAX octets. */
bool pr_mail_is_plain(struct pr_slice content);

#endif
