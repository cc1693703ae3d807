/* grants.h - what the broker does with which path for its role. A path counts only as the configuration spells it.
 * Owns: copies of the paths. Thread: any, with one load at a time. */
#ifndef PR_DAEMON_GRANTS_H
#define PR_DAEMON_GRANTS_H

#include <pthread.h>

#include "common/base/buf.h"
#include "common/base/map.h"
#include "common/conf/config.h"
#include "common/net/bus/keys.h"

enum pr_grant {
    PR_GRANT_NONE,
    PR_GRANT_READ,
    PR_GRANT_WRITE,
    PR_GRANT_COPY, /* other roles rely on the file, so this role's changes go to a copy that only it reads */
    PR_GRANT_SOCKET,
    PR_GRANT_PUBLIC_SOCKET,
    PR_GRANT_BUS,         /* the directory with the scheduler's sockets for the roles */
    PR_GRANT_DKIM_RECORD, /* only the public half of a key; it is kept apart from what else the path may have */
};

struct pr_grants {
    unsigned reader;
    enum pr_role role;
    struct pr_buf collected; /* during a load: for each grant its digit, its path and a NUL */
    pthread_mutex_t lock;
    struct pr_map by_path; /* -> enum pr_grant; "DIRECTORY/" stands for the files in it */
    struct pr_map dkim_records;
};

/* reader: PR_CONF_BY_INGRESS or PR_CONF_BY_DELIVERER. */
void pr_grants_init(struct pr_grants *g, unsigned reader);
/* Adds what the configuration needs now. Earlier grants stay, because the daemon may refuse the new configuration;
 * they end only when the file has become another role's. Returns what the load returns. */
PR_MUST_USE int pr_grants_load(struct pr_grants *g, const char *config_path, struct pr_config **ret);
enum pr_grant pr_grants_find(struct pr_grants *g, const char *path);
bool pr_grants_has_dkim_record(struct pr_grants *g, const char *path);

#endif
