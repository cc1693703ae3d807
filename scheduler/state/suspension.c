#include "scheduler/state/suspension.h"

#include "common/base/array.h"
#include "common/conf/load.h"
#include "common/conf/parse/value.h"
#include "common/mail/envelope.h"
#include "scheduler/core/sched.h"

enum { VERSION = 1, VERSION_WITH_LEEWAY = 2 };

/* Keys such as suspend/example.com, suspend-tenant/acme, limits/example.com */
static const enum pr_row_kind kinds[SUSPENSION_OF_NR] = {[SUSPENSION_OF_MAIL] = ROW_SUSPENSION, [SUSPENSION_OF_LIMITS] = ROW_OVERRIDE};

const char *const sched_suspension_scopes[SUSPENSION_SCOPE_NR] = {
    [SUSPENSION_DESTINATION] = "destination",
    [SUSPENSION_SOURCE] = "source",
    [SUSPENSION_TENANT] = "tenant",
    [SUSPENSION_PROVIDER] = "provider",
    [SUSPENSION_CAMPAIGN] = "campaign",
};

const char *const sched_suspension_origins[SUSPENSION_ORIGIN_NR] = {"operator", "guard"};

enum suspension_origin sched_suspension_origin(const struct suspension *x)
{
    return pr_slice_eq(x->by, SUSPENSION_GUARD) ? SUSPENSION_BY_GUARD : SUSPENSION_BY_OPERATOR;
}

struct pr_slice sched_suspension_guard_name(struct pr_slice subject, struct pr_arena *arena)
{
    return pr_arena_format(arena, SCHED_GUARD_MARK "%.*s", PR_SLICE_ARG(subject));
}

struct pr_slice sched_suspension_subject(struct pr_slice name)
{
    return pr_slice_starts(name, PR_SLICE_LIT(SCHED_GUARD_MARK)) ? pr_slice_from(name, 1) : name;
}

void sched_suspension_say(enum suspension_scope scope, struct pr_slice name, struct pr_buf *out)
{
    name = sched_suspension_subject(name);
    struct pr_slice tenant = pr_mail_tenant_of(name);
    pr_buf_add(out, scope == SUSPENSION_CAMPAIGN ? pr_mail_campaign_of(name) : name);
    if (scope == SUSPENSION_CAMPAIGN && tenant.len > 0)
        pr_buf_printf(out, " of %.*s", PR_SLICE_ARG(tenant));
}

bool sched_suspension_is_all(enum suspension_scope scope, struct pr_slice name)
{
    return scope == SUSPENSION_DESTINATION && pr_slice_eq_str(name, "*");
}

bool sched_suspension_is_everywhere(enum suspension_scope scope, struct pr_slice name)
{
    return scope != SUSPENSION_DESTINATION || sched_suspension_is_all(scope, name);
}

void sched_suspension_key(enum suspension_of of, enum suspension_scope scope, struct pr_slice name, struct pr_buf *out)
{
    pr_buf_add(out, pr_row_prefix(kinds[of]));
    if (scope != SUSPENSION_DESTINATION)
        pr_buf_printf(out, "-%s", sched_suspension_scopes[scope]);
    pr_buf_char(out, '/');
    pr_buf_add(out, name);
}

int sched_suspension_decode_key(struct pr_slice key, struct suspension *x)
{
    struct pr_slice scope = pr_slice_cut(key, '/', &x->name);
    x->of = pr_slice_starts(key, pr_row_prefix(kinds[SUSPENSION_OF_MAIL])) ? SUSPENSION_OF_MAIL : SUSPENSION_OF_LIMITS;
    if (!pr_slice_starts(key, pr_row_prefix(kinds[x->of])) || x->name.ptr == NULL)
        return PR_EPARSE;
    scope = pr_slice_from(scope, pr_row_prefix(kinds[x->of]).len);
    x->scope = SUSPENSION_DESTINATION;
    if (scope.len == 0)
        return 0;
    for (int i = SUSPENSION_DESTINATION + 1; i < SUSPENSION_SCOPE_NR; i++)
        if (scope.ptr[0] == '-' && pr_slice_eq_str(pr_slice_from(scope, 1), sched_suspension_scopes[i])) {
            x->scope = (enum suspension_scope)i;
            return 0;
        }
    return PR_EPARSE;
}

static void put_text(struct pr_buf *out, struct pr_slice text) { pr_buf_len32(out, pr_slice_head(text, SUSPENSION_TEXT_MAX)); }

void sched_suspension_encode(const struct suspension *x, struct pr_buf *out)
{
    bool leeway = x->of == SUSPENSION_OF_MAIL && x->limits.len > 0;
    pr_buf_le32(out, leeway ? VERSION_WITH_LEEWAY : VERSION);
    pr_buf_le64(out, x->since_ms);
    pr_buf_le64(out, x->until_ms);
    put_text(out, x->by);
    put_text(out, x->reason);
    if (x->of == SUSPENSION_OF_LIMITS || leeway)
        put_text(out, x->limits);
}

static int get_text(struct pr_slice *in, struct pr_slice *ret)
{
    return pr_get_len32(in, ret) == 0 && ret->len <= SUSPENSION_TEXT_MAX ? 0 : PR_EPARSE;
}

int sched_suspension_decode(struct pr_slice key, struct pr_slice value, struct suspension *ret)
{
    uint32_t version;
    struct suspension x = {.since_ms = 0};
    if (sched_suspension_decode_key(key, &x) != 0 || pr_get_le32(&value, &version) != 0)
        return PR_EPARSE;
    bool leeway = version == VERSION_WITH_LEEWAY && x.of == SUSPENSION_OF_MAIL;
    if (version != VERSION && !leeway)
        return PR_EVERSION;
    if (pr_get_le64(&value, &x.since_ms) != 0 || pr_get_le64(&value, &x.until_ms) != 0 || get_text(&value, &x.by) != 0 ||
        get_text(&value, &x.reason) != 0 || ((x.of == SUSPENSION_OF_LIMITS || leeway) && get_text(&value, &x.limits) != 0) ||
        (leeway && x.limits.len == 0) || value.len != 0)
        return PR_EPARSE;
    *ret = x;
    return 0;
}

struct pr_row sched_suspension_row(const struct suspension *x, bool gone, struct pr_arena *arena)
{
    struct pr_buf key = {0}, value = {0};
    sched_suspension_key(x->of, x->scope, x->name, &key);
    if (!gone)
        sched_suspension_encode(x, &value);
    struct pr_row row = pr_row_at(pr_arena_dup(arena, pr_buf_slice(&key)), pr_arena_dup(arena, pr_buf_slice(&value)));
    pr_buf_fini(&key);
    pr_buf_fini(&value);
    return row;
}

int sched_suspension_read(struct stage *stage, struct suspension *x, struct pr_arena *arena)
{
    struct pr_row row = sched_suspension_row(x, true, arena);
    PR_TRY(pr_row_read(stage, &row, arena));
    return sched_suspension_decode(row.key, row.bytes, x);
}

void sched_suspension_read_both(struct stage *stage, struct pr_slice subject, struct pr_arena *arena,
                                struct suspension ret[SUSPENSION_ORIGIN_NR])
{
    const struct pr_slice names[] = {subject, sched_suspension_guard_name(subject, arena)};
    memset(ret, 0, SUSPENSION_ORIGIN_NR * sizeof *ret);
    for (size_t i = 0; i < PR_ARRAY_LEN(names); i++) {
        struct suspension x = {.scope = pr_mail_campaign_of(subject).len > 0 ? SUSPENSION_CAMPAIGN : SUSPENSION_TENANT, .name = names[i]};
        if (sched_suspension_read(stage, &x, arena) == 0)
            ret[sched_suspension_origin(&x)] = x;
    }
}

struct each {
    suspension_fn fn;
    void *data;
    int rc;
};

static bool on_row(void *data, const struct pr_row *row)
{
    struct each *e = data;
    struct suspension x;
    e->rc = sched_suspension_decode(row->key, row->bytes, &x);
    return e->rc == 0 && e->fn(e->data, &x);
}

int sched_suspension_each(struct stage *stage, enum suspension_of of, suspension_fn fn, void *data)
{
    struct each e = {fn, data, 0};
    int rc = pr_rows_each(stage, kinds[of], "", on_row, &e);
    return rc != 0 ? rc : e.rc;
}

int sched_suspension_each_like(struct stage *stage, const struct suspension *like, suspension_fn fn, void *data)
{
    struct each e = {fn, data, 0};
    struct pr_buf key = {0};
    sched_suspension_key(like->of, like->scope, like->name, &key);
    int rc = pr_rows_each(stage, kinds[like->of], pr_buf_cstr(&key) + pr_row_prefix(kinds[like->of]).len, on_row, &e);
    pr_buf_fini(&key);
    return rc != 0 ? rc : e.rc;
}

int sched_suspension_each_of_gate(struct stage *stage, enum suspension_of of, suspension_fn fn, void *data)
{
    for (enum suspension_scope scope = 0; scope < SUSPENSION_SCOPE_NR; scope++)
        if (!sched_suspension_is_of_core(scope))
            PR_TRY(sched_suspension_each_like(stage, &(struct suspension){.of = of, .scope = scope}, fn, data));
    return 0;
}

bool sched_suspension_limit_next(struct pr_slice *rest, struct pr_slice *ret_key, struct pr_slice *ret_value)
{
    if (rest->len == 0)
        return false;
    *ret_key = pr_slice_cut(pr_slice_cut(*rest, ' ', rest), '=', ret_value);
    return true;
}

struct suspension_leeway sched_suspension_leeway(struct pr_slice limits)
{
    struct suspension_leeway l = {0};
    struct pr_conf_limit parsed = {0};
    struct pr_buf ignored = {0};
    for (struct pr_slice key, value; sched_suspension_limit_next(&limits, &key, &value);)
        if (pr_slice_eq_str(key, "except"))
            l.transactional = pr_slice_eq_str(value, "transactional");
        else if (pr_slice_eq_str(key, "rate") && pr_config_limit_set(&parsed, "rate", value, &ignored) == 0)
            l.rate = parsed.rate;
    pr_buf_fini(&ignored);
    return l;
}

void sched_suspension_leeway_text(const struct suspension_leeway *l, struct pr_buf *out)
{
    if (l->rate.count != 0) {
        pr_buf_str(out, "rate=");
        pr_conf_rate_text(&l->rate, out);
    }
    if (l->transactional)
        pr_buf_printf(out, "%sexcept=transactional", l->rate.count != 0 ? " " : "");
}

/* ---- lists over several shards ---- */

static struct suspension *suspension_find(const struct suspensions *l, enum suspension_scope scope, struct pr_slice name)
{
    struct pr_buf key = {0};
    if (l->n == 0)
        return NULL;
    sched_suspension_key(l->of, scope, name, &key);
    struct suspension *x = pr_map_get_str(&l->map, pr_buf_slice(&key));
    pr_buf_fini(&key);
    return x;
}

const struct suspension *sched_suspensions_find(const struct suspensions *l, enum suspension_scope scope,
                                                struct pr_slice name)
{
    const struct suspension *x = suspension_find(l, scope, name);
    return x != NULL && x->until_ms > l->now_ms ? x : NULL;
}

static struct suspension *add(struct suspensions *l, const struct suspension *x)
{
    struct pr_buf key = {0};
    if (l->n == 0)
        pr_map_init(&l->map, 0);
    PR_ARRAY_GROW(l->items, l->n, l->cap, 16);
    struct suspension *mine = l->items[l->n++] = pr_arena_zalloc(&l->arena, sizeof *mine);
    sched_suspension_key(x->of, x->scope, x->name, &key);
    (void)pr_map_put_str(&l->map, pr_buf_slice(&key), mine);
    pr_buf_fini(&key);
    return mine;
}

struct reading {
    struct suspensions *list;
    uint64_t queue_ms;
};

void sched_suspensions_add(struct suspensions *l, const struct suspension *x, uint64_t queue_ms)
{
    if (x->until_ms <= queue_ms)
        return;
    struct suspension *mine = suspension_find(l, x->scope, x->name);
    if (mine == NULL)
        mine = add(l, x);
    else if (mine->since_ms >= x->since_ms)
        return;
    *mine = *x;
    mine->until_ms = x->until_ms == UINT64_MAX ? UINT64_MAX : l->now_ms + (x->until_ms - queue_ms);
    mine->name = pr_arena_dup(&l->arena, x->name);
    mine->by = pr_arena_dup(&l->arena, x->by);
    mine->reason = pr_arena_dup(&l->arena, x->reason);
    mine->limits = pr_arena_dup(&l->arena, x->limits);
}

static bool on_stored(void *data, const struct suspension *x)
{
    const struct reading *r = data;
    sched_suspensions_add(r->list, x, r->queue_ms);
    return true;
}

int sched_suspensions_read(struct suspensions *l, struct stage *stage, uint64_t queue_ms)
{
    struct reading r = {l, queue_ms};
    return (l->only_of_gate ? sched_suspension_each_of_gate : sched_suspension_each)(stage, l->of, on_stored, &r);
}

bool sched_suspensions_stop(const struct suspensions *l, const struct pr_config *c, struct pr_slice destination,
                            struct pr_slice source)
{
    if (l->n == 0)
        return false;
    const struct pr_conf_provider *p = pr_config_provider(c, destination);
    return sched_suspensions_find(l, SUSPENSION_DESTINATION, PR_SLICE_LIT("*")) != NULL ||
           sched_suspensions_find(l, SUSPENSION_DESTINATION, destination) != NULL ||
           sched_suspensions_find(l, SUSPENSION_SOURCE, source) != NULL ||
           (p != NULL && sched_suspensions_find(l, SUSPENSION_PROVIDER, pr_slice_str(p->name)) != NULL);
}

uint64_t sched_suspensions_next(const struct suspensions *l)
{
    uint64_t next = UINT64_MAX;
    for (size_t i = 0; i < l->n; i++)
        if (l->items[i]->until_ms > l->now_ms)
            next = PR_MIN(next, l->items[i]->until_ms);
    return next;
}

void sched_suspensions_fini(struct suspensions *l)
{
    if (l->n > 0)
        pr_map_fini(&l->map);
    pr_free(l->items);
    pr_arena_fini(&l->arena);
    *l = (struct suspensions){.n = 0};
}

/* ---- limits ---- */

static const struct suspension *of_provider(const struct suspensions *l, const struct pr_config *c, struct pr_slice destination)
{
    const struct pr_conf_provider *p = l->n == 0 ? NULL : pr_config_provider(c, destination);
    return p == NULL ? NULL : sched_suspensions_find(l, SUSPENSION_PROVIDER, pr_slice_str(p->name));
}

static bool sets(const struct suspension *x, const char *key)
{
    struct pr_slice rest = x == NULL ? PR_SLICE_LIT("") : x->limits, name, value;
    while (sched_suspension_limit_next(&rest, &name, &value))
        if (pr_slice_eq_str(name, key))
            return true;
    return false;
}

const struct suspension *sched_suspensions_limit_by(const struct suspensions *l, const struct pr_config *c,
                                                    struct pr_slice destination, const char *key)
{
    const struct suspension *own = sched_suspensions_find(l, SUSPENSION_DESTINATION, destination);
    const struct suspension *provider = of_provider(l, c, destination);
    return sets(own, key) ? own : sets(provider, key) ? provider : NULL;
}

static void set_all(const struct suspension *x, struct pr_conf_limit *limit)
{
    struct pr_slice rest = x == NULL ? PR_SLICE_LIT("") : x->limits, name, value;
    struct pr_buf ignored = {0}; /* the row was checked when it was written */
    while (sched_suspension_limit_next(&rest, &name, &value)) {
        struct pr_buf key = {0};
        pr_buf_add(&key, name);
        (void)!pr_config_limit_set(limit, pr_buf_cstr(&key), value, &ignored);
        pr_buf_fini(&key);
    }
    pr_buf_fini(&ignored);
}

void sched_suspensions_limits(const struct suspensions *l, const struct pr_config *c, struct pr_slice destination,
                              struct pr_conf_limit *ret)
{
    *ret = *pr_config_limit(c, destination);
    set_all(of_provider(l, c, destination), ret);
    set_all(sched_suspensions_find(l, SUSPENSION_DESTINATION, destination), ret);
    pr_config_limit_resolve(c, destination, ret);
}
