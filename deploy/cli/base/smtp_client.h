/* smtp_client.h - sends one message by SMTP over a blocking connection. Thread: main. */
#ifndef PR_DEPLOY_CLI_BASE_SMTP_CLIENT_H
#define PR_DEPLOY_CLI_BASE_SMTP_CLIENT_H

#include "common/base/buf.h"
#include "common/conf/config.h"

/* Whole commands instead of addresses, to allow several recipients and parameters. */
struct smtp_envelope {
    const char *mail;         /* "MAIL FROM:<a@example.com> BODY=8BITMIME" */
    const char *const *rcpts; /* "RCPT TO:<b@example.com>" */
    size_t n_rcpts;
    bool partial; /* refused recipients do not stop the others; otherwise one refusal stops all */
    bool skips_rejected; /* the same for permanent refusals only */
    bool verify;  /* only ask about the recipients */
    struct pr_buf *ret_refusals; /* NULL, or one buffer for each recipient: the refusal, empty if accepted */
};

struct smtp_job {
    const struct pr_hostport *to;
    const char *helo, *sender, *recipient;
    struct pr_slice content; /* any line ends */
    uint64_t deadline_ms;
    /* Called for each line of the dialogue, without CRLF; ours: the client sent it. May be NULL. */
    void (*line)(void *data, bool ours, struct pr_slice text);
    void *data;
    const struct smtp_envelope *envelope; /* instead of sender and recipient, or NULL */
};

struct smtp_result {
    unsigned code;      /* of the last reply; 0: none */
    struct pr_buf reply; /* the last reply: "250 2.0.0 Ok: queued as 1a2b" */
    const char *stage;  /* the stage it answered: "connect", "MAIL", ..., "end of data" */
    bool accepted;      /* 250 to the end of data */
    const char *why;    /* if there was no reply, the reason: static text */
};

/* With an envelope the time until the deadline applies to each reply, and to each piece of the content. PR_OK whenever
 * the server answered, even with a refusal; otherwise PR_EUNAVAIL, PR_ETIMEOUT, PR_ECLOSED, PR_EPARSE. *ret is always
 * set; the caller frees its reply. */
PR_MUST_USE int cli_smtp_send(const struct smtp_job *job, struct smtp_result *ret);
/* The queue id in a reply ("... queued as ID"); empty if there is none. */
struct pr_slice cli_smtp_queue_id(struct pr_slice reply);

#endif
