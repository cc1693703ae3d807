#include "scheduler/shard/reports/shard_undo.h"

#include "common/conf/suppression.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/tenure.h"
#include "scheduler/storage/queue/suppress_read.h"

struct undo {
    struct shard *s;
    const struct mail_heard *wish;
    const struct mail_suppression *removal;
    struct pr_buf *out;
    int rc;
};

static bool is_hers(const struct mail_suppression *e)
{
    return e->cause == MAIL_CAUSE_UNSUBSCRIBE && e->authority == MAIL_AUTHORITY_USUAL;
}

static int scan(struct undo *u, suppress_entry_fn fn)
{
    struct pr_buf cursor = {0};
    int rc = pr_suppress_scan(u->s->stage, u->wish->orcpt, &cursor, SIZE_MAX, sched_shard_now(u->s).wall.ms, fn, u);
    pr_buf_fini(&cursor);
    return rc;
}

/* A removal overrules all causes of its tenant and list, so the others are added again after it. */
static bool on_other(void *data, const struct mail_suppression *e)
{
    const struct undo *u = data;
    if (!is_hers(e) && pr_slice_eq(e->tenant, u->removal->tenant) && pr_slice_ieq(e->list, u->removal->list) &&
        pr_mail_suppression_yields(e, MAIL_AUTHORITY_USUAL)) {
        struct mail_heard again = pr_mail_suppression_item(e);
        again.time_ms = PR_MAX(e->at_ms, u->removal->at_ms + 1);
        again.quiet = true;
        pr_mail_heard_encode(&again, u->out);
    }
    return true;
}

static bool on_entry(void *data, const struct mail_suppression *e)
{
    struct undo *u = data;
    if (!is_hers(e) || !pr_slice_ieq(e->list, u->wish->list) || e->tenant.len == 0 ||
        !pr_own_tenants_share(pr_conf_own_tenants(u->s->config), e->tenant, u->wish->tenant))
        return true;
    struct mail_suppression removal = *e;
    removal.removed = true;
    removal.reason = PR_SLICE_LIT(MAIL_UNDONE);
    removal.at_ms = PR_MAX(e->at_ms, sched_shard_now(u->s).wall.ms);
    removal.until_ms = 0;
    pr_mail_suppression_encode(&removal, u->out);
    u->removal = &removal;
    u->rc = scan(u, on_other);
    u->removal = NULL;
    return u->rc == 0;
}

void sched_shard_undo_unsubscribe(struct shard *s, const struct mail_heard *wish, struct pr_buf *out)
{
    struct undo u = {s, wish, .out = out};
    size_t before = out->len;
    /* The name may belong to somebody else by now. */
    if (s->o.id != 0 || tenure_date_of_message(wish->link_msg_id) < sched_tenure_start_ms(s->o.replicas, wish->tenant))
        return;
    if (scan(&u, on_entry) != 0 || u.rc != 0)
        out->len = before;
}
