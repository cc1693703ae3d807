#include "common/sys/tcp.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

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
