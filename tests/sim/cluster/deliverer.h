/* deliverer.h - shared by deliverer.c (links, frames, life) and attempts.c (jobs, connections). */
#ifndef SIM_CLUSTER_DELIVERER_H
#define SIM_CLUSTER_DELIVERER_H

#include "common/net/bus/bus.h"
#include "common/pack/pack.h"
#include "common/wire/detour.h"
#include "common/wire/version.h"
#include "deliverer/core/charges.h"
#include "deliverer/core/lane.h"
#include "common/mail/client/mail.h"
#include "deliverer/core/quiet.h"
#include "deliverer/core/reach.h"
#include "world.h"

enum { HELLO_MS = 100, BEAT_MS = 1000, SILENCE_MS = 4000, BATCH = 256, SLOTS = 256, NO_SLOT = UINT32_MAX };

struct job_chunk {
    struct pr_slice bytes; /* empty: it has not come yet */
    struct pack_id with;
};

struct lane_job {
    struct dlv_job core; /* first */
    struct pr_arena arena;
    struct mail_group group;
    struct dlv_result results[MAIL_RCPTS_MAX + 8];
    struct pr_slice content, site;
    uint64_t body_id, size_bytes; /* contents.c */
    struct job_chunk *chunks;
    uint32_t n_chunks, waits;
    enum mail_scope scope;
    enum mail_stage stage;
    uint32_t attempt, slot;
    unsigned tenant;   /* strict.c */
    uint64_t again_ms; /* the host wants it again after this time */
    struct blame_mail traits; /* charging.c */
    pr_mono started;
    bool running; /* the book counts it as a running attempt */
    bool taken;   /* the sink has the mail, but the reply has not arrived */
};

enum conn_phase { CONN_OPENING, CONN_READY, CONN_ENVELOPE, CONN_DOT, CONN_REPLY, CONN_CLOSING };
struct conn {
    struct dlv_conn core; /* first */
    uint64_t id;
    unsigned sink, mails;
    enum conn_phase phase;
    struct lane_job *job;
    bool quit;
    bool at_sink; /* it counts there */
    uint64_t step; /* events for earlier steps are ignored */
    struct pr_list link;
};

struct link {
    struct lane *lane;
    unsigned node, session_no;
    struct pr_bus *bus, *scout;
    struct wire_detour detour;
    bool registered, broken;
    uint64_t boot, owed;
    uint64_t sent, received; /* counted by both ends */
    pr_mono heard, next_hello, next_beat;
};

/* A silence that its gate does not know of yet. */
struct lane_heard {
    enum mail_silence about;
    uint32_t gate;
    char name[32], destination[80];
    pr_mono until, next;
    uint64_t term;
};

struct lane_dictionary {
    struct pack_id id;
    struct pr_buf content;
};

struct lane {
    struct world *w;
    unsigned index;
    struct proc *proc;
    uint64_t boot;
    struct dlv_lane *core;
    struct link links[NODES_MAX];
    struct pr_list conns;
    uint64_t next_conn, wake_us;
    bool in_turn;
    enum lane_ill ill;
    bool troubled;
    uint64_t begun;
    struct dlv_quiet quiet;
    struct dlv_charges *charges;
    struct lane_heard heard[16];
    size_t n_heard;
    struct lane_dictionary dictionaries[4];
    struct unpacker *unpacker;
    /* survives the process, but not the machine */
    struct {
        bool used;
        uint8_t bytes[DLV_JOURNAL_RECORD];
        char who[MAIL_RCPTS_MAX][48]; /* names for the checks only */
    } journal[SLOTS];
};

static inline pr_mono now_of(const struct lane *l)
{
    return proc_now(l->proc).mono;
}

/* In some seeds the first deliverer is of the version before packing. */
static inline uint32_t lane_level(const struct lane *l)
{
    return l->w->plan.mailings && l->index == 0 && l->w->seed % 5 == 0 ? WIRE_LEVEL_PACKING - 1 : WIRE_FEATURE_LEVEL;
}

static inline struct lane_job *job_of(struct dlv_job *j)
{
    return pr_container_of(j, struct lane_job, core);
}

/* deliverer.c: tells the shard the domain's mail exchangers; failed: that they are not known */
void lane_tell_site(struct lane *l, uint32_t shard, uint64_t term, struct pr_slice domain, bool failed);

/* link.c */
void lane_link_open(struct link *k);
void lane_link_close(struct link *k);
void lane_link_begin_anew(struct link *k, pr_mono now);
void lane_link_send(struct link *k, const struct wire_msg *m);
void lane_link_tick(struct link *k, pr_mono now);
/* NULL: the shard has no leader that the lane is registered at. */
struct link *lane_link_to(struct lane *l, uint32_t shard);
/* deliverer.c */
void lane_on_message(void *data, struct pr_bus *bus, struct pr_bus_msg *msg);

void lane_shard_send(struct lane *l, uint32_t shard, const struct wire_msg *m);

/* strict.c */
/* The host refuses the connection's job, and the lane keeps the silence. */
bool lane_is_refused(struct lane *l, struct conn *c);
/* The host wants no mail of its tenant now. */
bool lane_must_wait(struct lane *l, struct lane_job *j);
void lane_told_silences(struct lane *l, const struct wire_demand *d);
void lane_report_silences(struct lane *l);
/* The lane keeps to a silence of a minute, and reports it. */
void lane_hear(struct lane *l, struct dlv_dest *dest, enum mail_silence about, struct pr_slice name);

/* contents.c */
void lane_content_begin(struct lane *l, struct lane_job *j, const struct wire_job *in);
void lane_content_arrives(struct lane *l, const struct wire_body_chunk *m);
/* Sets j->content. False: it has asked for what is missing. */
bool lane_content_ready(struct lane *l, struct lane_job *j);
void lane_contents_forget(struct lane *l);

/* charging.c */
void lane_job_traits(struct lane_job *j, struct pr_slice envelope);
/* Mail like this keeps failing, or its domain backs off. */
bool lane_pauses(struct lane *l, struct lane_job *j);
/* Notes the result, and sets the job's scope. True: it has failed, and that says nothing about the site. */
bool lane_charge(struct lane *l, struct lane_job *j);

/* attempts.c */
/* Ends the job without an attempt. */
void lane_put_off(struct lane *l, struct lane_job *j);
void lane_job_free(struct lane *l, struct lane_job *j);
struct lane_job *lane_job_new(void);
void lane_decide(struct lane_job *j, size_t i, enum mail_outcome outcome, uint16_t code, const char *enhanced);
void lane_excuse(struct lane *l, const struct lane_job *j);
void lane_conn_gone(struct lane *l, struct conn *c);
void lane_conn_open(struct lane *l, struct dlv_dest *dest);
void lane_conn_give(struct lane *l, struct conn *c, struct lane_job *j);
void lane_conn_close(struct lane *l, struct conn *c);
void lane_conn_abort(struct lane *l, struct conn *c);

/* deliverer.c: does what the lane wants to do next */
void lane_turn(struct lane *l);

#endif
