/* metrics.h - counters, gauges and histograms with bounded labels, and their text for Prometheus.
 *
 * A daemon has one const table of pr_metric_def; label values are enumerated there, so cardinality is bounded by
 * construction and every combination exists as 0 from the start. Names from the configuration (sources, members) may be
 * label values too, up to a bound. No label value is ever chosen by a remote party. A table never has more than
 * PR_METRICS_SERIES_MAX series.
 *
 * Owns: the values. Thread: updates any (relaxed atomics); render any.
 * Names follow https://prometheus.io/docs/practices/naming/: base units, counters end in _total. */
#ifndef PR_BASE_METRICS_H
#define PR_BASE_METRICS_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"

enum pr_metric_type { PR_METRIC_COUNTER, PR_METRIC_GAUGE, PR_METRIC_HISTOGRAM };

struct pr_label_def {
    const char *name;
    const char *const *values; /* NULL-terminated; NULL for all labels of a metric whose series pr_metric_name sets */
    size_t names_max;          /* instead of values: at most so many names from the configuration, set by
                                * pr_metrics_name; the same for all labels of this name */
};

enum {
    PR_METRIC_LABELS_MAX = 3,
    PR_METRIC_BUCKETS_MAX = 16,
    PR_EXEMPLAR_MAX = 23,
    PR_METRICS_SERIES_MAX = 1450, /* of one table; a process has only a few series outside it */
};

struct pr_metric_def {
    const char *name;
    const char *help;
    enum pr_metric_type type;
    struct pr_label_def labels[PR_METRIC_LABELS_MAX]; /* first with name NULL ends */
    const double *buckets;                            /* histogram upper bounds, ascending, without +Inf */
    size_t n_buckets;
    double scale; /* exported = stored * scale; 0 means 1 (durations are stored in microseconds: 1e-6) */
    const char *exemplar; /* histogram: label name of its exemplars, such as "message_id"; NULL: no exemplars */
    size_t names_max;     /* series that a metric with names may have */
};

struct pr_metrics;
/* defs must outlive the result. Metric ids are indexes into defs. */
struct pr_metrics *pr_metrics_new(const struct pr_metric_def *defs, size_t n);
void pr_metrics_free(struct pr_metrics *m);

/* l0..l2: label value indexes, 0 where there is no such label. Counter or gauge. */
void pr_metric_add(struct pr_metrics *m, size_t id, unsigned l0, unsigned l1, unsigned l2, int64_t delta);
void pr_metric_set(struct pr_metrics *m, size_t id, unsigned l0, unsigned l1, unsigned l2, int64_t value);
int64_t pr_metric_get(const struct pr_metrics *m, size_t id, unsigned l0, unsigned l1, unsigned l2);
/* Histogram; value in stored units. */
void pr_metric_observe(struct pr_metrics *m, size_t id, unsigned l0, unsigned l1, unsigned l2, uint64_t value);
/* As pr_metric_observe, with an exemplar of at most PR_EXEMPLAR_MAX octets. A bucket keeps one, replaced at most once a second. */
void pr_metric_observe_for(struct pr_metrics *m, size_t id, unsigned l0, unsigned l1, unsigned l2, uint64_t value,
                           const char *text, uint64_t wall_ms);
/* For a histogram without labels: estimates the q-quantile of the values observed since the last call, in stored units;
 * 0 if there were none. seen: n_buckets + 1 counts, all 0 before the first call. */
uint64_t pr_metric_quantile(const struct pr_metrics *m, size_t id, double q, int64_t *seen);
#define pr_metric_inc(m, id) pr_metric_add(m, id, 0, 0, 0, 1)
#define pr_metric_inc1(m, id, l0) pr_metric_add(m, id, l0, 0, 0, 1)
#define pr_metric_inc2(m, id, l0, l1) pr_metric_add(m, id, l0, l1, 0, 1)

/* For a gauge with names_max whose labels have no list of values: replaces all its series by `items`, each with one
 * name per label. Items beyond names_max, or beyond the table's bound, are folded into one series "other" with their
 * least value. Returns by how much the number of folded items exceeds its highest value so far. */
struct pr_metric_named {
    struct pr_slice names[PR_METRIC_LABELS_MAX];
    int64_t value;
};
size_t pr_metric_name(struct pr_metrics *m, size_t id, const struct pr_metric_named *items, size_t n);
/* Adds values to a label with names_max, in all metrics that have it. Their series exist from now on and are never
 * removed, because a counter must not vanish. The first value is always "other": it counts for names beyond names_max or
 * beyond the table's bound. Returns by how much the number of such names exceeds its highest value so far. Thread: one. */
size_t pr_metrics_name(struct pr_metrics *m, const char *label, const struct pr_slice *names, size_t n);
/* Index of a value; 0 stands for "other". */
unsigned pr_metric_label(const struct pr_metrics *m, const char *label, struct pr_slice name);
/* Exports only the first n values of each label of this name. */
void pr_metrics_show(struct pr_metrics *m, const char *label, size_t n);
/* Exports only these values of each first label of this name, such as the shards that a node has at present. */
struct pr_bits;
void pr_metrics_show_these(struct pr_metrics *m, const char *label, const struct pr_bits *these);
/* Number of series exported now. */
size_t pr_metrics_series(const struct pr_metrics *m);

enum pr_metrics_format {
    PR_METRICS_TEXT, /* Prometheus' own, 0.0.4 */
    PR_METRICS_OPEN, /* OpenMetrics 1.0, with exemplars; the caller ends it with "# EOF\n" */
};
/* Appends the whole exposition, HELP and TYPE lines included. */
void pr_metrics_render(const struct pr_metrics *m, enum pr_metrics_format format, struct pr_buf *out);

#endif
