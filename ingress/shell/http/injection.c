/* An injection plays the part of an SMTP connection without the dialogue: it opens an upload, appends pieces, commits,
 * and gets the answer. */
#include "ingress/shell/http/injection.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/conf/parse/value.h"
#include "common/mail/mime/signers.h"
#include "common/sys/clock.h"
#include "common/mail/sender_data.h"
#include "ingress/core/scope.h"
#include "ingress/shell/customers/inquiry.h"
#include "ingress/shell/milter/milters.h"
#include "ingress/shell/spool/shares.h"
#include "ingress/shell/stages/stages.h"
#include "ingress/shell/worker_internal.h"

enum { PIECE = 256 * 1024 };

static struct budget *budget_of(const struct worker *w)
{
    return (struct budget *)(uintptr_t)&w->shared->budget;
}

static void end(struct injection *in, enum ing_spool_status status)
{
    struct worker *w = in->worker;
    in->status = status;
    in->upload = NULL;
    budget_give(budget_of(w), in->held);
    in->held = 0;
    pr_buf_fini(&in->body);
    ing_milters_free(in->milters);
    ing_injection_names_fini(in);
    pr_arena_fini(&in->arena);
    pr_list_remove(&in->link);
    w->n_injections--;
    in->done(in);
    w->released(w);
}

/* Appends pieces until the spool wants no more; the last piece goes with the envelope. */
static void feed(struct injection *in)
{
    struct pr_buf piece = {NULL, 0, 0};
    while (in->body.len - in->at > PIECE) {
        ing_upload_charge(in->upload, in->envelope.tenant);
        pr_buf_append(&piece, in->body.ptr + in->at, ing_upload_cut(in->upload, pr_slice(in->body.ptr + in->at, PIECE)));
        in->at += piece.len;
        if (!ing_upload_append(in->upload, &piece))
            return;
    }
    if (in->at == 0) {
        piece = in->body;
        pr_buf_init(&in->body);
    } else {
        pr_buf_append(&piece, in->body.ptr + in->at, in->body.len - in->at);
        pr_buf_fini(&in->body);
    }
    in->committed = true;
    budget_give(budget_of(in->worker), in->held);
    in->held = 0;
    ing_upload_commit(in->upload, &in->envelope, &piece);
}

static void on_space(void *owner)
{
    feed(owner);
}

static void on_lost(void *owner, enum ing_spool_status status)
{
    struct injection *in = owner;
    ing_upload_abort(in->upload);
    end(in, status);
}

static void on_committed(void *owner, enum ing_spool_status status, struct pr_slice id)
{
    struct injection *in = owner;
    memcpy(in->id, id.ptr, PR_MIN(id.len, (size_t)WIRE_QUEUE_ID_LEN));
    in->may_expire = status == ING_SPOOL_MAY_EXPIRE;
    end(in, status == ING_SPOOL_KNOWN || in->may_expire ? ING_SPOOL_OK : status);
}

static void on_refused(void *owner, const struct ing_verdict *verdict)
{
    struct injection *in = owner;
    in->trouble = verdict->reply->code < 500 ? INJECTION_DEFERRED : INJECTION_REFUSED;
    if (pr_slice_eq_str(verdict->rule, ING_RULE_OWN_DOMAINS))
        in->trouble = INJECTION_NOT_OWN;
    else if (pr_slice_eq_str(verdict->rule, ING_RULE_CREDENTIAL))
        in->trouble = INJECTION_REVOKED;
    (void)snprintf(in->why, sizeof in->why, "%s", verdict->reply->text);
    end(in, ING_SPOOL_REFUSED);
}

static const struct spool_owner owner_ops = {.space = on_space, .lost = on_lost, .committed = on_committed, .refused = on_refused};

static enum ing_spool_status intake(const struct worker *w)
{
    if (w->draining)
        return ING_SPOOL_UNAVAILABLE;
    switch (ing_spool_intake(w->spool)) {
    case ING_INTAKE_OPEN:
        return ING_SPOOL_OK;
    case ING_INTAKE_DISK_FULL:
        return ING_SPOOL_DISK_FULL;
    case ING_INTAKE_NO_LEADER:
    case ING_INTAKE_REFUSED:
        break;
    }
    return ING_SPOOL_UNAVAILABLE;
}

static void on_posted(struct worker *w, void *data)
{
    struct injection *in = data;
    in->worker = w;
    in->deadline = pr_mono_add(pr_clock_now().mono, in->timeout_ms + ing_milters_content_ms(w->policy->config, "http"));
    pr_list_init(&in->link);
    pr_list_push_back(&w->injections, &in->link);
    w->n_injections++;
    enum ing_spool_status status = intake(w);
    if (status == ING_SPOOL_OK && !in->has_token && !in->admitted) /* only the queue can recognise a repeat */
        status = ing_spool_refuses(w->spool, in->envelope.tenant, in->envelope.class_);
    if (status == ING_SPOOL_OK && w->policy->checks.unknown)
        status = ING_SPOOL_UNAVAILABLE;
    if (status != ING_SPOOL_OK) {
        end(in, status);
        return;
    }
    ing_injection_name(in);
}

bool ing_worker_inject(struct worker *w, struct injection *in) { return ing_worker_call(w, on_posted, in); }

/* Milters judge a message by HTTP as they do mail by SMTP: they are told the dialogue that it would have had. False: no memory. */
static bool judge(struct injection *in)
{
    struct in6_addr client;
    const struct mail_envelope *e = &in->envelope;
    const struct mail_from from = {.path.text = e->sender, .has_size = true, .size_bytes = in->body.len, .smtputf8 = e->smtputf8};
    bool room = true;
    in->milters = ing_milters_new(in->names.lookups, "http", pr_conf_parse_address(e->client_address, &client) ? &client : NULL);
    if (in->milters == NULL)
        return true;
    struct ing_milter_facts *f = ing_milters_facts(in->milters);
    f->helo = f->login = e->helo; /* the name of the token */
    f->auth_type = f->protocol = PR_SLICE_LIT("HTTP");
    f->id = ing_upload_token(in->upload);
    ing_milters_mail(in->milters, &from);
    for (size_t i = 0; i < in->n_rcpts && room; i++)
        room = ing_milters_rcpt(in->milters, &(struct mail_to){.path.text = in->rcpts[i].address});
    return room && ing_upload_judge(in->upload, in->milters, in->names.lookups->config);
}

void ing_injection_named(struct injection *in)
{
    struct worker *w = in->worker;
    if (in->trouble != INJECTION_OK) {
        end(in, in->trouble == INJECTION_NO_USER || in->trouble == INJECTION_SUPPRESSED ? ING_SPOOL_INVALID : ING_SPOOL_UNAVAILABLE);
        return;
    }
    /* A token with senders may use this one, which may have been rewritten into another domain. */
    if (pr_slice_starts(in->envelope.signers, PR_SLICE_LIT(MAIL_SIGNERS_ONLY)))
        in->envelope.signers = pr_mail_signers_with(in->envelope.signers, in->envelope.sender, &in->arena);
    in->upload = ing_upload_open(w->spool, in, in->body.len);
    ing_upload_own(in->upload, &owner_ops);
    ing_upload_in_batch(in->upload, in->followers, in->admitted);
    struct pr_buf *scope = ing_upload_scope(in->upload, in->body.len);
    if (scope != NULL)
        ing_scope_write(in->envelope.tenant, ING_SENDER_TOKEN, in->envelope.sharer, scope);
    if (in->lasting) {
        in->envelope.imported = (struct mail_imported){.at = in->envelope.arrival, .key = pr_slice(in->token.bytes, sizeof in->token.bytes)};
        ing_upload_place(in->upload, in->envelope.imported.key);
    } else if (in->has_token && !ing_upload_bind(in->upload, &in->token, in->request, in->key_life)) {
        in->trouble = INJECTION_IN_PROGRESS;
        ing_upload_abort(in->upload);
        end(in, ING_SPOOL_UNAVAILABLE);
        return;
    }
    const struct stage_origin origin = {.policy = w->policy, .lookups = in->names.lookups, .listener = "http", .holder = in->holder,
                                        .content_filter = in->names.lookups->content_filter, .checks = w->policy->checks.rules,
                                        .client = in->envelope.client_address, .submitted = true, .utf8 = in->envelope.smtputf8,
                                        .composed = in->composed, .list_senders = w->shared->list_senders};
    if (ing_stages_open(in->upload, &origin) && judge(in)) {
        feed(in);
    } else {
        ing_upload_abort(in->upload);
        end(in, ING_SPOOL_MEMORY);
    }
}

static void give_up(struct injection *in)
{
    if (in->upload != NULL)
        ing_upload_abort(in->upload);
    end(in, in->committed ? ING_SPOOL_UNKNOWN : ING_SPOOL_UNAVAILABLE);
}

void ing_injection_withdraw(struct injection *in)
{
    in->committed = false;
    give_up(in);
}

void ing_injections_expire(struct worker *w)
{
    struct pr_list *it, *tmp;
    uint64_t now = pr_clock_now().mono.ms;
    pr_list_foreach(it, tmp, &w->injections) {
        struct injection *in = pr_list_entry(it, struct injection, link);
        if (now >= in->deadline.ms)
            give_up(in);
    }
}

void ing_injections_cut(struct worker *w)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &w->injections)
        give_up(pr_list_entry(it, struct injection, link));
}
