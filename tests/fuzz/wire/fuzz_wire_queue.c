/* Stored envelopes, recipient groups, the record of the cluster, and queue ids. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include "common/wire/node_report.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_arena arena = {0};
    struct pr_slice in = pr_slice(data, size);
    struct mail_envelope e;
    struct mail_group g;
    struct pr_buf b = {0};
    if (pr_wire_envelope_decode(in, &arena, &e) == 0) {
        pr_wire_envelope_encode(&e, &b);
        if (pr_wire_envelope_decode(pr_buf_slice(&b), &arena, &e) != 0)
            abort();
    }
    pr_buf_clear(&b);
    struct wire_cluster c;
    if (pr_wire_cluster_decode(in, &arena, &c) == 0) {
        pr_wire_cluster_encode(&c, &b);
        if (pr_wire_cluster_decode(pr_buf_slice(&b), &arena, &c) != 0)
            abort();
    }
    pr_buf_clear(&b);
    struct wire_node_report report;
    if (pr_wire_node_report_decode(in, &arena, &report) == 0) {
        pr_wire_node_report_encode(&report, &b);
        if (pr_wire_node_report_decode(pr_buf_slice(&b), &arena, &report) != 0)
            abort();
    }
    pr_buf_clear(&b);
    if (pr_wire_group_decode(in, &arena, &g) == 0) {
        pr_wire_group_encode(&g, &b);
        if (pr_wire_group_decode(pr_buf_slice(&b), &arena, &g) != 0)
            abort();
    }
    uint32_t shard;
    uint64_t id;
    char text[WIRE_QUEUE_ID_LEN + 1];
    if (pr_wire_queue_id_parse(in, &shard, &id) == 0)
        pr_wire_queue_id_format(shard, id, text);
    pr_buf_fini(&b);
    pr_arena_fini(&arena);
    return 0;
}
