#include "common/wire/customer.h"

#include "common/wire/codec.h"
#include "customer.pb-c.h"

#define PB_NEW(arena, type, init_fn) (PB_ARRAY(arena, type, init_fn, 1)[0])

static bool is_name(struct pr_slice name)
{
    return name.len > 0 && name.len <= CUST_NAME_MAX && memchr(name.ptr, '\0', name.len) == NULL;
}

static size_t size_max(unsigned kind)
{
    return CUST_OBJECT_MAX + (kind == CUST_TEMPLATE || kind == CUST_LIST ? CUST_TEMPLATE_MAX : 0);
}

void pr_wire_customer_head_encode(const struct wire_customer_head *h, struct pr_buf *out)
{
    pr_buf_le64(out, h->revision);
    pr_buf_le64(out, h->created.ms);
    pr_buf_le64(out, h->changed.ms);
    pr_buf_u8(out, h->kind);
    pr_buf_len16(out, h->name);
    pr_buf_len16(out, h->tenant);
    pr_buf_add(out, h->rest);
}

int pr_wire_customer_head_decode(struct pr_slice in, struct wire_customer_head *ret)
{
    uint8_t kind;
    size_t size = in.len;
    PR_TRY(pr_get_le64(&in, &ret->revision));
    PR_TRY(pr_get_le64(&in, &ret->created.ms));
    PR_TRY(pr_get_le64(&in, &ret->changed.ms));
    PR_TRY(pr_get_u8(&in, &kind));
    PR_TRY(pr_get_len16(&in, &ret->name));
    PR_TRY(pr_get_len16(&in, &ret->tenant));
    WIRE_CHECK(kind < CUST_KIND_NR && size <= size_max(kind) && is_name(ret->name) && is_name(ret->tenant), PR_EPARSE);
    ret->kind = (enum cust_kind)kind;
    ret->rest = in;
    return 0;
}

/* ---- encoding ---- */

static pb_bytes *put_texts(struct pr_arena *arena, const struct pr_slice *texts, size_t n)
{
    pb_bytes *p = pr_arena_alloc(arena, n * sizeof *p);
    for (size_t i = 0; i < n; i++)
        p[i] = pb_from(texts[i]);
    return p;
}

static Postrider__CustSecret *put_secret(struct pr_arena *arena, const struct cust_secret *s)
{
    Postrider__CustSecret *p = PB_NEW(arena, Postrider__CustSecret, postrider__cust_secret__init);
    p->master = s->master;
    p->bytes = pb_from(s->bytes);
    return p;
}

static Postrider__CustTenant *put_tenant(struct pr_arena *arena, const struct cust_tenant *t)
{
    Postrider__CustTenant *p = PB_NEW(arena, Postrider__CustTenant, postrider__cust_tenant__init);
    p->connections = t->connections;
    p->rate_count = t->rate.count;
    p->rate_per_ms = t->rate.per_ms;
    p->quota_count = t->quota.count;
    p->quota_per_ms = t->quota.per_ms;
    p->intake_count = t->intake_rate.count;
    p->intake_per_ms = t->intake_rate.per_ms;
    p->monthly_quota = t->monthly_quota;
    p->queue_messages = t->queue_messages;
    p->queue_bytes = t->queue_bytes;
    p->track = t->track;
    p->link_host = pb_from(t->link_host);
    p->has_reserve = t->has_reserve;
    p->reserve_percent = t->reserve_percent;
    p->n_lifetime_ms = p->n_pool = MAIL_CLASS_NR;
    p->lifetime_ms = memcpy(pr_arena_alloc(arena, sizeof t->lifetime_ms), t->lifetime_ms, sizeof t->lifetime_ms);
    p->pool = put_texts(arena, t->pool, MAIL_CLASS_NR);
    return p;
}

static Postrider__CustDomain *put_domain(struct pr_arena *arena, const struct cust_domain *d)
{
    Postrider__CustDomain *p = PB_NEW(arena, Postrider__CustDomain, postrider__cust_domain__init);
    p->state = d->state;
    p->return_path = pb_from(d->return_path);
    p->delegation = pb_from(d->delegation);
    p->taken_over = d->taken_over;
    p->n_keys = d->n_keys;
    p->keys = PB_ARRAY(arena, Postrider__CustKey, postrider__cust_key__init, d->n_keys);
    for (size_t i = 0; i < d->n_keys; i++) {
        const struct cust_key *k = &d->keys[i];
        p->keys[i]->selector = pb_from(k->selector);
        p->keys[i]->record = pb_from(k->record);
        p->keys[i]->private_key = put_secret(arena, &k->private_key);
        p->keys[i]->state = k->state;
        p->keys[i]->created_ms = k->created.ms;
        p->keys[i]->since_ms = k->since.ms;
        p->keys[i]->published_ms = k->published.ms;
        p->keys[i]->in_zone = k->in_zone;
    }
    p->n_checks = CUST_RECORD_NR;
    p->checks = PB_ARRAY(arena, Postrider__CustCheck, postrider__cust_check__init, CUST_RECORD_NR);
    for (size_t i = 0; i < CUST_RECORD_NR; i++) {
        p->checks[i]->finding = d->checks[i].finding;
        p->checks[i]->text = pb_from(d->checks[i].text);
        p->checks[i]->since_ms = d->checks[i].since.ms;
    }
    return p;
}

static Postrider__CustCredential *put_credential(struct pr_arena *arena, const struct cust_credential *c)
{
    Postrider__CustCredential *p = PB_NEW(arena, Postrider__CustCredential, postrider__cust_credential__init);
    p->label = pb_from(c->label);
    p->hash = pb_from(pr_slice(c->hash, sizeof c->hash));
    p->may_send = c->may_send;
    p->generation = c->generation;
    p->may_manage = c->may_manage;
    p->has_class = c->has_class;
    p->mail_class = c->has_class ? c->class_ : 0;
    p->denied_marks = c->limits.denied_marks;
    p->denied_classes = c->limits.denied_classes;
    p->protections = c->limits.protections;
    return p;
}

static Postrider__CustWebhook *put_webhook(struct pr_arena *arena, const struct cust_webhook *w)
{
    Postrider__CustWebhook *p = PB_NEW(arena, Postrider__CustWebhook, postrider__cust_webhook__init);
    p->url = pb_from(w->url);
    p->secret = put_secret(arena, &w->secret);
    p->previous_secret = put_secret(arena, &w->previous_secret);
    p->n_kinds = w->n_kinds;
    p->kinds = put_texts(arena, w->kinds, w->n_kinds);
    p->paused = w->paused;
    p->format = w->format;
    p->authorization = w->authorization.bytes.len == 0 ? NULL : put_secret(arena, &w->authorization);
    p->batch_events = w->batch_events;
    p->resend = w->resend;
    return p;
}

static Postrider__CustTemplate *put_template(struct pr_arena *arena, const struct cust_template *t)
{
    Postrider__CustTemplate *p = PB_NEW(arena, Postrider__CustTemplate, postrider__cust_template__init);
    p->subject = pb_from(t->subject);
    p->text = pb_from(t->text);
    p->html = pb_from(t->html);
    return p;
}

static Postrider__CustList *put_list(struct pr_arena *arena, const struct cust_list *l)
{
    Postrider__CustList *p = PB_NEW(arena, Postrider__CustList, postrider__cust_list__init);
    p->title = pb_from(l->title);
    p->description = pb_from(l->description);
    p->is_public = l->is_public;
    p->logo = pb_from(l->logo);
    p->colour = pb_from(l->colour);
    p->done_url = pb_from(l->done_url);
    p->others = pb_from(l->others);
    return p;
}

void pr_wire_customer_encode(const struct cust_object *o, struct pr_buf *out)
{
    struct pr_arena arena = {0};
    Postrider__CustObject p = POSTRIDER__CUST_OBJECT__INIT;
    const struct wire_customer_head head = {.revision = o->revision,
                                            .created = o->created,
                                            .changed = o->changed,
                                            .kind = o->kind,
                                            .name = o->name,
                                            .tenant = o->kind == CUST_TENANT ? o->name : o->tenant};
    p.applied_by = pb_from(o->applied_by);
    if (o->kind == CUST_TENANT)
        p.tenant = put_tenant(&arena, &o->as_tenant);
    else if (o->kind == CUST_DOMAIN)
        p.domain = put_domain(&arena, &o->as_domain);
    else if (o->kind == CUST_CREDENTIAL)
        p.credential = put_credential(&arena, &o->as_credential);
    else if (o->kind == CUST_TEMPLATE)
        p.texts = put_template(&arena, &o->as_template);
    else if (o->kind == CUST_LIST)
        p.list = put_list(&arena, &o->as_list);
    else
        p.webhook = put_webhook(&arena, &o->as_webhook);
    pr_wire_customer_head_encode(&head, out);
    pr_wire_pack(&p.base, out);
    pr_arena_fini(&arena);
}

/* ---- decoding ---- */

static struct cust_secret get_secret(const Postrider__CustSecret *p)
{
    return p == NULL ? (struct cust_secret){0} : (struct cust_secret){p->master, pb_slice(p->bytes)};
}

static bool is_rate(struct cust_rate r) { return r.count == 0 || (r.per_ms > 0 && r.count <= UINT32_MAX); }

static int get_tenant(const Postrider__CustTenant *p, struct cust_tenant *t)
{
    WIRE_CHECK(p != NULL && p->n_lifetime_ms == MAIL_CLASS_NR && p->n_pool == MAIL_CLASS_NR, PR_EPARSE);
    *t = (struct cust_tenant){.connections = p->connections,
                              .rate = {p->rate_count, p->rate_per_ms},
                              .quota = {p->quota_count, p->quota_per_ms},
                              .intake_rate = {p->intake_count, p->intake_per_ms},
                              .monthly_quota = p->monthly_quota,
                              .queue_messages = p->queue_messages,
                              .queue_bytes = p->queue_bytes,
                              .track = p->track != 0,
                              .link_host = pb_slice(p->link_host),
                              .has_reserve = p->has_reserve != 0,
                              .reserve_percent = p->reserve_percent};
    for (size_t i = 0; i < MAIL_CLASS_NR; i++) {
        t->lifetime_ms[i] = p->lifetime_ms[i];
        t->pool[i] = pb_slice(p->pool[i]);
    }
    return is_rate(t->rate) && is_rate(t->quota) && is_rate(t->intake_rate) && t->reserve_percent <= 100 ? 0
                                                                                                         : PR_EPARSE;
}

static int get_domain(const Postrider__CustDomain *p, struct cust_domain *d)
{
    WIRE_CHECK(p != NULL && p->state <= CUST_DOMAIN_BROKEN, PR_EPARSE);
    WIRE_CHECK(p->n_keys <= CUST_KEYS_MAX && p->n_checks >= CUST_RECORD_NR, PR_EPARSE);
    *d = (struct cust_domain){.state = (enum cust_domain_state)p->state,
                              .return_path = pb_slice(p->return_path),
                              .delegation = pb_slice(p->delegation),
                              .taken_over = p->taken_over,
                              .n_keys = p->n_keys};
    for (size_t i = 0; i < p->n_keys; i++) {
        const Postrider__CustKey *k = p->keys[i];
        WIRE_CHECK(k->state <= CUST_KEY_RETIRED, PR_EPARSE);
        d->keys[i] = (struct cust_key){.selector = pb_slice(k->selector),
                                       .record = pb_slice(k->record),
                                       .private_key = get_secret(k->private_key),
                                       .state = (enum cust_key_state)k->state,
                                       .created = {k->created_ms},
                                       .since = {k->since_ms},
                                       .published = {k->published_ms},
                                       .in_zone = k->in_zone != 0};
    }
    for (size_t i = 0; i < CUST_RECORD_NR; i++) {
        const Postrider__CustCheck *c = p->checks[i];
        WIRE_CHECK(c->finding <= CUST_WRONG, PR_EPARSE);
        d->checks[i] = (struct cust_check){(enum cust_finding)c->finding, pb_slice(c->text), {c->since_ms}};
    }
    return 0;
}

static int get_credential(const Postrider__CustCredential *p, struct cust_credential *c)
{
    WIRE_CHECK(p != NULL && p->hash.len == CUST_HASH_LEN && p->mail_class < MAIL_CLASS_NR, PR_EPARSE);
    *c = (struct cust_credential){.label = pb_slice(p->label),
                                  .may_send = p->may_send != 0,
                                  .generation = p->generation,
                                  .may_manage = p->may_manage != 0,
                                  .has_class = p->has_class != 0,
                                  .class_ = (enum mail_class)p->mail_class,
                                  .limits = {p->denied_marks, p->denied_classes, p->protections}};
    memcpy(c->hash, p->hash.data, CUST_HASH_LEN);
    return 0;
}

static int get_webhook(const Postrider__CustWebhook *p, struct pr_arena *arena, struct cust_webhook *w)
{
    WIRE_CHECK(p != NULL && p->format < CUST_FORMAT_NR, PR_EPARSE);
    *w = (struct cust_webhook){.url = pb_slice(p->url),
                               .secret = get_secret(p->secret),
                               .previous_secret = get_secret(p->previous_secret),
                               .kinds = pr_arena_alloc(arena, p->n_kinds * sizeof *w->kinds),
                               .n_kinds = p->n_kinds,
                               .paused = p->paused != 0,
                               .format = (enum cust_format)p->format,
                               .authorization = get_secret(p->authorization),
                               .batch_events = p->batch_events,
                               .resend = p->resend};
    for (size_t i = 0; i < p->n_kinds; i++)
        w->kinds[i] = pb_slice(p->kinds[i]);
    return 0;
}

static int get_template(const Postrider__CustTemplate *p, struct cust_template *t)
{
    WIRE_CHECK(p != NULL, PR_EPARSE);
    *t = (struct cust_template){pb_slice(p->subject), pb_slice(p->text), pb_slice(p->html)};
    return 0;
}

static int get_list(const Postrider__CustList *p, struct cust_list *l)
{
    WIRE_CHECK(p != NULL, PR_EPARSE);
    *l = (struct cust_list){pb_slice(p->title),  pb_slice(p->description), p->is_public,       pb_slice(p->logo),
                            pb_slice(p->colour), pb_slice(p->done_url),    pb_slice(p->others)};
    return 0;
}

int pr_wire_customer_decode(struct pr_slice in, struct pr_arena *arena, struct cust_object *ret)
{
    struct wire_customer_head h;
    ProtobufCAllocator allocator = pr_wire_allocator(arena);
    PR_TRY(pr_wire_customer_head_decode(in, &h));
    const Postrider__CustObject *p =
        postrider__cust_object__unpack(&allocator, h.rest.len, (const uint8_t *)h.rest.ptr);
    WIRE_CHECK(p != NULL, PR_EPARSE);
    *ret = (struct cust_object){.kind = h.kind,
                                .name = h.name,
                                .tenant = h.tenant,
                                .revision = h.revision,
                                .created = h.created,
                                .changed = h.changed,
                                .applied_by = pb_slice(p->applied_by)};
    if (h.kind == CUST_TENANT)
        return get_tenant(p->tenant, &ret->as_tenant);
    if (h.kind == CUST_DOMAIN)
        return get_domain(p->domain, &ret->as_domain);
    if (h.kind == CUST_CREDENTIAL)
        return get_credential(p->credential, &ret->as_credential);
    if (h.kind == CUST_TEMPLATE)
        return get_template(p->texts, &ret->as_template);
    if (h.kind == CUST_LIST)
        return get_list(p->list, &ret->as_list);
    return get_webhook(p->webhook, arena, &ret->as_webhook);
}

/* ---- changes ---- */

static bool is_clear(const struct cust_secret *s) { return s->master == 0 && s->bytes.len > 0; }

static bool has_clear_secret(const struct cust_object *o)
{
    for (size_t i = 0; o->kind == CUST_DOMAIN && i < o->as_domain.n_keys; i++)
        if (is_clear(&o->as_domain.keys[i].private_key))
            return true;
    return o->kind == CUST_WEBHOOK && (is_clear(&o->as_webhook.secret) || is_clear(&o->as_webhook.previous_secret) ||
                                       is_clear(&o->as_webhook.authorization));
}

/* What is stored must be readable: one bad row would fail every listing. */
static int encode_for_store(const struct cust_object *o, struct pr_buf *out)
{
    struct pr_arena arena = {0};
    struct cust_object again;
    WIRE_CHECK((o->kind == CUST_TENANT || is_name(o->tenant)) && !has_clear_secret(o), PR_EINVAL);
    pr_wire_customer_encode(o, out);
    WIRE_CHECK(out->len <= size_max(o->kind), PR_ETOOBIG);
    int rc = pr_wire_customer_decode(pr_buf_slice(out), &arena, &again);
    pr_arena_fini(&arena);
    return rc == 0 ? 0 : PR_EINVAL;
}

int pr_wire_change_encode(const struct cust_change *c, struct pr_buf *out)
{
    const struct cust_object *o = &c->object;
    struct pr_buf object = {0};
    int rc = 0;
    WIRE_CHECK(is_name(o->name), PR_EINVAL);
    if (c->op == CUST_PUT)
        rc = encode_for_store(o, &object);
    else
        pr_wire_customer_head_encode(
            &(struct wire_customer_head){.kind = o->kind, .name = o->name, .tenant = o->name, .rest = c->tombstone},
            &object);
    if (rc == 0) {
        pr_buf_u8(out, c->op);
        pr_buf_u8(out, c->tenant_in_file);
        pr_buf_le64(out, c->expected);
        pr_buf_len32(out, pr_buf_slice(&object));
    }
    pr_buf_fini(&object);
    return rc;
}

int pr_wire_change_next(struct pr_slice *in, struct wire_change *ret)
{
    uint8_t op;
    uint8_t in_file;
    struct pr_slice object;
    PR_TRY(pr_get_u8(in, &op));
    PR_TRY(pr_get_u8(in, &in_file));
    PR_TRY(pr_get_le64(in, &ret->expected));
    PR_TRY(pr_get_len32(in, &object));
    WIRE_CHECK(op < CUST_OP_NR && in_file <= 1, PR_EPARSE);
    ret->op = (enum cust_op)op;
    ret->tenant_in_file = in_file == 1;
    return pr_wire_customer_head_decode(object, &ret->object);
}

bool pr_wire_changes_valid(struct pr_slice in)
{
    struct wire_change c;
    if (in.len > CUST_COMMIT_MAX)
        return false;
    for (size_t n = 0; in.len > 0; n++)
        if (n == CUST_CHANGES_MAX || pr_wire_change_next(&in, &c) != 0)
            return false;
    return true;
}
