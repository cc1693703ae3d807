/* world.h - the simulated world: virtual time, one queue of events, processes with clocks of their own, and a network.
 * One seed, one history.
 *
 * What is real: all of the scheduler's shell (shards, bus server, gate), state machine, scheduler and gate cores, the
 * wire's codecs, the deliverer's lane core and journal records, ingress' choice of a shard. What is replaced, at the
 * library's edge: libuv's handles and our worker threads (loop.c), ZeroMQ (bus.c), Raft (raft_host.c over raft_model.c),
 * RocksDB (its memory twin), the clock. What is modelled: connections of deliverers and their destinations
 * (deliverer.c, sink.c), senders and the ingress' link (ingress.c). */
#ifndef SIM_WORLD_H
#define SIM_WORLD_H

#include <inttypes.h>
#include <stdio.h>
#include <uv.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/base/log.h"
#include "common/base/map.h"
#include "common/base/metrics.h"
#include "common/base/rng.h"
#include "common/conf/config.h"
#include "common/wire/messages.h"
#include "raft_model.h"

enum { NODES_MAX = 5, SHARDS_MAX = 3, LANES_MAX = 4, INGRESS_MAX = 2 };
/* Processes: nodes, deliverers, ingresses. */
enum { PROC_NODE = 0, PROC_LANE = NODES_MAX, PROC_INGRESS = PROC_LANE + LANES_MAX, PROC_NR = PROC_INGRESS + INGRESS_MAX };

enum mutation {
    MUT_NONE,
    MUT_ACK_BEFORE_SYNC, /* entries count before they are on the disk */
    MUT_OLD_TERMS,       /* Raft 5.4.2 left out: entries of old terms are committed by counting */
    MUT_FORGET_VOTE,     /* a vote is not stored */
    MUT_APPLIED_APART,   /* the applied index is not written in the same batch as the data */
    MUT_STALE_JOBS,      /* lanes take jobs of deposed leaders */
    
    MUT_EARLY_250,       /* the sender gets its 250 when the message was sent to the queue, before it is committed */
    MUT_NO_INVENTORY,    /* lanes do not list the jobs that they have */
    MUT_NO_SITE_CHECK,   /* lanes connect although the domain has other mail exchangers now */
    MUT_NR,
};
extern const char *const mutation_names[MUT_NR];

/* A process's clock: it runs `ppm` millionths too fast, and its wall time may be set. */
struct clock_of {
    uint64_t base_us;
    int64_t ppm;
    int64_t wall_ms;
};

struct world;
struct proc {
    unsigned id;
    bool up;
    uint64_t paused_us; /* the process is paused until then */
    uint64_t life; /* increases with each start; events for an earlier run are dropped */
    struct clock_of clock;
    char name[16];
};

struct node;
struct lane;
struct ingress;

/* A destination and what happened there: sink.c. */
struct sink;
struct ledger;
struct strict;
struct bystander;
struct accidents;

struct happening {
    uint64_t at_us, seq;
    void (*run)(struct world *w, void *ptr, uint64_t value);
    void *ptr;
    uint64_t value;
    int proc;      /* the event is dropped when this process has ended; -1: it belongs to the world */
    uint64_t life;
};

/* Shapes of a run, drawn from the seed. */
struct plan {
    unsigned nodes, shards, lanes, ingresses;
    uint64_t fault_end_us, end_us;
    uint64_t mail_gap_us;
    size_t mails;
    bool slow_disks, lossy;
    bool mailings; /* most mail is similar to other mail, so that ingresses pack it: mailings.c */
    bool sites; /* mail is for many domains, whose exchangers are the sinks, and which sometimes move */
    bool moves;
    uint64_t domains; /* of each sink */
    unsigned sinks;   /* number that get mail */
    bool crowd;       /* much mail, one recipient each, and all sinks are fast */
    uint32_t rate;    /* messages a second that a sink may get; 0: any number */
    const struct pace *pace; /* one domain with a low rate: paces.h; or NULL */
    bool strict;      /* some sinks have quotas that nobody knows: strict.c */
    bool bystander;   /* steady mail with every feature on, and one thing is bad: bystander.c */
};

struct world {
    uint64_t seed;
    enum mutation mutation;
    const char *options; /* of the command line, for a replay */
    bool tracing, faults;
    struct pr_rng rng; /* of the world; processes have their own, made from it */
    uint64_t us, seq, steps;
    struct happening *heap;
    size_t n_heap, cap_heap;
    struct plan plan;

    struct pr_config *config;
    struct pr_metrics *metrics;
    struct proc procs[PROC_NR];
    struct proc *running; /* the process whose code runs now: its clock is used */
    struct node *nodes[NODES_MAX];
    struct lane *lanes[LANES_MAX];
    struct ingress *ingresses[INGRESS_MAX];
    struct ledger *ledger;
    struct raft_world *raft;
    struct strict *strict;
    struct bystander *bystander;
    struct accidents *accidents;
    struct pr_conf_node listed[NODES_MAX]; /* cluster.nodes of the configuration */
    char addresses[NODES_MAX][2][48];

    bool cut[PROC_NR][PROC_NR]; /* nothing passes from, to */
    uint64_t loss_ppm;          /* of Raft frames */
    struct pr_list sessions;    /* bus.c */

    /* for the summary */
    struct {
        uint64_t accepted, unknown, refused, delivered, duplicates, bounced, crashes, cuts, elections, leaders, installs,
            restarts, resets, unpacked, conflicts;
    } n;
};

/* --- world.c --- */
/* The only world of this process, for functions without an argument for it (clocks). */
struct world *the_world(void);
void world_set(struct world *w);

void broken(const char *fmt, ...) PR_PRINTF(1, 2) __attribute__((noreturn));
void trace(const char *fmt, ...) PR_PRINTF(1, 2);
bool chance(struct world *w, uint64_t ppm);
uint64_t between(struct world *w, uint64_t low, uint64_t high);

/* Runs `run` after delay_us. proc NULL: an event of the world; otherwise it is dropped if the process ends before. */
void after(struct world *w, struct proc *proc, uint64_t delay_us, void (*run)(struct world *, void *, uint64_t), void *ptr,
           uint64_t value);
/* Runs the next event. False: there is none before until_us, and the time is now until_us. */
bool world_step(struct world *w, uint64_t until_us);

struct pr_now proc_now(const struct proc *p);
/* World time at which the monotonic clock of p shows ms, but not before now. */
uint64_t proc_when(const struct proc *p, uint64_t ms);
struct proc *dlv_client_enter(struct proc *p); /* From here to `leave`, the code of this process runs. */
void leave(struct proc *before);

/* --- loop.c: libuv's handles and the workers of common/net on virtual loops --- */
struct sim_loop;
/* The loop gets a turn soon. */
void loop_kick(uv_loop_t *loop);
/* Called in each turn of the loop, after the posts; at most one per loop. */
void loop_hook(uv_loop_t *loop, void (*fn)(void *data), void *data);

/* Calls fn at the end of the turn, as libuv does for closed handles. */
void loop_closed(uv_loop_t *loop, void (*fn)(void *data), void *data);

/* --- bus.c: ZeroMQ --- */
/* The address to pass to pr_bus_connect. */
void bus_address(unsigned node, bool bulk, char *out, size_t size);
/* Connections between the two processes break; what was on its way is lost. to NULL: all of `from`. */
void bus_reset(struct world *w, struct proc *from, struct proc *to);
void bus_close_all(struct world *w);

/* --- sink.c: destinations, and the books of who was promised what --- */
enum sink_kind { SINK_FAST, SINK_SLOW, SINK_REFUSING, SINK_SILENT, SINK_FLAPPING, SINK_GREY, SINK_NR };
enum { SINKS = SINK_NR + 1, BOUNCE_SINK = SINK_NR }; /* the last takes reports */
struct sink {
    char name[32];
    enum sink_kind kind;
    uint32_t limit;
    bool up;
    uint32_t open; /* connections, of all lanes */
    uint32_t most;
    uint64_t used_us, since_us; /* sum over its connections of the time that they were open */
    uint64_t begun, ahead_us, begun_us; /* transactions; how far they are ahead of the rate, as of the last one */
};
enum mail_fate { FATE_OPEN, FATE_ACCEPTED, FATE_REFUSED, FATE_UNKNOWN };
struct copy_state {
    unsigned sink;
    unsigned copies;  /* that the sink has accepted */
    unsigned excused; /* copies that may be repeated, because a reply or the record of it was lost */
    unsigned bounced; /* reports that name it */
    bool refused;     /* the sink has refused it permanently */
};
enum { MAIL_GROUPS_MAX = 3, MAIL_RCPTS_MAX = 3 };
struct mail {
    uint64_t id;
    enum mail_fate fate;
    bool never;       /* NOTIFY=NEVER: failures are not reported */
    uint64_t body_hash;
    unsigned mailing; /* 0: it is unique */
    unsigned reports, reports_excused; /* reports_excused: those that may be repeated */
    /* bystander.c */
    const char *tenant, *pool, *campaign; /* tenant NULL: all is as in other runs */
    char sender_domain[32];
    uint64_t domain;                      /* number of the recipient's domain at its sink */
    enum mail_class class_;
    bool related;                         /* to the thing that is bad */
    uint64_t given_us, taken_us;          /* to an ingress; by the sink */
    size_t n_groups;
    struct {
        size_t n;
        struct copy_state rcpts[MAIL_RCPTS_MAX];
    } groups[MAIL_GROUPS_MAX];
};
struct ledger {
    struct sink sinks[SINKS];
    struct mail **mails;
    size_t n_mails, cap_mails;
    /* running transactions by shard, message and group: two at a time are an error */
    struct pr_map running;
};
void ledger_init(struct world *w);
void ledger_fini(struct world *w);
struct mail *mail_new(struct world *w);
struct mail *mail_of(struct world *w, uint64_t id);
/* The mail that a recipient's address belongs to. */
struct mail *mail_for(struct world *w, struct pr_slice address);
/* Writes the mail's content, which is the same every time. */
void mail_content(const struct mail *m, struct pr_buf *out);
unsigned sink_named(struct world *w, struct pr_slice name);
/* With sites: a domain of that sink for each mail, and the sink that is the domain's exchanger now. */
void domain_write(const struct world *w, unsigned sink, uint64_t mail, char *out, size_t size);
unsigned domain_sink(struct world *w, struct pr_slice domain);
/* What the sink says to RCPT: 250, 4xx or 5xx. */
unsigned sink_answers(struct world *w, unsigned sink, struct pr_slice address, uint32_t attempt);
/* A transaction begins or ends. Two at a time for the same recipients are an error. */
void attempt_began(struct world *w, uint32_t shard, uint64_t msg_id, uint32_t group, unsigned lane);
void attempt_ended(struct world *w, uint32_t shard, uint64_t msg_id, uint32_t group);
void sink_opened(struct world *w, unsigned sink);
void sink_closed(struct world *w, unsigned sink);
/* A lane begins a transaction. */
void sink_begun(struct world *w, unsigned sink);
/* The share of its connections that was in use since the last call, in thousandths. */
uint64_t sink_use(struct world *w, unsigned sink, uint64_t span_us);
/* The sink has accepted a copy for these recipients. */
void sink_took(struct world *w, unsigned sink, struct pr_slice address, struct pr_slice content);
/* The reply, or our record of it, is certainly lost, so another copy is allowed. */
void sink_excuse(struct world *w, struct pr_slice address);
/* At the end: checks that every promised recipient has the mail. */
void ledger_settle(struct world *w);
size_t ledger_open(const struct world *w);

/* --- mailings.c: mail that is packed, and the dictionaries of the shards --- */
enum { PART_BYTES = 9000 };
unsigned mailing_pick(struct world *w);
void mailing_write(const struct mail *m, struct pr_buf *out);
/* Checks the dictionaries of a replica against its chunks; returns the number of those that no chunk needs. */
struct shard;
size_t dictionaries_check(struct shard *s);

/* --- strict.c: hosts with quotas that they do not announce, which are the first sinks --- */
enum { STRICT_HOSTS = 5, STRICT_TENANTS = 4 };
struct strict_counts {
    unsigned refusals; /* each followed by a silence */
    unsigned back;     /* hosts whose quota was used again, one bit each */
    unsigned early;    /* attempts in one silence, at most */
    uint64_t back_us;  /* longest time from a refusal until nine tenths of the quota were used again */
    bool first_refused_all; /* the first host's quota for our address was exceeded too */
};
void strict_new(struct world *w);
void strict_free(struct world *w);
const struct strict_counts *strict_counts(const struct world *w);
/* The first tenant sends most. */
unsigned strict_tenant(uint64_t mail);

/* --- raft_host.c: scheduler/storage/raft/raft_host.h over raft_model.h, and the disks of the replicas --- */
void raft_init_world(struct world *w);
void raft_fini_world(struct world *w);
/* The process has ended, or its machine has lost power; then everything that was not synced is lost. */
void raft_crash(struct world *w, unsigned node);
void raft_slow(struct world *w, unsigned node, uint64_t max_us); /* longest time of one write; 0: as usual */
void raft_full(struct world *w, unsigned node, bool full);
/* True if all replicas of all shards have reached their leader's state. */
bool raft_settled(struct world *w);

/* --- node.c: a scheduler process --- */
void node_new(struct world *w, unsigned index);
void node_free(struct world *w, unsigned index);
void node_start(struct world *w, unsigned index);
void node_read_stops(struct world *w, unsigned index); /* what a real node does once a second */
void nodes_suspend(struct world *w, const char *destination, bool suspend);
void nodes_override(struct world *w, const char *destination, const char *limits, uint64_t for_ms);
void node_crash(struct world *w, unsigned index);
struct shard *node_shard(struct world *w, unsigned node, uint32_t shard); /* NULL when down */

/* Gives the nodes a list of each other, so that they pass on frames of lanes. */
void nodes_list(struct world *w);

/* --- deliverer.c, ingress.c --- */
/* What is wrong on a deliverer's machine. */
enum lane_ill { ILL_NONE, ILL_PORT_DROPS, ILL_PORT_REJECTS, ILL_RESOLVER_SILENT, ILL_RESOLVER_REFUSES, ILL_NO_FILES };
void lane_set_ill(struct world *w, unsigned index, enum lane_ill ill);
/* It tells the operator that it fails where others succeed. */
bool lane_is_troubled(const struct world *w, unsigned index);
/* Transactions that it has begun. */
uint64_t lane_begun(const struct world *w, unsigned index);
void lane_new(struct world *w, unsigned index);
void lane_free(struct world *w, unsigned index);
void lane_print(struct world *w, unsigned index);
void lane_start(struct world *w, unsigned index);
/* with_host: the journal is lost too. */
void lane_crash(struct world *w, unsigned index, bool with_host);
void ingress_new(struct world *w, unsigned index);
void ingress_free(struct world *w, unsigned index);
void ingress_start(struct world *w, unsigned index);
void ingress_crash(struct world *w, unsigned index);
void ingress_send(struct world *w, unsigned index, struct mail *m);
size_t ingress_pending(struct world *w);

/* --- faults.c, check.c --- */
void faults_begin(struct world *w);
/* Pauses the process for that long. */
void pause_proc(struct world *w, struct proc *p, uint64_t us);
void heal(struct world *w);
/* Compares rows with counters, and leases with the leaders' cores. */
void check_rows(struct world *w);
/* Messages in the queues of all nodes; each node that is down counts as one. */
size_t queue_left(struct world *w);
size_t dictionaries_unused(struct world *w);
void check_end(struct world *w);
void release_held(struct world *w);
void flush_all(struct world *w);
/* Prints to the trace what keeps the run from ending. */
void print_left(struct world *w);

#endif
