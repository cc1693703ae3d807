#include "common/conf/member_admin.h"

#include "common/conf/parse/lost.h"
#include "common/conf/parse/value.h"

static struct pr_hostport parsed(struct pr_slice text, struct pr_arena *arena)
{
    struct pr_hostport at = {0};
    struct conf_fault ignored = {0};
    if (text.len > 0 && pr_conf_parse_hostport(text, arena, &at, &ignored) != 0)
        at = (struct pr_hostport){0};
    pr_conf_fault_fini(&ignored);
    return at;
}

bool pr_hostport_is_on_network(const struct pr_hostport *at)
{
    return at->host != NULL && !pr_conf_host_is_loopback(pr_slice_str(at->host));
}

static bool is_lost(const struct pr_config *c, struct pr_slice section)
{
    for (const struct pr_conf_lost *l = pr_config_lost(c); l != NULL; l = l->next)
        if (pr_slice_starts(pr_slice_str(l->setting), section))
            return true;
    return false;
}

bool pr_config_admin_tls_is_lost(const struct pr_config *c) { return is_lost(c, PR_SLICE_LIT("admin.tls")); }
bool pr_config_oidc_is_lost(const struct pr_config *c) { return is_lost(c, PR_SLICE_LIT("admin.oidc")); }

bool pr_config_admin_has_tokens(const struct pr_config *c)
{
    return c->admin.n_tokens > 0 || c->admin.oidc.issuer != NULL || pr_config_oidc_is_lost(c);
}

bool pr_config_admin_has_tls(const struct pr_config *c)
{
    return pr_config_admin_tls_is_lost(c) || c->admin.tls.certificate != NULL || c->admin.tls.key != NULL ||
           c->admin.tls.ca_file != NULL || c->admin.tls.server_name != NULL;
}

struct pr_hostport pr_config_member_admin(const struct pr_config *c, const struct pr_member_addresses *m,
                                          struct pr_arena *arena)
{
    const struct pr_slice tcp = PR_SLICE_LIT("tcp://");
    for (size_t i = 0; i < c->cluster.n_listed; i++)
        if (pr_slice_eq_str(m->name, c->cluster.listed[i].name) && pr_hostport_is_set(&c->cluster.listed[i].admin))
            return c->cluster.listed[i].admin;
    struct pr_hostport at = parsed(m->admin, arena);
    bool any = at.host != NULL && (strcmp(at.host, "0.0.0.0") == 0 || strcmp(at.host, "::") == 0);
    if (any && pr_slice_starts(m->address, tcp)) {
        struct pr_hostport bus = parsed(pr_slice_from(m->address, tcp.len), arena);
        at.host = bus.host != NULL ? bus.host : at.host;
    }
    return at;
}

const char *pr_config_admin_token(const struct pr_config *c)
{
    const struct pr_conf_token *best = NULL; /* the token with the most rights */
    for (size_t i = 0; i < c->admin.n_tokens; i++) {
        const struct pr_conf_token *t = &c->admin.tokens[i];
        if (pr_config_lacks(c, t))
            continue;
        bool admin = t->role == PR_ADMIN_ADMIN, better = best == NULL || (admin && best->role != PR_ADMIN_ADMIN);
        if (better || (admin && t->content && !best->content))
            best = t;
    }
    if (c->cluster.token != NULL && (best == NULL || best->role != PR_ADMIN_ADMIN))
        return c->cluster.token;
    if (best != NULL)
        return best->token;
    return c->admin.own_token[0] != '\0' ? c->admin.own_token : NULL;
}
