/* tls_thread.h - for threads that nobody joins, and in which a library may have used OpenSSL. Errors: none. */
#ifndef PR_NET_TLS_THREAD_H
#define PR_NET_TLS_THREAD_H

/* Call it first. OpenSSL is then not cleaned up at exit, when threads of libuv's pool may still be using it. */
void pr_tls_threads_may_outlast_main(void);
/* Frees what OpenSSL keeps for this thread. Call it before telling others that the thread is done: the process may end before
 * the thread does. */
void pr_tls_thread_end(void);

#endif
