#include "common/sys/rights.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/single_threaded.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { WORD_BITS = 32, PASSWD_BYTES = 4096, GROUPS_MAX = 256 };

/* ThreadSanitizer starts a thread of its own in the child of a fork, such as the broker. */
#if defined(__has_feature)
#if __has_feature(thread_sanitizer)
#define HAS_THREADS false
#endif
#endif
#ifndef HAS_THREADS
#define HAS_THREADS (!__libc_single_threaded)
#endif

static uint64_t permitted(void)
{
    struct __user_cap_header_struct head = {_LINUX_CAPABILITY_VERSION_3, 0};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {{0}};
    return syscall(SYS_capget, &head, sets) == 0 ? (uint64_t)sets[1].permitted << WORD_BITS | sets[0].permitted : 0;
}

bool pr_rights_held(uint64_t rights) { return (permitted() & rights) == rights; }

bool pr_rights_keep(uint64_t rights)
{
    struct __user_cap_header_struct head = {_LINUX_CAPABILITY_VERSION_3, 0};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
    if (HAS_THREADS) {
        errno = EBUSY;
        return false;
    }
    rights &= permitted();
    for (unsigned i = 0; i < _LINUX_CAPABILITY_U32S_3; i++)
        sets[i].permitted = sets[i].effective = sets[i].inheritable = (uint32_t)(rights >> i * WORD_BITS);
    if (syscall(SYS_capset, &head, sets) != 0)
        return false;
    for (unsigned long right = 0; right <= CAP_LAST_CAP; right++)
        if ((rights >> right & 1) != 0)
            (void)prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, right, 0, 0);
    return true;
}

/* A unit of an earlier release forbids the system call, and gives none of these rights. */
bool pr_rights_end_supervising(void)
{
    const uint64_t supervising = PR_RIGHTS_OF_SUPERVISOR;
    return geteuid() == 0 || (permitted() & supervising) == 0 || pr_rights_keep(~supervising);
}

bool pr_role_user_find(uid_t owner, const char *role, struct pr_role_user *ret)
{
    char room[PASSWD_BYTES];
    struct passwd entry, *found = NULL;
    if (getpwuid_r(owner, &entry, room, sizeof room, &found) != 0 || found == NULL)
        return false;
    gid_t owners_group = found->pw_gid;
    if (snprintf(ret->name, sizeof ret->name, "%s-%s", found->pw_name, role) >= (int)sizeof ret->name ||
        getpwnam_r(ret->name, &entry, room, sizeof room, &found) != 0 || found == NULL)
        return false;
    ret->uid = found->pw_uid;
    ret->gid = found->pw_gid;
    return ret->uid != 0 && ret->uid != owner && ret->gid != 0 && ret->gid != owners_group;
}

static bool is_roles_group(gid_t gid)
{
    struct pr_role_user user;
    return (pr_role_user_find(geteuid(), "ingress", &user) && gid == user.gid) ||
           (pr_role_user_find(geteuid(), "deliverer", &user) && gid == user.gid);
}

/* The operator has added the owner to groups such as a milter's, for whichever role needs them. */
bool pr_role_user_become(const struct pr_role_user *user)
{
    gid_t groups[2 * GROUPS_MAX];
    int own = GROUPS_MAX;
    if (getgrouplist(user->name, user->gid, groups, &own) < 0)
        return false;
    int inherited = getgroups(GROUPS_MAX, groups + own);
    size_t n = 0;
    for (int i = 0; i < own + inherited; i++)
        if (groups[i] != getegid() && (i < own || !is_roles_group(groups[i])))
            groups[n++] = groups[i];
    return inherited >= 0 && setgroups(n, groups) == 0 && setresgid(user->gid, user->gid, user->gid) == 0 &&
           setresuid(user->uid, user->uid, user->uid) == 0;
}
