/* milters.h - the milters of one client: asks them one after the other at each stage, and says what they want.
 *
 *   new -> run(CONNECT) -> run(HELO) -> message -> run(MAIL) -> rcpt -> run(RCPT) ... -> run(DATA) -> run(END) -> message ...
 *
 * A milter that does not answer is replaced by its default action. A stage may be left out; the milter hears of it later.
 *
 * Owns: its dialogues, and the envelope as the client gave it. Borrows: the texts of `facts`, and the message during a run.
 * Thread: that of the worker. Reentrancy: done comes from the loop only, and may free the milters. */
#ifndef PR_INGRESS_SHELL_MILTERS_H
#define PR_INGRESS_SHELL_MILTERS_H

#include "common/mail/smtp/command.h"
#include "ingress/core/session.h"
#include "ingress/shell/lookups.h"
#include "ingress/shell/milter/milter_pool.h"

struct milters;

/* NULL: none is asked about mail of that listener ("sendmail", "http" or a name). address NULL: a program of this machine. */
struct milters *ing_milters_new(struct lookups *lookups, const char *listener, const struct in6_addr *address);
/* A proxy has given the client's name, so it is not looked up. Borrowed; empty: it has none. */
void ing_milters_name(struct milters *ms, struct pr_slice name);
/* NULL is a no-op. */
void ing_milters_free(struct milters *ms);
/* How much longer a client may have to wait because of them and of policy servers: at a command, and at the end of a message. */
uint64_t ing_milters_command_ms(const struct pr_config *c, const char *listener);
uint64_t ing_milters_content_ms(const struct pr_config *c, const char *listener);

/* To be kept up to date. client_name and what belongs to it is found by the milters themselves. */
struct ing_milter_facts *ing_milters_facts(struct milters *ms);
struct lookups *ing_milters_lookups(const struct milters *ms);
/* The client says EHLO, perhaps again. */
void ing_milters_greet(struct milters *ms);
/* A message begins; drops the one before. */
void ing_milters_mail(struct milters *ms, const struct mail_from *from);
/* Adds a recipient. False: no memory. */
bool ing_milters_rcpt(struct milters *ms, const struct mail_to *to);
/* Forgets the last one, which was refused. */
void ing_milters_drop_rcpt(struct milters *ms);
/* The message has ended. */
void ing_milters_forget(struct milters *ms);

struct milters_content {
    struct ing_milter_message *message;
    const struct pr_slice *body;
    size_t n_body;
    size_t body_max; /* of a new one */
};
/* Tells all milters what they want to know up to that stage. content: for END. True: done at once, without a call of done. */
bool ing_milters_run(struct milters *ms, enum ing_talk_stage stage, const struct milters_content *content, void (*done)(void *data),
                     void *data);
/* As run, for a command that nobody knows, borrowed until the end; it is refused in any case, perhaps with a milter's reply. */
bool ing_milters_unknown(struct milters *ms, struct pr_slice command, void (*done)(void *data), void *data);
/* Nobody waits for the run any more. Idempotent. */
void ing_milters_stop(struct milters *ms);

/* The result of a run, valid until the next. A verdict without a reply refuses nothing. */
struct ing_verdict ing_milters_verdict(const struct milters *ms);
/* The message is to be accepted and dropped. */
bool ing_milters_discards(const struct milters *ms);
/* Why a message has to be kept on hold; empty: it has not. */
struct pr_slice ing_milters_hold(const struct milters *ms);

/* For worker.c. */
void ing_milters_flush(struct worker *w);
void ing_milters_tick(struct worker *w);
/* The connections to a milter of the configuration, and to the policy server of that name. */
struct milter_pool *ing_milters_pool(struct lookups *l, size_t i);
struct milter_pool *ing_milters_service(struct lookups *l, const char *name);
/* For lookups.c. */
void ing_milters_close(struct lookups *l);

struct client;
/* Sets what is known of the client's TLS. */
void ing_milter_tls(const struct client *c, struct ing_milter_facts *f);

#endif
