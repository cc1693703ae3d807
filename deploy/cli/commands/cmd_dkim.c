/* cmd_dkim.c - dkim new, dns: keys and their records. (dkim check: cmd_dkim_check.c) */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/conf/parse/lost.h"
#include "common/conf/parse/value.h"
#include "common/mailauth/dkim/key.h"
#include "common/mail/address.h"
#include "common/delivery/sender/facts.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/daemons.h"
#include "deploy/cli/commands/dkim_records.h"

enum { BITS_DEFAULT = 2048 };

/* --- new --- */

int cli_dkim_bits(const struct cli *c, enum dkim_algorithm algorithm, unsigned *ret_bits)
{
    uint32_t bits = BITS_DEFAULT;
    if (cli_has(c, CLI_BITS) && algorithm != DKIM_RSA_SHA256)
        return cli_fail(CLI_USAGE, "an Ed25519 key has no --bits");
    if (cli_has(c, CLI_BITS) &&
        (pr_parse_u32(pr_slice_str(c->values[CLI_BITS]), DKIM_RSA_BITS_MAX, &bits) != 0 || bits < DKIM_RSA_BITS_MIN))
        return cli_fail(CLI_USAGE, "--bits must be a number from %d to %d (RFC 8301)", DKIM_RSA_BITS_MIN, DKIM_RSA_BITS_MAX);
    *ret_bits = bits;
    return CLI_OK;
}

static int key_spec(const struct cli *c, enum dkim_algorithm *ret, unsigned *ret_bits)
{
    const char *type = cli_has(c, CLI_TYPE) ? c->values[CLI_TYPE] : "rsa";
    if (strcmp(type, "rsa") != 0 && strcmp(type, "ed25519") != 0)
        return cli_fail(CLI_USAGE, "--type must be rsa or ed25519, not \"%s\"", type);
    *ret = type[0] == 'r' ? DKIM_RSA_SHA256 : DKIM_ED25519_SHA256;
    return cli_dkim_bits(c, *ret, ret_bits);
}

/* Converts the domain to the form used in the DNS (lower case, A-labels). */
static void take_domain(struct cli *c, struct pr_buf *keep)
{
    if (!cli_has(c, CLI_DOMAIN))
        return;
    pr_mail_domain_normalize(pr_slice_str(c->values[CLI_DOMAIN]), keep);
    c->values[CLI_DOMAIN] = pr_buf_cstr(keep);
}

int cli_dkim_take_place(struct cli *c, bool needed, struct pr_buf *keep)
{
    take_domain(c, keep);
    const char *domain = c->values[CLI_DOMAIN], *selector = c->values[CLI_SELECTOR];
    if (needed && (domain == NULL || selector == NULL))
        return cli_fail(CLI_USAGE, "--domain and --selector are required: the record is SELECTOR._domainkey.DOMAIN");
    if (domain != NULL && !pr_mail_domain_valid(pr_slice_str(domain), false))
        return cli_fail(CLI_USAGE, "\"%s\" is not a domain", domain);
    if (selector != NULL && !pr_conf_selector_valid(pr_slice_str(selector)))
        return cli_fail(CLI_USAGE, "\"%s\" is not a selector: letters, digits, hyphens, like 2026-11", selector);
    return CLI_OK;
}

static int make_file(const struct cli *c, const char *path, enum dkim_algorithm algorithm, unsigned bits)
{
    struct pr_buf pem = {0};
    struct cli_node_user user;
    int code = cli_node_user(c->values[CLI_USER], &user);
    if (code != CLI_OK)
        return code;
    if (pr_dkim_key_generate(algorithm, bits, &pem) != 0)
        code = cli_fail(CLI_FAILED, "key generation failed");
    else
        code = cli_node_create_file(path, pr_buf_slice(&pem), 0600, &user);
    if (code == CLI_OK && c->output == CLI_TABLE && user.name != NULL)
        (void)cli_note("wrote %s, readable by user %s", path, user.name);
    else if (code == CLI_OK && c->output == CLI_TABLE)
        (void)cli_note("wrote %s", path);
    pr_dkim_key_wipe(&pem);
    cli_node_user_fini(&user);
    return code;
}

/* The values are quoted, because YAML would not read no or 2026 as text. */
static void advise(const struct cli *c, const char *path)
{
    struct pr_buf file = {0};
    if (pr_conf_plain_is_safe(pr_slice_str(path)))
        pr_buf_str(&file, path);
    else
        pr_buf_json(&file, pr_slice_str(path));
    cli_note("publish the record below, then add to the configuration and reload:\n"
             "dkim:\n  keys:\n    - domain: \"%s\"\n      selector: \"%s\"\n      key_file: %s",
             c->values[CLI_DOMAIN], c->values[CLI_SELECTOR], pr_buf_cstr(&file));
    pr_buf_fini(&file);
}

static int new_key(const struct cli *c, const char *path)
{
    enum dkim_algorithm algorithm = DKIM_RSA_SHA256;
    unsigned bits = BITS_DEFAULT;
    struct dkim_records r;
    int code = key_spec(c, &algorithm, &bits);
    if (code == CLI_OK)
        code = make_file(c, path, algorithm, bits);
    if (code != CLI_OK)
        return code;
    code = cli_dkim_records_init(&r, c, false);
    if (code == CLI_OK)
        code = cli_dkim_records_add(&r, c->values[CLI_DOMAIN], c->values[CLI_SELECTOR], path);
    if (code == CLI_OK && c->output == CLI_TABLE)
        advise(c, path);
    if (code == CLI_OK)
        code = cli_dkim_records_print(&r, true);
    cli_dkim_records_fini(&r);
    return code;
}

int cli_cmd_dkim_new(struct cli *c)
{
    struct pr_buf path = {0}, domain = {0};
    int code = cli_dkim_take_place(c, true, &domain);
    if (code != CLI_OK) {
        pr_buf_fini(&domain);
        return code;
    }
    /* Print an absolute path, because it is meant for the configuration. */
    const char *given = c->n_args > 0 ? c->args[0] : NULL;
    char *folder = given != NULL && given[0] == '/' ? NULL : getcwd(NULL, 0);
    pr_buf_printf(&path, "%s%s", folder == NULL ? "" : folder, folder == NULL ? "" : "/");
    if (given != NULL)
        pr_buf_str(&path, given);
    else
        pr_buf_printf(&path, "%s.%s.pem", c->values[CLI_SELECTOR], c->values[CLI_DOMAIN]);
    code = new_key(c, pr_buf_cstr(&path));
    pr_free(folder);
    pr_buf_fini(&path);
    pr_buf_fini(&domain);
    return code;
}

/* --- dns --- */

static bool is_wanted(const struct cli *c, const struct pr_config *config, const struct pr_conf_dkim_key *k)
{
    const char *domain = c->values[CLI_DOMAIN];
    if (cli_has(c, CLI_SELECTOR) && strcmp(k->selector, c->values[CLI_SELECTOR]) != 0)
        return false;
    if (domain == NULL)
        return true;
    /* An entry may sign mail of other domains in the name of this one. */
    if (strcmp(k->domain, "*") != 0 && strcmp(pr_sender_signing_domain(k, domain), domain) == 0)
        return true;
    return pr_sender_signs(config, k, domain);
}

/* A key that cannot be read is reported; the others are still shown. */
static void add_configured(struct dkim_records *r, const struct pr_config *config, const struct pr_conf_dkim_key *k)
{
    const char *domain = pr_sender_signing_domain(k, r->c->values[CLI_DOMAIN]);
    if (domain == NULL)
        cli_note("the key %s of \"*\" signs for each domain: --domain names one", k->selector);
    else if (cli_dkim_records_add(r, domain, k->selector, pr_config_lacks(config, k) ? NULL : k->key_file) != CLI_OK)
        r->unreadable++;
}

static int add_all_configured(struct dkim_records *r)
{
    struct pr_config *config = NULL;
    int code = cli_load_config(r->c, false, &config);
    for (size_t i = 0; code == CLI_OK && i < config->dkim.n_keys; i++)
        if (is_wanted(r->c, config, &config->dkim.keys[i]))
            add_configured(r, config, &config->dkim.keys[i]);
    if (code == CLI_OK && r->n + r->unreadable == 0)
        code = cli_fail(CLI_NOTHING, "the configuration has no such key");
    pr_config_unref(config);
    return code;
}

int cli_cmd_dkim_dns(struct cli *c)
{
    struct dkim_records r = {0};
    struct pr_buf domain = {0};
    int code = cli_dkim_take_place(c, c->n_args > 0, &domain);
    if (code == CLI_OK)
        code = cli_dkim_records_init(&r, c, cli_has(c, CLI_PUBLISHED));
    if (code == CLI_OK && c->n_args > 0)
        code = cli_dkim_records_add(&r, c->values[CLI_DOMAIN], c->values[CLI_SELECTOR], c->args[0]);
    else if (code == CLI_OK)
        code = add_all_configured(&r);
    if (code == CLI_OK)
        code = cli_dkim_records_print(&r, c->n_args > 0);
    cli_dkim_records_fini(&r);
    pr_buf_fini(&domain);
    return code;
}
