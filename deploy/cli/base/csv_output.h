/* csv_output.h - -o csv for any list. Thread: main. */
#ifndef PR_DEPLOY_CLI_BASE_CSV_OUTPUT_H
#define PR_DEPLOY_CLI_BASE_CSV_OUTPUT_H

#include <stdio.h>

#include "deploy/cli/base/cli.h"

/* Runs a command that prints JSON lines, and prints those as CSV. Returns its exit code. */
int cli_run_csv(struct cli *c);
/* `in` has rows, or lists of rows. Returns an exit code. */
int cli_csv_convert(FILE *in, bool with_header, FILE *out);

#endif
