#include "common/net/stream_unacked.h"

#include <netinet/tcp.h>

#include "common/net/stream_internal.h"

uint64_t pr_stream_unacked_ms(const struct pr_stream *s)
{
    struct tcp_info info = {0};
    socklen_t len = sizeof info;
    uv_os_fd_t fd = -1;
    if (uv_fileno(&s->uv.handle, &fd) != 0 || getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) != 0)
        return 0;
    return info.tcpi_retransmits > 0 ? info.tcpi_last_ack_recv : 0;
}
