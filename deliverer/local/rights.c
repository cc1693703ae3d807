/* Who a task runs as, and the only place that changes the user. */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "deliverer/local/job.h"

enum { RESULT_MAX = 4 << 20, LINKS_MAX = 16, CONTENT_FD = 3, OWN_TASK_MS = 10 * 1000, LATE_MS = 20 * 1000 };

int dlv_local_account(const char *name, uid_t uid, struct pr_arena *arena, struct account *ret)
{
    char room[16384];
    struct passwd entry, *p = NULL;
    int error =
        name != NULL ? getpwnam_r(name, &entry, room, sizeof room, &p) : getpwuid_r(uid, &entry, room, sizeof room, &p);
    if (p == NULL)
        return error != 0 ? error : ACCOUNT_UNKNOWN;
    *ret = (struct account){.uid = p->pw_uid,
                            .gid = p->pw_gid,
                            .name = pr_arena_cstr(arena, pr_slice_str(p->pw_name)),
                            .home = pr_arena_cstr(arena, pr_slice_str(p->pw_dir)),
                            .shell = pr_arena_cstr(arena, pr_slice_str(p->pw_shell))};
    return 0;
}

bool dlv_local_need_account(struct local_job *j, const char *name, uid_t uid, struct account *ret)
{
    struct pr_slice group, user = pr_slice_cut(pr_slice_str(name), ':', &group);
    const struct group *g = NULL;
    if (dlv_local_account(name == NULL ? NULL : pr_arena_cstr(&j->arena, user), uid, &j->arena, ret) != 0 ||
        (group.len > 0 && (g = getgrnam(group.ptr)) == NULL)) {
        dlv_local_say(j, "4.3.5", "The system has no user %s",
                      name != NULL ? name : pr_arena_printf(&j->arena, "%u", uid));
        return false;
    }
    ret->gid = g != NULL ? g->gr_gid : ret->gid;
    return true;
}

static bool add_controllers(const char *path, mode_t unsafe, unsigned *links, uid_t *who)
{
    char part[PATH_MAX], target[2 * PATH_MAX];
    size_t len = strlen(path);
    struct stat st;
    for (size_t end = 1; end <= len && len < PATH_MAX; end++) {
        if (end < len && path[end] != '/')
            continue;
        *(char *)mempcpy(part, path, end) = '\0';
        if (lstat(part, &st) != 0 || (st.st_uid != 0 && *who != 0 && st.st_uid != *who))
            return false;
        *who = st.st_uid != 0 ? st.st_uid : *who;
        if (S_ISLNK(st.st_mode)) {
            size_t folder = pr_slice_rfind(pr_slice(part, end), '/') + 1;
            ssize_t n = readlink(part, mempcpy(target, part, folder), PATH_MAX - 1);
            target[folder + (size_t)PR_MAX(n, 0)] = '\0';
            if (n <= 0 || ++*links > LINKS_MAX ||
                !add_controllers(target + (target[folder] == '/' ? folder : 0), unsafe, links, who))
                return false;
        } else if ((st.st_mode & unsafe) != 0 && !(S_ISDIR(st.st_mode) && (st.st_mode & S_ISVTX) != 0)) {
            return false;
        }
    }
    return path[0] == '/' && len < PATH_MAX;
}

bool dlv_local_controller(const char *path, mode_t unsafe, uid_t *ret)
{
    unsigned links = 0;
    *ret = 0;
    return add_controllers(path, unsafe, &links, ret);
}

bool dlv_local_may_deliver(struct local_job *j, const struct account *as)
{
    const struct account *daemons = &j->host->daemons;
    if (as->uid != 0 && as->gid != 0 && as->uid != daemons->uid && as->gid != daemons->gid)
        return true;
    dlv_local_say(j, "4.2.1", "No mail is delivered with the user or group of root or of the daemons: give %s an alias",
                  j->user);
    return false;
}

static bool become(const struct local_job *j, const struct account *as)
{
    const gid_t groups[] = {as->gid, as->spool_group};
    int rc = as == &j->host->daemons ? initgroups(as->name, as->gid) : setgroups(as->spool_group != 0 ? 2 : 1, groups);
    /* The memory has the secrets of the configuration, so the user must not be able to read it. */
    return rc == 0 && setresgid(as->gid, as->gid, as->gid) == 0 && setresuid(as->uid, as->uid, as->uid) == 0 &&
           getuid() == as->uid && getgid() == as->gid && (as->uid == 0 || setuid(0) != 0) &&
           prctl(PR_SET_DUMPABLE, 0) == 0;
}

static _Noreturn void be_task(struct local_job *j, const struct account *as, local_task task, const void *data,
                              int output)
{
    struct pr_buf out = {0};
    int *content = &j->order.d.content;
    if (dup2(output, STDOUT_FILENO) < 0 ||
        (*content > CONTENT_FD && (*content = dup3(*content, CONTENT_FD, O_CLOEXEC)) < 0))
        _exit(EX_OSERR);
    closefrom(CONTENT_FD + (*content >= 0));
    if (setsid() < 0 || !become(j, as)) {
        (void)dprintf(STDOUT_FILENO, "4.3.5 Cannot change to user %u: %s", as->uid, strerror(errno));
        _exit(EX_OSERR);
    }
    task(j, data, &out);
    _exit(pr_file_write(STDOUT_FILENO, pr_buf_slice(&out)) == 0 ? EX_OK : EX_IOERR);
}

struct pr_slice dlv_local_run(struct local_job *j, const struct account *as, local_task task, const void *data,
                              bool program)
{
    struct pr_buf said = {0}, reply = {0};
    int output[2] = {-1, -1}, status = 0;
    uint64_t now = pr_clock_now().mono.ms, left_ms = j->deadline_ms - PR_MIN(now, j->deadline_ms);
    /* After a command has used up the time, the mailbox and the forwarding still get some. */
    left_ms += program || now > j->deadline_ms + LATE_MS ? 0 : OWN_TASK_MS;
    errno = ETIMEDOUT;
    pid_t child = left_ms > 0 && pipe2(output, O_CLOEXEC) == 0 ? fork() : -1;
    if (child == 0)
        be_task(j, as, task, data, output[1]);
    if (child < 0)
        dlv_agent_say(&reply, "4.3.0", "The delivery cannot be started: %s", strerror(errno));
    if (output[1] >= 0)
        (void)close(output[1]);
    if (child > 0 &&
        !dlv_agent_await(child, output[0], left_ms, program ? AGENT_OUTPUT_KEPT : RESULT_MAX, &said, &status))
        dlv_agent_say(&reply, "4.2.0", "The delivery did not end in time, and was killed");
    else if (child > 0 && (program || status != 0))
        dlv_agent_judge(status,
                        pr_slice_head(pr_buf_slice(&said), program || WEXITSTATUS(status) == EX_OSERR ? said.len : 0),
                        &reply);
    if (output[0] >= 0)
        (void)close(output[0]);
    struct pr_slice result = pr_arena_dup(&j->arena, pr_buf_slice(reply.len > 0 ? &reply : &said));
    pr_buf_fini(&said);
    pr_buf_fini(&reply);
    return result;
}
