#include "common/conf/delivery/policy.h"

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

static void add_route(const struct pr_config *c, const struct pr_conf_route_options *own, bool named, struct pr_policy *p)
{
    struct pr_conf_tls *t = &p->tls;
    if (own->tls.mode != 0 && !named && (p->by != PR_POLICY_BY_LOGIN || own->tls.mode - 1 > t->mode)) {
        t->mode = (enum pr_tls_mode)(own->tls.mode - 1);
        p->by = PR_POLICY_BY_ROUTE;
    }
    if (own->tls.min_version != 0 && !(named && t->own_version)) {
        t->own_version = true;
        t->tls_1_3 = own->tls.min_version == 2;
    }
    if (own->tls.ciphers != NULL && !(named && t->ciphers != NULL))
        t->ciphers = own->tls.ciphers;
    if (own->tls.ca_file != NULL && !(named && t->ca_file != c->delivery.tls_ca_file))
        t->ca_file = own->tls.ca_file;
    if (own->tls.certificate != NULL && !(named && t->certificate != NULL)) {
        t->certificate = own->tls.certificate;
        t->key = own->tls.key;
    }
}

struct pr_conf_tls pr_policy_complete(const struct pr_config *c, struct pr_conf_tls t)
{
    bool mandatory = t.mode >= PR_TLS_REQUIRED;
    if (!t.own_version)
        t.tls_1_3 = t.tls_1_3 || (mandatory ? c->delivery.tls_mandatory_1_3 : c->delivery.tls_1_3);
    if (t.ciphers == NULL)
        t.ciphers = mandatory && c->delivery.tls_mandatory_ciphers != NULL ? c->delivery.tls_mandatory_ciphers : c->delivery.tls_ciphers;
    if (t.certificate == NULL) {
        t.certificate = c->delivery.tls_certificate;
        t.key = c->delivery.tls_key;
    }
    return t;
}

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
    add_route(c, &hop->own, named, &p);
    if (hop->implicit_tls && p.tls.mode == PR_TLS_NONE)
        p.tls.mode = PR_TLS_REQUIRED;
    p.dane = pr_policy_by_dane(&p.tls);
    if (login == PR_HOP_LOGIN && p.tls.mode != PR_TLS_NONE && p.tls.mode < PR_TLS_VERIFIED) {
        p.by = PR_POLICY_BY_LOGIN;
        p.tls.mode = PR_TLS_VERIFIED;
    }
    if (login == PR_HOP_LOGIN_UNVERIFIED && !named && p.tls.mode <= PR_TLS_REQUIRED) {
        p.by = PR_POLICY_BY_LOGIN;
        p.tls.mode = PR_TLS_REQUIRED;
    }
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

/* Postfix's list of names, !names and bounds. Only whether it has TLS 1.2 counts. */
static const char *read_protocols(struct pr_slice list, struct pr_conf_tls *t)
{
    static const char *const names[] = {"SSLv2", "SSLv3", "TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"};
    enum { V_1_2 = 1 << 4, V_1_3 = 1 << 5 };
    unsigned listed = 0, barred = 0;
    for (struct pr_slice word; (word = pr_take_word(&list, ":")).len > 0;) {
        size_t sign = word.ptr[0] == '!' ? 1 : pr_slice_starts(word, PR_SLICE_LIT(">=")) ? 2 : 0;
        unsigned v = 0;
        while (v < PR_ARRAY_LEN(names) && !pr_slice_ieq_str(pr_slice_from(word, sign), names[v]))
            v++;
        if (v == PR_ARRAY_LEN(names))
            return "protocols= takes versions like TLSv1.3, !TLSv1 and >=TLSv1.2";
        listed |= sign == 0 ? 1u << v : 0;
        barred |= sign == 1 ? 1u << v : sign == 2 ? (1u << v) - 1 : 0;
    }
    unsigned allowed = (listed != 0 ? listed : ~0u) & ~barred;
    t->own_version = true;
    t->tls_1_3 = (allowed & V_1_2) == 0;
    return (allowed & (V_1_2 | V_1_3)) != 0 ? NULL : "protocols= must allow TLSv1.2 or TLSv1.3";
}

/* grade: of ciphers=; excluded: of exclude=. */
static const char *read_ciphers(const struct pr_config *c, struct pr_slice grade, struct pr_slice excluded, struct pr_arena *arena,
                                struct pr_conf_tls *t)
{
    struct pr_buf list = {0};
    const char *general = pr_policy_complete(c, *t).ciphers;
    bool high = pr_slice_ieq_str(grade, "high");
    if (grade.len > 0 && !high && !pr_slice_ieq_str(grade, "medium"))
        return "ciphers= is high or medium";
    pr_buf_printf(&list, "%s%s", general != NULL ? general : "DEFAULT", high ? ":!MEDIUM:!LOW" : "");
    for (struct pr_slice word; (word = pr_take_word(&excluded, ":")).len > 0;)
        pr_buf_printf(&list, ":!%.*s", PR_SLICE_ARG(word));
    t->ciphers = pr_arena_take_cstr(arena, &list);
    return NULL;
}

static const char *read_attribute(const struct pr_config *c, struct pr_slice word, struct pr_slice nexthop, struct pr_arena *arena,
                                  struct pr_conf_tls *t, bool *ret_matches)
{
    struct pr_slice value, name = pr_slice_cut(word, '=', &value);
    if (pr_slice_ieq_str(name, "match") && value.len > 0 && t->mode == PR_TLS_VERIFIED) {
        *ret_matches = true;
        return pr_slice_ieq_str(value, "hostname") || add_names(value, nexthop, arena, t)
                   ? NULL
                   : "match= takes up to 32 of NAME, .NAME, nexthop and dot-nexthop, or hostname alone";
    }
    if (pr_slice_ieq_str(name, "protocols") && value.len > 0)
        return read_protocols(value, t);
    if (pr_slice_ieq_str(name, "ciphers") && value.len > 0)
        return read_ciphers(c, value, PR_SLICE_LIT(""), arena, t);
    if (pr_slice_ieq_str(name, "exclude") && value.len > 0)
        return read_ciphers(c, PR_SLICE_LIT(""), value, arena, t);
    if (pr_slice_ieq_str(word, "mta_sts=yes"))
        t->mta_sts = true;
    else if (!pr_slice_ieq_str(word, "servername=hostname") && !pr_slice_ieq_str(word, "mta_sts=no"))
        return "after the mode there may be match= (for verified), protocols=, ciphers=, exclude= and mta_sts=yes";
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
        wrong = read_attribute(c, word, nexthop, arena, ret, &matches);
    if (wrong == NULL && secure && !matches && !add_names(PR_SLICE_LIT("nexthop:dot-nexthop"), nexthop, arena, ret))
        return "secure needs a name: write match=NAME";
    return wrong;
}
