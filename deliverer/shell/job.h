/* job.h - a job while a lane has it: its message, and what its result will say. */
#ifndef PR_DELIVERER_SHELL_JOB_H
#define PR_DELIVERER_SHELL_JOB_H

#include "common/base/arena.h"
#include "common/mail/client/client.h"
#include "common/mail/envelope.h"
#include "deliverer/core/results/judgement.h"
#include "deliverer/shell/message/tracked.h"

/* For unpacking.c. */
struct job_packing {
    struct pr_slice with;   /* as wire_job.packed_with */
    struct pr_slice packed; /* the content while the job waits; mail.content is empty then */
    struct pr_buf original; /* the content once a connection has taken the job */
    struct pr_list watcher; /* of its dictionary */
    bool failed;            /* the shard is to unpack from now on */
};

struct job {
    struct dlv_job core; /* first */
    struct dlv_mail mail;
    struct mail_envelope envelope;
    struct mail_group group;
    struct pr_arena arena;
    size_t held;            /* size of the content, counted by contents.c */
    struct batch *batch;    /* holds the content, or */
    void *copy;             /* this does; neither if it comes in chunks or was dropped */
    struct pr_list in_line; /* for contents.c */
    struct job_packing packing;
    struct conn *conn;
    uint64_t body_id;
    uint32_t n_chunks, attempt;
    uint32_t journal_slot;
    struct pr_slice site; /* to which the queue believes the domain to belong; empty: this need not be checked */
    struct pr_slice key;  /* decides its route (common/mail/routing_key.h); group.domain is the domain in it */
    bool leftover;        /* a result of an earlier process */
    bool masked;          /* the addresses of rewrite.generic have been applied */
    bool identified;      /* it gets our Feedback-ID field in place of any other */
    bool replaces;        /* see replaced_fields.h */
    bool checked;         /* rules about content apply to it */
    struct pr_slice
        here; /* a content that came with the job but is sent as a chunk; empty: it did not, or is sent at once */
    struct pr_slice
        own_fields; /* header fields for its one recipient (personal.h); they become the end of mail.prefix */
    bool sealed;    /* signed, or known to stay unsigned: mail.prefix is final */
    const struct dlv_domain *domain; /* the sending domain that signs it (domain_keys.h); NULL: none */
    struct pr_slice proof;           /* the header field that proves its recipient (personal.h) */
    struct dlv_tracked tracked;
    struct pr_slice view_link; /* the same for MAIL_VIEW_PLACEHOLDER */
    struct pr_slice link;      /* takes the place of the envelope's placeholder; empty: the body stays as it is */
    struct pr_slice signed_before, signed_as; /* kept_signatures.h: of an earlier attempt, of this one */
    struct mail_transcoder *coder; /* converts a content in chunks as mail.fit says; NULL: not begun, or not needed */
    bool looked;                   /* it has read the content once */
    bool hashed;                   /* the envelope has the hash of the converted body */
    pr_mono started;
    /* for the result */
    struct pr_slice remote, tls, cipher;
    struct pr_slice proxy, local;           /* empty: sent without a proxy */
    bool for_events;                        /* the event log is on, so the result has the next two and all replies */
    struct pr_slice source_name, left_from; /* our address as the host saw it */
    bool verified;
    uint32_t duration_ms;
    uint64_t again_ms;   /* so long a cause on our side keeps it from being tried */
    bool changed_family; /* the host has refused our address, and the source goes on with its other one */
    struct dlv_judgement judged;
};

static inline struct job *job_of(struct dlv_job *core) { return pr_container_of(core, struct job, core); }
static inline struct job *job_of_mail(struct dlv_mail *mail) { return pr_container_of(mail, struct job, mail); }

#endif
