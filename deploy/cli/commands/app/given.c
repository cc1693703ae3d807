#include "deploy/cli/commands/app/given.h"

#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/member_admin.h"
#include "common/conf/parse/value.h"
#include "common/mail/address.h"
#include "deploy/cli/base/commands.h"

#define DEFAULT_HTTP_API "0.0.0.0:8443"

static bool is_file(const char *given, const char *path)
{
    struct stat a, b;
    return path != NULL && stat(given, &a) == 0 && stat(path, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

static bool parse_address(const char *text, struct pr_arena *arena, struct pr_hostport *ret)
{
    struct conf_fault ignored = {0};
    *ret = (struct pr_hostport){0};
    int rc = pr_conf_parse_hostport(pr_slice_str(text), arena, ret, &ignored);
    pr_conf_fault_fini(&ignored);
    return rc == 0;
}

static bool is_address(const char *given, const struct pr_hostport *at)
{
    struct pr_arena arena = {0};
    struct pr_hostport parsed;
    bool same = parse_address(given, &arena, &parsed) && parsed.port == at->port &&
                pr_slice_eq(pr_slice_str(parsed.host), pr_slice_str(at->host)) &&
                pr_slice_eq(pr_slice_str(parsed.unix_path), pr_slice_str(at->unix_path));
    pr_arena_fini(&arena);
    return same;
}

/* ---- options for a new configuration ---- */

static bool has_listener(const char *given, const struct pr_config *config, bool submission)
{
    for (size_t i = 0; i < config->ingress.n_listeners; i++)
        if ((config->ingress.listeners[i].kind == PR_LISTENER_SUBMISSION) == submission &&
            is_address(given, &config->ingress.listeners[i].address))
            return true;
    return false;
}

static bool listens(const char *given, const struct pr_config *config) { return has_listener(given, config, false); }

static bool takes_submissions(const char *given, const struct pr_config *config)
{
    return has_listener(given, config, true);
}

static bool serves_links(const char *given, const struct pr_config *config)
{
    return is_address(given, &config->feedback.unsubscribe.address);
}

static bool is_hostname(const char *given, const struct pr_config *config)
{
    struct pr_buf name = {0};
    pr_mail_domain_normalize(pr_slice_str(given), &name);
    name.len -= pr_slice_iends(pr_buf_slice(&name), PR_SLICE_LIT("."));
    bool same = pr_slice_ieq_str(pr_buf_slice(&name), config->hostname);
    pr_buf_fini(&name);
    return same;
}

static bool is_source(const char *given, const struct pr_config *config)
{
    for (size_t i = 0; i < config->n_sources; i++)
        if (pr_slice_eq_str(pr_slice_str(config->sources[i].ipv4), given))
            return true;
    return false;
}

static bool is_data_dir(const char *given, const struct pr_config *config) { return is_file(given, config->data_dir); }

static bool owns_data(const char *given, const struct pr_config *config)
{
    const struct passwd *user = getpwnam(given);
    struct stat dir;
    return user != NULL && stat(config->data_dir, &dir) == 0 && dir.st_uid == user->pw_uid;
}

int cli_app_check_options(const struct cli *c, const struct pr_config *config)
{
    static const struct {
        enum cli_option option;
        bool (*agrees)(const char *given, const struct pr_config *config);
        const char *setting;
    } all[] = {
        {CLI_HOSTNAME, is_hostname, "hostname"},
        {CLI_LISTEN, listens, "ingress.listeners"},
        {CLI_SUBMISSION, takes_submissions, "ingress.listeners"},
        {CLI_UNSUBSCRIBE, serves_links, "feedback.unsubscribe.address"},
        {CLI_WARM_UP, is_source, "sources"},
        {CLI_DATA_DIR, is_data_dir, "data_dir"},
        {CLI_USER, owns_data, "the owner of data_dir"},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(all); i++)
        if (cli_has(c, all[i].option) && !all[i].agrees(c->values[all[i].option], config))
            return cli_fail(CLI_USAGE, "--%s differs from the existing configuration: omit it, or first change %s",
                            cli_options[all[i].option].name, all[i].setting);
    return CLI_OK;
}

/* ---- the HTTP API ---- */

static bool is_other_file(const struct cli *c, enum cli_option option, const char *path)
{
    return cli_has(c, option) && !is_file(c->values[option], path);
}

static bool is_usable(const char *path) { return path != NULL && path[0] == '/' && access(path, R_OK) == 0; }

int cli_app_plan_http(const struct cli *c, const struct pr_config *config, bool needed, struct pr_arena *arena,
                      struct app_http *ret)
{
    const struct pr_hostport *present = &config->ingress.http.address;
    const char *certificate = config->ingress.http.certificate, *address = c->values[CLI_HTTP_API];
    bool on = pr_hostport_is_set(present);
    if (address == NULL && needed && !on)
        address = DEFAULT_HTTP_API;
    *ret = (struct app_http){.address = *present};
    if (address != NULL && !parse_address(address, arena, &ret->address))
        return cli_fail(CLI_USAGE, "--http-api must be an address like " DEFAULT_HTTP_API);
    ret->new_certificate =
        is_other_file(c, CLI_TLS_CERT, certificate) || is_other_file(c, CLI_TLS_KEY, config->ingress.http.key);
    ret->changes = ret->new_certificate || (address != NULL && !is_address(address, present));
    ret->has_tls = (ret->new_certificate || certificate != NULL) && ret->address.host != NULL;
    if (ret->new_certificate && address == NULL && (!on || certificate == NULL))
        return cli_fail(
            CLI_USAGE,
            "--tls-cert and --tls-key are for the HTTP API, which %s: omit them, or add --http-api " DEFAULT_HTTP_API,
            on ? "has no TLS so far" : "is off");
    bool exposed = ret->changes && certificate == NULL && pr_hostport_is_on_network(&ret->address);
    if ((ret->new_certificate || exposed) && !(is_usable(c->values[CLI_TLS_CERT]) && is_usable(c->values[CLI_TLS_KEY])))
        return cli_fail(CLI_USAGE, "the HTTP API needs --tls-cert and --tls-key, as absolute paths of readable files");
    return CLI_OK;
}
