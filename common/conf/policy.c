#include "common/conf/policy.h"

#include "common/base/scan.h"
#include "common/mail/address.h"

const char *const pr_tls_mode_names[PR_TLS_MODE_NR] = {"none", "opportunistic", "dane", "required", "verified", "dane-only"};

struct pr_slice pr_config_hop_name(const struct pr_conf_route *hop, struct pr_slice domain)
{
    return hop->kind == PR_ROUTE_MX ? domain : pr_slice_str(hop->text);
}

const struct pr_conf_tls *pr_config_domain_policy(const struct pr_config *c, struct pr_slice domain)
{
    bool named;
    const struct pr_conf_tls *t = pr_config_tls(c, domain, &named);
    return named ? t : NULL;
}

/* True if the connection does not cross a network. */
static bool is_local(const struct pr_conf_route *hop) { return hop->kind != PR_ROUTE_MX && hop->next_hop.host == NULL; }

static struct pr_policy hop_policy(const struct pr_config *c, struct pr_slice hop_name, const struct pr_conf_route *hop,
                                   enum pr_hop_login login, const struct pr_conf_tls *found)
{
    bool named;
    struct pr_policy p = {.entry = pr_config_tls(c, hop_name, &named)};
    if (!named && found != NULL) {
        p.entry = found;
        named = true;
    }
    p.tls = *p.entry;
    if (login == PR_HOP_LOGIN && !named) {
        p = (struct pr_policy){.by = PR_POLICY_BY_LOGIN};
        p.tls = (struct pr_conf_tls){.mode = PR_TLS_VERIFIED, .ca_file = c->delivery.tls_ca_file};
    }
    if (hop->implicit_tls && p.tls.mode == PR_TLS_NONE)
        p.tls.mode = PR_TLS_REQUIRED;
    p.dane = pr_policy_by_dane(&p.tls);
    return p;
}

struct pr_policy pr_config_hop_policy(const struct pr_config *c, struct pr_slice hop_name, const struct pr_conf_route *hop,
                                      enum pr_hop_login login)
{
    return hop_policy(c, hop_name, hop, login, NULL);
}

void pr_policy_raise(struct pr_policy *p, const struct pr_conf_route *hop, const struct pr_conf_tls *own)
{
    if (own == NULL || own->mode < PR_TLS_REQUIRED || hop->kind == PR_ROUTE_MX || is_local(hop))
        return;
    p->tls.tls_1_3 = p->tls.tls_1_3 || own->tls_1_3;
    if (own->mode <= p->tls.mode)
        return;
    p->tls.mode = own->mode;
    p->by = PR_POLICY_BY_DOMAIN;
    p->entry = own;
}

struct pr_policy pr_config_policy_with(const struct pr_config *c, struct pr_slice domain, const struct pr_conf_route *hop,
                                       enum pr_hop_login login, struct pr_policy_found found)
{
    static const struct pr_conf_tls proven = {.mode = PR_TLS_VERIFIED};
    const struct pr_conf_tls *own = pr_config_domain_policy(c, domain);
    struct pr_policy p = hop_policy(c, pr_config_hop_name(hop, domain), hop, login, hop->kind == PR_ROUTE_MX ? found.of_domain : found.of_hop);
    pr_policy_raise(&p, hop, own != NULL ? own : found.of_domain);
    pr_policy_raise(&p, hop, found.proven_only ? &proven : NULL);
    return p;
}

struct pr_policy pr_config_policy(const struct pr_config *c, struct pr_slice domain, const struct pr_conf_route *hop,
                                  enum pr_hop_login login)
{
    return pr_config_policy_with(c, domain, hop, login, (struct pr_policy_found){.of_domain = NULL});
}

/* --- values of delivery.tls_table --- */

enum { NAMES_MAX = 32 };

static enum pr_tls_mode mode_named(struct pr_slice word)
{
    static const char *const postfix[PR_TLS_MODE_NR] = {"none", "may", "dane", "encrypt", "verify", "dane-only"};
    unsigned m = 0;
    while (m < PR_TLS_MODE_NR && !pr_slice_ieq_str(word, pr_tls_mode_names[m]) && !pr_slice_ieq_str(word, postfix[m]))
        m++;
    return (enum pr_tls_mode)m;
}

/* nexthop: the domain or host that the key stands for. */
static bool add_names(struct pr_slice list, struct pr_slice nexthop, struct pr_arena *arena, struct pr_conf_tls *t)
{
    struct pr_buf name = {0};
    bool ok = true;
    while (ok && list.ptr != NULL) {
        struct pr_slice word = pr_slice_cut(list, ':', &list);
        bool below = pr_slice_ieq_str(word, "dot-nexthop"), own = below || pr_slice_ieq_str(word, "nexthop");
        if (!own && pr_slice_starts(word, PR_SLICE_LIT("."))) {
            below = true;
            word = pr_slice_from(word, 1);
        }
        word = own ? nexthop : word;
        ok = t->n_names < NAMES_MAX && pr_mail_domain_valid(word, true) && !pr_slice_ieq_str(word, "hostname");
        pr_buf_clear(&name);
        pr_buf_str(&name, below ? "." : "");
        pr_mail_domain_normalize(word, &name);
        if (ok)
            t->names[t->n_names++] = pr_arena_cstr(arena, pr_buf_slice(&name));
    }
    pr_buf_fini(&name);
    return ok;
}

/* "smtps:[mail.example.com]:465" is mail.example.com. */
static struct pr_slice host_of(struct pr_slice key)
{
    struct pr_slice rest;
    (void)pr_slice_cut(key, '[', &rest);
    return rest.ptr != NULL ? pr_slice_cut(rest, ']', &rest) : pr_slice_cut(key, ':', &rest);
}

static const char *read_attribute(struct pr_slice word, struct pr_slice nexthop, struct pr_arena *arena, struct pr_conf_tls *t, bool *ret_matches)
{
    struct pr_slice value, name = pr_slice_cut(word, '=', &value);
    if (pr_slice_ieq_str(name, "match") && value.len > 0 && t->mode == PR_TLS_VERIFIED) {
        *ret_matches = true;
        return pr_slice_ieq_str(value, "hostname") || add_names(value, nexthop, arena, t)
                   ? NULL
                   : "match= takes up to 32 of NAME, .NAME, nexthop and dot-nexthop, or hostname alone";
    }
    if (pr_slice_ieq_str(word, "protocols=>=TLSv1.3") || pr_slice_ieq_str(word, "protocols=TLSv1.3"))
        t->tls_1_3 = true;
    else if (pr_slice_ieq_str(word, "mta_sts=yes"))
        t->mta_sts = true;
    else if (!pr_slice_ieq_str(word, "protocols=>=TLSv1.2") && !pr_slice_ieq_str(word, "servername=hostname") && !pr_slice_ieq_str(word, "mta_sts=no"))
        return "after the mode there may be match= (for verified), protocols=>=TLSv1.3 and mta_sts=yes";
    return NULL;
}

const char *pr_policy_parse(const struct pr_config *c, struct pr_slice key, struct pr_slice value, struct pr_arena *arena,
                            struct pr_conf_tls *ret)
{
    struct pr_slice word = pr_take_word(&value, " \t,"), nexthop = host_of(key);
    bool secure = pr_slice_ieq_str(word, "secure"), matches = false;
    const char *wrong = NULL;
    *ret = (struct pr_conf_tls){.destination = pr_arena_cstr(arena, key),
                                .mode = secure ? PR_TLS_VERIFIED : mode_named(word),
                                .names = pr_arena_alloc(arena, NAMES_MAX * sizeof *ret->names),
                                .ca_file = c->delivery.tls_ca_file};
    if (ret->mode == PR_TLS_MODE_NR)
        return "the mode is none, opportunistic, dane, required, verified or dane-only; or may, encrypt, verify or secure";
    if (pr_policy_by_dane(ret) && !c->delivery.dns_trusted)
        return "DANE needs delivery.dns.trusted";
    while (wrong == NULL && (word = pr_take_word(&value, " \t,")).len > 0)
        wrong = read_attribute(word, nexthop, arena, ret, &matches);
    if (wrong == NULL && secure && !matches && !add_names(PR_SLICE_LIT("nexthop:dot-nexthop"), nexthop, arena, ret))
        return "secure needs a name: write match=NAME";
    return wrong;
}
