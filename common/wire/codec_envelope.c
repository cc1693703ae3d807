/* The stored envelope and recipient groups. Decoding checks enums and sizes: a record that does not parse is damage. */
#include "common/base/alloc.h"
#include "common/mail/timing.h"
#include "common/wire/envelope_timing.h"
#include "common/wire/messages.h"
#include "common/wire/old_callout.h"
#include "queue.pb-c.h"

static ProtobufCBinaryData bytes_of(struct pr_slice s)
{
    return (ProtobufCBinaryData){s.len, (uint8_t *)(uintptr_t)s.ptr};
}

static struct pr_slice slice_of(ProtobufCBinaryData b)
{
    return pr_slice(b.data, b.len);
}

static void *arena_alloc(void *arena, size_t size)
{
    return pr_arena_alloc(arena, size);
}

static void arena_free(void *arena, void *p)
{
    (void)arena;
    (void)p;
}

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

bool pr_wire_envelope_may_be_timed(struct pr_slice in)
{
    return pr_slice_find_slice(in, PR_SLICE_LIT("\x82\x32")) != SIZE_MAX; /* the key of field 800 */
}

void pr_wire_envelope_encode(const struct mail_envelope *e, struct pr_buf *out)
{
    Postrider__Envelope p = POSTRIDER__ENVELOPE__INIT;
    p.sender = bytes_of(e->sender);
    p.envid = bytes_of(e->envid);
    p.kind = e->callout ? MAIL_KIND_CALLOUT : e->kind;
    p.ret = p.kind == MAIL_KIND_CALLOUT ? WIRE_CALLOUT_RET : (uint32_t)e->ret;
    p.body = e->body;
    p.smtputf8 = e->smtputf8;
    p.tenant = bytes_of(e->tenant);
    p.mail_class = e->class_;
    p.pool = bytes_of(e->pool);
    p.transport = bytes_of(e->transport);
    p.return_transport = bytes_of(e->return_transport);
    p.client_name = bytes_of(e->client_name);
    p.client_address = bytes_of(e->client_address);
    p.helo = bytes_of(e->helo);
    p.protocol = bytes_of(e->protocol);
    p.arrival_ms = e->arrival.ms;
    p.size_bytes = e->size_bytes;
    p.submitted = e->submitted;
    p.signers = bytes_of(e->signers);
    p.returns = bytes_of(e->returns);
    p.body_hash = bytes_of(e->body_hash);
    p.body_canon = e->body_canon;
    p.long_lines = e->long_lines;
    p.needs_words = e->needs_words;
    p.campaign = bytes_of(e->campaign);
    p.hold = bytes_of(e->hold);
    p.requiretls = e->requiretls;
    p.tls_optional = e->tls_optional;
    p.verified = bytes_of(e->verified);
    p.message_id = bytes_of(e->message_id);
    p.list = bytes_of(e->list);
    p.verp = e->verp;
    p.unsubscribe = e->unsubscribe;
    Postrider__Timing timing = POSTRIDER__TIMING__INIT;
    if (pr_mail_is_timed(&e->timing) || e->timing.priority != 0) {
        put_timing(&e->timing, &timing);
        p.timing = &timing;
    }
    size_t size = postrider__envelope__get_packed_size(&p);
    (void)postrider__envelope__pack(&p, (uint8_t *)pr_buf_reserve(out, size));
    out->len += size;
}

int pr_wire_envelope_decode(struct pr_slice in, struct pr_arena *arena, struct mail_envelope *ret)
{
    ProtobufCAllocator allocator = {arena_alloc, arena_free, arena};
    const Postrider__Envelope *p = postrider__envelope__unpack(&allocator, in.len, (const uint8_t *)in.ptr);
    if (p == NULL || (p->ret > MAIL_RET_HDRS && p->ret != WIRE_CALLOUT_RET) || p->kind >= MAIL_KIND_NR ||
        p->body > MAIL_BODY_BINARYMIME || p->mail_class >= MAIL_CLASS_NR ||
        (p->body_hash.len != 0 && p->body_hash.len != MAIL_BODY_HASH_LEN))
        return PR_EPARSE;
    *ret = (struct mail_envelope){
        .sender = slice_of(p->sender),
        .envid = slice_of(p->envid),
        .ret = p->ret == WIRE_CALLOUT_RET ? MAIL_RET_DEFAULT : (enum mail_ret)p->ret,
        .callout = p->ret == WIRE_CALLOUT_RET,
        .kind = p->ret == WIRE_CALLOUT_RET ? MAIL_KIND_CALLOUT : (enum mail_kind)p->kind,
        .body = (enum mail_body_type)p->body,
        .smtputf8 = p->smtputf8,
        .tenant = slice_of(p->tenant),
        .class_ = (enum mail_class)p->mail_class,
        .pool = slice_of(p->pool),
        .transport = slice_of(p->transport),
        .return_transport = slice_of(p->return_transport),
        .client_name = slice_of(p->client_name),
        .client_address = slice_of(p->client_address),
        .helo = slice_of(p->helo),
        .protocol = slice_of(p->protocol),
        .arrival = {p->arrival_ms},
        .size_bytes = p->size_bytes,
        .submitted = p->submitted,
        .signers = slice_of(p->signers),
        .returns = slice_of(p->returns),
        .body_hash = slice_of(p->body_hash),
        .body_canon = p->body_canon,
        .long_lines = p->long_lines,
        .needs_words = p->needs_words,
        .campaign = slice_of(p->campaign),
        .hold = slice_of(p->hold),
        .requiretls = p->requiretls,
        .tls_optional = p->tls_optional,
        .verified = slice_of(p->verified),
        .message_id = slice_of(p->message_id),
        .list = slice_of(p->list),
        .verp = p->verp,
        .unsubscribe = p->unsubscribe,
    };
    return p->timing == NULL || get_timing(p->timing, &ret->timing) ? 0 : PR_EPARSE;
}

static void put_rcpt(const struct mail_rcpt *r, Postrider__Recipient *p)
{
    p->address = bytes_of(r->address);
    p->orcpt = bytes_of(r->orcpt);
    p->notify = r->notify;
    p->status = r->status;
    p->reported = r->reported;
    p->code = r->code;
    p->enhanced = bytes_of(r->enhanced);
    p->diagnostic = bytes_of(r->diagnostic);
    p->remote = bytes_of(r->remote);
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
    p.domain = bytes_of(g->domain);
    p.n_rcpts = g->n_rcpts;
    p.rcpts = pointers;
    size_t size = postrider__group__get_packed_size(&p);
    (void)postrider__group__pack(&p, (uint8_t *)pr_buf_reserve(out, size));
    out->len += size;
    pr_free(pointers);
    pr_free(rcpts);
}

static int get_rcpt(const Postrider__Recipient *p, struct mail_rcpt *r)
{
    const unsigned notify_bits = MAIL_NOTIFY_NEVER | MAIL_NOTIFY_SUCCESS | MAIL_NOTIFY_FAILURE | MAIL_NOTIFY_DELAY;
    if (p->address.len == 0 || p->status >= MAIL_RCPT_STATUS_NR || p->code > 999 || (p->notify & ~notify_bits) != 0)
        return PR_EPARSE;
    *r = (struct mail_rcpt){
        .address = slice_of(p->address),
        .orcpt = slice_of(p->orcpt),
        .notify = p->notify,
        .status = (enum mail_rcpt_status)p->status,
        .reported = p->reported,
        .code = (uint16_t)p->code,
        .enhanced = slice_of(p->enhanced),
        .diagnostic = slice_of(p->diagnostic),
        .remote = slice_of(p->remote),
    };
    return 0;
}

int pr_wire_group_decode(struct pr_slice in, struct pr_arena *arena, struct mail_group *ret)
{
    ProtobufCAllocator allocator = {arena_alloc, arena_free, arena};
    const Postrider__Group *p = postrider__group__unpack(&allocator, in.len, (const uint8_t *)in.ptr);
    if (p == NULL || p->domain.len == 0 || p->n_rcpts == 0 || p->n_rcpts > MAIL_GROUP_RCPTS_MAX)
        return PR_EPARSE;
    struct mail_rcpt *rcpts = pr_arena_alloc(arena, p->n_rcpts * sizeof *rcpts);
    for (size_t i = 0; i < p->n_rcpts; i++) {
        int rc = get_rcpt(p->rcpts[i], &rcpts[i]);
        if (rc != 0)
            return rc;
    }
    *ret = (struct mail_group){slice_of(p->domain), rcpts, p->n_rcpts};
    return 0;
}
