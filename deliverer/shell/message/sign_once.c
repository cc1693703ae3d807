/* Signs a job's message, once per attempt.
 *
 * A message with recipients at several domains has one job for each, and these mostly arrive together. So signatures
 * are remembered for a short while, and each message is signed once and not for every domain. A job with
 * header fields of its own needs a signature of its own. Those of a deferred job go to the queue with its result, for the next attempt. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "deliverer/shell/connect/conn.h"
#include "deliverer/shell/link/silences.h"
#include "deliverer/shell/message/feedback_id.h"
#include "deliverer/shell/message/personal.h"
#include "deliverer/shell/message/sign_once.h"
#include "deliverer/shell/message/replaced_fields.h"
#include "deliverer/shell/message/signing.h"

enum { REMEMBERED_MS = 30000 };

/* Signatures made recently, for the other jobs of the same message. */
enum { SEALS = 64 };
struct seal {
    uint32_t shard;
    uint64_t msg_id; /* 0: empty */
    bool masked;     /* the header was changed by rewrite.generic */
    unsigned fit;    /* how the content was converted */
    struct dlv_signing *signing;
    pr_mono made;
    struct pr_buf fields, kept;
    bool only_one;
};
struct dlv_seals {
    struct seal slots[SEALS]; /* indexed by message */
};

static struct seal *slot_of(struct dlv_worker *w, const struct job *job)
{
    if (w->seals == NULL)
        w->seals = pr_new(struct dlv_seals);
    return &w->seals->slots[pr_hash_u64(job->core.ref.msg_id + job->core.shard) % SEALS];
}

static void forget(struct seal *s)
{
    dlv_signing_unref(s->signing);
    pr_buf_fini(&s->fields);
    pr_buf_fini(&s->kept);
    *s = (struct seal){.msg_id = 0};
}

void dlv_seals_free(struct dlv_worker *w)
{
    for (size_t i = 0; w->seals != NULL && i < SEALS; i++)
        forget(&w->seals->slots[i]);
    pr_free(w->seals);
}

static bool gets_only_one(const struct dlv_worker *w, const struct job *job)
{
    return w->set->config->dkim.one_via_relay && job->conn != NULL && job->conn->hop->kind == PR_ROUTE_HOST;
}

static void remember(struct dlv_worker *w, const struct job *job, pr_mono now, struct pr_buf *fields, struct pr_buf *kept)
{
    struct seal *s = slot_of(w, job);
    forget(s);
    *s = (struct seal){job->core.shard, job->core.ref.msg_id, job->masked, job->mail.fit, dlv_signing_ref(w->set->signing), now,
                       *fields, *kept, gets_only_one(w, job)};
    pr_buf_init(fields);
    pr_buf_init(kept);
}

/* The content of a message never changes, but keys and time do. */
static bool recall(struct dlv_worker *w, struct job *job, pr_mono now)
{
    const struct seal *s = slot_of(w, job);
    if (s->msg_id != job->core.ref.msg_id || s->shard != job->core.shard || s->masked != job->masked || s->fit != job->mail.fit ||
        s->signing != w->set->signing || s->only_one != gets_only_one(w, job) ||
        pr_mono_since(now, s->made) > REMEMBERED_MS)
        return false;
    job->mail.prefix = pr_arena_dup(&job->arena, pr_buf_slice(&s->fields));
    job->signed_as = pr_arena_dup(&job->arena, pr_buf_slice(&s->kept));
    pr_metric_inc1(w->node->metrics, DM_DKIM_MESSAGES, DM_DKIM_SIGNED);
    return true;
}

static void not_signed(struct dlv_worker *w, const struct job *job, const struct dlv_signing_outcome *o)
{
    char id[WIRE_QUEUE_ID_LEN + 1];
    pr_wire_queue_id_format(job->core.shard, job->core.ref.msg_id, id);
    pr_warn(w->node->log, EV_DKIM_FAILED, PR_S("id", id), PR_S("reason", o->text),
            PR_S("sent", o->failed ? "no" : "unsigned"));
}

static struct dlv_signing_outcome sign(struct dlv_worker *w, struct job *job, struct pr_slice head, bool whole,
                                       const struct pr_now *now)
{
    struct pr_buf fields = {0};
    struct dlv_kept kept = {.before = job->signed_before};
    const struct dlv_unsigned message = {&job->envelope, job->domain, job->mail.prefix, head, whole,
                                         gets_only_one(w, job)};
    struct dlv_signing_outcome o = dlv_sign(w->set->signing, &message, now->wall, w->node->metrics, &kept, &fields);
    job->signed_as = pr_arena_dup(&job->arena, pr_buf_slice(&kept.after));
    pr_buf_add(&fields, message.added);
    job->mail.prefix = pr_arena_dup(&job->arena, pr_buf_slice(&fields));
    if (o.result == DM_DKIM_SIGNED && job->own_fields.len == 0 && !dlv_job_has_links(job))
        remember(w, job, now->mono, &fields, &kept.after);
    pr_buf_fini(&kept.after);
    pr_buf_fini(&fields);
    if (o.text[0] != '\0')
        not_signed(w, job, &o);
    return o;
}

/* Mail of others is never delayed or returned for the sake of a seal. */
static void add_arc_set(struct dlv_worker *w, struct job *job, struct pr_slice head, bool whole, pr_wall now)
{
    struct pr_buf fields = {0};
    struct dlv_signing_outcome o = {.failed = false};
    const char *why = dlv_arc_seal(w->set->signing, &job->envelope, head, whole, now, w->node->metrics, &fields);
    job->mail.prefix = pr_arena_take(&job->arena, &fields);
    if (why == NULL)
        return;
    (void)snprintf(o.text, sizeof o.text, "%s", why);
    not_signed(w, job, &o);
}

void dlv_job_identify(const struct dlv_worker *w, struct job *job)
{
    struct pr_buf content = {0};
    if (job->replaces || job->sealed)
        return;
    job->identified = dlv_feedback_id_is_wanted(w->set->config, &job->envelope);
    job->replaces = job->identified || job->envelope.protections != 0;
    if (!job->replaces || !job->mail.complete || !dlv_job_drop_replaced(job, job->mail.content, &content))
        return;
    job->mail.content = pr_arena_dup(&job->arena, pr_buf_slice(&content));
    job->mail.size_bytes = content.len;
    job->mail.facts.known = false;
    pr_buf_fini(&content);
}

/* What stands between the signatures and the content. */
static struct pr_slice added_fields(const struct dlv_worker *w, struct job *job)
{
    struct pr_buf fields = {0};
    if (!job->identified || w->set->config->dkim.feedback_id == NULL)
        return job->own_fields;
    dlv_feedback_id_write(w->set->config->dkim.feedback_id, &job->envelope, &fields);
    pr_buf_add(&fields, job->own_fields);
    return pr_arena_take(&job->arena, &fields);
}

static bool seal_once(struct dlv_worker *w, struct job *job, struct pr_slice head, bool whole, struct dlv_verdict *ret_verdict)
{
    struct pr_now now = pr_clock_now();
    if (job->sealed)
        return true;
    job->sealed = true;
    job->mail.prefix = added_fields(w, job);
    if (!dlv_signing_may_sign(w->set->signing, job->domain) || (job->own_fields.len == 0 && recall(w, job, now.mono)))
        return true;
    struct dlv_signing_outcome o = sign(w, job, head, whole, &now);
    if (o.result == DM_DKIM_FOREIGN && job->envelope.verified.len > 0 && job->conn != NULL && !job->conn->lmtp)
        add_arc_set(w, job, head, whole, now.wall);
    if (!o.failed)
        return true;
    /* RFC 3463: 4.7.5 is a cryptographic failure that an operator can fix. An error in the message itself is permanent. */
    *ret_verdict = dlv_verdict_own(o.lasting ? MAIL_OUTCOME_PERM : MAIL_OUTCOME_TEMP, MAIL_SCOPE_MESSAGE, MAIL_STAGE_MAIL,
                                   o.lasting ? "5.6.0" : "4.7.5", "");
    ret_verdict->text = pr_arena_dup(&job->arena, pr_slice_str(o.text));
    return false;
}

bool dlv_job_seal(struct dlv_worker *w, struct job *job, struct pr_slice head, bool whole, struct dlv_verdict *ret_verdict)
{
    bool was_sealed = job->sealed;
    if (!seal_once(w, job, head, whole, ret_verdict))
        return false;
    if (!was_sealed) {
        dlv_job_add_proof(w, job);
        dlv_job_mark_for_relay(w, job);
    }
    return job->mail.complete || !dlv_header_must_wait(w, job, head, ret_verdict);
}
