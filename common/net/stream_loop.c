#include "common/net/stream_internal.h"
#include "common/sys/tcp.h"

static void on_idle(uv_idle_t *h)
{
    struct stream_loop *l = h->data;
    pr_stream_handshakes_turn(l);
    /* Streams that are added from now on are handled in the next turn; the idle handle keeps the loop from sleeping. */
    struct pr_list due;
    pr_list_init(&due);
    for (struct pr_list *n; (n = pr_list_pop_front(&l->dirty)) != NULL;)
        pr_list_push_back(&due, n);
    for (struct pr_list *n; (n = pr_list_pop_front(&due)) != NULL;)
        pr_stream_settle(pr_list_entry(n, struct pr_stream, dirty));
    if (pr_list_empty(&l->dirty) && l->waiting == 0 && l->steps == 0)
        uv_idle_stop(&l->idle);
}

struct stream_loop *pr_stream_loop_ref(uv_loop_t *loop)
{
    struct stream_loop *l = loop->data;
    if (l == NULL) {
        l = pr_new(struct stream_loop);
        l->in = pr_malloc(STREAM_READ_MAX);
        pr_list_init(&l->dirty);
        pr_list_init(&l->begun);
        pr_list_init(&l->new_ones);
        uv_idle_init(loop, &l->idle);
        pr_list_init(&l->watched);
        uv_timer_init(loop, &l->watch);
        uv_timer_start(&l->watch, pr_stream_watch_all, 1000 * PR_TCP_PROBE_S, 1000 * PR_TCP_PROBE_S);
        l->idle.data = l->watch.data = l;
        loop->data = l;
    }
    l->refs++;
    return l;
}

static void on_handle_closed(uv_handle_t *h)
{
    struct stream_loop *l = h->data;
    if (--l->refs > 0)
        return;
    pr_free(l->in);
    pr_free(l->clear);
    pr_buf_fini(&l->spare);
    pr_free(l);
}

void pr_stream_loop_unref(struct stream_loop *l)
{
    if (--l->refs > 0)
        return;
    l->idle.loop->data = NULL;
    l->refs = 2; /* now those of its handles */
    uv_close((uv_handle_t *)&l->idle, on_handle_closed);
    uv_close((uv_handle_t *)&l->watch, on_handle_closed);
}

void pr_stream_loop_wake(struct stream_loop *l)
{
    uv_idle_start(&l->idle, on_idle);
}

void pr_stream_mark_dirty(struct pr_stream *s)
{
    if (pr_list_linked(&s->dirty))
        return;
    pr_list_push_back(&s->loop->dirty, &s->dirty);
    pr_stream_loop_wake(s->loop);
}
