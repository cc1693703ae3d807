/* dkim_records.h - a list of DKIM records to print, or to compare with the DNS. Thread: main. Owns: the records. */
#ifndef PR_DEPLOY_CLI_COMMANDS_DKIM_RECORDS_H
#define PR_DEPLOY_CLI_COMMANDS_DKIM_RECORDS_H

#include <jansson.h>

#include "common/customers/objects.h"
#include "common/mailauth/dkim/key.h"
#include "deploy/cli/base/cli.h"

struct dkim_records {
    const struct cli *c;
    bool look_up;          /* --published */
    struct pr_buf servers; /* name servers for --published */
    json_t *list;          /* JSON; NULL: lines in out */
    struct pr_buf out;
    size_t n, wrong, silent; /* number of records; of wrong or missing ones in the DNS; of those without an answer */
    size_t unreadable;       /* number of keys that cannot be read */
};

/* CLI_OK, or an exit code after printing why; call cli_dkim_records_fini in any case. */
int cli_dkim_records_init(struct dkim_records *r, const struct cli *c, bool look_up);
void cli_dkim_records_fini(struct dkim_records *r);
/* Adds the record of a key file; returns the same values. */
int cli_dkim_records_add(struct dkim_records *r, const char *domain, const char *selector, const char *file);
/* Prints the records (one: a single JSON object instead of a list); returns the exit code of the command. */
int cli_dkim_records_print(struct dkim_records *r, bool one);

/* Appends the name servers to ask, separated by commas: those of --dns or of the configuration; none: use the
 * machine's. */
int cli_dkim_servers(const struct cli *c, struct pr_buf *out);

/* MISSING: the name has no record that verifies this key; WRONG: it has several. *ret_why: the finding in words (static). */
enum cust_finding cli_dkim_look_up(const char *servers, const char *name, const char *record, uint64_t timeout_ms, const char **ret_why);

/* cmd_dkim.c: the options that name a key. Both return CLI_OK, or an exit code after printing why. The first one normalises --domain
 * into `keep`, and checks it and --selector. */
int cli_dkim_take_place(struct cli *c, bool needed, struct pr_buf *keep);
int cli_dkim_bits(const struct cli *c, enum dkim_algorithm algorithm, unsigned *ret_bits);

#endif
