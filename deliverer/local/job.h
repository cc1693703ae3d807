/* job.h - one order, in a process of its own. Inside deliverer/local only.
 *
 * That process is root and only decides. Whatever reads a table or a user's file, writes a mailbox, runs a command or
 * talks to a server is a task: a child that has changed its user for good. Everything here may block. */
#ifndef PR_DELIVERER_LOCAL_JOB_H
#define PR_DELIVERER_LOCAL_JOB_H

#include "common/base/log.h"
#include "common/base/map.h"
#include "common/conf/delivery/local.h"
#include "deliverer/agent/order.h"

struct account {
    uid_t uid;
    gid_t gid;
    gid_t spool_group;               /* a further group, to lock and create a mailbox; 0: none */
    const char *name, *home, *shell; /* NULL for virtual mailboxes */
};

/* What all jobs share. */
struct local_host {
    struct pr_config *config;
    struct pr_log *log;
    struct account daemons;
    int turns;    /* a file for turns.c */
    int progress; /* a folder for progress.c */
};

struct local_addresses {
    struct pr_slice *of;
    size_t n, cap;
};

struct local_job {
    const struct local_host *host;
    const struct pr_conf_local *conf;
    struct agent_order order;
    struct pr_macros macros;
    const char *local, *user; /* in lower case, with and without the extension */
    uint64_t deadline_ms;
    struct pr_arena arena;
    struct pr_buf reply;                      /* the worst one so far */
    struct pr_map steps;                      /* progress.c: those that need not be taken again */
    struct pr_buf done;                       /* progress.c: those that have succeeded */
    struct local_addresses forwards, members; /* members: of an alias, and not to be rewritten */
};

static inline bool job_only_asks(const struct local_job *j) { return j->order.d.content < 0; }

/* FAILED: the job has its reply. */
enum local_found { LOCAL_FOUND, LOCAL_MISSING, LOCAL_FAILED };

/* ---- job.c ---- */
void dlv_local_serve(const struct local_host *host, int connection);
/* Notes a result. A temporary failure outranks a permanent one, and that a success. */
void dlv_local_note(struct local_job *j, struct pr_slice reply);
void dlv_local_say(struct local_job *j, const char *status, const char *fmt, ...) PR_PRINTF(3, 4);
/* With _ for every character that could mean something to a shell, and for those in `also`. */
char *dlv_local_tame(struct local_job *j, struct pr_slice text, const char *also);
/* False, with a reply: the message has been here before. */
bool dlv_local_is_new(struct local_job *j);
/* Passes the job to local.mailbox_transport or fallback_transport. */
void dlv_local_transport(struct local_job *j, const char *hop);

/* ---- rights.c: all that depends on being root ---- */
/* By name, or by id if that is NULL. Returns 0, ACCOUNT_UNKNOWN or an errno; ENOENT is that of a directory
 * that cannot be reached. */
enum { ACCOUNT_UNKNOWN = -1 };
int dlv_local_account(const char *name, uid_t uid, struct pr_arena *arena, struct account *ret);
/* The same for a USER or USER:GROUP that must exist. False: the job has its reply. */
bool dlv_local_need_account(struct local_job *j, const char *name, uid_t uid, struct account *ret);
/* The one user besides root who can change what is at the path, or 0. False: there is none such, or it or a folder
 * above it has one of the `unsafe` permissions. */
bool dlv_local_controller(const char *path, mode_t unsafe, uid_t *ret);
/* False, with a reply: nothing is delivered as this account. */
bool dlv_local_may_deliver(struct local_job *j, const struct account *as);
/* Runs in the child. It appends its result, or executes a program. */
typedef void (*local_task)(struct local_job *j, const void *data, struct pr_buf *out);
/* Returns the task's result, which lives as long as the job; for a program or after a failure it is a reply. */
struct pr_slice dlv_local_run(struct local_job *j, const struct account *as, local_task task, const void *data,
                              bool program);

/* ---- progress.c: a job that is deferred in part does not repeat its other parts ---- */
void dlv_local_progress_read(struct local_job *j);
void dlv_local_progress_keep(struct local_job *j);
/* heard: the deliverer has got the reply. */
void dlv_local_progress_end(struct local_job *j, bool heard);
/* Returns the id of a step, or 0 if it has been taken. */
uint64_t dlv_local_step(struct local_job *j, const char *kind, struct pr_slice target);
void dlv_local_step_ended(struct local_job *j, uint64_t step, struct pr_slice reply);

/* turns.c: waits until fewer than local.concurrency jobs have this recipient. False: the job has its reply. */
bool dlv_local_take_turn(struct local_job *j, const char *recipient);
/* Commands have a part of all places, so that mailboxes always have some. */
bool dlv_local_take_command_turn(struct local_job *j);

/* lookup.c: the value of the first key that one of the tables has. keys ends with NULL. */
struct local_entry {
    const struct pr_conf_table *table;
    const char *key, *value;
};
enum local_found dlv_local_lookup(struct local_job *j, struct pr_conf_names tables, const char *const *keys,
                                  struct local_entry *ret);
/* Who can change the table's commands. False, with a reply: it may not have any. */
bool dlv_local_table_owner(struct local_job *j, const struct pr_conf_table *t, uid_t *ret);

/* mailbox.c: to base/name, which is a Maildir if it ends with /. */
struct local_mailbox {
    const char *base, *name;
    uint64_t limit_bytes;
    bool in_spool; /* others can create files beside it */
};
void dlv_local_store(struct local_job *j, struct account as, struct local_mailbox box);

/* command.c */
void dlv_local_command(struct local_job *j, const struct account *as, const char *command);
void dlv_local_pipe(struct local_job *j, struct pr_slice hop);

/* relay.c: gives the message to a server; and back to the ingress, for j->forwards and j->members. */
void dlv_local_relay(struct local_job *j, const struct pr_conf_route *hop);
void dlv_local_forward(struct local_job *j);

/* lists.c: delivers to what the recipient's alias, or the user's .forward file, names. MISSING: there is none, or it
 * also names the recipient, so the delivery goes on. */
enum local_found dlv_local_alias(struct local_job *j, bool has_mailbox);
enum local_found dlv_local_forward_file(struct local_job *j, const struct account *user);
/* Only the commands, files and :include: files of an alias. MISSING: one of these names the recipient. */
enum local_found dlv_local_alias_targets(struct local_job *j, const struct local_entry *alias);
/* The domain for names without one. */
struct pr_slice dlv_local_origin(const struct local_job *j);
/* Adds to j->forwards or j->members. False: it is not an address. */
bool dlv_local_forward_to(struct local_job *j, struct local_addresses *list, struct pr_slice address);

/* aliases.c: as dlv_local_alias, for local.aliases. */
enum local_found dlv_local_aliases(struct local_job *j);
/* For luser_relay, which counts like the member of an alias. False: it is no address. */
bool dlv_local_catch_all(struct local_job *j, struct pr_slice address);

/* users.c, virtual.c */
void dlv_local_user(struct local_job *j);
void dlv_local_virtual(struct local_job *j);

#endif
