/* rights.h - the capabilities of this process, and the users of the roles. Thread: main, before there are others,
 * because each thread has capabilities of its own. */
#ifndef PR_SYS_RIGHTS_H
#define PR_SYS_RIGHTS_H

#include <linux/capability.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum {
    PR_RIGHT_LOW_PORTS = 1 << CAP_NET_BIND_SERVICE,
    PR_RIGHT_CHANGE_USER = 1 << CAP_SETUID | 1 << CAP_SETGID,
    PR_RIGHTS_OF_SUPERVISOR = PR_RIGHT_CHANGE_USER | 1 << CAP_KILL,
};

bool pr_rights_held(uint64_t rights);
/* Gives up all others for ever, and lets the programs that this process starts inherit these. It fails with EBUSY once
 * a thread has been started, because that thread would keep them all. */
bool pr_rights_keep(uint64_t rights);
/* Gives up PR_RIGHTS_OF_SUPERVISOR, unless the user is root. */
bool pr_rights_end_supervising(void);

struct pr_role_user {
    uid_t uid;
    gid_t gid;
    char name[64];
};
/* The user OWNER-ROLE, such as postrider-ingress. False: there is none, or it is root or the owner. Any thread. */
bool pr_role_user_find(uid_t owner, const char *role, struct pr_role_user *ret);
/* Changes to that user. It keeps its present groups, except the owner's and the other role's. False: errno says why. */
bool pr_role_user_become(const struct pr_role_user *user);

#endif
