/* fsm_flow.c - the flow table: small, kept in memory whole, loaded from its column family at start. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/storage/queue/apply/fsm_internal.h"

/* Length-prefixed, so that no two flows share a name. */
static struct pr_slice flow_name(struct fsm *f, enum mail_class class_, struct pr_slice tenant, struct pr_slice pool,
                                 struct pr_slice domain)
{
    pr_buf_clear(&f->name);
    pr_buf_char(&f->name, (char)class_);
    pr_buf_le16(&f->name, (uint16_t)tenant.len);
    pr_buf_add(&f->name, tenant);
    pr_buf_le16(&f->name, (uint16_t)pool.len);
    pr_buf_add(&f->name, pool);
    pr_buf_add(&f->name, domain);
    return pr_buf_slice(&f->name);
}

static struct pr_slice keep(char **at, struct pr_slice s)
{
    char *p = *at;
    if (s.len > 0)
        memcpy(p, s.ptr, s.len);
    *at += s.len;
    return pr_slice(p, s.len);
}

static struct flow *add_flow(struct fsm *f, const struct pr_fsm_flow *from, bool loaded)
{
    struct flow *w = pr_malloc(sizeof *w + from->tenant.len + from->pool.len + from->domain.len);
    char *at = w->text;
    w->next = NULL;
    w->rows = 0;
    w->loaded = loaded;
    w->pub.flow_id = from->flow_id;
    w->pub.class_ = from->class_;
    w->pub.tenant = keep(&at, from->tenant);
    w->pub.pool = keep(&at, from->pool);
    w->pub.domain = keep(&at, from->domain);
    pr_map_put(&f->flows, w->pub.flow_id, w);
    pr_map_put_str(&f->flow_names, flow_name(f, w->pub.class_, w->pub.tenant, w->pub.pool, w->pub.domain), w);
    return w;
}

int pr_fsm_flows_load(struct fsm *f)
{
    struct stage_iter *it = pr_stage_iter_new(f->stage, KV_FLOW, PR_SLICE_LIT(""), PR_SLICE_LIT(""));
    int err = 0;
    for (; err == 0 && pr_stage_iter_valid(it); pr_stage_iter_next(it)) {
        struct pr_fsm_flow w;
        err = pr_key_flow_parse(pr_stage_iter_key(it), &w.flow_id);
        if (err == 0)
            err = pr_rec_flow_decode(pr_stage_iter_value(it), &w);
        if (err == 0)
            (void)add_flow(f, &w, true);
    }
    if (err == 0)
        err = pr_stage_iter_error(it);
    pr_stage_iter_free(it);
    return err;
}

void pr_fsm_flows_forget_dropped(struct fsm *f)
{
    while (f->dropped != NULL) {
        struct flow *w = f->dropped;
        f->dropped = w->next;
        pr_free(w);
    }
}

void pr_fsm_flows_fini(struct fsm *f)
{
    pr_fsm_flows_forget_dropped(f);
    pr_map_fini_all(&f->flows);
    pr_map_fini(&f->flow_names);
}

uint32_t pr_fsm_flow_id(struct fsm *f, enum mail_class class_, struct pr_slice tenant, struct pr_slice pool,
                        struct pr_slice domain)
{
    struct flow *w = pr_map_get_str(&f->flow_names, flow_name(f, class_, tenant, pool, domain));
    if (w != NULL)
        return w->pub.flow_id;
    struct pr_fsm_flow fresh = {.class_ = class_, .tenant = tenant, .pool = pool, .domain = domain};
    do /* the counter wraps, and scans need a number below and above each id */
        fresh.flow_id = f->counters.flow_next++;
    while (fresh.flow_id == 0 || fresh.flow_id == UINT32_MAX || pr_map_get(&f->flows, fresh.flow_id) != NULL);
    w = add_flow(f, &fresh, false);
    struct key k = pr_key_flow(fresh.flow_id);
    pr_rec_flow_encode(&fresh, &f->record);
    pr_stage_insert(f->stage, KV_FLOW, key_slice(&k), pr_buf_slice(&f->record));
    pr_fsm_emit(f, FSM_FLOW_ADDED, FSM_OK)->flow = w->pub;
    return fresh.flow_id;
}

void pr_fsm_flow_count(struct fsm *f, uint32_t flow_id, bool came)
{
    struct flow *w = pr_map_get(&f->flows, flow_id);
    if (w != NULL)
        w->rows += came ? 1 : UINT64_MAX;
}

/* Does the flow have rows? Held groups have none; when they are released they find or create their flow by name. The store is asked only for flows
 * that it had at the start, because a look costs as much as a message. */
static int has_rows(struct fsm *f, const struct flow *w, bool *ret)
{
    uint32_t flow_id = w->pub.flow_id;
    *ret = w->rows > 0;
    if (!w->loaded)
        return 0;
    struct key lower = pr_key_sched_from(flow_id, 0);
    struct key upper = pr_key_flow(flow_id + 1);
    struct stage_iter *it = pr_stage_iter_new(f->stage, KV_SCHED, key_slice(&lower), key_slice(&upper));
    *ret = pr_stage_iter_valid(it);
    int err = pr_stage_iter_error(it);
    pr_stage_iter_free(it);
    return err;
}

int pr_fsm_apply_flow_drop(struct fsm *f, uint32_t flow_id)
{
    struct flow *w = pr_map_get(&f->flows, flow_id);
    enum fsm_status status = FSM_OK;
    if (w == NULL) {
        status = FSM_GONE;
    } else {
        bool used;
        int err = has_rows(f, w, &used);
        if (err != 0)
            return err;
        status = used ? FSM_CONFLICT : FSM_OK;
    }
    if (status == FSM_OK) {
        struct key k = pr_key_flow(flow_id);
        pr_map_del(&f->flows, flow_id);
        pr_map_del_str(&f->flow_names, flow_name(f, w->pub.class_, w->pub.tenant, w->pub.pool, w->pub.domain));
        pr_stage_remove(f->stage, KV_FLOW, key_slice(&k));
        w->next = f->dropped;
        f->dropped = w;
        pr_fsm_emit(f, FSM_FLOW_DROPPED, FSM_OK)->flow = w->pub;
    }
    struct fsm_effect *e = pr_fsm_emit(f, FSM_ADMIN_DONE, status);
    e->admin.type = CMD_FLOW_DROP;
    e->admin.id = flow_id;
    e->admin.count = status == FSM_OK;
    return 0;
}

const struct pr_fsm_flow *pr_fsm_flow(const struct fsm *f, uint32_t flow_id)
{
    const struct flow *w = pr_map_get(&f->flows, flow_id);
    return w == NULL ? NULL : &w->pub;
}

const struct pr_fsm_flow *pr_fsm_flow_named(struct fsm *f, enum mail_class class_, struct pr_slice tenant, struct pr_slice pool,
                                            struct pr_slice domain)
{
    const struct flow *w = pr_map_get_str(&f->flow_names, flow_name(f, class_, tenant, pool, domain));
    return w == NULL ? NULL : &w->pub;
}

const struct pr_fsm_flow *pr_fsm_flow_next(const struct fsm *f, size_t *it)
{
    const struct flow *w = pr_map_next(&f->flows, it, NULL);
    return w == NULL ? NULL : &w->pub;
}
