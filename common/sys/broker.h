/* broker.h - file operations for code that may run as the user of a role (separate_users).
 *
 * Such a process may not open the daemons' files. When the kernel refuses, these functions ask its broker, a process
 * of the files' owner, which opens what the configuration names for that role (common/daemon/broker_process.h).
 * Without a broker they are the system calls of the same names. All set errno. Thread: any. */
#ifndef PR_SYS_BROKER_H
#define PR_SYS_BROKER_H

#include <dirent.h>
#include <limits.h>
#include <stdbool.h>
#include <sys/stat.h>

int pr_open(const char *path, int flags, mode_t mode);
DIR *pr_opendir(const char *path);
int pr_stat(const char *path, struct stat *ret);
int pr_unlink(const char *path);
bool pr_readable(const char *path);

bool pr_brokered(void);
/* The user that the daemons' files belong to: the broker's, or else ours. */
uid_t pr_files_owner(void);
/* True if the file is another role's, so that it is no fault when this process cannot read it. */
bool pr_withheld(const char *path);

enum pr_broker_op {
    PR_BROKER_LOAD,   /* reads the configuration again; answers ENOTSUP if separate_users is off */
    PR_BROKER_KNOWS,  /* succeeds if the role may use the path */
    PR_BROKER_OPEN,   /* returns a descriptor */
    PR_BROKER_BIND,   /* returns a unix socket that is bound to the path */
    PR_BROKER_BEGIN,  /* returns a descriptor for the file's next content; flags: its mode */
    PR_BROKER_COMMIT, /* replaces the file by that, durably */
    PR_BROKER_UNLINK,
    PR_BROKER_DKIM_RECORD, /* returns a descriptor with the DNS record of a private key, which stays secret */
};
/* As the flags of a LOAD, which then reads nothing: the daemon has accepted the configuration of the last one. */
enum { PR_BROKER_ACCEPTED = 1 };
/* One message on a SOCK_SEQPACKET socket. It is answered at once by an errno, or by 0 and a socket for the result, so
 * that a file that hangs stops only the thread that wants it. The result is an errno or 0, perhaps with a
 * descriptor. */
struct pr_broker_request {
    enum pr_broker_op op;
    int flags;
    char path[PATH_MAX];
};
/* Takes over the socket. Before there are threads; -1 ends the use of a broker. */
void pr_broker_use(int fd, uid_t owner);
/* Returns the descriptor, 0 for an operation without one, or -1. EACCES also without a broker. */
int pr_broker_ask(enum pr_broker_op op, const char *path, int flags);

#endif
