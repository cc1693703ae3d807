/* Any bytes as a request about customers: method, kind, a line with the name, then the body. It is refused with a 4xx
 * and a clean message, or it has a plan that is valid JSON. A second run on its result finds nothing to change. */
#include "common/base/assert.h"
#include "common/base/scan.h"
#include "common/conf/load.h"
#include "scheduler/api/customers/request.h"

static void check_plan(struct customer_request *q)
{
    struct pr_buf out = {0};
    sched_request_write_plan(q, &out);
    json_t *plan = json_loadb(out.ptr, out.len, JSON_REJECT_DUPLICATES, NULL);
    pr_assert(json_array_size(json_object_get(plan, "changes")) == q->n);
    json_decref(plan);
    pr_buf_fini(&out);
}

static void repeat(struct customer_request *q)
{
    for (size_t i = 0; i < q->n; i++) {
        if (q->items[i].new_secret || q->items[i].domain.return_path.len > 0)
            return;
        q->items[i].before = q->items[i].after;
        q->items[i].stored = true;
    }
    q->method = REQUEST_PUT;
    q->revision = 0;
    bool good = sched_request_plan(q);
    for (size_t i = 0; i < q->n; i++)
        pr_assert(good && q->items[i].action == REQUEST_KEEP);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct pr_config *config;
    struct pr_slice body;
    if (size < 2)
        return 0;
    if (config == NULL)
        pr_assert(pr_config_parse(PR_SLICE_LIT("hostname: mx.example.com\nevents: {enabled: true}\n"), "f.yaml",
                                  &config, NULL) == 0);
    struct customer_request q = {.config = config,
                                 .method = (enum request_method)(data[0] % 3),
                                 .kind = (enum cust_kind)((data[1] & 0xf) % CUST_KIND_NR),
                                 .path_name = pr_slice_cut(pr_slice(data + 2, size - 2), '\n', &body),
                                 .tenant_stored = true};
    if (sched_request_read(&q, body) && sched_request_plan(&q)) {
        check_plan(&q);
        repeat(&q);
    } else {
        pr_assert(q.fault.status / 100 == 4 && q.fault.message[0] != '\0');
        pr_assert(pr_no_controls(pr_slice_str(q.fault.message)));
    }
    sched_request_fini(&q);
    return 0;
}
