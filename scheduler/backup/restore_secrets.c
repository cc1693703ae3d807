#include "scheduler/backup/restore_secrets.h"

#include <inttypes.h>

#include "common/backup/catalog.h"
#include "common/base/alloc.h"
#include "common/customers/master/master_file.h"
#include "scheduler/state/secret_census.h"
#include "scheduler/storage/queue/customer_read.h"

static int list_restored(void *data, const struct cust_query *q, struct pr_arena *arena, struct cust_page *ret)
{
    return pr_customer_list(data, q, arena, ret);
}

static bool file_has_key(const char *path, uint64_t id)
{
    struct master_list *l = pr_new(struct master_list);
    struct pr_buf ignored = {0};
    (void)!pr_master_file_read(path, l, &ignored);
    const struct master_key *key = pr_masters_find(l, id);
    bool has = key != NULL && key->has_bytes;
    pr_wipe(l, sizeof *l);
    pr_free(l);
    pr_buf_fini(&ignored);
    return has;
}

static int import_keys(void *data, struct master_list *l)
{
    size_t added;
    return pr_masters_import(l, data, &added);
}

/* A damaged key may be one that nothing needs. If it is needed, it is named as missing. */
int sched_restore_master_keys(const struct pr_config *c, struct pr_storage *s, struct pr_slice of_backup,
                              struct pr_buf *reterr)
{
    struct master_list *lists = pr_calloc(2, sizeof *lists), *found = &lists[0];
    const char *supplied = c->customers.master_key_file;
    (void)pr_masters_parse(of_backup, found);
    int rc = pr_catalog_read_keys(s, found, reterr);
    if (rc == PR_ECORRUPT) {
        pr_buf_clear(reterr);
        rc = 0;
    }
    for (size_t i = 0; supplied != NULL && i < found->n; i++) /* a supplied key is never stored */
        found->keys[i].has_bytes = !file_has_key(supplied, found->keys[i].id);
    if (rc == 0 && found->n > 0)
        rc = pr_master_file_edit(c->data_dir, import_keys, found, &lists[1], reterr);
    pr_wipe(lists, 2 * sizeof *lists);
    pr_free(lists);
    return rc;
}

void sched_restore_missing_keys(const struct pr_config *c, struct stage *first_shard, struct pr_buf *out)
{
    struct secret_census *census = pr_new(struct secret_census);
    const char *supplied = c->customers.master_key_file;
    struct pr_buf own = {0};
    pr_buf_printf(&own, "%s/" MASTER_FILE, c->data_dir);
    (void)!sched_census_take(&(struct census_source){.list = list_restored, .data = first_shard}, census);
    for (size_t i = 0; i < census->n; i++) {
        uint64_t id = census->of[i].id;
        if (file_has_key(pr_buf_cstr(&own), id) || (supplied != NULL && file_has_key(supplied, id)))
            continue;
        pr_buf_printf(out,
                      "postrider: the master key %016" PRIx64 " is missing; it is not in the backup. It encrypts "
                      "%" PRIu64 " of the DKIM keys and webhook secrets, and mail and webhooks that need them will "
                      "wait. Give it with `postrider secrets import FILE`, before or after the start. FILE is what "
                      "`postrider secrets export` printed, or the file " MASTER_FILE " in the data_dir of an old "
                      "scheduler.\n",
                      id, census->of[i].secrets);
    }
    pr_buf_fini(&own);
    pr_free(census);
}
