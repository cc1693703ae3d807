/* cf.h - reads Postfix's main.cf and master.cf as postconf(5) and master(5) describe them.
 *
 * Owns: its entries and every string that it returns. A zeroed struct is empty. Thread: one at a time. Errors: a line
 * that cannot be read becomes an entry with a fault. */
#ifndef PR_DEPLOY_CLI_MIGRATE_POSTFIX_CF_H
#define PR_DEPLOY_CLI_MIGRATE_POSTFIX_CF_H

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/map.h"

enum { PF_FILE_MAX = 16 << 20 };

/* What the converter made of an entry. A later one in this list replaces an earlier one. */
enum pf_verdict { PF_OPEN, PF_NOT_NEEDED, PF_INDIRECT, PF_CARRIED, PF_NOT_POSSIBLE };

/* A parameter, an -o option or a service. */
struct pf_entry {
    const char *name, *value;
    const char *file;
    unsigned line;
    const struct pf_service *service; /* of an option */
    const char *fault;
    enum pf_verdict verdict;
    const char *text;
};

struct pf_service {
    struct pf_entry *entry; /* its value is NULL */
    const char *name, *type, *chroot, *processes, *command;
    const char **args; /* after the options; ends with NULL */
    struct pr_map options;
};

struct pf_config {
    struct pf_entry **entries; /* in the order of the files */
    size_t n_entries, entries_cap;
    struct pf_service **services;
    size_t n_services, services_cap;
    struct pr_map parameters;
    const char *directory, *machine; /* for the defaults of config_directory and myhostname */
    struct pr_arena arena;
};

struct pf_default {
    const char *name, *value;
};
/* Sorted by name. */
extern const struct pf_default cli_pf_defaults[];
extern const size_t cli_pf_n_defaults;
/* NULL: not among them. */
const char *cli_pf_default(const char *name);

void cli_pf_parse_main(struct pf_config *cf, struct pr_slice text);
void cli_pf_parse_master(struct pf_config *cf, struct pr_slice text);
/* Reads main.cf and master.cf of cf->directory. False after printing why. */
bool cli_pf_read(struct pf_config *cf, bool master_too);
void cli_pf_config_fini(struct pf_config *cf);

/* Takes a line with its continuation lines from *text, without comments. *line counts the lines taken. Returns the
 * number of its first line, or 0 at the end. */
unsigned cli_pf_logical_line(struct pr_slice *text, unsigned *line, struct pr_buf *out);
/* Splits at the separators, except within braces. The list ends with NULL. */
const char **cli_pf_split(struct pf_config *cf, const char *text, const char *separators);
/* "{ a b }" becomes "a b". */
const char *cli_pf_unbrace(struct pf_config *cf, const char *word);

/* The entry that counts for a service (NULL: for main.cf alone); NULL: the default does. */
struct pf_entry *cli_pf_entry(const struct pf_config *cf, const struct pf_service *s, const char *name);
/* As written, or the default; NULL: unknown. */
const char *cli_pf_raw(struct pf_config *cf, const struct pf_service *s, const char *name);
/* With $name and ${...} expanded; empty if unknown. NULL: bad syntax, a loop, or too long. With `mark`, the entries
 * that it refers to become PF_INDIRECT. */
const char *cli_pf_expand(struct pf_config *cf, const struct pf_service *s, const char *name, bool mark);

#endif
