/* Ends streams whose peer's TCP no longer answers. TCP_USER_TIMEOUT cannot decide that, because it also ends those
 * whose peer has only stopped reading. So the kernel probes, and a timer counts the probes that got no answer.
 *
 * Ending a stream during an outage could duplicate mail, so its owner may keep it. It then ends only if it stays silent
 * after a trial connection between the same addresses has succeeded. */
#include <netinet/tcp.h>

#include "common/base/map.h"
#include "common/net/stream_internal.h"
#include "common/sys/tcp.h"

enum { SILENT_MS = 25000, SILENT_PROBES = 3, PROBES_AFTER_TRIAL = 2, LONGEST_TIMEOUT_MS = 3600 * 1000 };

static void end_trial(struct pr_stream *s)
{
    if (s->watch.trial != NULL)
        pr_stream_close(s->watch.trial, 0);
    s->watch.trial = NULL;
}

static void on_trial_connect(struct pr_stream *trial, int status)
{
    struct pr_stream *s = trial->data;
    for (struct pr_list *it = s->loop->watched.next; status == 0 && it != &s->loop->watched; it = it->next) {
        struct stream_watch *w = pr_list_entry(it, struct stream_watch, link);
        if (w->path == s->watch.path && w->last_probe == 0)
            w->last_probe = w->unanswered + PROBES_AFTER_TRIAL;
    }
    end_trial(s);
}

static void on_trial_close(struct pr_stream *trial, int reason) { (void)trial, (void)reason; }

/* tried: the paths that have a trial already. */
static void begin_trial(struct pr_stream *s, int fd, struct pr_map *tried)
{
    static const struct pr_stream_ops ops = {.on_connect = on_trial_connect, .on_close = on_trial_close};
    struct sockaddr_in6 ends[2] = {0}; /* IPv4 has its port at the same place */
    struct sockaddr *from = (struct sockaddr *)&ends[0], *to = (struct sockaddr *)&ends[1];
    socklen_t size = sizeof ends[0];
    if (getsockname(fd, from, &size) != 0 || getpeername(fd, to, &size) != 0)
        return;
    ends[0].sin6_port = 0;
    s->watch.path = pr_hash(pr_slice(ends, sizeof ends), 0) | 1;
    if (pr_map_put(tried, s->watch.path, s) == NULL)
        s->watch.trial = pr_stream_connect(s->uv.handle.loop, to, from, &ops, s);
}

/* A client that has not got our last reply would send its message again. */
static bool is_kept(struct pr_stream *s, const struct tcp_info *tcp)
{
    if (!s->watch.outgoing)
        return s->paused || tcp->tcpi_unacked > 0 || tcp->tcpi_last_data_recv < tcp->tcpi_last_data_sent;
    bool dead = s->watch.last_probe != 0 && s->watch.unanswered >= s->watch.last_probe;
    return s->ops->on_silent != NULL && s->ops->on_silent(s) && !dead;
}

/* If only our packets vanish, the peer's retransmissions still arrive, but acknowledge nothing new. */
static bool is_silent(struct stream_watch *w, const struct tcp_info *tcp)
{
    bool stalled = tcp->tcpi_retransmits > 0 && tcp->tcpi_retransmits >= w->unanswered;
    w->stalled_ms = stalled ? w->stalled_ms + 1000 * PR_TCP_PROBE_S : 0;
    w->unanswered = (unsigned)tcp->tcpi_probes + tcp->tcpi_retransmits;
    unsigned unheard_ms = PR_MIN(tcp->tcpi_last_ack_recv, tcp->tcpi_last_data_recv);
    return w->unanswered >= SILENT_PROBES && PR_MAX(unheard_ms, w->stalled_ms) >= SILENT_MS;
}

static void check(struct pr_stream *s, struct pr_map *tried)
{
    struct stream_watch *w = &s->watch;
    struct tcp_info tcp;
    socklen_t size = sizeof tcp;
    int fd;
    end_trial(s);
    if (s->phase != STREAM_OPEN || uv_fileno(&s->uv.handle, &fd) != 0 ||
        getsockopt(fd, IPPROTO_TCP, TCP_INFO, &tcp, &size) != 0)
        return;
    if (!w->probing) /* most connections have ended before they need these system calls */
        pr_tcp_watch(fd, 0);
    w->probing = true;
    if (!is_silent(w, &tcp)) {
        w->path = w->last_probe = 0;
        return;
    }
    /* The kernel must neither give up before we do, nor deliver the output afterwards. */
    pr_tcp_watch(fd, LONGEST_TIMEOUT_MS);
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
    if (!is_kept(s, &tcp))
        pr_stream_fail(s, PR_ETIMEOUT, UV_ETIMEDOUT);
    else if (w->outgoing && w->last_probe == 0 && s->phase == STREAM_OPEN)
        begin_trial(s, fd, tried);
}

void pr_stream_watch_all(uv_timer_t *t)
{
    struct stream_loop *l = t->data;
    struct pr_map tried;
    pr_map_init(&tried, 0);
    for (struct pr_list *it = l->watched.next; it != &l->watched; it = it->next)
        check(pr_list_entry(it, struct pr_stream, watch.link), &tried);
    pr_map_fini(&tried);
}

void pr_stream_watch_end(struct pr_stream *s)
{
    end_trial(s);
    pr_list_remove(&s->watch.link);
}
