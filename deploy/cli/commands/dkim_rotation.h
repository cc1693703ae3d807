/* dkim_rotation.h - one change of a key, for `dkim rotate`: what it has done so far, and its dealings with the DNS.
 *
 * The progress is in a file beside the keys, DOMAIN.TYPE.rotation, which is replaced after each step. Every step can be repeated, so
 * it does not matter where a run is interrupted. Thread: main. Errors: exit codes, after printing why. */
#ifndef PR_DEPLOY_CLI_COMMANDS_DKIM_ROTATION_H
#define PR_DEPLOY_CLI_COMMANDS_DKIM_ROTATION_H

#include "common/customers/domain/life.h"
#include "common/mailauth/dkim/key.h"
#include "deploy/cli/base/cli.h"

struct rotation_key {
    const char *selector, *file;
    const char *record; /* its text; "": the key has not been made yet */
};

struct rotation {
    const struct cli *c;
    struct pr_config *config;
    struct pr_arena arena; /* all texts */
    const char *domain;
    const char *path; /* of the progress */
    enum dkim_algorithm algorithm;
    unsigned bits;
    struct rotation_key old, new_;
    bool published;          /* the program has added the new record */
    struct cust_key next;    /* the times of the new key, for life.h */
    struct cust_key retired; /* those of the old one; `since` is 0 while it signs */
};

#define cli_rotation_text(r, ...) pr_arena_printf(&(r)->arena, __VA_ARGS__)
/* SELECTOR._domainkey.DOMAIN */
const char *cli_rotation_name(struct rotation *r, const struct rotation_key *k);
/* Reads r->path. CLI_NOTHING, silently: there is no such file. */
int cli_rotation_load(struct rotation *r);
int cli_rotation_save(const struct rotation *r);

/* Asks each name server for the key's record; UNCHECKED if they disagree. *ret_why: what one that lacks it says (static). */
enum cust_finding cli_rotation_look_up(struct rotation *r, const struct rotation_key *k, const char **ret_why);
/* Runs dkim.rotation.program to add or remove the key's record. */
int cli_rotation_run_program(struct rotation *r, const struct rotation_key *k, bool add);

#endif
