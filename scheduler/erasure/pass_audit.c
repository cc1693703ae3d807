/* The audit log. Its lines stay, also those of a deleted tenant. */
#include "scheduler/erasure/audit_texts.h"
#include "scheduler/erasure/pass.h"

static int on_part(struct pass *p, struct pr_slice key, struct pr_slice value)
{
    struct wire_edit e = {.op = ERASE_ROW, .family = KV_GATE, .key = key, .seen = pr_hash(value, 0)};
    struct wire_audit part;
    if (pr_wire_row_decode(&pr_wire_row_audit, value, &p->arena, &part) != 0 ||
        !sched_erase_audit(&p->match, &part, sched_shard_ahead_ms(p->replica)))
        return 0;
    e.value = pr_wire_row_encode(&pr_wire_row_audit, &part, &p->arena);
    if (e.value.len == value.len)
        sched_pass_edit(p, &e);
    else /* a later version has added fields, and an edit must keep the length */
        sched_pass_write(p, &(struct cmd){.type = CMD_GATE_PUT, .gate = {key, e.value}});
    return PR_EAGAIN;
}

int sched_pass_audit(struct pass *p)
{
    return p->dry_run || p->shard != 0 ? 0 : sched_pass_walk_kind(p, ROW_AUDIT, on_part);
}
