#include "ingress/shell/spool/shares.h"

#include "common/sys/clock.h"
#include "ingress/shell/spool/spool_internal.h"

enum { REFUSED_MS = 1000, REFUSALS_MAX = 4096, LITTLE_BYTES = 64 * 1024, LAG_MS = 200, LAG_LASTS_MS = 3000 };

struct refusal {
    enum ing_spool_status status;
    enum mail_class from_class;
    pr_mono until;
};

void ing_shares_init(struct spool_shares *s)
{
    pr_fair_init(&s->booked, 0);
    pr_lru_init(&s->refusals, 0, NULL);
}

void ing_shares_fini(struct spool_shares *s)
{
    pr_fair_fini(&s->booked);
    pr_lru_clear(&s->refusals);
}

void ing_upload_charge(struct upload *u, struct pr_slice tenant)
{
    if (!u->share.exempt && u->share.tenant.len == 0)
        pr_buf_add(&u->share.tenant, tenant);
}

void ing_upload_exempt(struct upload *u, bool exempt) { u->share.exempt = exempt; }

void ing_upload_in_batch(struct upload *u, uint32_t followers, bool admitted)
{
    u->share.followers = followers;
    u->share.admitted = admitted;
}

static struct pr_slice tenant_of(const struct upload *u)
{
    if (u->state == UPLOAD_OPEN)
        return pr_buf_slice(&u->share.tenant);
    return pr_mail_tenant_of(pr_slice(u->meta.bytes.ptr + u->meta.tenant_at, u->meta.tenant_len));
}

void ing_shares_book(struct upload *u)
{
    struct pr_fair *booked = &u->spool->shares.booked;
    struct pr_slice tenant = tenant_of(u);
    uint64_t own = pr_fair_used(booked, tenant);
    u->item.overtakes = own < LITTLE_BYTES && pr_fair_total(booked) - own > LITTLE_BYTES;
    u->share.late_at = own + u->item.bytes < LITTLE_BYTES ? pr_mono_add(pr_clock_now().mono, LAG_MS) : (pr_mono){0};
    pr_fair_take(booked, tenant, u->item.bytes);
}

void ing_shares_release(struct upload *u)
{
    if (u->state == UPLOAD_BOOKED)
        pr_fair_return(&u->spool->shares.booked, tenant_of(u), u->item.bytes);
    pr_buf_fini(&u->share.tenant);
}

void ing_shares_hear(const struct upload *u, enum ing_spool_status status)
{
    struct pr_lru *refusals = &u->spool->shares.refusals;
    if (u->share.late_at.ms != 0 && pr_clock_now().mono.ms > u->share.late_at.ms)
        u->spool->shares.lags_until = pr_mono_add(pr_clock_now().mono, LAG_LASTS_MS);
    if ((status != ING_SPOOL_OVER_SHARE && status != ING_SPOOL_QUEUE_LIMIT) || u->share.followers > 0)
        return;
    struct refusal *r = pr_lru_add(refusals, tenant_of(u), sizeof *r);
    const struct pr_config *config = u->spool->config;
    bool spares = config != NULL && config->ingress.transactional_reserve > 0 &&
                  (u->state == UPLOAD_OPEN || u->meta.class_ != MAIL_CLASS_TRANSACTIONAL);
    *r = (struct refusal){status, spares ? MAIL_CLASS_NORMAL : MAIL_CLASS_TRANSACTIONAL,
                          pr_mono_add(pr_clock_now().mono, REFUSED_MS)};
    pr_lru_trim(refusals, REFUSALS_MAX, NULL);
}

enum ing_spool_status ing_spool_refuses(const struct spool *sp, struct pr_slice tenant, enum mail_class class_)
{
    const struct refusal *r = pr_lru_peek(&sp->shares.refusals, tenant);
    return r != NULL && class_ >= r->from_class && pr_clock_now().mono.ms < r->until.ms ? r->status : ING_SPOOL_OK;
}

pr_mono ing_spool_lags_until(const struct spool *sp) { return sp->shares.lags_until; }
