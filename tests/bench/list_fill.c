/* list_fill DATABASE FIRST COUNT: puts addresses on the suppression list in shard 0 of a stopped scheduler, for
 * long_list.py. It writes the rows that a look-up reads, but not the index by tenant.
 *
 * FIRST is the number that the list has already. The addresses are uNNNNNNNNN.FIRST@gone.example, evenly spread. So
 * those of each call lie between the earlier ones, and the levels of the database overlap as in a real list. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "scheduler/storage/queue/suppress_row.h"
#include "scheduler/storage/store/kv_rocks.h"

enum { PER_WRITE = 10000, NAMES = 1000000000 };

static int fill(struct kv *kv, uint64_t first, uint64_t count)
{
    const uint64_t now_ms = pr_clock_now().wall.ms;
    const struct mail_suppression e = {.cause = MAIL_CAUSE_BOUNCE, .at_ms = now_ms};
    struct suppress_counts counts = {.rows = first + count, .entries = {[MAIL_CAUSE_BOUNCE] = first + count}};
    struct kv_batch *batch = kv->ops->batch_new(kv);
    struct pr_buf key = {0}, row = {0};
    char address[48];
    int rc = pr_suppress_row_merge(PR_SLICE_LIT(""), &e, now_ms, &row);
    for (uint64_t i = 0; rc == 0 && i < count; i++) {
        (void)snprintf(address, sizeof address, "u%09llu.%llu@gone.example", (unsigned long long)(i * NAMES / count),
                       (unsigned long long)first);
        pr_suppress_key(pr_slice_str(address), PR_SLICE_LIT("default"), &key);
        kv->ops->batch_put(batch, pr_row_family(ROW_SUPPRESSION), pr_buf_slice(&key), pr_buf_slice(&row));
        if (i % PER_WRITE == PER_WRITE - 1) {
            rc = kv->ops->write(kv, batch);
            kv->ops->batch_clear(batch);
        }
    }
    pr_buf_clear(&row);
    pr_suppress_counts_encode(&counts, &row);
    kv->ops->batch_put(batch, KV_META, PR_SLICE_LIT(SUPPRESS_COUNTS), pr_buf_slice(&row));
    if (rc == 0)
        rc = kv->ops->write(kv, batch);
    kv->ops->batch_free(batch);
    pr_buf_fini(&key);
    pr_buf_fini(&row);
    return rc;
}

int main(int argc, char **argv)
{
    struct kv_rocks_settings settings;
    struct pr_buf error = {0};
    struct kv *kv = NULL;
    uint64_t first, count;
    if (argc != 4 || pr_parse_u64(pr_slice_str(argv[2]), NAMES, &first) != 0 ||
        pr_parse_u64(pr_slice_str(argv[3]), NAMES, &count) != 0) {
        (void)fprintf(stderr, "usage: list_fill DATABASE FIRST COUNT\n");
        return 2;
    }
    pr_kv_rocks_settings_default(&settings);
    int rc = pr_kv_rocks_open(argv[1], &settings, &kv, &error);
    if (rc == 0)
        rc = fill(kv, first, count);
    if (rc != 0)
        (void)fprintf(stderr, "list_fill: %s %s\n", pr_strerror(rc), pr_buf_cstr(&error));
    kv_close(kv);
    pr_buf_fini(&error);
    return rc != 0;
}
