#include "scheduler/shard/writes.h"
#include "scheduler/backup/undo/undo.h"

enum { AT_ONCE = 128, COMMIT_MS = 10000 };

bool sched_undo_includes(const struct undo *u, struct pr_slice tenant)
{
    return (u->options->tenant[0] == '\0' || pr_slice_eq_str(tenant, u->options->tenant)) &&
           (tenant.len == 0 || pr_map_get_str(&u->excluded, tenant) == NULL);
}

static int commit_all(struct undo *u, struct cmd_reader *reader)
{
    struct write *open[AT_ONCE];
    bool is_mail[AT_ONCE];
    struct pr_arena arena = {0};
    struct cmd c;
    size_t n = 0;
    int rc;
    /* Homes are never retired, so a repeat meets the tokens of the first time. */
    const struct write_wish wish = {u->writes_to % u->node->shards->homes, &c, .timeout_ms = COMMIT_MS};
    for (bool more; (rc = pr_cmd_reader_next(reader, &arena, &c, &more)) == 0 && more; n++) {
        open[n] = sched_write_start(u->node->writes, &wish);
        is_mail[n] = c.type == CMD_ENQUEUE;
    }
    for (size_t i = 0; i < n; i++) {
        rc = rc != 0 ? rc : sched_write_wait(open[i], NULL);
        u->queued += rc == 0 && is_mail[i] && sched_write_changed(open[i]);
        sched_write_free(open[i]);
    }
    pr_arena_fini(&arena);
    return rc;
}

int sched_undo_flush(struct undo *u)
{
    struct cmd_reader reader;
    if (u->writes.count == 0)
        return 0;
    PR_TRY(pr_cmd_reader_init(&reader, pr_cmd_batch_finish(&u->writes, (pr_wall){0})));
    if (u->follower->stopping || !sched_follower_enter(u->follower))
        return PR_ECLOSED;
    const int rc = commit_all(u, &reader);
    sched_follower_leave(u->follower);
    pr_cmd_batch_clear(&u->writes);
    if (rc != 0)
        pr_buf_printf(u->error, "%s. Run the command again later. ",
                      rc == PR_ETOOBIG ? "the queue is full" : "a shard has not stored it all");
    return rc;
}

int sched_undo_write(struct undo *u, struct cmd c)
{
    if (u->options->dry_run || (u->writes.count < AT_ONCE && pr_cmd_batch_add(&u->writes, &c) == 0))
        return 0;
    PR_TRY(sched_undo_flush(u));
    return pr_cmd_batch_add(&u->writes, &c);
}
