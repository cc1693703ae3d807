/* descriptors.h - keeps clients from using up the files that the process may open.
 *
 * The kernel hands out the lowest free descriptor, so a high number means that so many are open. The highest numbers
 * are kept from clients, for the process's own files. The limit is read at each call, because it can be changed from
 * outside (prlimit). Thread: any. */
#ifndef PR_NET_DESCRIPTORS_H
#define PR_NET_DESCRIPTORS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/log.h"

uint64_t pr_descriptors_limit(void);
/* Clients that bring mail get descriptors below this. The rest is for probes, the bus, milters and files. */
uint64_t pr_descriptors_for_clients(void);
/* True if nearly all are in use, so that no connection of any kind is accepted. */
bool pr_descriptors_used_up(void);
/* Tells the operator that clients are turned away for lack of descriptors. */
void pr_descriptors_complain(struct pr_log *log);

#endif
