/* bystander.h - one bad part costs only itself. Mail flows steadily with every feature on. Then one thing goes bad, and
 * the mail that has nothing to do with it must not notice (bystander.c). What can go bad is a table
 * (bystander_troubles.c); a new kind of fault is one row there. */
#ifndef SIM_CLUSTER_BYSTANDER_H
#define SIM_CLUSTER_BYSTANDER_H

#include "common/net/problems.h"
#include "world.h"

/* The first sink always has more mail than its connections carry; the others have little. */
enum { BUSY_SINK = 0, BYSTANDER_SINKS = 4 };

struct trouble {
    const char *name;
    /* Each function may be NULL. Cuts, clocks, deliverers and dead processes are healed without `end`. */
    void (*begin)(struct world *w, int arg);
    void (*end)(struct world *w, int arg);
    int arg;
    /* Makes additional mail while the trouble lasts, ten messages a second: changes one like the others. It is related.
     */
    void (*bad_mail)(struct world *w, struct mail *m);
    /* The sink's reply to RCPT for related mail while the trouble lasts. */
    unsigned (*reply)(struct world *w, const struct mail *m);
    /* Called after the measurement: sets `related` of the ordinary mail that the trouble may delay. */
    void (*excuse)(struct world *w);
    unsigned grace_s; /* the promise begins so long after the trouble */
    bool of_source;   /* the other source has no warm-up limit, and every deliverer may name the problem */
    uint64_t problem; /* NAMED(kind): the operator must be told of it */
};
extern const struct trouble troubles[];
extern const size_t n_troubles;

struct bystander {
    const struct trouble *trouble;
    bool bad;            /* now */
    unsigned who;        /* for the row's functions: the deliverer, machine or sink that the seed has chosen */
    unsigned no_ingress; /* one bit for each that clients cannot reach */
    unsigned blocked;    /* the last byte of the source that one sink refuses; 0: none */
    unsigned refusals;   /* of that source */
    unsigned closed;     /* the last byte of the source for which port 25 is closed; 0: none */
    bool drops;          /* its packets get no answer */
    uint64_t began_us;
};

/* For sim_cluster.c. The seed chooses the row, unless one is named. */
void bystander_run(struct world *w, const char *name);

/* For the sinks. They do nothing in other kinds of run. */
enum { REPLY_BLOCK = 471, REPLY_UNAUTHENTICATED = 472 }; /* in place of a reply code */
#define BYSTANDER_BLOCK "450 4.7.1 your address is blocked"
unsigned bystander_reply(struct world *w, const struct mail *m);
bool bystander_blocks(struct world *w, unsigned sink, unsigned source);

#endif
