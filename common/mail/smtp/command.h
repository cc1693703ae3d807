/* command.h - parses SMTP command lines for the server (RFC 5321 4.1.1, 3030, 3207, 3461, 1870, 6152, 6531, 4954).
 *
 * Owns: nothing, slices borrow from the line. Thread: any. No state: the session splits the byte stream into lines. */
#ifndef PR_MAIL_COMMAND_H
#define PR_MAIL_COMMAND_H

#include "common/mail/address.h"
#include "common/mail/envelope.h"
#include "common/mail/reply.h"
#include "common/mail/timing.h"

enum mail_verb {
    MAIL_VERB_UNKNOWN,
    MAIL_VERB_EHLO,
    MAIL_VERB_HELO,
    MAIL_VERB_LHLO,
    MAIL_VERB_MAIL,
    MAIL_VERB_RCPT,
    MAIL_VERB_DATA,
    MAIL_VERB_BDAT,
    MAIL_VERB_RSET,
    MAIL_VERB_NOOP,
    MAIL_VERB_QUIT,
    MAIL_VERB_VRFY,
    MAIL_VERB_EXPN,
    MAIL_VERB_HELP,
    MAIL_VERB_STARTTLS,
    MAIL_VERB_AUTH,
    MAIL_VERB_XFORWARD,
    MAIL_VERB_XCLIENT,
    MAIL_VERB_NR,
};
extern const char *const pr_mail_verb_names[MAIL_VERB_NR];

/* line: without CRLF. Sets *ret_args to what follows the verb and one space (trailing spaces removed). Verbs are
 * case-insensitive. */
enum mail_verb pr_mail_command_verb(struct pr_slice line, struct pr_slice *ret_args);
/* True for a request line of another protocol (GET, POST, CONNECT, a TLS ClientHello ...): answer 521 and close. The
 * first bytes of a line are enough to recognise a ClientHello, which may contain no CRLF. */
bool pr_mail_command_foreign(struct pr_slice line);
/* True for an SMTP command that other servers implement and Postrider does not (ETRN, TURN ...). */
bool pr_mail_command_other_protocol(struct pr_slice line);
/* False for a line with control bytes, or with bytes that are not UTF-8 (utf8) or not ASCII (!utf8). NOOP, HELP and
 * VRFY must refuse such a line. The caller removes trailing white space. MAIL and RCPT check their arguments
 * themselves. */
bool pr_mail_command_clean(struct pr_slice line, bool utf8);

struct mail_from {
    struct mail_address path;
    bool has_size;
    uint64_t size_bytes;
    enum mail_body_type body;
    enum mail_ret ret;
    struct pr_slice envid_xtext; /* still encoded; checked that it decodes */
    bool smtputf8;
    bool requiretls;            /* RFC 8689 */
    struct pr_slice auth_xtext; /* AUTH=, still encoded; checked that it decodes; empty if absent or <> */
    struct mail_timing_wish timing;
    struct pr_slice import; /* XIMPORT=, not yet checked: common/mail/import.h */
};
struct mail_to {
    struct mail_address path;
    unsigned notify;             /* enum mail_notify bits, 0 if absent */
    struct pr_slice orcpt_xtext; /* "rfc822;..." still encoded; checked that it decodes */
};

/* The extensions that the session offers, which determine the valid parameters. */
enum mail_ext {
    MAIL_EXT_SIZE = 1,
    MAIL_EXT_8BITMIME = 2,
    MAIL_EXT_SMTPUTF8 = 4,
    MAIL_EXT_DSN = 8,
    MAIL_EXT_CHUNKING = 16,
    MAIL_EXT_BINARYMIME = 32,
    MAIL_EXT_AUTH = 64,
    /* Not an extension: accepts common but invalid forms that have only one meaning: "FROM: <a@b>", "FROM:< a@b >",
     * "FROM:a@b" (Postfix: strict_rfc821_envelopes=no). RFC 5321 3.3 allows none of them. */
    MAIL_FORGIVE_PATHS = 128,
    MAIL_FORGIVE_BLANKS = 1 << 20, /* only the first two of these */
    MAIL_FORGIVE_UTF8 = 256, /* accepts a UTF-8 address without the SMTPUTF8 parameter, where SMTPUTF8 is offered
                              * (Postfix: strict_smtputf8=no) */
    MAIL_EXT_REQUIRETLS = 512,
    MAIL_EXT_FUTURERELEASE = 1024,
    MAIL_EXT_DELIVERBY = 2048,
    MAIL_EXT_PRIORITY = 4096,
    MAIL_EXT_IMPORT = 8192,
};

/* Arguments of MAIL ("FROM:<...> SIZE=..") and RCPT ("TO:<...> NOTIFY=.."). Duplicate or unknown parameters and bad
 * values are refused, never ignored. On refusal: PR_EPARSE with *reterr_reply set (501, 553, 555, ... with enhanced
 * code, static). */
PR_MUST_USE int pr_mail_command_from(struct pr_slice args, unsigned ext, struct mail_from *ret,
                                     struct mail_reply *reterr_reply);
PR_MUST_USE int pr_mail_command_to(struct pr_slice args, unsigned ext, bool smtputf8, struct mail_to *ret,
                                   struct mail_reply *reterr_reply);
/* BDAT size [LAST]: size is 1*DIGIT within uint64, nothing else (RFC 3030). PR_EPARSE and PR_ERANGE: the size is
 * unknown, so the content cannot be told from commands: close the connection. PR_EINVAL: the size is valid and set, but
 * the next word is not LAST: read and drop the chunk, and refuse it. */
PR_MUST_USE int pr_mail_command_bdat(struct pr_slice args, uint64_t *ret_size, bool *ret_last);

#endif
