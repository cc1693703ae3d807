/* apply_file.h - the file of `postrider apply`, as requests that each PUT a tenant with some of its objects.
 *
 * It is read like the configuration: the same subset of YAML, which includes JSON, with ${env:...} and ${file:...}.
 *
 * Owns: everything in it. Thread: main. Errors: they are collected, with their lines, until cli_apply_file_close. */
#ifndef PR_DEPLOY_CLI_CUSTOMERS_APPLY_FILE_H
#define PR_DEPLOY_CLI_CUSTOMERS_APPLY_FILE_H

#include <jansson.h>

#include "common/conf/parse/yaml_tree.h"

struct apply_request {
    const struct conf_node *node; /* the tenant */
    const char *tenant;
    size_t first; /* its lists begin with this entry of those in the file */
    json_t *body;
    json_t *changes; /* of its dry run; the caller sets it */
};

struct apply_file {
    const char *set;
    struct apply_request *requests;
    size_t n, cap;
    struct pr_buf text;
    struct pr_arena arena;
    struct pr_conf_report report;
};

/* "-" is standard input. False: it has errors. Close it in any case. */
bool cli_apply_file_open(struct apply_file *f, const char *path);
/* Prints the errors. */
void cli_apply_file_close(struct apply_file *f);
/* Adds an error at the line of a field of the request, like domains[1].name. */
void cli_apply_file_blame(struct apply_file *f, const struct apply_request *r, const char *field, const char *message);

#endif
