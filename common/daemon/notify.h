/* notify.h - reports the state of the process to the service manager (sd_notify): one datagram to $NOTIFY_SOCKET, if
 * that is set. Errors are ignored. Thread: the main one. */
#ifndef PR_NET_NOTIFY_H
#define PR_NET_NOTIFY_H

void pr_notify_ready(void);
void pr_notify_reloading(void);
void pr_notify_stopping(void);

#endif
