/* upload_owner.c - a stored tenant sends only as its own domains (ingress/core/ownership.h). All doors lead through
 * here, after rules, milters and rewriting have had their say. The envelope learns which sending domain signs the
 * message, and the tenant's pool for its class.
 *
 * Whose message it is, is known only at its end. So the header of a large one is kept while the content passes. */
#include "common/base/alloc.h"
#include "common/conf/feedback.h"
#include "common/conf/tenant_terms.h"
#include "common/link/customers.h"
#include "common/mail/address.h"
#include "common/mail/mime/signers.h"
#include "common/mail/options.h"
#include "common/mailauth/dkim/field.h"
#include "common/net/problems.h"
#include "ingress/shell/customers/inquiry.h"
#include "ingress/shell/stages/stage.h"
#include "ingress/shell/worker_internal.h"

enum { PROBLEM_MS = 10 * 60 * 1000 };

struct upload_owner {
    struct stage stage;
    struct lookups *lookups;
    struct pr_buf credential; /* its ID; empty: the mail comes without one */
    unsigned char hash[PRINCIPAL_HASH_LEN];
    bool own_report;
    struct pr_buf header, last, signers;
    bool has_header; /* all of it, or more than can be signed */
    struct mail_envelope envelope;
    struct inquiry inquiry;
};

static struct upload_owner *of(struct stage *s) { return pr_container_of(s, struct upload_owner, stage); }

static bool on_open(struct upload *u, const struct stage_origin *origin)
{
    const struct pr_customers *customers = origin->lookups->worker->customers;
    bool idle = pr_customers_has_none(customers, CUST_TENANT) && pr_customers_has_none(customers, CUST_DOMAIN);
    if (!origin->submitted || (idle && origin->holder == NULL))
        return true;
    struct upload_owner *o = pr_new(struct upload_owner);
    o->lookups = ing_lookups_ref(origin->lookups);
    o->own_report = origin->own_report;
    if (origin->holder != NULL) {
        pr_buf_add(&o->credential, origin->holder->name);
        memcpy(o->hash, origin->holder->hash, sizeof o->hash);
    }
    ing_stage_join(&o->stage, u, &ing_stage_owner);
    return true;
}

static void keep_header(struct upload_owner *o, struct pr_slice bytes)
{
    size_t before = o->header.cap;
    if (o->has_header)
        return;
    pr_buf_add(&o->header, o->header.len == 0 ? pr_slice_head(bytes, pr_dkim_header_end(bytes)) : bytes);
    o->has_header = o->header.len > DKIM_HEADER_MAX || pr_dkim_header_end(pr_buf_slice(&o->header)) != SIZE_MAX;
    ing_upload_hold(o->stage.upload, o->header.cap - before);
}

static bool on_take(struct stage *s, struct pr_buf *chunk)
{
    keep_header(of(s), pr_buf_slice(chunk));
    return ing_stage_pass(s, chunk);
}

/* ---- the verdict ---- */

static void tell_refusal(struct upload *u)
{
    struct upload_owner *o = of(ing_stage_find(u, STAGE_OWNER));
    struct mail_reply reply;
    struct ing_verdict verdict;
    ing_inquiry_refusal(&o->inquiry, &reply, &verdict);
    char *text = pr_strdup(reply.text);
    reply.text = text;
    ing_upload_refuse(u, &verdict);
    pr_free(text);
}

/* The limits of a login or token of the file hold for sending domains too. */
static void set_signer(struct upload_owner *o)
{
    const struct ing_ownership *core = &o->inquiry.core;
    struct pr_slice before = o->envelope.signers;
    bool limited = pr_slice_starts(before, PR_SLICE_LIT(MAIL_SIGNERS_ONLY)) && !core->confined;
    if (limited && !pr_mail_signers_list(before, core->signer) && !pr_mail_signers_list(before, core->claims[0].domain))
        return;
    pr_buf_printf(&o->signers, MAIL_SIGNERS_STORED "%.*s", PR_SLICE_ARG(core->signer));
    o->envelope.signers = pr_buf_slice(&o->signers);
}

static void set_pool(struct upload_owner *o)
{
    const struct pr_config *c = o->lookups->config;
    struct mail_envelope *e = &o->envelope;
    struct pr_slice pool = pr_config_tenant_pool(c, e->tenant, e->sender, e->pool, o->inquiry.core.pool);
    if (pr_config_has_pool(c, pool))
        e->pool = pool;
    else if (!pr_slice_eq(pool, e->pool) && !pr_slice_eq_str(pool, "default"))
        pr_problem(o->lookups->worker->shared->log, PR_PROBLEM_POOL_MISSING, pool, PROBLEM_MS,
                   "The stored tenant %.*s uses the pool %.*s, which is not in the configuration. Its mail is sent "
                   "from the default pool.",
                   PR_SLICE_ARG(e->tenant), PR_SLICE_ARG(pool));
}

static void set_tracking(struct upload_owner *o)
{
    struct mail_envelope *e = &o->envelope;
    if (o->inquiry.core.track && e->class_ != MAIL_CLASS_TRANSACTIONAL)
        e->data.options |= MAIL_TRACK;
    e->link_host = o->inquiry.core.link_host;
}

static void tell_too_many(struct upload *u)
{
    ing_upload_refuse_with(u, "protections", 550, PR_SLICE_LIT("5.5.3"),
                           PR_SLICE_LIT("Too many recipients: send to at most 4096 at a time"));
}

/* False: with so many recipients the message would leave without links and return paths. */
static bool set_limits(struct upload_owner *o)
{
    const struct ing_ownership *core = &o->inquiry.core;
    struct mail_envelope *e = &o->envelope;
    size_t n = 0;
    e->class_ = core->class_;
    e->audience = core->audience;
    e->protections = core->limits.protections;
    if ((core->limits.denied_marks & CUST_MARK_CAMPAIGN) != 0)
        e->campaign = PR_SLICE_LIT("");
    for (size_t i = 0; e->protections != 0 && i < e->n_groups; i++)
        n += e->groups[i].n_rcpts;
    return n <= PR_FEEDBACK_RCPTS_MAX;
}

static void conclude(void *data)
{
    struct upload_owner *o = data;
    enum ing_owned verdict = o->inquiry.core.verdict;
    if (verdict == ING_OWNED_UNKNOWN) {
        ing_upload_fail(o->stage.upload, ING_SPOOL_UNAVAILABLE);
        return;
    }
    if (verdict == ING_OWNED_NO || verdict == ING_OWNED_REVOKED) {
        ing_upload_later(o->stage.upload, tell_refusal);
        return;
    }
    if (!set_limits(o)) {
        ing_upload_later(o->stage.upload, tell_too_many);
        return;
    }
    if (verdict == ING_OWNED_YES) {
        if (o->inquiry.core.signer.len > 0)
            set_signer(o);
        set_pool(o);
        set_tracking(o);
    }
    struct pr_buf last = o->last;
    pr_buf_init(&o->last);
    ing_upload_release(o->stage.upload, last.cap);
    ing_stage_pass_last(&o->stage, &o->envelope, &last);
}

static void read_claims(struct upload_owner *o, struct pr_slice last)
{
    if (o->header.len > 0)
        keep_header(o, last);
    struct pr_slice header = o->header.len > 0 ? pr_buf_slice(&o->header) : last;
    header = pr_slice_head(header, pr_dkim_header_end(header));
    if (header.len > DKIM_HEADER_MAX)
        ing_ownership_malformed(&o->inquiry.core, "The header is too large to be signed");
    else
        ing_ownership_header(&o->inquiry.core, header);
    ing_ownership_sender(&o->inquiry.core, o->envelope.sender);
}

static void on_finish(struct stage *s, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct upload_owner *o = of(s);
    struct worker *w = o->lookups->worker;
    struct ing_ownership_case mail = {.credential = pr_buf_slice(&o->credential),
                                      .hash = pr_slice(o->hash, sizeof o->hash)};
    mail.tenant = envelope->tenant;
    mail.class_ = envelope->class_;
    mail.audience = envelope->audience;
    mail.returned = pr_mail_signers_stored(envelope->signers).len > 0;
    /* A report of ours has the tenant of the message that it is about, and our own name in From. */
    if (mail.credential.len == 0 && !mail.returned &&
        (o->own_report || !ing_inquiry_is_needed(w, o->lookups->config, mail.tenant))) {
        ing_stage_pass_last(s, envelope, last);
        return;
    }
    o->envelope = *envelope;
    o->last = *last;
    pr_buf_init(last);
    ing_upload_hold(s->upload, o->last.cap);
    ing_inquiry_begin(&o->inquiry, w, o->lookups->config, mail);
    read_claims(o, pr_buf_slice(&o->last));
    if (ing_inquiry_run(&o->inquiry, conclude, o))
        conclude(o);
}

static void on_free(struct stage *s)
{
    struct upload_owner *o = of(s);
    ing_inquiry_fini(&o->inquiry);
    pr_buf_fini(&o->credential);
    pr_buf_fini(&o->header);
    pr_buf_fini(&o->last);
    pr_buf_fini(&o->signers);
    ing_lookups_unref(o->lookups);
    pr_free(o);
}

const struct stage_type ing_stage_owner = {STAGE_OWNER, on_open, on_take, on_finish, on_free};
