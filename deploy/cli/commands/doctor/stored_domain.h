/* stored_domain.h - what `doctor` checks for the sending domains that the cluster stores. Thread: main. */
#ifndef PR_DEPLOY_CLI_COMMANDS_DOCTOR_STORED_DOMAIN_H
#define PR_DEPLOY_CLI_COMMANDS_DOCTOR_STORED_DOMAIN_H

#include "common/delivery/sender/sender.h"
#include "deploy/cli/commands/doctor/rehearsal.h"

/* If a stored domain signs this mail, its key and its tenant's sources go into the facts, and its state and return path
 * into the findings. Without a running scheduler nothing happens. */
void cli_doctor_stored_domain(struct doctor *d, struct pr_arena *arena, struct sender_facts *facts,
                              struct rehearsal *mail);
/* Does the SPF record that customers include cover all sources? */
void cli_doctor_spf_include(struct doctor *d);

#endif
