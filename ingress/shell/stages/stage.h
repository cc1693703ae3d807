/* stage.h - what a stage of an upload is, and what it may do. The content passes the stages of stages.inc in pieces;
 * the last piece comes with the envelope. A stage that a message does not need is not allocated.
 *
 * A stage embeds struct stage in its own state. The upload is opaque to it. Implemented in spool/pipeline.c.
 * Thread: that of the spool. */
#ifndef PR_INGRESS_SHELL_STAGE_H
#define PR_INGRESS_SHELL_STAGE_H

#include "ingress/shell/lookups.h"
#include "ingress/shell/spool/spool.h"
#include "ingress/shell/stages/stages.h"

/* What the stages of one message share. */
struct stage_context {
    struct spool *spool;
    struct pr_log *log;
    struct pr_metrics *metrics;
    struct budget *budget;
    uint64_t size_hint;
    int64_t grown;       /* octets that stages have added to the content; the envelope's size does not count them */
    bool trace_gone;     /* our Received field is no longer at the top */
    bool exempt;         /* a rule spares the message the milters */
    bool only_forwarded; /* it is a report that only feedback.forward_to gets */
};

struct stage {
    const struct stage_type *type;
    struct upload *upload;
    struct stage_context *context;
};

enum stage_id {
#define STAGE(id, type) id,
#include "ingress/shell/stages/stages.inc"
#undef STAGE
    STAGE_NR
};

struct stage_type {
    enum stage_id id;
    /* Joins the upload if the message needs the stage. False: no memory. NULL: a check of the session adds it. */
    bool (*open)(struct upload *u, const struct stage_origin *origin);
    /* Takes the bytes. False: no more before ing_stage_space. NULL: they pass by. */
    bool (*take)(struct stage *s, struct pr_buf *chunk);
    /* Takes the last bytes; the struct of the envelope is borrowed until return. Then or later the stage calls
     * ing_stage_pass_last, or ends the upload. */
    void (*finish)(struct stage *s, const struct mail_envelope *envelope, struct pr_buf *last);
    /* The upload has ended, which may happen at any time. */
    void (*free)(struct stage *s);
};

#define STAGE(id, type) extern const struct stage_type type;
#include "ingress/shell/stages/stages.inc"
#undef STAGE

void ing_stage_join(struct stage *s, struct upload *u, const struct stage_type *type);
/* Frees the stage; from now on the content passes by. */
void ing_stage_leave(struct stage *s);
/* NULL: the upload does not have it. */
struct stage *ing_stage_find(const struct upload *u, enum stage_id id);

/* To the next stage, or to the queue. False: no more before there is space. */
bool ing_stage_pass(const struct stage *s, struct pr_buf *chunk);
void ing_stage_pass_last(const struct stage *s, const struct mail_envelope *envelope, struct pr_buf *last);
/* From the loop only: whoever feeds the upload may continue. */
void ing_stage_space(struct upload *u);
/* A stage that has the whole content feeds the upload in its owner's place: `space` is called instead of the owner's.
 * NULL ends that. */
void ing_stage_feed(struct upload *u, void (*space)(struct stage *s), struct stage *s);
/* From the loop only: tells the owner that a slow judgement is over and that the queue gets the message. */
void ing_stage_agreed(const struct upload *u);

/* Memory that counts against the budget until it is released or the upload ends. */
void ing_upload_hold(struct upload *u, size_t bytes);
void ing_upload_release(struct upload *u, size_t bytes);
size_t ing_upload_held(const struct upload *u);
/* Holds the announced size, so that large messages cannot block each other half-way. False: no memory for it. */
PR_MUST_USE bool ing_upload_reserve(struct upload *u);

/* Owners are never called from inside a call of theirs. So a stage calls the next three from the loop only, if need be
 * by way of ing_upload_later. Each frees the upload and its stages. */
/* The message is accepted, and somewhere else: id may be empty. */
void ing_upload_accept(struct upload *u, struct pr_slice id);
/* The message is accepted, and nobody gets it. */
void ing_upload_discard(struct upload *u);
/* The verdict must not point into the upload. */
void ing_upload_refuse(struct upload *u, const struct ing_verdict *verdict);
/* The same with the reply of a content rule or filter; copies the texts. */
void ing_upload_refuse_with(struct upload *u, const char *rule, uint16_t code, struct pr_slice enhanced,
                            struct pr_slice text);
void ing_upload_later(struct upload *u, void (*tell)(struct upload *u));
/* At any time: the owner is told at the end of this loop turn. */
void ing_upload_fail(struct upload *u, enum ing_spool_status status);

#endif
