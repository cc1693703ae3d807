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

#include "common/base/timerq.h"
#include "common/net/stream.h"
#include "ingress/shell/checks/check.h"

/* What the screen borrows from the connection. */
struct screen_host {
    struct check_context *x;
    struct client *client; /* has the screen while there is one */
    struct pr_stream *stream;
    struct pr_timer *timer; /* until there is a session */
    /* The client gets its session. said: what it has sent too early. */
    void (*let_in)(void *data, struct pr_slice said);
    /* Ends its session, if it has one, with this reply. */
    void (*turn_away)(void *data, struct pr_slice reply);
    void *data;
};

/* True: the connection waits, without a session, for let_in or turn_away. */
bool ing_screen_start(const struct screen_host *host);
/* Events while it waits. */
void ing_screen_bytes(struct screen *s, struct pr_slice bytes);
void ing_screen_deadline(struct screen *s);
/* Commands on their way to the session. False: the connection is being closed. */
bool ing_screen_dialogue(struct screen *s, struct pr_slice bytes);
/* Must its session accept what comes early? */
bool ing_screen_is_lenient(const struct client *c);
/* NULL is a no-op. */
void ing_screen_free(struct screen *s);

#endif
