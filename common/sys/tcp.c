#include "common/sys/tcp.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <unistd.h>

/* TCP_RTO_MAX_MS of Linux 6.15. Without it, retransmissions and window probes back off to two minutes. */
enum { OPTION_RTO_MAX_MS = 44 };

static void set(int fd, int level, int name, int value) { (void)setsockopt(fd, level, name, &value, sizeof value); }

void pr_tcp_watch(int fd, int limit_ms)
{
    set(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    set(fd, IPPROTO_TCP, TCP_KEEPIDLE, PR_TCP_IDLE_S);
    set(fd, IPPROTO_TCP, TCP_KEEPINTVL, PR_TCP_PROBE_S);
    set(fd, IPPROTO_TCP, TCP_KEEPCNT, PR_TCP_PROBES);
    set(fd, IPPROTO_TCP, OPTION_RTO_MAX_MS, 1000 * PR_TCP_PROBE_S);
    set(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, limit_ms);
}

static void describe_end(const struct sockaddr_in6 *a, uint16_t *ret_port, uint32_t ret_address[4])
{
    const struct sockaddr_in *v4 = (const struct sockaddr_in *)a;
    *ret_port = v4->sin_port; /* both families have it there */
    if (a->sin6_family == AF_INET)
        ret_address[0] = v4->sin_addr.s_addr;
    else
        memcpy(ret_address, &a->sin6_addr, sizeof a->sin6_addr);
}

bool pr_tcp_peer_user(int fd, uid_t *ret)
{
    struct sockaddr_in6 ours = {0}, theirs = {0};
    socklen_t size = sizeof ours;
    if (getsockname(fd, (struct sockaddr *)&ours, &size) != 0 ||
        getpeername(fd, (struct sockaddr *)&theirs, &size) != 0)
        return false;
    struct {
        struct nlmsghdr head;
        struct inet_diag_req_v2 socket;
    } question = {{.nlmsg_len = sizeof question, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST},
                  {.sdiag_family = (uint8_t)ours.sin6_family,
                   .sdiag_protocol = IPPROTO_TCP,
                   .id.idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}};
    struct {
        struct nlmsghdr head;
        struct inet_diag_msg socket;
    } answer;
    describe_end(&theirs, &question.socket.id.idiag_sport, question.socket.id.idiag_src);
    describe_end(&ours, &question.socket.id.idiag_dport, question.socket.id.idiag_dst);
    int kernel = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    if (kernel < 0)
        return false;
    bool known = send(kernel, &question, sizeof question, 0) == sizeof question &&
                 recv(kernel, &answer, sizeof answer, MSG_DONTWAIT) == sizeof answer &&
                 answer.head.nlmsg_type == SOCK_DIAG_BY_FAMILY && answer.socket.idiag_inode != 0;
    (void)close(kernel);
    if (known)
        *ret = answer.socket.idiag_uid;
    return known;
}
