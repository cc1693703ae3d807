#include "world.h"

#include <stdarg.h>
#include <stdlib.h>

#include "common/sys/clock.h"

/* Start of the wall clock and of the monotonic clocks: far from zero, like real ones. */
static const uint64_t WALL0_MS = 1700000000000, MONO0_US = 5000000000;

/* Functions for clocks and seeds in common/net have no argument for the world, so they find it here. */
static struct world *world_of_process;

struct world *the_world(void)
{
    return world_of_process;
}

void world_set(struct world *w)
{
    world_of_process = w;
}

void broken(const char *fmt, ...)
{
    const struct world *w = the_world();
    va_list ap;
    va_start(ap, fmt);
    fflush(NULL);
    fprintf(w->out, "seed %" PRIu64 " at %" PRIu64 ".%06" PRIu64 " s: ", w->seed, w->us / 1000000, w->us % 1000000);
    vfprintf(w->out, fmt, ap);
    va_end(ap);
    fprintf(w->out, "\n");
    fflush(NULL);
    _Exit(EXIT_BROKEN);
}

void trace(const char *fmt, ...)
{
    const struct world *w = the_world();
    va_list ap;
    if (!w->tracing)
        return;
    printf("%5" PRIu64 ".%06" PRIu64 " %-9s ", w->us / 1000000, w->us % 1000000, w->running == NULL ? "-" : w->running->name);
    va_start(ap, fmt);
    vprintf(fmt, ap);
    va_end(ap);
    printf("\n");
}

const char *format(const char *fmt, ...)
{
    struct pr_buf b = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&b, fmt, ap);
    va_end(ap);
    const char *kept = pr_arena_cstr(&the_world()->texts, pr_buf_slice(&b));
    pr_buf_fini(&b);
    return kept;
}

bool is_cut(const struct world *w, const struct proc *a, const struct proc *b)
{
    return w->cut[a->id][b->id] || w->cut[b->id][a->id];
}

bool chance(struct world *w, uint64_t ppm)
{
    return pr_rng_below(&w->rng, 1000000) < ppm;
}

uint64_t between(struct world *w, uint64_t low, uint64_t high)
{
    return low + pr_rng_below(&w->rng, high - low + 1);
}

/* --- events: a heap by time, then by order of making --- */

static bool earlier(const struct happening *a, const struct happening *b)
{
    return a->at_us < b->at_us || (a->at_us == b->at_us && a->seq < b->seq);
}

static void sift_up(struct world *w, size_t i)
{
    struct happening e = w->heap[i];
    for (; i > 0 && earlier(&e, &w->heap[(i - 1) / 2]); i = (i - 1) / 2)
        w->heap[i] = w->heap[(i - 1) / 2];
    w->heap[i] = e;
}

static void sift_down(struct world *w)
{
    struct happening e = w->heap[w->n_heap];
    size_t i = 0;
    for (size_t k; (k = 2 * i + 1) < w->n_heap; i = k) {
        if (k + 1 < w->n_heap && earlier(&w->heap[k + 1], &w->heap[k]))
            k++;
        if (!earlier(&w->heap[k], &e))
            break;
        w->heap[i] = w->heap[k];
    }
    w->heap[i] = e;
}

static void push(struct world *w, const struct happening *e)
{
    if (w->n_heap == w->cap_heap) {
        w->cap_heap = w->cap_heap == 0 ? 1024 : w->cap_heap * 2;
        w->heap = pr_realloc(w->heap, w->cap_heap * sizeof *w->heap);
    }
    w->heap[w->n_heap] = *e;
    sift_up(w, w->n_heap++);
}

void after(struct world *w, struct proc *proc, uint64_t delay_us, void (*run)(struct world *, void *, uint64_t), void *ptr,
           uint64_t value)
{
    struct happening e = {.at_us = w->us + delay_us,
                      .seq = w->seq++,
                      .run = run,
                      .ptr = ptr,
                      .value = value,
                      .proc = proc == NULL ? -1 : (int)proc->id,
                      .life = proc == NULL ? 0 : proc->life};
    push(w, &e);
}

bool world_step(struct world *w, uint64_t until_us)
{
    while (w->n_heap > 0 && w->heap[0].at_us <= until_us) {
        struct happening e = w->heap[0];
        w->n_heap--;
        sift_down(w);
        pr_assert(e.at_us >= w->us);
        w->us = e.at_us;
        struct proc *p = e.proc < 0 ? NULL : &w->procs[e.proc];
        if (p != NULL && (!p->up || p->life != e.life))
            continue;
        if (p != NULL && p->paused_us > w->us) {
            e.at_us = p->paused_us;
            push(w, &e);
            continue;
        }
        struct proc *before = enter(p);
        w->steps++;
        e.run(w, e.ptr, e.value);
        leave(before);
        return true;
    }
    w->us = until_us;
    return false;
}

/* --- clocks --- */

static uint64_t mono_us(const struct clock_of *c, uint64_t us)
{
    int64_t drift = (int64_t)us / 1000 * c->ppm / 1000;
    return c->base_us + (uint64_t)((int64_t)us + drift);
}

struct pr_now proc_now(const struct proc *p)
{
    uint64_t us = the_world()->us;
    if (p == NULL)
        return (struct pr_now){{(MONO0_US + us) / 1000}, {WALL0_MS + us / 1000}};
    uint64_t mono = mono_us(&p->clock, us), since = (mono - p->clock.base_us) / 1000;
    return (struct pr_now){{(MONO0_US + mono) / 1000}, {(uint64_t)((int64_t)(WALL0_MS + since) + p->clock.wall_ms)}};
}

uint64_t proc_when(const struct proc *p, uint64_t ms)
{
    const struct world *w = the_world();
    uint64_t target = ms * 1000, now = MONO0_US + mono_us(&p->clock, w->us);
    if (target <= now)
        return w->us;
    uint64_t left = target - now;
    return w->us + (uint64_t)((int64_t)left - (int64_t)left * p->clock.ppm / 1000000) + 1;
}

struct proc *enter(struct proc *p)
{
    struct world *w = the_world();
    struct proc *before = w->running;
    w->running = p;
    return before;
}

void leave(struct proc *before)
{
    the_world()->running = before;
}

/* --- what common/sys/clock.h promises, in virtual time --- */

struct pr_now pr_clock_now(void)
{
    return proc_now(the_world()->running);
}

pr_mono pr_clock_boot(void)
{
    return proc_now(the_world()->running).mono;
}

uint64_t pr_clock_us(void)
{
    const struct world *w = the_world();
    return MONO0_US + mono_us(&w->running->clock, w->us);
}

uint64_t pr_random_seed(void)
{
    return pr_rng_next(&the_world()->rng);
}

void pr_random_bytes(void *out, size_t n)
{
    pr_rng_fill(&the_world()->rng, out, n);
}

uint64_t uv_hrtime(void) { return pr_clock_us() * 1000; }
