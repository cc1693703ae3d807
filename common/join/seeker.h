/* seeker.h - a daemon with a join secret asks cluster.seeds for the roster, and a scheduler also for the admission of
 * its key. It asks often until it is admitted, and seldom afterwards, in case all schedulers that it knows are gone.
 * A seed's name may stand for many schedulers; all of them are tried.
 *
 * Owns: a thread. Borrows: the context of the bus, which gets the rosters. Errors: logged. */
#ifndef PR_JOIN_SEEKER_H
#define PR_JOIN_SEEKER_H

#include "common/join/exchange.h"
#include "common/net/bus/bus_roster.h"

enum pr_seek_outcome {
    PR_SEEK_NOBODY,  /* no seed has answered */
    PR_SEEK_FORMING, /* none of those that answered knows of a cluster */
    PR_SEEK_WAITING, /* there is a cluster, which has not admitted us */
    PR_SEEK_ADMITTED,
    PR_SEEK_GONE,
};

struct pr_seeker_options {
    struct pr_bus_ctx *ctx;
    struct pr_config *config;
    struct pr_log *log;
    enum pr_role role;
    const char *node; /* copied */
    /* For a scheduler; NULL otherwise. Called on the thread, before and after each round. */
    void (*identify)(void *data, struct pr_join_request *r);
    void (*on_round)(void *data, enum pr_seek_outcome outcome);
    void *data;
};

struct pr_seeker;

/* Does a daemon of that role join by itself? */
bool pr_seeker_wanted(const struct pr_config *c, enum pr_role role);
/* One round on the caller's thread, cut short after a few seconds. */
enum pr_seek_outcome pr_seek(const struct pr_seeker_options *o);
/* NULL: there is no thread for it. */
struct pr_seeker *pr_seeker_start(const struct pr_seeker_options *o);
/* Takes a struct pr_seeker, and waits for its thread. NULL is a no-op. */
void pr_seeker_stop(void *seeker);

#endif
