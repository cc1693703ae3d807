#include "scheduler/shard/mail/shard_admission.h"

#include "common/base/alloc.h"
#include "common/base/shares/fair.h"
#include "common/customers/plan.h"
#include "common/net/problems.h"
#include "scheduler/shard/customers_node.h"
#include "scheduler/shard/limits/shard_room.h"
#include "scheduler/shard/limits/shard_tenants.h"
#include "scheduler/shard/queued.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/state/leases.h"
#include "scheduler/storage/queue/tenant_mail.h"

enum {
    COPIES = 2,               /* new mail is in the log and in the store */
    LITTLE_BYTES = 32 * 1024, /* so much is never the reason for a full disk */
    PARTS_WINDOW = 8 << 20,   /* all that Raft lets travel */
    URGENT_PER_SECOND = 2,    /* transactional messages beyond a share of the flows or the event log */
};

/* What the state machine does not count for a tenant. */
struct intake_account {
    uint64_t log_bytes, messages, size_bytes; /* proposed */
    uint64_t upload_bytes;
    unsigned urgent; /* in this second */
};

struct open_upload {
    struct intake_account *account;
    uint64_t bytes;
    uint32_t next_seq;
    pr_mono until;
};

struct shard_admission {
    struct pr_lru accounts, uploads;
    uint64_t first_tenant; /* the hash of its name; 0: there has been none */
    bool shared;
    uint64_t recent_bytes[2]; /* of this second and the last, which the disks' figures may not show yet */
    _Atomic uint64_t staged_bytes, left_bytes, capacity_bytes;
};

static bool is_operator(struct pr_slice tenant) { return tenant.len == 0 || pr_slice_eq_str(tenant, "default"); }

static struct pr_slice payer_of(const struct wire_enqueue_item *it)
{
    return it->exempt || it->kind != MAIL_KIND_MESSAGE ? PR_SLICE_LIT("") : pr_mail_tenant_of(it->tenant);
}

static uint32_t log_bytes_of(const struct wire_enqueue_item *it)
{
    uint64_t bytes = it->body.len + it->packing.dictionary.len;
    for (size_t g = 0; g < it->n_groups; g++)
        bytes += it->groups[g].encoded.len;
    return (uint32_t)(bytes + it->envelope.len);
}

static struct intake_account *account_of(struct shard *s, struct pr_slice tenant)
{
    struct intake_account *a = pr_lru_peek(&s->intake->accounts, tenant);
    return a != NULL ? a : pr_lru_add(&s->intake->accounts, tenant, sizeof *a);
}

static struct open_upload *upload_of(struct shard *s, uint64_t body_id)
{
    return body_id == 0 ? NULL : pr_lru_get(&s->intake->uploads, pr_slice(&body_id, sizeof body_id));
}

/* ---- who shares ---- */

/* A header field can name a tenant that is declared nowhere. */
static void notice(void *shard, struct pr_slice tenant, const struct wire_queued *queued)
{
    struct shard_admission *x = ((struct shard *)shard)->intake;
    (void)queued;
    if (x->shared || tenant.len == 0)
        return;
    uint64_t hash = pr_hash(tenant, 0);
    x->shared = x->first_tenant != 0 && x->first_tenant != hash;
    x->first_tenant = hash;
}

static void notice_declared(struct shard *s)
{
    for (size_t i = 0; i < s->config->n_tenants && !s->intake->shared; i++)
        if (strcmp(s->config->tenants[i].name, "*") != 0)
            notice(s, pr_slice_str(s->config->tenants[i].name), NULL);
    s->intake->shared |= sched_customers_facts(s->o.customers).totals.count[CUST_TENANT] > 1;
}

bool sched_shard_is_shared(const struct shard *s) { return s->intake->shared; }

/* ---- decisions ---- */

static bool is_at_limit(struct shard *s, struct pr_slice tenant, const struct intake_account *a,
                        const struct wire_enqueue_item *it)
{
    struct wire_queued most = sched_shard_tenant_queue_limits(s, tenant, it->class_);
    if (it->admitted || (most.messages == 0 && most.bytes == 0))
        return false;
    struct wire_queued has = sched_shard_queued(s, tenant);
    return !plan_has_room(most.messages, has.messages + a->messages + it->followers) ||
           !plan_has_room(most.bytes, has.bytes + a->size_bytes + it->followers * it->size_bytes);
}

static bool exceeds(uint64_t used, uint64_t left, uint64_t capacity)
{
    return PR_MIN(used, capacity) > pr_fair_limit(left, capacity);
}

static bool lacks_space(struct shard *s, struct pr_slice tenant, const struct intake_account *a, uint64_t bytes,
                        unsigned reserve)
{
    const struct shard_admission *x = s->intake;
    uint64_t left = x->left_bytes, unseen = COPIES * (x->recent_bytes[0] + x->recent_bytes[1] + bytes);
    uint64_t used = pr_fsm_queued(s->fsm, tenant).space_bytes + a->upload_bytes + a->log_bytes + bytes;
    /* Recent mail may count twice, so it leaves something for the small. */
    return used > LITTLE_BYTES &&
           exceeds(pr_fair_unreserved(used, reserve), left - PR_MIN(unseen, left - left / 8), x->capacity_bytes);
}

static bool lacks_window(const struct shard *s, const struct intake_account *a, uint64_t bytes)
{
    uint64_t capacity = s->shares.gathered_bytes, taken = sched_shard_batch_bytes(s) + bytes;
    return exceeds(a->log_bytes + bytes, capacity - PR_MIN(capacity, taken), capacity);
}

static enum wire_ack_status refuse(struct shard *s, struct pr_slice tenant, const char *resource,
                                   enum wire_ack_status status)
{
    pr_problem_over_share(s->o.log, tenant, resource);
    return status;
}

/* begins: nothing of its message has been admitted yet. it: NULL for a part. */
static enum wire_ack_status judge(struct shard *s, struct pr_slice tenant, uint64_t bytes, bool begins,
                                  const struct wire_enqueue_item *it)
{
    notice(s, tenant, NULL);
    if (is_operator(tenant))
        return WIRE_ACK_OK;
    sched_shard_index_tenants(s);
    static const struct wire_enqueue_item unknown = {.class_ = MAIL_CLASS_TRANSACTIONAL};
    const struct wire_enqueue_item *of = it != NULL ? it : &unknown;
    struct intake_account *a = account_of(s, tenant);
    if ((begins || it != NULL) && is_at_limit(s, tenant, a, of))
        return WIRE_ACK_QUEUE_LIMIT;
    if (!s->intake->shared)
        return WIRE_ACK_OK;
    bool urgent = it != NULL && it->class_ == MAIL_CLASS_TRANSACTIONAL && it->followers == 0 && it->n_groups == 1;
    unsigned reserve = urgent ? s->config->ingress.transactional_reserve : 0;
    const char *lacking = it == NULL || it->admitted ? NULL : sched_shard_room_lacks(s, it);
    if (lacking != NULL && (reserve == 0 || a->urgent++ >= URGENT_PER_SECOND))
        return refuse(s, tenant, lacking, WIRE_ACK_OVER_SHARE);
    bool is_stored = it != NULL && !begins;
    if (is_stored)
        return WIRE_ACK_OK;
    if (!of->admitted && lacks_space(s, tenant, a, bytes + bytes * of->followers, reserve))
        return refuse(s, tenant, "queue space", WIRE_ACK_OVER_SHARE);
    if (lacks_window(s, a, bytes))
        return refuse(s, tenant, "the intake window", WIRE_ACK_SLOW_DOWN);
    /* An ingress keeps no window for parts, and other mail would wait behind them. */
    return it == NULL && a->log_bytes > PARTS_WINDOW ? WIRE_ACK_SLOW_DOWN : WIRE_ACK_OK;
}

enum wire_ack_status sched_shard_judge_item(struct shard *s, const struct wire_enqueue_item *it)
{
    if (it->request != 0 &&
        !sched_leases_may_take_keys(s->o.leases, s->map == NULL ? 0 : s->map->c.revision, pr_clock_now().mono))
        return WIRE_ACK_BUSY;
    bool begins = upload_of(s, it->body_id) == NULL;
    return judge(s, payer_of(it), log_bytes_of(it), begins, it);
}

enum wire_ack_status sched_shard_judge_part(struct shard *s, const struct wire_part *part)
{
    const struct open_upload *u = upload_of(s, part->body_id);
    if (u != NULL && part->seq > u->next_seq) /* it follows a refused one, and would only fill the log */
        return WIRE_ACK_SLOW_DOWN;
    return judge(s, part->tenant, part->bytes.len, part->seq == 0, NULL);
}

/* ---- accounts ---- */

static struct shard_charge charge(struct shard *s, struct pr_slice tenant, uint32_t log_bytes, uint32_t size_bytes)
{
    s->intake->recent_bytes[0] += log_bytes;
    if (is_operator(tenant))
        return (struct shard_charge){0};
    struct intake_account *a = account_of(s, tenant);
    a->log_bytes += log_bytes;
    a->messages += size_bytes > 0;
    a->size_bytes += size_bytes;
    return (struct shard_charge){a, log_bytes, size_bytes};
}

void sched_shard_settle(const struct shard_charge *c)
{
    if (c->account == NULL)
        return;
    c->account->log_bytes -= c->log_bytes;
    c->account->messages -= c->size_bytes > 0;
    c->account->size_bytes -= c->size_bytes;
}

struct shard_charge sched_shard_charge_item(struct shard *s, const struct wire_enqueue_item *it)
{
    pr_lru_remove(&s->intake->uploads, upload_of(s, it->body_id));
    return charge(s, payer_of(it), log_bytes_of(it), PR_MAX((uint32_t)it->size_bytes, 1U));
}

struct shard_charge sched_shard_charge_part(struct shard *s, const struct wire_part *part, uint64_t body_id)
{
    struct shard_charge c = charge(s, part->tenant, (uint32_t)part->bytes.len, 0);
    struct open_upload *u = upload_of(s, body_id);
    if (u == NULL && c.account != NULL) {
        u = pr_lru_add(&s->intake->uploads, pr_slice(&body_id, sizeof body_id), sizeof *u);
        u->account = c.account;
    }
    if (u != NULL && part->seq >= u->next_seq) {
        u->next_seq = part->seq + 1;
        u->until = pr_mono_add(pr_clock_now().mono, SHARD_UPLOAD_LIFETIME_MS);
        u->bytes += c.log_bytes;
        u->account->upload_bytes += c.log_bytes;
    }
    return c;
}

static void release_upload(void *entry)
{
    const struct open_upload *u = entry;
    u->account->upload_bytes -= u->bytes;
}

static bool is_open(const void *upload)
{
    return pr_clock_now().mono.ms < ((const struct open_upload *)upload)->until.ms;
}

static bool is_in_use(const void *entry)
{
    const struct intake_account *a = entry;
    return a->log_bytes > 0 || a->messages > 0 || a->upload_bytes > 0;
}

/* ---- life ---- */

void sched_shard_set_space(struct shard *s, uint64_t free_bytes, uint64_t used_bytes)
{
    uint64_t unwritten = s->intake->staged_bytes + s->kv->ops->property(s->kv, KV_PROP_MEMORY_BYTES);
    s->intake->left_bytes = free_bytes - PR_MIN(free_bytes, unwritten);
    s->intake->capacity_bytes = free_bytes + used_bytes;
}

static void flush(struct shard *s)
{
    atomic_store_explicit(&s->intake->staged_bytes, pr_stage_body_bytes(s->stage), memory_order_relaxed);
}

static void second(struct shard *s)
{
    struct shard_admission *x = s->intake;
    x->recent_bytes[1] = x->recent_bytes[0];
    x->recent_bytes[0] = 0;
    for (void *u; (u = pr_lru_oldest(&x->uploads)) != NULL && !is_open(u);)
        pr_lru_remove(&x->uploads, u);
    pr_lru_trim(&x->accounts, 0, is_in_use);
    for (struct intake_account *a = NULL; (a = pr_lru_newer(&x->accounts, a)) != NULL;)
        a->urgent = 0;
    notice_declared(s);
}

static void take_over(struct shard *s)
{
    pr_fsm_queued_each(s->fsm, notice, s);
    notice_declared(s);
}

/* The accounts stay, for the commands that have yet to fail. */
static void step_down(struct shard *s) { pr_lru_clear(&s->intake->uploads); }

static void init(struct shard *s)
{
    pr_lru_init(&s->intake->accounts, 0, NULL);
    pr_lru_init(&s->intake->uploads, 0, release_upload);
}

static void fini(struct shard *s)
{
    step_down(s);
    pr_lru_clear(&s->intake->accounts);
}

const struct shard_part sched_shard_admission_part = {
    SHARD_STATE(intake),    .init = init,           .fini = fini,    .flush = flush,
    .take_over = take_over, .step_down = step_down, .second = second};
