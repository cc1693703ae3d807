/* system.h - what the daemons get in place of an operating system and its libraries.
 *
 * A function of ours, of libuv or of libmicrohttpd is replaced by defining it again: the linker takes the first
 * definition. WRAP is for the C library, which other libraries still need, and for functions that are only watched. It
 * catches the calls from other files, and REAL names the original. tests/CMakeLists.txt collects these lines. */
#ifndef SIM_CLUSTER_SYSTEM_H
#define SIM_CLUSTER_SYSTEM_H

#include "tests/support/wrap.h"
#include "world.h"

/* --- threads.c: a thread runs until it waits, and the seed says when it continues --- */

struct thread *thread_start(struct proc *p, void *(*run)(void *data), void *data);
struct thread *thread_self(void);
/* False: the world's time has reached until_us. It may also return early. In the story, the world runs meanwhile. */
bool thread_wait(uint64_t until_us);
void thread_wake(struct thread *t);
void threads_kill(struct proc *p);
/* Memory of a killed process is not freed, and is no leak. */
void keep_reachable(void *memory);

/* --- loop.c --- */

struct sim_loop *loop_of(const uv_loop_t *loop);
/* Input: the loop calls fn when it polls next, unless its process has ended. */
void loop_post(struct sim_loop *l, void (*fn)(void *data), void *data);
/* It does not end while it has sockets or requests. */
void loop_hold(struct sim_loop *l, int change);
void loop_kick(uv_loop_t *loop);
void loop_signal(struct proc *p, int number);
bool loop_is_idle(const uv_loop_t *loop);

/* --- each forgets a process that has ended --- */

void bus_forget(struct world *w, struct proc *p);
void http_forget(struct proc *p);
void smtp_forget(struct world *w, struct proc *p);
void files_forget(const struct proc *p);

#endif
