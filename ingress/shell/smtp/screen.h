/* screen.h - tests strangers before they may speak SMTP, on listeners with `screen: true` (ingress.screen).
 *
 *   start: permanent lists -> what the cluster remembers -> half of the greeting; DNS lists are asked meanwhile
 *     |                           |                              |
 *     +-- rejected                +-- has passed                 +-- early talker, listed, or the wait is over
 *
 * A client that passes gets a session. So does one that fails a test with `enforce`, but all its recipients are refused. If there are
 * tests of the dialogue, its commands are looked at, and its first recipient is deferred: it has passed when it comes again.
 *
 * Owns: the screen of one connection. Thread: that of the worker. Errors: what cannot be asked is not tested. */
#ifndef PR_INGRESS_SHELL_SCREEN_H
#define PR_INGRESS_SHELL_SCREEN_H

#include "common/base/slice.h"
#include "ingress/shell/checks/checks.h"

/* True: the connection waits, without a session; ing_connection_screened will be called, or it is closed. */
bool ing_screen_start(struct connection *c);
/* Events while it waits. */
void ing_screen_bytes(struct connection *c, struct pr_slice bytes);
void ing_screen_deadline(struct connection *c);
/* Commands on their way to the session. False: the connection is being closed. */
bool ing_screen_dialogue(struct connection *c, struct pr_slice bytes);
/* Must its session accept what comes early? */
bool ing_screen_is_lenient(const struct connection *c);
/* Idempotent. */
void ing_screen_free(struct connection *c);

/* For the table of checks. */
unsigned ing_screen_stages(const struct pr_config *config, const struct pr_conf_listener *listener);
enum check_answer ing_screen_ask(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict);

#endif
