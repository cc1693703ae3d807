/* Threads as coroutines, and their locks. Only the first switch uses setcontext, which makes a system call. */
#undef _FORTIFY_SOURCE /* NOLINT: its longjmp refuses another stack */
#include <errno.h>
#include <poll.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <ucontext.h>

#include "system.h"

enum { STACK_BYTES = 2 << 20, GUARD_BYTES = 64 << 10, FRAME_BYTES = 512, WAKE_US = 120 };

/* NULL without AddressSanitizer. */
void asan_leave(void **fake, const void *stack, size_t n) __asm__("__sanitizer_start_switch_fiber")
    __attribute__((weak));
void asan_arrive(void *fake, const void **from, size_t *n) __asm__("__sanitizer_finish_switch_fiber")
    __attribute__((weak));
void asan_unpoison(const void *at, size_t n) __asm__("__asan_unpoison_memory_region") __attribute__((weak));
const char *asan_options(void) __asm__("__asan_default_options");

/* LeakSanitizer would not search the frames that this option moves off the stacks. */
const char *asan_options(void) { return "detect_stack_use_after_return=0"; }

enum thread_state { THREAD_READY, THREAD_RUNNING, THREAD_WAITING, THREAD_ENDED };

struct thread {
    struct pr_list link; /* in its process */
    struct proc *proc;
    enum thread_state state;
    void *(*run)(void *data);
    void *data;
    char *stack, *frame;
    jmp_buf context;
    const void *awaited;
    uint64_t until_us, alarm_us; /* alarm_us: of its earliest event */
};

static struct thread story = {.state = THREAD_RUNNING, .alarm_us = NEVER}, *current = &story;
static const void *story_stack;
static size_t story_bytes;
static struct pr_buf spare_stacks, reachable;

void keep_reachable(void *memory) { pr_buf_append(&reachable, &memory, sizeof memory); }

struct thread *thread_self(void) { return current; }

static char *stack_new(void)
{
    char *stack;
    if (spare_stacks.len > 0) {
        spare_stacks.len -= sizeof stack;
        memcpy(&stack, spare_stacks.ptr + spare_stacks.len, sizeof stack);
        return stack;
    }
    stack = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (stack == MAP_FAILED || mprotect(stack, GUARD_BYTES, PROT_NONE) != 0)
        broken("no memory for a stack");
    return stack;
}

static void retire(struct thread *t)
{
    if (t->stack != NULL && asan_unpoison != NULL) {
        size_t used = (size_t)(t->stack + STACK_BYTES - t->frame);
        asan_unpoison(t->frame, used);
        if (t->state != THREAD_ENDED)
            keep_reachable(pr_memdup(t->frame, used));
    }
    if (t->stack != NULL)
        pr_buf_append(&spare_stacks, &t->stack, sizeof t->stack);
    t->state = THREAD_ENDED;
    pr_list_remove(&t->link);
}

static void yield(void)
{
    current->frame = (char *)__builtin_frame_address(0) - FRAME_BYTES;
    if (_setjmp(current->context) == 0) {
        if (asan_leave != NULL)
            asan_leave(NULL, story_stack, story_bytes);
        _longjmp(story.context, 1);
    }
    if (asan_arrive != NULL)
        asan_arrive(NULL, NULL, NULL);
}

static void wake_waiters(const void *awaited, bool all)
{
    struct pr_list *it, *tmp;
    pr_list_foreach (it, tmp, &the_world()->running->threads) {
        struct thread *t = pr_list_entry(it, struct thread, link);
        if (t->awaited != awaited || t->state != THREAD_WAITING)
            continue;
        thread_wake(t);
        if (!all)
            return;
    }
}

static void thread_main(void)
{
    if (asan_arrive != NULL)
        asan_arrive(NULL, &story_stack, &story_bytes);
    current->data = current->run(current->data);
    current->state = THREAD_ENDED;
    wake_waiters(current, true);
    yield();
}

/* This function never returns, so AddressSanitizer would leave its frame poisoned. */
__attribute__((no_sanitize_address)) static void switch_to_current(void)
{
    static ucontext_t first;
    if (current->stack == NULL)
        current->stack = stack_new();
    if (asan_leave != NULL)
        asan_leave(NULL, current->stack, STACK_BYTES);
    if (current->frame != NULL)
        _longjmp(current->context, 1);
    (void)getcontext(&first);
    first.uc_stack = (stack_t){.ss_sp = current->stack, .ss_size = STACK_BYTES};
    makecontext(&first, thread_main, 0);
    (void)setcontext(&first);
}

static void resume(struct world *w, void *thread, uint64_t value)
{
    pr_assert(current == &story);
    current = thread;
    current->state = THREAD_RUNNING;
    if (current == &story)
        return;
    if (_setjmp(story.context) == 0)
        switch_to_current();
    if (asan_arrive != NULL)
        asan_arrive(NULL, NULL, NULL);
    if (current->state == THREAD_ENDED)
        retire(current);
    current = &story;
}

void thread_wake(struct thread *t)
{
    if (t->state != THREAD_WAITING)
        return;
    t->state = THREAD_READY;
    after(the_world(), t->proc, between(the_world(), 1, WAKE_US), resume, t, 0);
}

static void on_alarm(struct world *w, void *thread, uint64_t at_us);

static void set_alarm(struct world *w, struct thread *t)
{
    if (t->until_us >= t->alarm_us)
        return;
    t->alarm_us = t->until_us;
    after(w, t->proc, t->until_us - w->us, on_alarm, t, t->until_us);
}

static void on_alarm(struct world *w, void *thread, uint64_t at_us)
{
    struct thread *t = thread;
    if (at_us != t->alarm_us)
        return;
    t->alarm_us = NEVER;
    if (t->state == THREAD_WAITING && t->until_us <= w->us)
        resume(w, t, 0);
    else if (t->state == THREAD_WAITING)
        set_alarm(w, t);
}

bool thread_wait(uint64_t until_us)
{
    struct world *w = the_world();
    int error = errno;
    pr_assert(current->state == THREAD_RUNNING); /* an event must not wait */
    current->state = THREAD_WAITING;
    current->until_us = PR_MAX(until_us, w->us + 1);
    set_alarm(w, current);
    if (current != &story)
        yield();
    while (current->state != THREAD_RUNNING)
        (void)world_step(w, NEVER);
    errno = error;
    return w->us < until_us;
}

void pass_us(uint64_t us)
{
    for (uint64_t until_us = the_world()->us + us; thread_wait(until_us);)
        continue;
}

static bool await(const void *what, uint64_t until_us)
{
    pr_assert(current != &story);
    current->awaited = what;
    bool in_time = thread_wait(until_us);
    current->awaited = NULL;
    return in_time;
}

struct thread *thread_start(struct proc *p, void *(*run)(void *data), void *data)
{
    struct thread *t = pr_new(struct thread);
    *t = (struct thread){.proc = p, .state = THREAD_WAITING, .run = run, .data = data, .alarm_us = NEVER};
    keep_reachable(t); /* its alarms outlive it */
    pr_list_push_back(&p->threads, &t->link);
    thread_wake(t);
    return t;
}

void threads_kill(struct proc *p)
{
    pr_assert(current->proc != p);
    while (!pr_list_empty(&p->threads))
        retire(pr_list_entry(p->threads.next, struct thread, link));
}

/* --- POSIX --- */

WRAP(int, pthread_create, pthread_t *ret, const pthread_attr_t *attr, void *(*run)(void *), void *data)
{
    *ret = (pthread_t)thread_start(the_world()->running, run, data);
    return 0;
}

WRAP(int, pthread_join, pthread_t id, void **ret)
{
    const struct thread *t = (struct thread *)id;
    while (t->state != THREAD_ENDED)
        (void)await(t, NEVER);
    if (ret != NULL)
        *ret = t->data;
    return 0;
}

WRAP(int, pthread_detach, pthread_t id) { return 0; }

WRAP(int, pthread_setname_np, pthread_t id, const char *name) { return 0; }

/* The first byte of a lock. */
enum { UNLOCKED, LOCKED, CONTENDED };

WRAP(int, pthread_mutex_lock, void *lock)
{
    char *state = lock;
    while (*state != UNLOCKED) {
        *state = CONTENDED;
        (void)await(lock, NEVER);
    }
    *state = LOCKED;
    return 0;
}

WRAP(int, pthread_mutex_trylock, char *lock) { return *lock != UNLOCKED ? EBUSY : wrap_pthread_mutex_lock(lock); }

WRAP(int, pthread_mutex_unlock, void *lock)
{
    char *state = lock;
    pr_assert(*state != UNLOCKED);
    if (*state == CONTENDED)
        wake_waiters(lock, true);
    *state = UNLOCKED;
    return 0;
}

static int await_signal(const void *cond, void *lock, uint64_t until_us)
{
    (void)wrap_pthread_mutex_unlock(lock);
    bool in_time = await(cond, until_us);
    (void)wrap_pthread_mutex_lock(lock);
    return in_time ? 0 : ETIMEDOUT;
}

static uint64_t us_of(const struct timespec *t)
{
    return (uint64_t)t->tv_sec * SECOND_US + (uint64_t)t->tv_nsec / 1000;
}

WRAP(int, pthread_cond_wait, void *cond, void *lock) { return await_signal(cond, lock, NEVER); }

WRAP(int, pthread_cond_timedwait, void *cond, void *lock, const struct timespec *until)
{
    return await_signal(cond, lock, proc_when(current->proc, us_of(until) / 1000));
}

WRAP(int, pthread_cond_signal, void *cond)
{
    wake_waiters(cond, false);
    return 0;
}

WRAP(int, pthread_cond_broadcast, void *cond)
{
    wake_waiters(cond, true);
    return 0;
}

WRAP(int, sem_wait, sem_t *s)
{
    while (sem_trywait(s) != 0)
        pass_ms(1);
    return 0;
}

WRAP(int, nanosleep, const struct timespec *t, struct timespec *left)
{
    pass_us(us_of(t));
    return 0;
}

WRAP(unsigned, sleep, unsigned seconds)
{
    pass_us((uint64_t)seconds * SECOND_US);
    return 0;
}

WRAP(int, usleep, unsigned us)
{
    pass_us(us);
    return 0;
}

WRAP(int, poll, struct pollfd *fds, nfds_t n, int ms)
{
    int ready = REAL(poll)(fds, n, 0);
    pr_assert(ms >= 0);
    if (ready == 0)
        pass_ms((uint64_t)ms);
    return ready;
}

/* --- libuv --- */

struct start {
    uv_thread_cb run;
    void *data;
};

static void *run_start(void *data)
{
    struct start s = *(struct start *)data;
    pr_free(data);
    s.run(s.data);
    return NULL;
}

int uv_thread_create(uv_thread_t *ret, uv_thread_cb run, void *data)
{
    return wrap_pthread_create(ret, NULL, run_start, pr_memdup(&(struct start){run, data}, sizeof(struct start)));
}

int uv_thread_join(uv_thread_t *t) { return wrap_pthread_join(*t, NULL); }
void uv_mutex_lock(uv_mutex_t *lock) { (void)wrap_pthread_mutex_lock(lock); }
void uv_mutex_unlock(uv_mutex_t *lock) { (void)wrap_pthread_mutex_unlock(lock); }
void uv_cond_signal(uv_cond_t *cond) { wake_waiters(cond, false); }
void uv_cond_broadcast(uv_cond_t *cond) { wake_waiters(cond, true); }
void uv_cond_wait(uv_cond_t *cond, uv_mutex_t *lock) { (void)await_signal(cond, lock, NEVER); }
void uv_sleep(unsigned ms) { pass_ms(ms); }

int uv_cond_timedwait(uv_cond_t *cond, uv_mutex_t *lock, uint64_t ns)
{
    return -await_signal(cond, lock, the_world()->us + ns / 1000);
}
