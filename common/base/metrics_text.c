/* metrics_text.c - writes the table in two formats. OpenMetrics differs in three ways: the name of a family has no
 * _total, bounds are written as floating-point numbers, and there are exemplars. */
#include "common/base/alloc.h"
#include "common/base/controls/controls.h"
#include "common/base/metrics_internal.h"

struct writer {
    struct pr_buf *out;
    const struct pr_metrics *all;
    struct metric *x;
    bool open; /* OpenMetrics */
};

/* Labels of a cell as {a="x",b="y"}; le is the bucket bound or NULL. */
static void write_labels(const struct writer *w, size_t index, const char *le)
{
    size_t at[PR_METRIC_LABELS_MAX];
    const struct metric *x = w->x;
    bool open = false;
    for (int i = PR_METRIC_LABELS_MAX - 1; i >= 0; i--) {
        at[i] = index % x->dims[i];
        index /= x->dims[i];
    }
    for (int i = 0; i < PR_METRIC_LABELS_MAX && x->def->labels[i].name != NULL; i++) {
        pr_buf_printf(w->out, "%s%s=", open ? "," : "{", x->def->labels[i].name);
        const char *value = x->names[i] == NULL ? x->def->labels[i].values[at[i]] : atomic_load(&x->names[i]->items[at[i]]);
        pr_controls_label(pr_slice_str(value), w->out);
        open = true;
    }
    if (le != NULL) {
        pr_buf_printf(w->out, "%sle=\"%s\"", open ? "," : "{", le);
        open = true;
    }
    if (open)
        pr_buf_char(w->out, '}');
}

static bool is_shown(const struct metric *x, size_t index)
{
    bool shown = !pr_metric_hides(x, index / (x->cells / x->dims[0]));
    for (int i = PR_METRIC_LABELS_MAX - 1; i >= 0; i--) {
        shown = shown && index % x->dims[i] < atomic_load(&x->shown[i]);
        index /= x->dims[i];
    }
    return shown;
}

/* Floating-point form that OpenMetrics requires: 1.0, 0.0005, 1.048576e+06. */
static void write_bound(const struct writer *w, double bound, struct pr_buf *out)
{
    double mantissa = bound;
    int exponent = 0;
    pr_buf_clear(out);
    for (; w->open && bound >= 1e6 && mantissa >= 10; exponent++)
        mantissa /= 10;
    pr_buf_printf(out, "%.15g", mantissa);
    bool whole = pr_slice_find(pr_buf_slice(out), '.') == SIZE_MAX && pr_slice_find(pr_buf_slice(out), 'e') == SIZE_MAX;
    if (exponent > 0)
        pr_buf_printf(out, "e+%02d", exponent);
    else if (w->open && whole)
        pr_buf_str(out, ".0");
}

/* " # {message_id="..."} 0.0012 1795000000.123" */
static void write_exemplar(const struct writer *w, size_t index, size_t bucket)
{
    const struct pr_metric_def *d = w->x->def;
    if (!w->open || w->x->exemplars == NULL)
        return;
    struct exemplar *e = &w->x->exemplars[index * (d->n_buckets + 1) + bucket];
    pr_exemplar_lock(e);
    struct exemplar copy = {.value = e->value, .wall_ms = e->wall_ms};
    memcpy(copy.text, e->text, sizeof copy.text);
    pr_exemplar_unlock(e);
    if (copy.text[0] == '\0')
        return;
    pr_buf_printf(w->out, " # {%s=", d->exemplar);
    pr_buf_json(w->out, pr_slice_str(copy.text));
    pr_buf_printf(w->out, "} %.15g %llu.%03u", (double)copy.value * pr_metric_scale(d),
                  (unsigned long long)(copy.wall_ms / 1000), (unsigned)(copy.wall_ms % 1000));
}

static void write_histogram(const struct writer *w, size_t index)
{
    const _Atomic int64_t *v = &w->x->values[index * w->x->width];
    const struct pr_metric_def *d = w->x->def;
    int64_t total = 0;
    struct pr_buf le = {0};
    for (size_t i = 0; i <= d->n_buckets; i++) {
        total += atomic_load_explicit(&v[i], memory_order_relaxed);
        if (i < d->n_buckets)
            write_bound(w, d->buckets[i], &le);
        pr_buf_printf(w->out, "%s_bucket", d->name);
        write_labels(w, index, i < d->n_buckets ? pr_buf_cstr(&le) : "+Inf");
        pr_buf_printf(w->out, " %lld", (long long)total);
        write_exemplar(w, index, i);
        pr_buf_char(w->out, '\n');
    }
    pr_buf_fini(&le);
    pr_buf_printf(w->out, "%s_sum", d->name);
    write_labels(w, index, NULL);
    double sum = (double)atomic_load_explicit(&v[d->n_buckets + 1], memory_order_relaxed) * pr_metric_scale(d);
    pr_buf_printf(w->out, " %.15g\n%s_count", sum, d->name);
    write_labels(w, index, NULL);
    pr_buf_printf(w->out, " %lld\n", (long long)total);
}

static void write_number(const struct writer *w, int64_t v)
{
    if (w->x->def->scale > 0)
        pr_buf_printf(w->out, " %.15g\n", (double)v * w->x->def->scale);
    else
        pr_buf_printf(w->out, " %lld\n", (long long)v);
}

static void write_value(const struct writer *w, size_t index)
{
    pr_buf_str(w->out, w->x->def->name);
    write_labels(w, index, NULL);
    write_number(w, atomic_load_explicit(&w->x->values[index], memory_order_relaxed));
}

static void write_named(const struct writer *w)
{
    struct named *s = pr_metric_names(w->x);
    for (size_t i = 0; s != NULL && i < s->n; i++) {
        pr_buf_printf(w->out, "%s{%s}", w->x->def->name, s->items[i].labels);
        write_number(w, s->items[i].value);
    }
    pr_named_unref(s);
}

/* In OpenMetrics a family name must be unique. If a gauge already has the name that a counter would have without its
 * _total, the counter keeps its whole name and gets no type. */
static bool is_taken(const struct pr_metrics *m, struct pr_slice name)
{
    for (size_t i = 0; i < m->n; i++)
        if (pr_slice_eq_str(name, m->metrics[i].def->name))
            return true;
    return false;
}

static void write_head(const struct writer *w)
{
    static const char *const types[] = {"counter", "gauge", "histogram"};
    const struct pr_metric_def *d = w->x->def;
    const char *type = types[d->type];
    struct pr_slice family = pr_slice_str(d->name), total = PR_SLICE_LIT("_total");
    if (w->open && d->type == PR_METRIC_COUNTER && family.len > total.len) {
        struct pr_slice stem = pr_slice_head(family, family.len - total.len);
        bool taken = is_taken(w->all, stem);
        family = taken ? family : stem;
        type = taken ? "unknown" : type;
    }
    pr_buf_printf(w->out, "# HELP %.*s %s\n# TYPE %.*s %s\n", PR_SLICE_ARG(family), d->help, PR_SLICE_ARG(family), type);
}

void pr_metrics_render(const struct pr_metrics *m, enum pr_metrics_format format, struct pr_buf *out)
{
    struct writer w = {.out = out, .all = m, .open = format == PR_METRICS_OPEN};
    for (size_t i = 0; i < m->n; i++) {
        w.x = (struct metric *)(uintptr_t)&m->metrics[i]; /* readers hold references, and lock exemplars */
        write_head(&w);
        write_named(&w);
        for (size_t c = 0; c < w.x->cells; c++) {
            if (!is_shown(w.x, c))
                continue;
            if (w.x->def->type == PR_METRIC_HISTOGRAM)
                write_histogram(&w, c);
            else
                write_value(&w, c);
        }
    }
}
