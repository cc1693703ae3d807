/* report_internal.h - what the files of the report reader share. All slices live in the arena of the report, or in the mail. */
#ifndef PR_FEEDBACK_REPORT_INTERNAL_H
#define PR_FEEDBACK_REPORT_INTERNAL_H

#include "common/base/buf.h"
#include "common/delivery/feedback/report.h"

#define PHRASES(...) ((const char *const[]){__VA_ARGS__, NULL})

/* ---- parts.c: the mail, taken apart and decoded ---- */

struct report_parts {
    struct pr_slice header;
    struct pr_slice subject;  /* decoded and clean */
    struct pr_slice notice;   /* the text for people, without the copy of the original */
    struct pr_slice status;   /* all parts of type message/delivery-status that name a recipient */
    struct pr_slice feedback; /* message/feedback-report */
    struct pr_slice original; /* its header; lines end in CRLF */
    struct pr_slice enclosed; /* the first attached message, whole */
    bool attached;            /* the original is a part of its own */
    bool receipt;             /* RFC 8098 */
};
void pr_report_parts(struct pr_slice mail, struct pr_arena *arena, struct report_parts *ret);

/* ---- scan.c: looking at text ---- */

/* Takes the next line from *s, without its end. */
bool pr_report_line(struct pr_slice *s, struct pr_slice *ret_line);
/* The first lines of s. */
struct pr_slice pr_report_lines(struct pr_slice s, size_t n);
/* The name of the field that the line begins, or empty. */
struct pr_slice pr_report_field_name(struct pr_slice line);
/* Takes the next field from *s. Lines that begin none continue it. An empty line is a field without a name. */
bool pr_report_field(struct pr_slice *s, struct pr_slice *ret_name, struct pr_slice *ret_value);
/* Where the first of the phrases begins, in any ASCII case, or SIZE_MAX. Phrases are in lower case and of two octets or more;
 * a space in them matches any white space. */
size_t pr_report_find(struct pr_slice s, const char *const *phrases);
static inline bool pr_report_says(struct pr_slice s, const char *const *phrases) { return pr_report_find(s, phrases) != SIZE_MAX; }
bool pr_report_starts(struct pr_slice s, const char *const *phrases);
/* The first address in s, or empty. */
struct pr_slice pr_report_address(struct pr_slice s);
/* Where the first reply code of a refusal stands, or SIZE_MAX. */
size_t pr_report_code(struct pr_slice s, uint16_t *ret_code);
/* The first enhanced status, or empty. */
struct pr_slice pr_report_status(struct pr_slice s);
/* A copy on one line, as struct pr_report_rcpt wants it. */
struct pr_slice pr_report_clean(struct pr_slice s, struct pr_arena *arena);

/* ---- fields.c, notice.c: recipients ---- */

/* NULL: there are too many. */
struct pr_report_rcpt *pr_report_add(struct pr_report *r, struct pr_slice address, enum pr_report_action action);
/* Sets the diagnostic, and the codes that it has if the recipient has none. */
void pr_report_diagnose(struct pr_report *r, struct pr_report_rcpt *rcpt, struct pr_slice diagnostic);
/* Delivery was tried at `to`, if that is not empty, and not at the address that the report gives for the recipient. */
void pr_report_forwarded(struct pr_report_rcpt *rcpt, struct pr_slice to);
/* Adds the recipients of RFC 3464 2.3. */
void pr_report_read_status(struct pr_report *r, struct pr_slice fields);
/* Sets the type, and adds the recipients of RFC 5965 3. */
void pr_report_read_feedback(struct pr_report *r, struct pr_slice fields);
/* Adds the recipients that a text for people names. */
void pr_report_read_notice(struct pr_report *r, const struct report_parts *p, enum pr_report_action action);
/* Gives the recipients without a diagnostic what the text says about them, and notes a refusal that did not answer RCPT. */
void pr_report_explain(struct pr_report *r, struct pr_slice notice);

#endif
