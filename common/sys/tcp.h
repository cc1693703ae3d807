/* tcp.h - notices a peer whose TCP no longer answers, as when a NAT has forgotten the connection.
 *
 * Thread: any. Errors: none; other kinds of socket are left as they are. */
#ifndef PR_SYS_TCP_H
#define PR_SYS_TCP_H

enum { PR_TCP_IDLE_S = 10, PR_TCP_PROBE_S = 5, PR_TCP_PROBES = 7 };
enum { PR_TCP_DEAD_MS = 1000 * (PR_TCP_IDLE_S + PR_TCP_PROBES * PR_TCP_PROBE_S) };

/* Turns keep-alive on, so the kernel ends a connection without output after PR_TCP_DEAD_MS of silence. A limit_ms other
 * than 0 replaces that time, and covers waiting output too. It also ends the connection to a living peer whose window
 * stays closed for so long, so a short one suits only small requests. */
void pr_tcp_watch(int fd, int limit_ms);

#endif
