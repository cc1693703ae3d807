#include "common/conf/upgrade.h"

#include <stdlib.h>

#include "common/conf/impl.h"
#include "common/conf/joined.h"

static const char note_name[] = "upgrade", note_open[] = "open\n", note_final[] = "final\n";

bool pr_config_may_meet_old(const struct pr_config *c) { return conf_impl(c)->may_meet_old; }

int pr_config_note_old(const struct pr_config *c, bool may_meet_old)
{
    return pr_joined_save_file(c->cluster.dir, note_name, pr_slice_str(may_meet_old ? note_open : note_final));
}

void pr_conf_upgrade_derive(struct pr_config *c, unsigned readers)
{
    struct conf_impl *impl = conf_impl(c);
    bool reads_note = c->cluster.on && (readers & PR_CONF_BY_COMMAND) != 0;
    const char *note = reads_note ? pr_joined_load_file(c->cluster.dir, note_name, &impl->arena) : NULL;
    if (note != NULL)
        impl->may_meet_old = strcmp(note, note_open) == 0;
    /* On Kubernetes old and new pods read the same file, and those of 0.6.0 would refuse this value in it. */
    struct pr_slice release = pr_slice_str(getenv("POSTRIDER_ROLLBACK_TO"));
    if (pr_slice_eq_str(release, "0.6.0"))
        c->rollback_to = pr_arena_cstr(&impl->arena, release);
}
