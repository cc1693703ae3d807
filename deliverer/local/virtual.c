/* Mailboxes that tables name, as Postfix's virtual(8) has them. They have no aliases, .forward files or commands. */
#include "deliverer/local/job.h"

static enum local_found find(struct local_job *j, struct pr_conf_names tables, struct local_entry *ret)
{
    const char *domain = pr_arena_lower(&j->arena, j->macros.of[PR_MACRO_DOMAIN]);
    const char *keys[] = {pr_arena_printf(&j->arena, "%s@%s", j->local, domain),
                          pr_arena_printf(&j->arena, "%s@%s", j->user, domain),
                          pr_arena_printf(&j->arena, "@%s", domain), NULL};
    return dlv_local_lookup(j, tables, keys + (strcmp(j->local, j->user) == 0), ret);
}

/* *id has the value for addresses that the tables lack. */
static bool find_id(struct local_job *j, struct pr_conf_names tables, uint32_t least, uint32_t *id)
{
    struct local_entry entry;
    enum local_found found = find(j, tables, &entry);
    if (found != LOCAL_FAILED &&
        (found == LOCAL_MISSING || pr_parse_u32(pr_slice_str(entry.value), INT32_MAX, id) == 0) && *id >= least &&
        *id != 0)
        return true;
    dlv_local_say(j, "4.3.5", "The user id or group id of the mailbox is missing or too low: see local.virtual");
    return false;
}

void dlv_local_virtual(struct local_job *j)
{
    const struct pr_conf_local *c = j->conf;
    struct account as = {.uid = c->virtual_.uid, .gid = c->virtual_.gid};
    struct local_entry box;
    if (c->virtual_.base == NULL || c->virtual_.mailboxes.n == 0) {
        dlv_local_say(j, "4.3.5", "local.virtual needs base and mailboxes");
        return;
    }
    enum local_found found = find(j, c->virtual_.mailboxes, &box);
    if (found == LOCAL_MISSING)
        dlv_local_say(j, "5.1.1", "Unknown user");
    if (found != LOCAL_FOUND || job_only_asks(j))
        return;
    if (box.value[0] == '\0' || strstr(pr_arena_printf(&j->arena, "/%s/", box.value), "/../") != NULL)
        dlv_local_say(j, "4.3.5", "Table %s has no path below local.virtual.base for this mailbox", box.table->name);
    else if (find_id(j, c->virtual_.uids, c->virtual_.minimum_uid, &as.uid) && find_id(j, c->virtual_.gids, 1, &as.gid))
        dlv_local_store(j, as, (struct local_mailbox){c->virtual_.base, box.value, c->virtual_.mailbox_bytes, false});
}
