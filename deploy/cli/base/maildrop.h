/* maildrop.h - mail that the sendmail command accepted while no ingress answered: a directory with one file per
 * message.
 *
 * The directory belongs to the daemons' user and has mode 3733. So every user can create a file there, but only its
 * owner and the daemons' user can read or remove it, nobody else can list the names, and new files get the daemons'
 * group. A file is written and synced first, and then made readable for the group, which marks it as complete. So after
 * a crash no incomplete file is used.
 *
 * File: the line "postrider-maildrop 1", the SMTP commands MAIL and RCPT, an empty line, the content with CRLF line
 * ends. Thread: main. */
#ifndef PR_DEPLOY_CLI_BASE_MAILDROP_H
#define PR_DEPLOY_CLI_BASE_MAILDROP_H

#include <stdbool.h>

#include "common/base/buf.h"

enum { MAILDROP_MODE = 03733 };

/* since_ms: wall time from which its lifetime counts. PR_OK: the message is on disk. Otherwise PR_EDENIED, PR_ENOSPC,
 * PR_EIO, with errno. */
PR_MUST_USE int cli_maildrop_add(const char *dir, const char *mail, const char *const *rcpts, size_t n_rcpts,
                                 struct pr_slice content, uint64_t since_ms);

/* A message read from the directory; locked until it is closed. */
struct maildrop_file {
    char *path;
    int fd;
    struct pr_buf bytes;
    char *mail, **rcpts; /* point into bytes */
    size_t n_rcpts;
    struct pr_slice content;
    uint64_t since_ms; /* wall time */
    uint32_t uid;      /* the user who sent it */
};
/* message_max: limit of the ingress. Much larger files are not read into memory, because they cannot be valid messages.
 * PR_EAGAIN: another process uses it, or it is incomplete. PR_ENOTFOUND: gone. PR_ECORRUPT: not a valid file; it has
 * been set aside. */
PR_MUST_USE int cli_maildrop_open(const char *dir, const char *name, uint64_t message_max, struct maildrop_file *ret);
/* remove: the message was delivered. */
void cli_maildrop_close(struct maildrop_file *f, bool remove);
/* Renames the file to "....refused", so that it is skipped and an operator can look at it. */
void cli_maildrop_set_aside(struct maildrop_file *f);

/* The text in <> of a MAIL or RCPT command, even if it is not a valid address. */
struct pr_slice cli_maildrop_address(const char *command);

/* True for names in the form of this directory's files. mailq shows them as message ids. */
bool cli_maildrop_is_name(struct pr_slice name);
/* Names of waiting messages, oldest first, at most max; PR_EDENIED, PR_ENOTFOUND, PR_EIO. Removes incomplete files more
 * than a day old. */
PR_MUST_USE int cli_maildrop_list(const char *dir, size_t max, char ***ret_names, size_t *ret_n);
void cli_maildrop_list_free(char **names, size_t n);

#endif
