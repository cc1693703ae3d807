/* metrics_internal.h - the stored form of metrics, shared by metrics.c and metrics_text.c. */
#ifndef PR_BASE_METRICS_INTERNAL_H
#define PR_BASE_METRICS_INTERNAL_H

#include <stdatomic.h>

#include "common/base/bits.h"
#include "common/base/metrics.h"

/* Exemplar of one bucket. A writer that finds it busy skips it. */
struct exemplar {
    _Atomic bool busy;
    char text[PR_EXEMPLAR_MAX + 1]; /* empty: none yet */
    uint64_t value, wall_ms;
};

/* Series set by pr_metric_name. Immutable: readers hold a reference. */
struct named {
    _Atomic int refs;
    size_t n;
    struct named_series {
        char *labels; /* as exported, without the braces */
        int64_t value;
    } items[];
};

/* Values of a label, shared by the metrics that have it. Values are only ever added. */
struct label_names {
    const char *label; /* NULL: unused */
    size_t max;
    _Atomic size_t n;
    _Atomic(char *) *items; /* max + 1; the first is "other" */
    size_t folded_max;
};

/* A histogram cell is n_buckets + 1 counts and a sum. */
struct metric {
    const struct pr_metric_def *def;
    size_t dims[PR_METRIC_LABELS_MAX];
    const struct label_names *names[PR_METRIC_LABELS_MAX]; /* NULL: the definition has the values */
    _Atomic size_t shown[PR_METRIC_LABELS_MAX]; /* how many of dims are exported */
    _Atomic uint64_t hidden[PR_BITS_WORDS];     /* values of the first label that are not exported all the same */
    size_t cells;                               /* 0: its series are in `named` */
    size_t width;
    _Atomic int64_t *values;
    struct exemplar *exemplars; /* n_buckets + 1 for each cell; NULL: none */
    _Atomic bool names_busy;
    struct named *named;
    _Atomic size_t n_named;
    size_t folded_max; /* highest number of folded names so far */
};

enum { LABEL_NAMES_NR = 2 };
struct pr_metrics {
    struct label_names names[LABEL_NAMES_NR];
    size_t n;
    struct metric metrics[];
};

/* Whether this value of the first label is hidden. */
bool pr_metric_hides(const struct metric *x, size_t value);
/* Exported = stored times this. */
double pr_metric_scale(const struct pr_metric_def *d);
/* Returns a reference; NULL if pr_metric_name was not called yet. */
struct named *pr_metric_names(struct metric *x);
void pr_named_unref(struct named *s);
/* Keeps writers away from the exemplar until pr_exemplar_unlock. */
void pr_exemplar_lock(struct exemplar *e);
void pr_exemplar_unlock(struct exemplar *e);

#endif
