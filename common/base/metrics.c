#include "common/base/metrics_internal.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"

enum { EXEMPLAR_EVERY_MS = 1000 };

static size_t label_count(const struct pr_label_def *l)
{
    size_t n = 0;
    if (l->name == NULL)
        return 1;
    if (l->names_max > 0)
        return l->names_max + 1;
    while (l->values != NULL && l->values[n] != NULL)
        n++;
    return n;
}

static struct label_names *names_find(struct pr_metrics *m, const char *label)
{
    size_t i = 0;
    while (i < LABEL_NAMES_NR && m->names[i].label != NULL && strcmp(m->names[i].label, label) != 0)
        i++;
    pr_assert(i < LABEL_NAMES_NR);
    return &m->names[i];
}

static struct label_names *names_get(struct pr_metrics *m, const struct pr_label_def *def)
{
    struct label_names *s = names_find(m, def->name);
    if (s->label == NULL) {
        s->label = def->name;
        s->max = def->names_max;
        s->items = pr_calloc(s->max + 1, sizeof *s->items);
        atomic_init(&s->items[0], pr_strdup("other"));
        atomic_init(&s->n, 1);
    }
    pr_assert(s->max == def->names_max);
    return s;
}

static void metric_init(struct pr_metrics *all, struct metric *m, const struct pr_metric_def *def)
{
    pr_assert(def->n_buckets <= PR_METRIC_BUCKETS_MAX);
    m->def = def;
    m->cells = 1;
    for (int i = 0; i < PR_METRIC_LABELS_MAX; i++) {
        m->dims[i] = label_count(&def->labels[i]);
        m->names[i] = def->labels[i].names_max > 0 ? names_get(all, &def->labels[i]) : NULL;
        atomic_init(&m->shown[i], m->names[i] != NULL ? 1 : m->dims[i]);
        m->cells *= m->dims[i];
    }
    m->width = def->type == PR_METRIC_HISTOGRAM ? def->n_buckets + 2 : 1;
    m->values = pr_calloc(m->cells * m->width + 1, sizeof *m->values);
    if (def->exemplar != NULL)
        m->exemplars = pr_calloc(m->cells * (def->n_buckets + 1), sizeof *m->exemplars);
}

struct pr_metrics *pr_metrics_new(const struct pr_metric_def *defs, size_t n)
{
    struct pr_metrics *m = pr_calloc(1, sizeof *m + n * sizeof m->metrics[0]);
    m->n = n;
    for (size_t i = 0; i < n; i++)
        metric_init(m, &m->metrics[i], &defs[i]);
    return m;
}

void pr_metrics_free(struct pr_metrics *m)
{
    if (m == NULL)
        return;
    for (size_t i = 0; i < m->n; i++) {
        pr_free((void *)m->metrics[i].values);
        pr_free(m->metrics[i].exemplars);
        pr_named_unref(m->metrics[i].named);
    }
    for (size_t i = 0; i < LABEL_NAMES_NR; i++) {
        for (size_t k = 0; m->names[i].label != NULL && k < m->names[i].n; k++)
            pr_free(m->names[i].items[k]);
        pr_free((void *)m->names[i].items);
    }
    pr_free(m);
}

/* ---- values ---- */

/* Index of a cell within its metric. */
static size_t place(const struct pr_metrics *m, size_t id, unsigned l0, unsigned l1, unsigned l2)
{
    pr_assert(id < m->n);
    const struct metric *x = &m->metrics[id];
    pr_assert(l0 < x->dims[0] && l1 < x->dims[1] && l2 < x->dims[2]);
    return (l0 * x->dims[1] + l1) * x->dims[2] + l2;
}

static _Atomic int64_t *cell(const struct pr_metrics *m, size_t id, unsigned l0, unsigned l1, unsigned l2)
{
    size_t at = place(m, id, l0, l1, l2);
    return &m->metrics[id].values[at * m->metrics[id].width];
}

void pr_metric_add(struct pr_metrics *m, size_t id, unsigned l0, unsigned l1, unsigned l2, int64_t delta)
{
    atomic_fetch_add_explicit(cell(m, id, l0, l1, l2), delta, memory_order_relaxed);
}

void pr_metric_set(struct pr_metrics *m, size_t id, unsigned l0, unsigned l1, unsigned l2, int64_t value)
{
    atomic_store_explicit(cell(m, id, l0, l1, l2), value, memory_order_relaxed);
}

int64_t pr_metric_get(const struct pr_metrics *m, size_t id, unsigned l0, unsigned l1, unsigned l2)
{
    return atomic_load_explicit(cell(m, id, l0, l1, l2), memory_order_relaxed);
}

double pr_metric_scale(const struct pr_metric_def *d) { return d->scale > 0 ? d->scale : 1; }

static size_t observe(struct pr_metrics *m, size_t id, size_t at, uint64_t value)
{
    const struct metric *x = &m->metrics[id];
    const struct pr_metric_def *d = x->def;
    _Atomic int64_t *v = &x->values[at * x->width];
    double exported = (double)value * pr_metric_scale(d);
    size_t i = 0;
    while (i < d->n_buckets && exported > d->buckets[i])
        i++;
    atomic_fetch_add_explicit(&v[i], 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&v[d->n_buckets + 1], (int64_t)value, memory_order_relaxed);
    return i;
}

void pr_metric_observe(struct pr_metrics *m, size_t id, unsigned l0, unsigned l1, unsigned l2, uint64_t value)
{
    (void)observe(m, id, place(m, id, l0, l1, l2), value);
}

uint64_t pr_metric_quantile(const struct pr_metrics *m, size_t id, double q, int64_t *seen)
{
    const struct metric *x = &m->metrics[id];
    const struct pr_metric_def *d = x->def;
    pr_assert(d->type == PR_METRIC_HISTOGRAM && x->cells == 1);
    int64_t fresh[PR_METRIC_BUCKETS_MAX + 1], total = 0, below = 0;
    for (size_t i = 0; i <= d->n_buckets; i++) {
        int64_t now = atomic_load_explicit(&x->values[i], memory_order_relaxed);
        fresh[i] = now - seen[i];
        seen[i] = now;
        total += fresh[i];
    }
    if (total == 0)
        return 0;
    size_t i = 0;
    while (i < d->n_buckets && (double)(below + fresh[i]) < q * (double)total)
        below += fresh[i++];
    /* Values above the last bound count as equal to it. */
    double from = i == 0 ? 0 : d->buckets[i - 1], to = d->buckets[PR_MIN(i, d->n_buckets - 1)];
    double part = fresh[i] == 0 ? 1 : (q * (double)total - (double)below) / (double)fresh[i];
    return (uint64_t)((from + (to - from) * part) / pr_metric_scale(d));
}

/* ---- exemplars ---- */

void pr_exemplar_lock(struct exemplar *e)
{
    while (atomic_exchange_explicit(&e->busy, true, memory_order_acquire))
        ;
}

void pr_exemplar_unlock(struct exemplar *e) { atomic_store_explicit(&e->busy, false, memory_order_release); }

void pr_metric_observe_for(struct pr_metrics *m, size_t id, unsigned l0, unsigned l1, unsigned l2, uint64_t value,
                           const char *text, uint64_t wall_ms)
{
    size_t at = place(m, id, l0, l1, l2), bucket = observe(m, id, at, value);
    struct metric *x = &m->metrics[id];
    struct exemplar *e = &x->exemplars[at * (x->def->n_buckets + 1) + bucket];
    if (atomic_exchange_explicit(&e->busy, true, memory_order_acquire))
        return; /* another thread is writing an exemplar; one is enough */
    if (e->text[0] == '\0' || wall_ms >= e->wall_ms + EXEMPLAR_EVERY_MS || wall_ms < e->wall_ms) {
        size_t n = PR_MIN(strlen(text), (size_t)PR_EXEMPLAR_MAX);
        memcpy(e->text, text, n);
        e->text[n] = '\0';
        e->value = value;
        e->wall_ms = wall_ms;
    }
    pr_exemplar_unlock(e);
}

/* ---- how many ---- */

bool pr_metric_hides(const struct metric *x, size_t value)
{
    return value < PR_BITS_MAX && (atomic_load(&x->hidden[value / 64]) >> value % 64 & 1) != 0;
}

static size_t series_of(const struct metric *x)
{
    size_t cells = 0;
    for (size_t value = 0; x->cells > 0 && value < atomic_load(&x->shown[0]); value++)
        cells += !pr_metric_hides(x, value);
    for (int i = 1; i < PR_METRIC_LABELS_MAX; i++)
        cells *= atomic_load(&x->shown[i]);
    return cells * (x->def->type == PR_METRIC_HISTOGRAM ? x->def->n_buckets + 3 : 1) + atomic_load(&x->n_named);
}

size_t pr_metrics_series(const struct pr_metrics *m)
{
    size_t n = 0;
    for (size_t i = 0; i < m->n; i++)
        n += series_of(&m->metrics[i]);
    return n;
}

/* ---- names ---- */

void pr_named_unref(struct named *s)
{
    if (s == NULL || atomic_fetch_sub(&s->refs, 1) > 1)
        return;
    for (size_t i = 0; i < s->n; i++)
        pr_free(s->items[i].labels);
    pr_free(s);
}

/* The lock is held only while the pointer is exchanged or copied. */
static void names_lock(struct metric *x)
{
    while (atomic_exchange_explicit(&x->names_busy, true, memory_order_acquire))
        ;
}

static void names_unlock(struct metric *x)
{
    atomic_store_explicit(&x->names_busy, false, memory_order_release);
}

struct named *pr_metric_names(struct metric *x)
{
    names_lock(x);
    struct named *s = x->named;
    if (s != NULL)
        atomic_fetch_add(&s->refs, 1);
    names_unlock(x);
    return s;
}

static char *write_names(const struct pr_metric_def *d, const struct pr_slice *names)
{
    struct pr_buf b = {0};
    for (int i = 0; i < PR_METRIC_LABELS_MAX && d->labels[i].name != NULL; i++) {
        pr_buf_printf(&b, "%s%s=", i == 0 ? "" : ",", d->labels[i].name);
        pr_buf_json(&b, names == NULL ? PR_SLICE_LIT("other") : names[i]);
    }
    return pr_buf_steal(&b, NULL);
}

size_t pr_metric_name(struct pr_metrics *m, size_t id, const struct pr_metric_named *items, size_t n)
{
    pr_assert(id < m->n && m->metrics[id].cells == 0 && m->metrics[id].def->names_max > 0);
    struct metric *x = &m->metrics[id];
    size_t others = pr_metrics_series(m) - atomic_load(&x->n_named);
    size_t max = PR_MIN(x->def->names_max, others < PR_METRICS_SERIES_MAX ? PR_METRICS_SERIES_MAX - others : 1);
    size_t own = n <= max ? n : max - 1;
    struct named *s = pr_calloc(1, sizeof *s + (own + 1) * sizeof s->items[0]);
    atomic_init(&s->refs, 1);
    for (; s->n < own; s->n++)
        s->items[s->n] = (struct named_series){write_names(x->def, items[s->n].names), items[s->n].value};
    if (own < n) {
        int64_t least = items[own].value;
        for (size_t i = own; i < n; i++)
            least = PR_MIN(least, items[i].value);
        s->items[s->n++] = (struct named_series){write_names(x->def, NULL), least};
    }
    names_lock(x);
    struct named *old = x->named;
    size_t more = n - own > x->folded_max ? n - own - x->folded_max : 0;
    x->named = s;
    atomic_store(&x->n_named, s->n);
    x->folded_max += more;
    names_unlock(x);
    pr_named_unref(old);
    return more;
}

void pr_metrics_show(struct pr_metrics *m, const char *label, size_t n)
{
    for (size_t i = 0; i < m->n; i++)
        for (int l = 0; l < PR_METRIC_LABELS_MAX; l++) {
            const struct pr_label_def *d = &m->metrics[i].def->labels[l];
            if (d->name != NULL && strcmp(d->name, label) == 0)
                atomic_store(&m->metrics[i].shown[l], PR_MIN(n, m->metrics[i].dims[l]));
        }
}

void pr_metrics_show_these(struct pr_metrics *m, const char *label, const struct pr_bits *these)
{
    for (struct metric *x = m->metrics; x < m->metrics + m->n; x++) {
        if (x->def->labels[0].name == NULL || strcmp(x->def->labels[0].name, label) != 0)
            continue;
        for (size_t i = 0; i < PR_BITS_WORDS; i++)
            atomic_store(&x->hidden[i], ~these->words[i]);
        atomic_store(&x->shown[0], x->dims[0]);
    }
}

unsigned pr_metric_label(const struct pr_metrics *m, const char *label, struct pr_slice name)
{
    const struct label_names *s = names_find((struct pr_metrics *)(uintptr_t)m, label);
    size_t n = atomic_load_explicit(&s->n, memory_order_acquire);
    for (size_t i = 1; i < n; i++)
        if (pr_slice_eq_str(name, atomic_load_explicit(&s->items[i], memory_order_relaxed)))
            return (unsigned)i;
    return 0;
}

/* Number of series that one more value of this label adds. */
static size_t cost_of_name(const struct pr_metrics *m, const struct label_names *s)
{
    size_t cost = 0;
    for (size_t i = 0; i < m->n; i++)
        for (int l = 0; l < PR_METRIC_LABELS_MAX; l++)
            if (m->metrics[i].names[l] == s)
                cost += series_of(&m->metrics[i]) / atomic_load(&m->metrics[i].shown[l]);
    return cost;
}

static bool names_add(struct pr_metrics *m, struct label_names *s, struct pr_slice name)
{
    size_t n = atomic_load(&s->n);
    if (n > s->max || pr_metrics_series(m) + cost_of_name(m, s) > PR_METRICS_SERIES_MAX)
        return false;
    atomic_store(&s->items[n], pr_strndup(name.ptr, name.len));
    atomic_store(&s->n, n + 1);
    pr_metrics_show(m, s->label, n + 1);
    return true;
}

size_t pr_metrics_name(struct pr_metrics *m, const char *label, const struct pr_slice *names, size_t n)
{
    struct label_names *s = names_find(m, label);
    size_t folded = 0;
    for (size_t i = 0; i < n; i++)
        folded += !pr_slice_eq_str(names[i], "other") && pr_metric_label(m, label, names[i]) == 0 && !names_add(m, s, names[i]);
    size_t more = folded > s->folded_max ? folded - s->folded_max : 0;
    s->folded_max += more;
    return more;
}
