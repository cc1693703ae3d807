/* role_files.h - which daemon needs which of the files that a configuration names. Thread: any that may read files. */
#ifndef PR_CONF_LOAD_ROLE_FILES_H
#define PR_CONF_LOAD_ROLE_FILES_H

#include "common/conf/load.h"

struct conf_item;
struct pr_conf_report;

/* element: the entry of a list of maps that has the setting, or NULL. */
typedef void pr_conf_path_fn(void *data, const struct conf_item *item, const void *element, const char *path);
/* Each file or directory that a setting of the type CONF_PATH names for reading. */
void pr_conf_each_input(const struct pr_config *c, pr_conf_path_fn *fn, void *data);
/* The daemon that reports a fault of this setting, as a PR_CONF_BY_*. 0: whoever uses the table. */
unsigned pr_conf_user_of(const char *setting);

struct pr_role_files {
    unsigned reader; /* PR_CONF_BY_INGRESS or PR_CONF_BY_DELIVERER */
    /* Gets the files of other roles first, because one file may serve two settings. */
    void (*found)(void *data, const char *path, bool needed);
    void *data;
};
/* Loads as that daemon does at its start. The files are reported even if the configuration has errors. */
PR_MUST_USE int pr_config_load_files(const char *path, const struct pr_role_files *files, struct pr_config **ret);
/* True if the table has the other daemon's passwords, so that this one need not be able to read it. */
bool pr_config_withholds_table(const struct pr_config *c, bool from_deliverer, const struct pr_conf_table *t);

/* False if only the command loads the configuration. It does not use the daemons' files, and must work while their
 * folder hangs. */
bool pr_conf_looks_at_files(const struct pr_conf_report *report);

/* For the load. A pod has no broker, and simply lacks the secrets of other roles. */
void pr_conf_mark_withheld(struct pr_config *c, struct pr_conf_report *report);
void pr_conf_report_role_files(const struct pr_conf_report *report, const struct pr_role_files *files);

#endif
