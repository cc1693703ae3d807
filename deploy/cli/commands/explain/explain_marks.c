/* explain_marks.c - the marks that mail would get without a header field that names others, each with the setting that decides. */
#include <stdio.h>

#include "common/conf/load.h"
#include "common/conf/receiving/principal.h"
#include "common/conf/suppression.h"
#include "deploy/cli/commands/explain/explain.h"

const struct pr_conf_listener *cli_explain_listener(const struct pr_config *c, const char *name, bool login)
{
    for (size_t i = 0; i < c->ingress.n_listeners; i++) {
        const struct pr_conf_listener *l = &c->ingress.listeners[i];
        if (name != NULL ? strcmp(l->name, name) == 0 : !login || pr_conf_listener_auth(l) != PR_LISTENER_AUTH_OFF)
            return l;
    }
    return NULL;
}

static bool has_pool(const void *config, struct pr_slice name)
{
    return pr_config_has_pool(config, name);
}

struct parties {
    const struct pr_conf_listener *listener;
    const struct pr_conf_login *login;
    struct principal of_listener, of_login;
};

static struct parties find_parties(const struct cli *c, const struct pr_config *config)
{
    const char *name = c->values[CLI_LOGIN];
    struct parties p = {.listener = cli_explain_listener(config, c->values[CLI_LISTENER], name != NULL),
                        .login = name == NULL ? NULL : pr_config_login(config, pr_slice_str(name))};
    if (p.listener != NULL)
        p.of_listener = pr_conf_listener_principal(p.listener);
    p.of_login = pr_config_user(config, pr_slice_str(name));
    return p;
}

static struct ing_marked decide(const struct pr_config *config, const struct parties *p)
{
    struct ing_pools pools = {has_pool, config};
    struct ing_marked marked;
    ing_marks_decide(NULL, &p->of_listener, &p->of_login, &pools, &marked);
    return marked;
}

void cli_explain_marks(const struct cli *c, const struct pr_config *config, struct mail_marks *ret, struct pr_buf by[MAIL_MARK_NR])
{
    struct parties p = find_parties(c, config);
    *ret = decide(config, &p).marks;
    for (unsigned i = 0; i < MAIL_MARK_NR; i++) {
        bool by_login = p.of_login.marks.of[i].len > 0;
        char path[64];
        (void)snprintf(path, sizeof path, "%s.%s", by_login ? "ingress.auth.logins[]" : "ingress.listeners[]", pr_mail_mark_names[i]);
        pr_buf_printf(&by[i], "%s, ", path);
        if (!pr_config_where(config, path, by_login ? (const void *)p.login : (const void *)p.listener, &by[i]))
            pr_buf_str(&by[i], "the default");
    }
    if (cli_has(c, CLI_TENANT)) {
        ret->of[MAIL_MARK_TENANT] = pr_slice_str(c->values[CLI_TENANT]);
        pr_buf_clear(&by[MAIL_MARK_TENANT]);
        pr_buf_str(&by[MAIL_MARK_TENANT], "--tenant");
    }
}

struct mail_suppress_query cli_explain_query(const struct cli *c, const struct pr_config *config, struct pr_slice address, bool at_rcpt)
{
    struct parties p = find_parties(c, config);
    struct ing_marked m = decide(config, &p);
    unsigned may = at_rcpt ? ing_marks_may(&p.of_listener, cli_has(c, CLI_LOGIN) ? &p.of_login : NULL) : 0;
    return (struct mail_suppress_query){.address = address,
                                        .tenant = !at_rcpt && cli_has(c, CLI_TENANT) ? pr_slice_str(c->values[CLI_TENANT]) : m.marks.of[MAIL_MARK_TENANT],
                                        .class_ = (may & 1u << MAIL_MARK_CLASS) != 0 ? MAIL_CLASS_TRANSACTIONAL : m.class_,
                                        .individual = at_rcpt && m.may_bypass,
                                        .own = pr_conf_own_tenants(config),
                                        .tenant_open = (may & 1u << MAIL_MARK_TENANT) != 0};
}

void cli_explain_marks_line(const struct cli *c, const struct pr_config *config, bool trusted, struct pr_buf *out)
{
    struct parties p = find_parties(c, config);
    struct mail_marks marks = decide(config, &p).marks;
    bool login = c->values[CLI_LOGIN] != NULL;
    unsigned may = login || trusted ? ing_marks_may(&p.of_listener, login ? &p.of_login : NULL) : 0;
    const char *between = "";
    for (unsigned i = 0; i < MAIL_MARK_NR; i++) {
        if (marks.of[i].len > 0)
            pr_buf_printf(out, "%s%s %.*s", between, pr_mail_mark_names[i], PR_SLICE_ARG(marks.of[i]));
        between = ", ";
    }
    pr_buf_str(out, may == 0 ? "; the client may name none of them in the header" : "; in the header the client may name ");
    between = "";
    for (unsigned i = 0; i < MAIL_MARK_NR; i++)
        if ((may >> i & 1) != 0) {
            pr_buf_printf(out, "%s%s", between, pr_mail_mark_names[i]);
            between = ", ";
        }
}
