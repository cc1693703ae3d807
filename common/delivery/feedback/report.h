/* report.h - reads a mail that came back: a delivery report (RFC 3464, 6533, or the text of a system that writes none), a
 * complaint (RFC 5965), an automatic reply (RFC 3834), or something else.
 *
 * Anybody can write such a mail: nothing in the result is proven. Time and memory are linear in the input, of which the first
 * PR_REPORT_READ_MAX octets count; it may be cut off anywhere, and lines may end in LF or CRLF.
 *
 * Owns: all that the result points to; nothing borrows from the mail. Thread: any. Errors: none. */
#ifndef PR_FEEDBACK_REPORT_H
#define PR_FEEDBACK_REPORT_H

#include "common/base/arena.h"

enum { PR_REPORT_READ_MAX = 256 * 1024, PR_REPORT_RCPTS_MAX = 100, PR_REPORT_TEXT_MAX = 1000 };

enum pr_report_kind {
    PR_REPORT_OTHER,   /* also what people write, read receipts, and feedback that is no complaint (not-spam, auth-failure) */
    PR_REPORT_FAILURE, /* at least one recipient has failed */
    PR_REPORT_DELAY,
    PR_REPORT_SUCCESS,
    PR_REPORT_COMPLAINT,
    PR_REPORT_AUTO_REPLY,
    PR_REPORT_KIND_NR,
};

enum pr_report_action { PR_REPORT_FAILED, PR_REPORT_DELAYED, PR_REPORT_DELIVERED /* or relayed, expanded */, PR_REPORT_NO_ACTION };

/* Each text is one line of valid UTF-8 of at most PR_REPORT_TEXT_MAX octets, and empty if the mail does not say it. */
struct pr_report_rcpt {
    struct pr_slice address;  /* where delivery was tried; who complains; who replies */
    struct pr_slice original; /* Original-Recipient: the address before forwarding */
    enum pr_report_action action; /* NO_ACTION in complaints and automatic replies */
    uint16_t code;                /* 0: none */
    struct pr_slice enhanced, diagnostic, remote; /* with code, the arguments of pr_failure_of */
};

struct pr_report {
    enum pr_report_kind kind;
    struct pr_slice feedback_type; /* in lower case: "abuse", "fraud", "opt-out" ... */
    struct pr_slice subject;       /* of this mail, decoded */
    struct pr_report_rcpt *rcpts;  /* at least one unless the kind is OTHER */
    size_t n_rcpts;

    /* What identifies the original. Its Message-ID does not: every recipient knows it, and could report for the others. */
    struct pr_slice return_path; /* the Return-Path field of the original */
    struct pr_slice mail_from;   /* Original-Mail-From */
    struct pr_slice header;      /* of the original, as far as it was returned; lines end in CRLF */

    struct pr_arena arena; /* private */
};

/* null_sender: it came with MAIL FROM:<>. */
void pr_report_read(struct pr_slice mail, bool null_sender, struct pr_report *ret);
void pr_report_fini(struct pr_report *r);

/* The value of the first field of that name in the original's header, as written (it may be folded); empty: there is none. */
struct pr_slice pr_report_original_field(const struct pr_report *r, const char *name);

#endif
