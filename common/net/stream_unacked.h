/* stream_unacked.h - whether TCP gets a stream's data across. Thread: the stream's. */
#ifndef PR_NET_STREAM_UNACKED_H
#define PR_NET_STREAM_UNACKED_H

#include "common/net/stream.h"

/* While TCP retransmits data: the time since the last acknowledgement. Otherwise 0, also if the peer does not read. */
uint64_t pr_stream_unacked_ms(const struct pr_stream *s);

#endif
