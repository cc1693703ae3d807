/* files.h - a configuration of several files: the main one and those that `include` names, or the files of a directory.
 *
 * They are merged in the order of `include`, those of a directory in the order of their names. Groups of settings are
 * merged and lists are joined. A single value, or an entry with a name, can be in one file only.
 *
 * Owns: nothing. Thread: any. Errors: as for pr_config_load. */
#ifndef PR_CONF_FILES_H
#define PR_CONF_FILES_H

#include "common/conf/load.h"

enum { PR_CONF_FILES_MAX = 20000, PR_CONF_TEXT_MAX = 64 << 20 /* of all together */ };

/* What one of the files is about to hold. */
struct pr_conf_draft {
    const char *file; /* the main one, or a name as the functions below give it */
    struct pr_slice text;
};
/* pr_config_load, as if the file had that text already. */
PR_MUST_USE int pr_config_load_draft(const char *path, const struct pr_conf_draft *draft, struct pr_config **ret,
                                     struct pr_conf_errors **reterr_errors);

/* The file that gives the setting, borrowed from c; NULL: none does. element: as for pr_config_where. */
const char *pr_config_file_of(const struct pr_config *c, const char *setting, const void *element);
/* NULL: there is none. */
const char *pr_config_main_file(const struct pr_config *c);
/* Appends the name of the file in which a setting has to be changed: the one that gives it, or else the first one. The
 * files may have errors. PR_EINVAL: several give it. */
PR_MUST_USE int pr_config_file_for(const char *path, const char *setting, struct pr_buf *out);
/* Appends the name that a copy of the file has in a directory of configuration files. A draft with that name need not
 * exist yet. PR_ENOTFOUND: dir is no directory. PR_EINVAL: a file with such a name is not read. */
PR_MUST_USE int pr_config_file_in(const char *dir, const char *file, struct pr_buf *out);

#endif
