/* callouts.h - does an address exist? Its next hop is asked, and the answer is remembered for all ingress nodes.
 *
 *   struct callout_ask ask = {.done = on_done, .owner = me};            // embedded in what lives until the answer
 *   if (ing_callout(w, &ask, address) != CALLOUT_WAIT)
 *       use(&ask);                                                      // otherwise on_done comes later
 *   ing_callout_abort(&ask);                                            // at any time
 *
 * A callout is a message in the queue that ends after RCPT (common/mail/envelope.h), so the routes, limits, sources and TLS of
 * its destination hold for it. Its sender is null, or an address that we accept without asking; so two servers that ask
 * each other never go round in circles.
 *
 * Owns: callouts under way. Thread: the worker's. Reentrancy: `done` never comes from inside a call. */
#ifndef PR_INGRESS_SHELL_CALLOUTS_H
#define PR_INGRESS_SHELL_CALLOUTS_H

#include "common/mail/callout.h"
#include "common/mail/rewrite/rewrite.h"
#include "common/link/notes.h"

struct callouts;
struct worker;
struct callouts *ing_callouts_new(struct worker *w);
/* Before the spool closes: gives up what the queue does not have yet. No ask may wait. */
void ing_callouts_stop(struct callouts *c);
/* NULL is a no-op. */
void ing_callouts_free(struct callouts *c);
/* Several times a second. */
void ing_callouts_tick(struct callouts *c);

enum callout_state {
    CALLOUT_WAIT,
    CALLOUT_YES,
    CALLOUT_NO,      /* answer: the refusal */
    CALLOUT_LATER,   /* the next hop cannot say now; answer: its reply */
    CALLOUT_UNKNOWN, /* there is no answer yet */
};

struct callout_ask {
    void (*done)(void *owner); /* set these two before the call */
    void *owner;
    uint64_t negative_ms; /* a refusal older than this is asked again; 0: as configured */
    enum callout_state state;
    struct mail_callout_answer answer; /* borrows from the ask */
    /* private */
    struct callouts *of; /* NULL: nothing is under way */
    struct pr_list link;
    struct pr_note_ask note;
    struct pr_buf address, key, text;
    bool called, noting;
    pr_mono began, until, next;
    uint64_t pause_ms;
};

enum callout_state ing_callout(struct callouts *c, struct callout_ask *ask, struct pr_slice address);
void ing_callout_abort(struct callout_ask *ask);
/* Aborts it, and frees what it holds. */
void ing_callout_fini(struct callout_ask *ask);

#endif
