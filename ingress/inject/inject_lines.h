/* inject_lines.h - reads a mailing that arrives as a stream of JSON lines: the message, then one recipient a line. The
 * request holds the message and one batch of recipients at a time. The result does not depend on how the octets are cut
 * into pieces.
 *
 * Owns: the content of the request. Thread: one at a time. Errors: a bad first line fails the request; any other
 * becomes a message with a fault. */
#ifndef PR_INGRESS_INJECT_LINES_H
#define PR_INGRESS_INJECT_LINES_H

#include "ingress/inject/inject_request.h"

enum { INJECT_BATCH = 256, INJECT_LINE_MAX = 1 << 20 };

struct inject_lines {
    struct inject_request *request;
    size_t head_max, head_bytes; /* of the line with the message; head_bytes 0: it has not been read */
    size_t line;                 /* lines that have ended */
    struct pr_buf begun;         /* the line that has not */
    bool after_cr, too_long;
    struct pr_arena head; /* what the request keeps from batch to batch */
    json_t *batch;
    size_t batch_bytes;
};

enum inject_step {
    INJECT_MORE,   /* the piece is used up */
    INJECT_HEAD,   /* the request has the message */
    INJECT_FULL,   /* send the batch, then call ing_inject_lines_clear */
    INJECT_FAILED, /* status and error of the request say why; nothing more may be read */
};

void ing_inject_lines_init(struct inject_lines *l, struct inject_request *r, const struct inject_limits *limits,
                           size_t head_max);
void ing_inject_lines_fini(struct inject_lines *l);
/* Removes what it has read from the piece. At the end of the stream, pass a line end: the last line may lack it. */
enum inject_step ing_inject_lines_read(struct inject_lines *l, struct pr_slice *piece);
void ing_inject_lines_clear(struct inject_lines *l);
/* After INJECT_FAILED: the further lines can be read after all, to learn who gets no mail. */
void ing_inject_lines_skip_head(struct inject_lines *l);

#endif
