#include "common/conf/forwarding.h"

#include <unistd.h>

#include "common/conf/impl.h"
#include "common/conf/schema/schema.h"
#include "common/mailauth/dkim/key.h"
#include "common/mail/address.h"

enum { SECRET_MIN = 16 };

static bool is_listed(struct pr_slice domain, char *const *patterns, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (patterns[i] != NULL && pr_mail_domain_match(domain, pr_slice_str(patterns[i])))
            return true;
    return false;
}

static bool is_ours(const struct pr_config *c, struct pr_slice domain)
{
    return pr_conf_most_specific(&conf_impl(c)->roles, domain) != NULL;
}

bool pr_config_rewrites_sender(const struct pr_config *c, bool submitted, struct pr_slice sender_domain, struct pr_slice to_domain)
{
    const struct pr_conf_forwarding *f = &c->dkim.forwarding;
    if (f->srs.domain == NULL || (submitted && !f->srs.submitted))
        return false;
    bool stays = is_ours(c, to_domain) || is_listed(to_domain, c->ingress.relay_domains, c->ingress.n_relay_domains) ||
                 pr_slice_eq_str(to_domain, c->ingress.hosted.route);
    return !stays && !is_ours(c, sender_domain) && !is_listed(sender_domain, f->srs.exempt, f->srs.n_exempt);
}

/* ---- checks ---- */

static struct conf_mark place(const struct pr_config *c, const char *path)
{
    const struct conf_origin *o = pr_conf_origin_find(&conf_impl(c)->origins, pr_conf_schema_find(&pr_conf_schema, path), NULL);
    return o == NULL ? CONF_NO_MARK : o->mark;
}

static void check_srs(const struct pr_config *c, struct pr_conf_report *report)
{
    const struct pr_conf_forwarding *f = &c->dkim.forwarding;
    struct conf_mark at = place(c, "forwarding.srs.domain"), secret_at = place(c, "forwarding.srs.secret");
    struct pr_slice domain = pr_slice_str(f->srs.domain);
    if (f->srs.domain == NULL) {
        if (f->srs.secret != NULL)
            conf_warning(report, secret_at, "add forwarding.srs.domain", "no sender is rewritten");
        return;
    }
    if (domain.ptr[0] == '.')
        conf_error(report, at, "like forward.example.com", "senders are in one domain");
    else if (!is_listed(domain, c->ingress.own_domains, c->ingress.n_own_domains) &&
             !is_listed(domain, c->rewrite.virtual_domains, c->rewrite.n_virtual_domains))
        conf_error(report, at, "add it to ingress.own_domains or rewrite.virtual_domains", "bounces to %s would be refused", f->srs.domain);
    /* A secret that could not be read is NULL too, and has its own message. */
    if (f->srs.secret == NULL && report->errors->n_errors == 0 &&
        pr_conf_lost_find(c, pr_conf_schema_find(&pr_conf_schema, "forwarding.srs.secret"), NULL) == NULL)
        conf_error(report, at, "secret: file:/etc/postrider/srs.secret", "SRS needs a secret");
    else if (f->srs.secret != NULL && strlen(f->srs.secret) < SECRET_MIN && !pr_slice_starts(pr_slice_str(f->srs.secret), PR_SLICE_LIT("(redacted")))
        conf_error(report, secret_at, "openssl rand -base64 24", "a secret of fewer than %d characters can be guessed", SECRET_MIN);
}

/* A key that cannot be read has its own message. */
static bool may_be_rsa(const struct pr_conf_dkim_key *k)
{
    struct dkim_key *key = NULL;
    const char *why = "";
    bool rsa = !conf_is_path(k->key_file) || pr_dkim_key_load(k->key_file, &key, &why) != 0 || pr_dkim_key_algorithm(key) == DKIM_RSA_SHA256;
    pr_dkim_key_free(key);
    return rsa;
}

static void check_seal(const struct pr_config *c, struct pr_conf_report *report)
{
    const char *domain = c->dkim.forwarding.seal_as;
    struct conf_mark at = place(c, "forwarding.seal_as");
    bool found = false;
    if (domain == NULL)
        return;
    for (size_t i = 0; i < c->dkim.n_keys && !found; i++)
        found = c->dkim.keys[i].domain != NULL && strcmp(c->dkim.keys[i].domain, domain) == 0 && may_be_rsa(&c->dkim.keys[i]);
    if (!found || domain[0] == '.')
        conf_error(report, at, "postrider dkim new makes a key", "dkim.keys has no RSA key for exactly the domain %s", domain);
    if (c->ingress.mailauth.policy == PR_MAILAUTH_OFF)
        conf_warning(report, at, "ingress.mailauth.policy: mark", "nothing is sealed, because senders are not verified");
}

void pr_conf_forwarding_check(const struct pr_config *c, struct pr_conf_report *report)
{
    const struct pr_conf_rotation *r = &c->dkim.rotation;
    check_srs(c, report);
    check_seal(c, report);
    if (r->n_program > 0 && r->program[0] != NULL && r->program[0][0] != '/')
        conf_error(report, place(c, "dkim.rotation.program"), "like [/usr/bin/nsupdate, -l]", "the program needs its absolute path");
    else if (r->n_program > 0 && r->program[0] != NULL && access(r->program[0], X_OK) != 0)
        conf_warning(report, place(c, "dkim.rotation.program"), NULL, "%s cannot be run on this machine: dkim rotate fails here", r->program[0]);
}
