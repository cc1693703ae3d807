/* pool_relays.h - what a domain needs while a relay in its pool sends a part of its mail. */
#ifndef PR_CLI_DOCTOR_POOL_RELAYS_H
#define PR_CLI_DOCTOR_POOL_RELAYS_H

#include "common/delivery/sender/sender.h"
#include "deploy/cli/commands/doctor/doctor.h"

/* tenant and return_path, the domain of our return paths, may be NULL. */
void cli_doctor_pool_relays(struct doctor *d, const struct sender_facts *f, const char *tenant,
                            const char *return_path);

#endif
