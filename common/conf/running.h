/* running.h - the configuration that a daemon uses after a reload. Settings that need a restart keep their present
 * values in it, so that no part of the daemon sees half of such a change. Thread: any. */
#ifndef PR_CONF_RUNNING_H
#define PR_CONF_RUNNING_H

#include "common/conf/load.h"

struct pr_conf_running {
    const struct pr_config *config;
    /* True for a setting whose part of the daemon has failed to start, and tries again at a reload. May be NULL. */
    bool (*unused)(void *data, const char *path);
    void *data;
};

/* written: the file as pr_config_load_by has just read it for these readers. Returns a reference.
 * PR_EPARSE: the other changes cannot do without those that need a restart. PR_EAGAIN: the file has changed again. */
PR_MUST_USE int pr_config_until_restart(struct pr_config *written, unsigned readers,
                                        const struct pr_conf_running *running, struct pr_config **ret);
/* What the file said when c was made, with the changes that wait for a restart. Borrowed from c. */
const struct pr_config *pr_config_written(const struct pr_config *c);

#endif
