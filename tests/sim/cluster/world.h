/* world.h - the simulated world: virtual time, one queue of events, processes with clocks of their own, and a network.
 * One seed, one history.
 * ../README.md says what is real. Each run has a process of its own, and frees nothing. */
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
#include "common/net/problems.h"
#include "common/wire/messages.h"


#define NEVER UINT64_MAX
#define NAMED(problem) (UINT64_C(1) << (problem))
#define ROOT "/proc/self/cwd" /* the run's directory, under a name that is the same in every run */
#define OPERATORS_WEBHOOK "https://operator.example/events"
#define SINK_NETWORK 0xc6336401U /* 198.51.100.1 */

enum { SECOND_US = 1000000, NODES_MAX = 5, SHARDS_MAX = 3, LANES_MAX = 4, INGRESS_MAX = 2 };
/* Processes: schedulers, deliverers, ingresses; the operator and the command; the schedulers' uploads of backups. */
enum {
    PROC_NODE = 0,
    PROC_CLONE = NODES_MAX,
    PROC_LANE,
    PROC_INGRESS = PROC_LANE + LANES_MAX,
    PROC_OPERATOR = PROC_INGRESS + INGRESS_MAX,
    PROC_COMMAND,
    PROC_CHILD,
    PROC_NR = PROC_CHILD + PROC_LANE,
};

/* What is wrong on a deliverer's machine. */
enum lane_ill { ILL_NONE, ILL_PORT_DROPS, ILL_PORT_REJECTS, ILL_RESOLVER_SILENT, ILL_RESOLVER_REFUSES, ILL_NO_FILES };
enum disk_space { DISK_FREE, DISK_LOW /* the node sees it coming */, DISK_FULL /* only the log notices */ };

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
    const char *program, *config_file, *dir, *last_error;
    struct pr_list threads;
    struct sim_loop *main_loop;
    struct pr_log *log;
    void *daemon;            /* struct node, or struct dlv_node */
    bool failed_for_room;
    bool stopping, restarts; /* it has got SIGTERM; it is started again when it has stopped */
    bool may_fail;           /* it may exit by itself */
    int exit_code, output;
    enum disk_space disk;
    uint64_t slow_disk_us; /* longest time of one write; 0: as usual */
    bool disk_stutters;    /* one write in twenty takes 100 ms longer */
    uint64_t disk_hangs_us; /* no write ends before this time */
    struct stalls {
        uint64_t for_us, every_us, until_us;
    } stalls;
    bool loses_content; /* its large packets do not reach the sinks */
    enum lane_ill ill;
    bool tried_while_ill; /* to open a connection */
    uint64_t begun; /* transactions */
};

struct node;
struct shard;
struct ingress;

/* A destination and what happened there: sink.c. */
struct sink;
struct ledger;
struct strict;
struct bystander;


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
    bool features;        /* backups, webhooks, self-service and the guard are on too */
    bool one_directory;   /* the daemons of a single machine share it */
    bool no_idling;       /* connections close at once */
    bool few_connections; /* two for each site */
    const char *cluster;  /* more settings of that section; or NULL */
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
    FILE *out; /* stdout and stderr are the programs' */
    struct pr_arena texts;
    bool tracing, verbose, faults;
    struct pr_rng rng; /* of the world; processes have their own, made from it */
    uint64_t us, seq, steps;
    struct happening *heap;
    size_t n_heap, cap_heap;
    struct plan plan;

    struct pr_buf settings; /* that all daemons share */
    struct proc procs[PROC_NR];
    struct proc *running; /* the process whose code runs now: its clock is used */
    struct ingress *ingresses[INGRESS_MAX];
    struct ledger *ledger;
    struct strict *strict;
    struct bystander *bystander;
    uint64_t named; /* problems that the operator has been told of */
    bool cut[PROC_NR][PROC_NR]; /* nothing passes from, to */
    bool small_only[PROC_NR][PROC_NR]; /* large frames do not */
    uint64_t loss_ppm;          /* of frames between schedulers */
    /* for the summary */
    struct {
        uint64_t accepted, unknown, refused, delivered, duplicates, bounced, crashes, cuts, leaders, installs, resets, unpacked, operations;
        uint64_t returned; /* jobs */
    } n;
};

/* --- world.c --- */
/* The only world of this process, for functions without an argument for it (clocks). */
struct world *the_world(void);
void world_set(struct world *w);

enum { EXIT_BROKEN = 3 };
void broken(const char *fmt, ...) PR_PRINTF(1, 2) __attribute__((noreturn));
void trace(const char *fmt, ...) PR_PRINTF(1, 2);
/* It lasts as long as the world. */
const char *format(const char *fmt, ...) PR_PRINTF(1, 2);
bool is_cut(const struct world *w, const struct proc *a, const struct proc *b);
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
struct proc *enter(struct proc *p); /* From here to `leave`, the code of this process runs. */
void leave(struct proc *before);

/* The calling thread sleeps. If that is the story, the world runs meanwhile. */
void pass_us(uint64_t us);
static inline void pass_ms(uint64_t ms) { pass_us(ms * 1000); }

/* --- process.c --- */

void proc_start(struct world *w, struct proc *p);
void proc_kill(struct world *w, struct proc *p);
/* SIGTERM. */
void proc_stop(struct proc *p);
/* SIGTERM, and a new start once it has ended. */
void proc_restart(struct proc *p);
bool proc_has_problem(struct proc *p, enum pr_problem_kind kind);
/* Runs `postrider` on that node's machine. It must succeed. */
void command(struct world *w, unsigned node, const char *line);

/* --- disks.c, store.c, bus.c --- */

void file_write(const char *path, struct pr_slice bytes);
void files_copy(const char *from, const char *to);
/* No body can be read until the store is replaced. */
void store_damage(struct shard *s);
/* Connections between the two processes break; what was on its way is lost. to NULL: all of `from`. */
void bus_reset(struct world *w, struct proc *from, struct proc *to);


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
    bool tried, in_transaction;
    bool withdrawn; /* the operator may have removed it from the queue */
    bool announced; /* the operator's webhook has an event about it */
};
enum { MAIL_GROUPS_MAX = 3, MAIL_RCPTS_MAX = 3 };
struct mail {
    uint64_t id;
    enum mail_fate fate;
    bool never;       /* NOTIFY=NEVER: failures are not reported */
    uint64_t body_hash;
    const char *queue_id;
    const char *stopped_by; /* an action that has returned: no transaction may begin */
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
    const char *stopped_tenant; /* its suspension has returned */
};
void ledger_init(struct world *w);
const char *mail_tenant(const struct world *w, const struct mail *m);
const char *mail_domain(const struct world *w, const struct mail *m, size_t group);
struct mail *mail_new(struct world *w);
struct mail *mail_of(struct world *w, uint64_t id);
/* The mail that a recipient's address belongs to. */
struct mail *mail_for(struct world *w, struct pr_slice address);
/* Writes the mail's content, which is the same every time. */
void mail_content(const struct mail *m, struct pr_buf *out);
unsigned sink_named(struct world *w, struct pr_slice name);
/* The sink that is the domain's exchanger now. */
unsigned domain_sink(struct world *w, struct pr_slice domain);
/* What the sink says to RCPT: 250, 4xx or 5xx. */
unsigned sink_answers(struct world *w, unsigned sink, struct pr_slice address);
/* A transaction begins or ends. Two at a time for the same recipients are an error. */
void attempt_began(struct world *w, struct pr_slice address);
void attempt_ended(struct world *w, struct pr_slice address);
void sink_opened(struct world *w, unsigned sink);
void sink_closed(struct world *w, unsigned sink);
/* A lane begins a transaction. m NULL: for a report. */
void sink_begun(struct world *w, unsigned sink, const struct mail *m);
/* The share of its connections that was in use since the last call, in thousandths. */
uint64_t sink_use(struct world *w, unsigned sink, uint64_t span_us);
/* The sink has accepted a copy for these recipients. */
void sink_took(struct world *w, unsigned sink, struct pr_slice address, struct pr_slice content);
/* The reply, or our record of it, is certainly lost, so another copy is allowed. */
void sink_excuse(struct world *w, struct pr_slice address);
/* At the end: checks that every promised recipient has the mail. */
void ledger_settle(struct world *w);
size_t ledger_open(const struct world *w);
/* The operator's webhook has taken this request. */
void ledger_events(struct world *w, struct pr_slice body);
/* A mail with a delivered recipient of whom it has not heard; or NULL. */
const struct mail *ledger_unannounced(const struct world *w);

/* --- mailings.c: mail that is packed, and the dictionaries of the shards --- */
enum { PART_BYTES = 9000 };
unsigned mailing_pick(struct world *w);
void mailing_write(const struct mail *m, struct pr_buf *out);
/* Checks the dictionaries of a replica against its chunks; returns the number of those that no chunk needs. */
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
/* The reply to MAIL; NULL: 250. */
const char *strict_refusal(struct world *w, unsigned sink, const struct mail *m, uint64_t sent_us);
const struct strict_counts *strict_counts(const struct world *w);
/* The first tenant sends most. */
unsigned strict_tenant(uint64_t mail);

/* --- node.c: the machines --- */

/* Adds the usual settings of the queue; more entries of `limits` may follow. */
void configure_queue(struct world *w);
/* Writes the configuration files for the plan, and starts the daemons that do not run. */
void machines_start(struct world *w);
void machine_write_config(struct world *w, struct proc *p);
/* Starts a machine with another name and no files in the place of one that has ended. */
void machine_replace(struct world *w, struct proc *p, const char *name);
/* Makes `copy` a machine with the name and configuration of another, and with the files in `dir`. */
void machine_clone(struct world *w, struct proc *copy, const struct proc *of, const char *dir);
/* NULL: the node is down, or has no such replica. */
struct shard *node_shard(struct world *w, unsigned node, uint32_t shard);
uint32_t shards_end(struct world *w);
/* NODES_MAX: there is none. */
unsigned shard_leader(struct world *w, uint32_t shard);
/* Its thread is between two turns. */
bool shard_is_idle(const struct shard *s);
/* The operator has given up entries that were committed. */
void logs_forget(void);

/* --- deliverer.c, ingress.c --- */

/* It tells the operator that it fails where others succeed. */
bool lane_is_troubled(struct world *w, unsigned index);
const char *lane_node_id(const struct world *w, unsigned index);
/* with_host: the journal is lost too. */
void lane_crash(struct world *w, unsigned index, bool with_host);

void ingress_start(struct world *w, unsigned index);
void ingress_forget(struct world *w, unsigned index);
void ingress_send(struct world *w, unsigned index, struct mail *m);
size_t ingress_pending(struct world *w);

/* --- faults.c, check.c --- */
void faults_begin(struct world *w);
/* Pauses the process for that long. */
void pause_proc(struct world *w, struct proc *p, uint64_t us);
/* Pauses it again and again. */
void stall_proc(struct world *w, struct proc *p, struct stalls stalls);
void heal(struct world *w);
/* Compares rows with counters, and leases with the leaders' cores. */
void check_rows(struct world *w);
/* Waits until the queue is empty and all nodes serve. With `flush`, an operator ends back-offs and quarantines. */
void settle(struct world *w, bool flush);
size_t dictionaries_unused(struct world *w);
void check_end(struct world *w);

/* --- stories.c --- */

extern const size_t n_stories;
/* The seed chooses one, unless it is named. */
void story_run(struct world *w, const char *name);

#endif
