/* queue_file.h - Postfix's queue files, and its logs of pending reports. Pure. Thread: any.
 *
 * A file is a series of records: a type octet, a length (seven bits an octet, lowest first) and data. */
#ifndef PR_DEPLOY_CLI_SENDMAIL_QUEUE_FILE_H
#define PR_DEPLOY_CLI_SENDMAIL_QUEUE_FILE_H

#include "common/mail/dsn/dsn.h"
#include "common/mail/import.h"

enum { QUEUE_FILE_MAX = 1 << 30, QUEUE_FILE_RCPTS_MAX = 1000000 };

struct queue_record {
    char type;
    bool is_text; /* a line of the content, or with type L the beginning of one */
    size_t offset;
    struct pr_slice data;
};

/* Initialise with the file and zeros. */
struct queue_reader {
    struct pr_slice file;
    size_t at, consumed;
    bool in_content, ended;
    const char *fault; /* static text; NULL: none */
};
/* Follows the pointers that milters leave. False: after the last record, or at a fault. */
bool cli_queue_record_next(struct queue_reader *r, struct queue_record *ret);

/* Addresses are in Postfix's internal form, without quotes. */
struct queue_rcpt {
    struct pr_slice address, original, orcpt;
    unsigned notify; /* enum mail_notify */
    bool done;
    size_t offset;
};

/* Owns content and rcpts; slices borrow. */
struct queue_file {
    bool cleaned; /* false: as the sendmail command has left it in the maildrop */
    bool probe;   /* it only verifies an address, and must not be delivered */
    bool smtputf8, requiretls, warned, local, submitted;
    uint64_t arrival_us;
    enum mail_ret ret;
    struct pr_slice sender, full_name, envid, login, redirect, verp;
    struct pr_slice texts[MAIL_IMPORT_TEXT_NR];
    struct queue_rcpt *rcpts;
    size_t n_rcpts, cap_rcpts;
    struct pr_buf content; /* CRLF */
};
/* NULL, or a static text that says what is wrong. Call cli_queue_file_fini in either case. */
const char *cli_queue_file_parse(struct pr_slice bytes, struct queue_file *ret);
void cli_queue_file_fini(struct queue_file *f);
void cli_queue_file_add(struct queue_file *f, struct queue_rcpt rcpt);
/* Writes a file that the queue manager can deliver, into an empty buffer. */
void cli_queue_file_format(const struct queue_file *f, struct pr_buf *out);
/* The attribute that holds each text; NULL: none does. */
extern const char *const cli_queue_attributes[MAIL_IMPORT_TEXT_NR];

/* The address as SMTP has it, in the arena. One without a domain gets `origin`. */
struct pr_slice cli_queue_mailbox(struct pr_slice internal, const char *origin, struct pr_arena *arena);

struct queue_log_entry {
    struct mail_rcpt rcpt;
    enum mail_dsn_kind kind;
    uint64_t offset; /* of the recipient in the queue file */
};
/* Takes the next entry from the text of a file in bounce/ or trace/. False: there is none. */
bool cli_queue_log_next(struct pr_slice *text, struct queue_log_entry *ret);

#endif
