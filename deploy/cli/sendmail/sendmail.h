/* sendmail.h - the parts of the sendmail command, compatible with the interface that programs have used for forty
 * years.
 *
 *   arguments (sendmail_args.c) -> message (sendmail_message.c) -> ingress, or maildrop (sendmail_submit.c)
 *   -bs: an SMTP session on standard input (sendmail_smtp.c); -q: sends the mail in the maildrop (sendmail_queue.c)
 *
 * Exit codes are those of sysexits.h. Thread: main. */
#ifndef PR_DEPLOY_CLI_SENDMAIL_SENDMAIL_H
#define PR_DEPLOY_CLI_SENDMAIL_SENDMAIL_H

#include <stdbool.h>
#include <stddef.h>
#include <sysexits.h>

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/map.h"
#include "common/conf/config.h"

/* ---- arguments ---- */

enum sendmail_mode {
    SENDMAIL_DELIVER, /* -bm */
    SENDMAIL_SMTP,    /* -bs */
    SENDMAIL_LIST,    /* -bp */
    SENDMAIL_VERIFY,  /* -bv */
    SENDMAIL_ALIASES, /* -bi, -I, newaliases */
    SENDMAIL_QUEUE,   /* -q */
    SENDMAIL_HELP,
};

struct sendmail_args {
    enum sendmail_mode mode;
    bool from_header; /* -t */
    bool ignore_dots; /* -i, -oi */
    bool verbose;     /* -v */
    const char *sender, *full_name; /* -f, -F; NULL: not given */
    const char *config;             /* -C */
    const char *notify, *ret, *envid; /* -N, -R, -V */
    bool body_8bit;                 /* -B 8BITMIME */
    uint64_t every_ms;              /* -q5s; 0: once */
    const char *queue_id, *queue_site; /* -qI, -qR */
    char **recipients;
    size_t n_recipients;
};
/* Returns 0, or an exit code after printing why. recipients point into argv, which is reordered. */
int cli_sendmail_parse_args(int argc, char **argv, struct sendmail_args *ret);

/* ---- message ---- */

struct sendmail_message {
    struct pr_arena arena;
    struct pr_buf content;  /* CRLF, complete header */
    const char *sender;     /* without <> */
    const char **rcpts;     /* without <>, without duplicates */
    size_t n_rcpts, cap_rcpts;
    struct pr_map seen;     /* private */
    bool eight_bit, utf8;
};

/* Facts about the sender, collected by the caller. */
struct sendmail_origin {
    struct pr_slice hostname, mail_name;
    struct pr_slice domain; /* added to names without a domain */
    struct pr_slice user, full_name;
    unsigned uid;
    uint64_t now_ms; /* wall */
    struct pr_slice id; /* left part of a Message-ID, unique */
};
/* Pure. input is the message as received, without the dot that ended it. Returns 0, or an exit code with a text. */
int cli_sendmail_make(const struct sendmail_args *args, const struct sendmail_origin *o, struct pr_slice input,
                      struct sendmail_message *ret, struct pr_buf *reterr_text);
/* Adds an address; "root" becomes root@domain. False: not a valid address. */
bool cli_sendmail_add_recipient(struct sendmail_message *m, struct pr_slice domain, struct pr_slice address);
void cli_sendmail_message_fini(struct sendmail_message *m);

/* ---- hand-over ---- */

struct sendmail_envelope {
    const char *sender; /* without <> */
    const char *const *rcpts;
    size_t n_rcpts;
    const char *notify, *ret, *envid; /* or NULL */
    bool eight_bit, utf8;
};
/* Sends the message to the ingress, or stores it in the maildrop if the ingress does not answer or cannot take it now.
 * 0: the message is safe on disk. Otherwise an exit code, and the text says what happened. */
int cli_sendmail_submit(struct pr_config *config, const struct sendmail_envelope *e, struct pr_slice content,
                        bool verbose, struct pr_buf *ret_text);
/* Asks the ingress about each recipient and prints the answers. */
int cli_sendmail_verify(const struct pr_config *config, const struct sendmail_envelope *e);
/* The address of the ingress. */
struct pr_hostport cli_sendmail_ingress(const struct pr_config *config, struct pr_buf *scratch);

/* True if mail of this machine's users is not accepted (sendmail.enabled) and not sent to another server
 * (sendmail.address). */
bool cli_sendmail_is_off(const struct pr_config *config);

/* How long to wait for a reply of the ingress. Must be longer than the ingress waits for the queue, otherwise mail
 * could be sent twice. */
uint64_t cli_sendmail_patience_ms(const struct pr_config *config);

/* Runs an SMTP server on standard input and output. */
int cli_sendmail_smtp(struct pr_config *config);

/* Sends the mail in the maildrop, once or repeatedly until SIGTERM. SIGHUP reads the configuration `file` again. */
int cli_sendmail_drain(struct pr_config *config, const char *file, uint64_t every_ms, bool verbose);

/* Sends the sender a bounce for each recipient whose refusal is not empty. False: that is impossible. */
struct maildrop_file;
bool cli_sendmail_bounce(struct pr_config *config, const struct maildrop_file *f, const struct pr_buf *refusals);

/* ---- commands with their own names ---- */

/* migrate/postfix/postconf.c */
int cli_postconf_main(int argc, char **argv);
/* cmd_sendmail.c; it leaves printing the help to its caller. */
enum { SENDMAIL_WANTS_HELP = -1 };
int cli_sendmail_main(int argc, char **argv);
/* cmd_postmap.c */
int cli_newaliases_main(int argc, char **argv);
int cli_postmap_main(int argc, char **argv);
int cli_postalias_main(int argc, char **argv);
/* cmd_postcat.c, cmd_qshape.c, cmd_postfix.c */
int cli_postcat_main(int argc, char **argv);
int cli_qshape_main(int argc, char **argv);
int cli_postfix_main(int argc, char **argv);
/* The file that -c names; NULL, for the usual one, if a script has given Postfix's directory. */
const char *cli_sendmail_config_option(const char *value);
/* cmd_postqueue.c */
int cli_mailq_main(int argc, char **argv);
int cli_postqueue_main(int argc, char **argv);
int cli_postqueue_flush(const char *config, const char *site, const char *id);
/* cmd_postsuper.c */
int cli_postsuper_main(int argc, char **argv);

/* The configuration for commands that only know -c or -C: file, or else the first of $POSTRIDER_CONFIG, `postrider
 * dev`, /etc/postrider-sendmail.yaml, /etc/postrider/postrider.yaml, and the settings that the ingress writes for users
 * who may not read that. Returns 0, or EX_CONFIG after printing why. */
int cli_sendmail_config(const char *file, struct pr_config **ret);
/* Prints "sendmail: text" on standard error; returns code. */
int cli_sendmail_fail(const char *program, int code, const char *fmt, ...) PR_PRINTF(3, 4);

#endif
