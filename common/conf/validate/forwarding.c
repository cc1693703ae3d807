/* forwarding.c - checks SRS, ARC sealing and the rotation of keys. */
#include <unistd.h>

#include "common/conf/load/role_files.h"
#include "common/conf/validate/check.h"
#include "common/mailauth/dkim/key.h"

enum { SECRET_MIN = 16 };

static void check_srs(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    const struct pr_conf_forwarding *f = &c->dkim.forwarding;
    struct conf_mark at = place(k, "forwarding.srs.domain", NULL), secret_at = place(k, "forwarding.srs.secret", NULL);
    struct pr_slice domain = pr_slice_str(f->srs.domain);
    if (f->srs.domain == NULL) {
        if (f->srs.secret != NULL)
            warn_at(k, secret_at, "add forwarding.srs.domain", "no sender is rewritten");
        return;
    }
    if (domain.ptr[0] == '.')
        error_at(k, at, "like forward.example.com", "senders are in one domain");
    else if (pr_conf_looks_at_files(k->report) && /* the aliases may name it */
             !pr_conf_domain_listed(domain, c->ingress.own_domains, c->ingress.n_own_domains) &&
             !pr_conf_domain_listed(domain, c->rewrite.virtual_domains, c->rewrite.n_virtual_domains))
        error_at(k, at, "add it to ingress.own_domains or rewrite.virtual_domains", "bounces to %s would be refused",
                 f->srs.domain);
    /* A secret that could not be read is NULL too, and has its own message. */
    if (f->srs.secret == NULL && k->report->errors->n_errors == 0 &&
        pr_conf_lost_find(c, pr_conf_schema_find(&pr_conf_schema, "forwarding.srs.secret"), NULL) == NULL)
        error_at(k, at, "secret: file:/etc/postrider/srs.secret", "SRS needs a secret");
    else if (f->srs.secret != NULL && strlen(f->srs.secret) < SECRET_MIN &&
             !pr_slice_starts(pr_slice_str(f->srs.secret), PR_SLICE_LIT("(redacted")))
        error_at(k, secret_at, "openssl rand -base64 24", "a secret of fewer than %d characters can be guessed",
                 SECRET_MIN);
}

/* A key that cannot be read has its own message. */
static bool may_be_rsa(const struct pr_conf_dkim_key *k)
{
    struct dkim_key *key = NULL;
    const char *why = "";
    bool rsa = !conf_is_path(k->key_file) || pr_dkim_key_load(k->key_file, &key, &why) != 0 ||
               pr_dkim_key_algorithm(key) == DKIM_RSA_SHA256;
    pr_dkim_key_free(key);
    return rsa;
}

static void check_seal(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    const char *domain = c->dkim.forwarding.seal_as;
    struct conf_mark at = place(k, "forwarding.seal_as", NULL);
    bool found = false, reads_keys = (k->report->readers & (PR_CONF_BY_DELIVERER | PR_CONF_WITH_KEYS)) != 0;
    if (domain == NULL)
        return;
    for (size_t i = 0; i < c->dkim.n_keys && !found; i++)
        found = c->dkim.keys[i].domain != NULL && strcmp(c->dkim.keys[i].domain, domain) == 0 &&
                (!reads_keys || may_be_rsa(&c->dkim.keys[i]));
    if (!found || domain[0] == '.')
        error_at(k, at, "postrider dkim new makes a key", "dkim.keys has no RSA key for exactly the domain %s", domain);
    if (c->ingress.mailauth.policy == PR_MAILAUTH_OFF)
        warn_at(k, at, "ingress.mailauth.policy: mark", "nothing is sealed, because senders are not verified");
}

void pr_conf_forwarding_check(const struct conf_check *k)
{
    const struct pr_conf_rotation *r = &k->c->dkim.rotation;
    check_srs(k);
    check_seal(k);
    if (r->n_program > 0 && r->program[0] != NULL && r->program[0][0] != '/')
        error_at(k, place(k, "dkim.rotation.program", NULL), "like [/usr/bin/nsupdate, -l]",
                 "the program needs its absolute path");
    else if (r->n_program > 0 && r->program[0] != NULL && access(r->program[0], X_OK) != 0)
        warn_at(k, place(k, "dkim.rotation.program", NULL), NULL,
                "%s cannot be run on this machine: dkim rotate fails here", r->program[0]);
}
