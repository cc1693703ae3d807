/* delivery.h - one message for one recipient, and the kinds of places that an agent gives it to. Inside deliverer/agent only.
 * Everything here may block. */
#ifndef PR_DELIVERER_AGENT_DELIVERY_H
#define PR_DELIVERER_AGENT_DELIVERY_H

#include "common/base/buf.h"
#include "common/conf/hop_kinds.h"

struct agent_options {
    const struct agent_ops *ops;
    const char *target, *hostname, *delimiters, *ca_file /* "": the system's */, *token /* NULL: none */;
    uint64_t timeout_ms, memory_bytes;
    bool create;
    char **arguments; /* ends with NULL */
};

struct agent_delivery {
    const struct agent_options *o;
    struct pr_slice sender, recipient, queue_id, client_address; /* without control characters */
    int content; /* a file; read it by offset. Its lines end with LF, unless the kind wants CRLF */
    uint64_t size;
    void **kept; /* what a kind keeps from one delivery to the next */
};

/* How a kind of next hop delivers. Each AGENT row of hop_kinds.h names one. */
struct agent_ops {
    bool (*check)(const struct agent_delivery *d, struct pr_buf *out);   /* at RCPT, or NULL; false: it has appended a refusal */
    void (*deliver)(const struct agent_delivery *d, struct pr_buf *out); /* appends one reply with dlv_agent_say */
    void (*release)(void *kept);                                         /* or NULL */
    bool wants_crlf, ignores_content;
};
#define AGENT_NO_OPS(...)
#define AGENT_OPS(name, ...) extern const struct agent_ops dlv_agent_##name;
PR_HOP_KINDS(AGENT_NO_OPS, AGENT_OPS)

/* Appends a reply of one line. status: like "4.2.2"; its class chooses the code. */
void dlv_agent_say(struct pr_buf *out, const char *status, const char *fmt, ...) PR_PRINTF(3, 4);
/* Appends the value of a placeholder (%a, %u, %e, %d, %s, %i), and a text with all of them replaced. */
void dlv_agent_value(const struct agent_delivery *d, char letter, struct pr_buf *out);
void dlv_agent_fill(const struct agent_delivery *d, struct pr_slice text, struct pr_buf *out);
/* Writes Return-Path and Delivered-To (RFC 5321 4.4, RFC 9228), then the content. Returns 0 or an errno. */
int dlv_agent_write_message(const struct agent_delivery *d, int fd);

/* session.c: answers on fd until the other side ends. */
void dlv_agent_serve(const struct agent_options *o, int fd);

#endif
