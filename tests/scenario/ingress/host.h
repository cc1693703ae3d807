/* host.h - the host of a session in run_ingress.c, and one run of a script. */
#ifndef SCENARIO_INGRESS_HOST_H
#define SCENARIO_INGRESS_HOST_H

#include "common/base/alloc.h"
#include "common/base/arena.h"
#include "common/base/buf.h"
#include "ingress/core/session.h"

struct run {
    const char *path;
    unsigned line;
    bool bytewise;
    struct pr_now now;
    struct ing_options o;
    struct ing_relay *relay;
    struct ing_peer peer;
    struct ing_session *s;
    bool whole_only, auto_commit;

    struct pr_buf burst, said, body, expected;
    struct pr_buf envelope, protocol, passed_over;
    struct mail_mark_fields mark_fields;
    struct principal party, login;
    struct pr_arena texts;
    const char *pool;
    size_t said_at;
    bool tls_asked, closed, paused, committed, aborted, append_stop;
    struct pr_buf asked, action;
    const struct ing_question *question;
    bool judging, given_up, asking;
    const char *at_once; /* @verdict */
    struct pr_slice mailboxes[8];
    struct mail_reply refusal;
    struct ing_verdict verdict;
    const char *mechanisms;
    unsigned auto_ids;
    enum ing_close_reason reason;
    enum ing_spool_status check, open;
    size_t budget;
};

extern const struct ing_ops host_ops; /* data: the run */

/* Ends the program. */
void host_fail(struct run *r, const char *what, const char *detail);
/* The event happens now. */
void host_step(struct run *r, struct ing_event ev);
/* What the client has said since the last burst, whole or byte by byte. */
void host_send_burst(struct run *r);
/* Fires deadlines in order up to the new time. */
void host_pass_time(struct run *r, uint64_t ms);

/* Words of a script. A verdict points into text. */
enum ing_stage host_stage(struct run *r, struct pr_slice word);
const struct ing_verdict *host_verdict(struct run *r, const char *text);
/* found.c: sets r->verdict. */
void host_found(struct run *r, struct pr_slice text);

#endif
