#include "common/backup/lineage.h"

#include <inttypes.h>

#define LINEAGE "lineage"

int pr_lineage_read(struct pr_storage *s, struct lineage *ret, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    int rc = pr_storage_get_or_empty(s, LINEAGE, &text, reterr);
    ret->n = 0;
    for (struct pr_slice rest = pr_buf_slice(&text); rest.len > 0 && ret->n < LINEAGE_MAX;) {
        struct pr_slice origin, cluster = pr_slice_cut(pr_slice_cut(rest, '\n', &rest), ' ', &origin);
        struct lineage_entry *e = &ret->owners[ret->n];
        if (pr_parse_hex64(cluster, &e->cluster_id) == 0 && pr_parse_hex64(origin, &e->origin) == 0)
            ret->n++;
    }
    pr_buf_fini(&text);
    return rc;
}

int pr_lineage_write(struct pr_storage *s, const struct lineage *l, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    for (size_t i = 0; i < l->n; i++)
        pr_buf_printf(&text, "%016" PRIx64 " %016" PRIx64 "\n", l->owners[i].cluster_id, l->owners[i].origin);
    int rc = pr_storage_put(s, LINEAGE, pr_buf_slice(&text), reterr);
    pr_buf_fini(&text);
    return rc;
}

static size_t index_of(const struct lineage *l, uint64_t cluster_id)
{
    size_t i = 0;
    while (i < l->n && l->owners[i].cluster_id != cluster_id)
        i++;
    return i;
}

bool pr_lineage_has(const struct lineage *l, uint64_t cluster_id) { return index_of(l, cluster_id) < l->n; }

uint64_t pr_lineage_origin(const struct lineage *l, uint64_t cluster_id)
{
    const size_t at = index_of(l, cluster_id);
    return at < l->n ? l->owners[at].origin : 0;
}

static void remove_at(struct lineage *l, size_t at)
{
    l->n--;
    memmove(l->owners + at, l->owners + at + 1, (l->n - at) * sizeof l->owners[0]);
}

void pr_lineage_add(struct lineage *l, uint64_t cluster_id, uint64_t source)
{
    struct lineage_entry entry = {cluster_id, source == 0 ? cluster_id : pr_lineage_origin(l, source)};
    const size_t at = index_of(l, cluster_id);
    if (at < l->n) {
        entry = l->owners[at];
        remove_at(l, at);
    } else if (l->n == LINEAGE_MAX) {
        remove_at(l, 0);
    }
    l->owners[l->n++] = entry;
}

void pr_lineage_keep_successors(struct lineage *l, uint64_t cluster_id)
{
    const uint64_t origin = pr_lineage_origin(l, cluster_id);
    const size_t first = pr_lineage_has(l, cluster_id) ? index_of(l, cluster_id) + 1 : 0;
    for (size_t i = l->n; i-- > 0;)
        if (i < first || l->owners[i].origin != origin)
            remove_at(l, i);
}

bool pr_lineage_is_replaced(const struct lineage *l, uint64_t cluster_id)
{
    const uint64_t origin = pr_lineage_origin(l, cluster_id);
    for (size_t i = l->n; i-- > 0;)
        if (l->owners[i].origin == origin)
            return l->owners[i].cluster_id != cluster_id;
    return l->n == 0; /* an earlier release has taken the storage, and may have restored this cluster */
}
