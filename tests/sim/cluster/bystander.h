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
    unsigned problem; /* NAMED(kind): the operator must be told of it */
};
#define NAMED(kind) (1U << (kind))
extern const struct trouble troubles[];
extern const size_t n_troubles;

struct bystander {
    const struct trouble *trouble;
    bool bad;            /* now */
    unsigned who;        /* for the row's functions: the deliverer, machine or sink that the seed has chosen */
    unsigned no_ingress; /* one bit for each that clients cannot reach */
    unsigned named;      /* problems that the operator has been told of */
    const char *blocked; /* the source that one sink refuses; NULL: none */
    unsigned refusals;   /* of that source */
    uint64_t began_us;
};

/* For sim_cluster.c. The seed chooses the row, unless one is named. */
void bystander_plan(struct world *w);
void bystander_config(struct world *w, struct pr_buf *text);
void bystander_run(struct world *w, const char *name, bool verbose);
void bystander_free(struct world *w);

/* For the models. They do nothing in other kinds of run. */
unsigned bystander_reply(struct world *w, const struct mail *m);
bool bystander_blocks(struct world *w, unsigned sink, struct pr_slice source);
void bystander_named(struct world *w, enum pr_problem_kind kind);
void bystander_logged(struct world *w, const char *event, struct pr_slice fields);

/* members.c: makes the shard a member of a cluster, whose leaders lend each other what tenants and new sources may use.
 * The caller releases o->founding. */
struct shard_options;
void members_join(struct world *w, unsigned node, struct shard_options *o);

#endif
