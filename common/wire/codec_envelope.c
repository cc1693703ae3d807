/* The stored envelope and recipient groups. Decoding checks enums and sizes: a record that does not parse is damage. */
#include "common/base/alloc.h"
#include "common/mail/timing.h"
#include "common/wire/envelope_timing.h"
#include "common/wire/codec.h"
#include "common/wire/old_callout.h"
#include "queue.pb-c.h"

static void put_timing(const struct mail_timing *t, Postrider__Timing *p)
{
    p->release_ms = t->release.ms;
    p->hold_for_s = t->hold_for_s;
    p->by_mode = t->by_mode;
    p->by_ms = t->by.ms;
    p->trace = t->trace;
    p->local = t->local;
    p->priority = t->priority;
}

static bool get_timing(const Postrider__Timing *p, struct mail_timing *t)
{
    if (p->by_mode >= MAIL_BY_NR || p->priority < -MAIL_PRIORITY_MAX || p->priority > MAIL_PRIORITY_MAX ||
        p->release_ms > MAIL_TIME_MAX_MS || p->by_ms > MAIL_TIME_MAX_MS)
        return false;
    *t = (struct mail_timing){{p->release_ms}, p->hold_for_s, (enum mail_by_mode)p->by_mode, {p->by_ms}, p->trace, p->local, p->priority};
    return true;
}

static void put_imported(const struct mail_imported *m, Postrider__Timing *p)
{
    p->imported_ms = m->at.ms;
    p->retry_ms = m->retry.ms;
    p->warned = m->warned;
    p->import_key = pb_from(m->key);
}

static bool get_imported(const Postrider__Timing *p, struct mail_imported *m)
{
    if (p->imported_ms != 0)
        *m = (struct mail_imported){{p->imported_ms}, {p->retry_ms}, p->warned, pb_slice(p->import_key)};
    return m->at.ms <= MAIL_TIME_MAX_MS && m->retry.ms <= MAIL_TIME_MAX_MS && (m->key.len == 0 || m->key.len == MAIL_IMPORT_KEY_LEN);
}

bool pr_wire_envelope_may_be_timed(struct pr_slice in)
{
    return pr_slice_find_slice(in, PR_SLICE_LIT("\x82\x32")) != SIZE_MAX; /* the key of field 800 */
}

bool pr_wire_envelope_has_sender(struct pr_slice in)
{
    return pr_slice_starts(in, PR_SLICE_LIT("\x0a")); /* the key of field 1, which comes first unless it is empty */
}

void pr_wire_envelope_encode(const struct mail_envelope *e, struct pr_buf *out)
{
    Postrider__Envelope p = POSTRIDER__ENVELOPE__INIT;
    p.sender = pb_from(e->sender);
    p.envid = pb_from(e->envid);
    p.kind = e->kind;
    p.ret = e->kind == MAIL_KIND_CALLOUT ? WIRE_CALLOUT_RET : (uint32_t)e->ret;
    p.body = e->body;
    p.smtputf8 = e->smtputf8;
    p.tenant = pb_from(e->tenant);
    p.mail_class = e->class_;
    p.pool = pb_from(e->pool);
    p.transport = pb_from(e->transport);
    p.return_transport = pb_from(e->return_transport);
    p.listener = pb_from(e->listener);
    if (e->listener.len > 0 && !pr_slice_starts(e->sharer, PR_SLICE_LIT("@")))
        p.login = pb_from(e->sharer);
    p.client_name = pb_from(e->client_name);
    p.client_address = pb_from(e->client_address);
    p.helo = pb_from(e->helo);
    p.protocol = pb_from(e->protocol);
    p.arrival_ms = e->arrival.ms;
    p.size_bytes = e->size_bytes;
    p.submitted = e->submitted;
    p.signers = pb_from(e->signers);
    p.returns = pb_from(e->returns);
    p.body_hash = pb_from(e->body_hash);
    p.body_canon = e->body_canon;
    p.long_lines = e->long_lines;
    p.needs_words = e->needs_words;
    p.campaign = pb_from(e->campaign);
    p.hold = pb_from(e->hold);
    p.requiretls = e->requiretls;
    p.tls_optional = e->tls_optional;
    p.verified = pb_from(e->verified);
    p.message_id = pb_from(e->message_id);
    p.list = pb_from(e->list);
    p.verp = e->verp;
    p.unsubscribe = e->unsubscribe;
    p.protections = e->protections;
    p.individual = e->audience == MAIL_AUDIENCE_INDIVIDUAL;
    p.placeholder = pb_from(e->placeholder);
    p.metadata = pb_from(e->data.metadata);
    p.tags = pb_from(e->data.tags);
    p.lifetime_s = e->lifetime_s;
    p.subject = pb_from(e->subject);
    p.requeued = e->requeued;
    p.by_credential = e->by_credential;
    p.unverified = e->unverified;
    p.sole_notice = e->sole_notice;
    p.options = e->data.options;
    p.view_key = pb_from(e->view_key);
    p.link_host = pb_from(e->link_host);
    p.resend_of = pb_from(e->resend_of);
    Postrider__Timing timing = POSTRIDER__TIMING__INIT;
    if (pr_mail_is_timed(&e->timing) || e->timing.priority != 0 || e->lifetime_s != 0 || e->imported.at.ms != 0) { /* see pr_wire_envelope_may_be_timed */
        put_timing(&e->timing, &timing);
        put_imported(&e->imported, &timing);
        p.timing = &timing;
    }
    pr_wire_pack(&p.base, out);
}

int pr_wire_envelope_decode(struct pr_slice in, struct pr_arena *arena, struct mail_envelope *ret)
{
    ProtobufCAllocator allocator = pr_wire_allocator(arena);
    const Postrider__Envelope *p = postrider__envelope__unpack(&allocator, in.len, (const uint8_t *)in.ptr);
    if (p == NULL || (p->ret > MAIL_RET_HDRS && p->ret != WIRE_CALLOUT_RET) || p->kind >= MAIL_KIND_NR ||
        p->body > MAIL_BODY_BINARYMIME || p->mail_class >= MAIL_CLASS_NR ||
        (p->body_hash.len != 0 && p->body_hash.len != MAIL_BODY_HASH_LEN))
        return PR_EPARSE;
    *ret = (struct mail_envelope){
        .sender = pb_slice(p->sender),
        .envid = pb_slice(p->envid),
        .ret = p->ret == WIRE_CALLOUT_RET ? MAIL_RET_DEFAULT : (enum mail_ret)p->ret,
        .kind = p->ret == WIRE_CALLOUT_RET ? MAIL_KIND_CALLOUT : (enum mail_kind)p->kind,
        .body = (enum mail_body_type)p->body,
        .smtputf8 = p->smtputf8,
        .tenant = pb_slice(p->tenant),
        .class_ = (enum mail_class)p->mail_class,
        .pool = pb_slice(p->pool),
        .transport = pb_slice(p->transport),
        .return_transport = pb_slice(p->return_transport),
        .listener = pb_slice(p->listener),
        .sharer = pb_slice(p->login),
        .client_name = pb_slice(p->client_name),
        .client_address = pb_slice(p->client_address),
        .helo = pb_slice(p->helo),
        .protocol = pb_slice(p->protocol),
        .arrival = {p->arrival_ms},
        .size_bytes = p->size_bytes,
        .submitted = p->submitted,
        .signers = pb_slice(p->signers),
        .returns = pb_slice(p->returns),
        .body_hash = pb_slice(p->body_hash),
        .body_canon = p->body_canon,
        .long_lines = p->long_lines,
        .needs_words = p->needs_words,
        .campaign = pb_slice(p->campaign),
        .hold = pb_slice(p->hold),
        .requiretls = p->requiretls,
        .tls_optional = p->tls_optional,
        .verified = pb_slice(p->verified),
        .message_id = pb_slice(p->message_id),
        .list = pb_slice(p->list),
        .verp = p->verp,
        .unsubscribe = p->unsubscribe,
        .protections = p->protections,
        .audience = p->individual ? MAIL_AUDIENCE_INDIVIDUAL : MAIL_AUDIENCE_BY_CLASS,
        .placeholder = pb_slice(p->placeholder),
        .data = {pb_slice(p->metadata), pb_slice(p->tags), p->options},
        .view_key = pb_slice(p->view_key),
        .link_host = pb_slice(p->link_host),
        .resend_of = pb_slice(p->resend_of),
        .lifetime_s = p->lifetime_s,
        .subject = pb_slice(p->subject),
        .requeued = p->requeued,
        .by_credential = p->by_credential,
        .unverified = p->unverified,
        .sole_notice = p->sole_notice,
    };
    return p->timing == NULL || (get_timing(p->timing, &ret->timing) && get_imported(p->timing, &ret->imported)) ? 0 : PR_EPARSE;
}

static void put_rcpt(const struct mail_rcpt *r, Postrider__Recipient *p)
{
    p->address = pb_from(r->address);
    p->orcpt = pb_from(r->orcpt);
    p->owner = pb_from(r->owner);
    p->notify = r->notify;
    p->status = r->status;
    p->reported = r->reported;
    p->code = r->code;
    p->enhanced = pb_from(r->enhanced);
    p->diagnostic = pb_from(r->diagnostic);
    p->remote = pb_from(r->remote);
}

void pr_wire_group_encode(const struct mail_group *g, struct pr_buf *out)
{
    Postrider__Recipient *rcpts = pr_malloc(g->n_rcpts * sizeof *rcpts);
    Postrider__Recipient **pointers = pr_malloc(g->n_rcpts * sizeof *pointers);
    Postrider__Group p = POSTRIDER__GROUP__INIT;
    for (size_t i = 0; i < g->n_rcpts; i++) {
        postrider__recipient__init(&rcpts[i]);
        put_rcpt(&g->rcpts[i], &rcpts[i]);
        pointers[i] = &rcpts[i];
    }
    p.domain = pb_from(g->domain);
    p.n_rcpts = g->n_rcpts;
    p.rcpts = pointers;
    pr_wire_pack(&p.base, out);
    pr_free(pointers);
    pr_free(rcpts);
}

static int get_rcpt(const Postrider__Recipient *p, struct mail_rcpt *r)
{
    const unsigned notify_bits = MAIL_NOTIFY_NEVER | MAIL_NOTIFY_SUCCESS | MAIL_NOTIFY_FAILURE | MAIL_NOTIFY_DELAY;
    if (p->address.len == 0 || p->status >= MAIL_RCPT_STATUS_NR || p->code > 999 || (p->notify & ~notify_bits) != 0)
        return PR_EPARSE;
    *r = (struct mail_rcpt){
        .address = pb_slice(p->address),
        .orcpt = pb_slice(p->orcpt),
        .owner = pb_slice(p->owner),
        .notify = p->notify,
        .status = (enum mail_rcpt_status)p->status,
        .reported = p->reported,
        .code = (uint16_t)p->code,
        .enhanced = pb_slice(p->enhanced),
        .diagnostic = pb_slice(p->diagnostic),
        .remote = pb_slice(p->remote),
    };
    return 0;
}

int pr_wire_group_decode(struct pr_slice in, struct pr_arena *arena, struct mail_group *ret)
{
    ProtobufCAllocator allocator = pr_wire_allocator(arena);
    const Postrider__Group *p = postrider__group__unpack(&allocator, in.len, (const uint8_t *)in.ptr);
    if (p == NULL || p->domain.len == 0 || p->n_rcpts == 0 || p->n_rcpts > MAIL_GROUP_RCPTS_MAX)
        return PR_EPARSE;
    struct mail_rcpt *rcpts = pr_arena_alloc(arena, p->n_rcpts * sizeof *rcpts);
    for (size_t i = 0; i < p->n_rcpts; i++) {
        int rc = get_rcpt(p->rcpts[i], &rcpts[i]);
        if (rc != 0)
            return rc;
    }
    *ret = (struct mail_group){pb_slice(p->domain), rcpts, p->n_rcpts};
    return 0;
}
