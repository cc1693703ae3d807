/* delivery.h - one message for one recipient, and the kinds of places that an agent gives it to. For deliverer/agent and deliverer/local.
 * Everything here may block. */
#ifndef PR_DELIVERER_AGENT_DELIVERY_H
#define PR_DELIVERER_AGENT_DELIVERY_H

#include <sys/types.h>

#include "common/base/buf.h"
#include "common/conf/hop_kinds.h"

struct agent_options {
    const struct agent_ops *ops;
    const char *target, *hostname, *delimiters, *ca_file /* "": the system's */, *token /* NULL: none */;
    const char *socket; /* of postrider-local */
    uint64_t timeout_ms, memory_bytes;
    bool create;
    char **arguments; /* ends with NULL */
};

struct agent_delivery {
    const struct agent_options *o;
    struct pr_slice sender, recipient, queue_id, client_address; /* without control characters */
    struct pr_slice original, client_name, helo, protocol;       /* likewise; original: the recipient before aliases */
    unsigned notify;       /* enum mail_notify */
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

/* message.c: writes the message. form: letters as in local.pipes[].flags, and \r for CRLF. Returns 0 or an errno. */
#define AGENT_FORM_MAILDIR "ROD"
#define AGENT_FORM_MBOX "FROD>B"
int dlv_agent_write_message(const struct agent_delivery *d, const char *form, int fd);
/* Does a Delivered-To field name the recipient (RFC 9228)? */
bool dlv_agent_was_here(const struct agent_delivery *d);

/* maildir.c: delivers to base/below, and appends the reply. The folder `base` must exist. */
void dlv_agent_to_maildir(const struct agent_delivery *d, struct pr_slice base, struct pr_slice below, struct pr_buf *out);
/* Appends the reply for a mailbox that was written (error 0), or could not be. */
void dlv_agent_say_stored(struct pr_buf *out, const char *noun, int error);

/* program.c: waits for a child and keeps `most` octets of its output. False: its process group was killed at the time-out. */
enum { AGENT_OUTPUT_KEPT = 400 };
bool dlv_agent_await(pid_t child, int output, uint64_t timeout_ms, size_t most, struct pr_buf *said, int *ret_status);
/* Appends the reply for a program that has ended with this status of waitpid. */
void dlv_agent_judge(int status, struct pr_slice said, struct pr_buf *out);

/* session.c: answers on fd until the other side ends. */
void dlv_agent_serve(const struct agent_options *o, int fd);

#endif
