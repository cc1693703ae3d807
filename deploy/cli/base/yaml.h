/* yaml.h - -o yaml: converts a command's JSON output to YAML. Thread: main. */
#ifndef PR_DEPLOY_CLI_BASE_YAML_H
#define PR_DEPLOY_CLI_BASE_YAML_H

#include <jansson.h>

#include "deploy/cli/base/cli.h"

/* Appends a value as a YAML document; strings that a YAML parser could take for another type are quoted. */
void cli_yaml(const json_t *value, struct pr_buf *out);

/* The same for a configuration file that people read. The member "#KEY" of a map is the comment on KEY, and "#" the one
 * on the map as an entry of a list. Short lists and entries take one line, and ${ is escaped. */
void cli_yaml_config(json_t *map, struct pr_buf *out);

/* Runs the command in a child process that prints JSON, and converts each value as soon as it is complete. Other output
 * passes unchanged. Returns the exit code. */
int cli_run_yaml(struct cli *c);

#endif
