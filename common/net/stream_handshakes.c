/* stream_handshakes.c - TLS handshakes take turns.
 *
 * A step of a handshake costs as much as several whole messages. Thousands of peers may be ready for one at the same moment, and
 * a loop that served them all would not look at its bus, its timers or other mail for many seconds. So a turn of the loop has a
 * number of steps, and the other streams wait without reading. Those that have begun go first: otherwise all would end at the
 * same time, with the last one. */
#include "common/sys/clock.h"
#include "common/net/stream_internal.h"

enum { STEPS_PER_TURN = 32, STEPS_FOR_NEW = 4 /* at least, so that peers who send in small pieces keep nobody out */ };

bool pr_stream_handshake_waits(const struct pr_stream *s)
{
    return s->tls != NULL && pr_list_linked(&s->tls->line);
}

static void join_line(struct stream_loop *l, struct stream_tls *t)
{
    pr_list_push_back(t->begun ? &l->begun : &l->new_ones, &t->line);
    l->waiting++;
    t->waits_since = pr_clock_now().mono;
}

void pr_stream_handshake_leave(struct pr_stream *s)
{
    if (!pr_stream_handshake_waits(s))
        return;
    s->tls->waited_ms = pr_stream_tls_waited_ms(s);
    pr_list_remove(&s->tls->line);
    s->loop->waiting--;
}

bool pr_stream_handshake_step(struct pr_stream *s)
{
    struct stream_loop *l = s->loop;
    struct stream_tls *t = s->tls;
    if (pr_stream_handshake_waits(s))
        return false;
    pr_stream_loop_wake(l);
    if (!t->called && (l->steps >= STEPS_PER_TURN || l->waiting > 0)) {
        join_line(l, t);
        return false;
    }
    l->steps++;
    t->called = false;
    t->begun = true;
    return true;
}

static void call(struct pr_list *line, unsigned most)
{
    for (struct pr_list *n; most > 0 && (n = pr_list_first(line)) != NULL; most--) {
        struct stream_tls *t = pr_list_entry(n, struct stream_tls, line);
        pr_stream_handshake_leave(t->stream);
        t->called = t->stream->kick = true;
        pr_stream_settle(t->stream);
    }
}

void pr_stream_handshakes_turn(struct stream_loop *l)
{
    l->steps = 0;
    call(&l->begun, STEPS_PER_TURN - STEPS_FOR_NEW);
    call(&l->new_ones, STEPS_PER_TURN - l->steps);
}

uint64_t pr_stream_tls_waited_ms(const struct pr_stream *s)
{
    if (s->tls == NULL)
        return 0;
    return s->tls->waited_ms + (pr_stream_handshake_waits(s) ? pr_mono_since(pr_clock_now().mono, s->tls->waits_since) : 0);
}

size_t pr_stream_handshakes_waiting(const uv_loop_t *loop)
{
    const struct stream_loop *l = loop->data;
    return l == NULL ? 0 : l->waiting;
}
