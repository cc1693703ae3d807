/* feedback_check.c - what is wrong with the section `feedback`, or has no effect. */
#include <unistd.h>

#include "common/base/scan.h"
#include "common/conf/feedback.h"
#include "common/conf/validate/check.h"
#include "common/conf/parse/value.h"

enum { SECRET_MIN = 16 };

static bool listens(const struct pr_conf_feedback *f) { return f->unsubscribe.address.host != NULL || f->unsubscribe.address.unix_path != NULL; }

static void check_keys(const struct conf_check *k)
{
    const struct pr_conf_feedback *f = &k->c->feedback;
    const char *user = f->verp.scope.n_classes > 0      ? "feedback.verp.classes"
                       : f->unsubscribe.url != NULL     ? "feedback.unsubscribe.url"
                       : f->n_complaint_addresses > 0   ? "feedback.complaint_addresses"
                       : listens(f)                     ? "feedback.unsubscribe.address"
                                                        : NULL;
    if (f->n_keys == 0 && user != NULL)
        conf_error(k->report, place(k, user, NULL), "keys: [{secret: file:/etc/postrider/feedback.secret}]", "%s needs feedback.keys", user);
    if (f->n_keys > 0 && user == NULL)
        conf_warning(k->report, place(k, "feedback.keys", NULL), "add feedback.verp.classes or feedback.unsubscribe.url",
                     "no new mail gets a return path or an unsubscribe link");
    if ((f->verp.scope.n_classes > 0 || f->unsubscribe.url != NULL) && k->c->ingress.recipients_max > PR_FEEDBACK_RCPTS_MAX)
        conf_warning(k->report, place(k, "ingress.limits.recipients", NULL), "lower it",
                     "a message with more than %d recipients gets no return paths and no unsubscribe links", PR_FEEDBACK_RCPTS_MAX);
    for (size_t i = 0; i < f->n_keys; i++) {
        struct pr_slice secret = pr_slice_str(f->keys[i].secret);
        if (secret.ptr != NULL && secret.len < SECRET_MIN && !pr_slice_starts(secret, PR_SLICE_LIT("(redacted")))
            conf_error(k->report, place(k, "feedback.keys[].secret", &f->keys[i]), "openssl rand -base64 24",
                       "a secret of fewer than %d characters can be guessed", SECRET_MIN);
    }
}

static void check_verp(const struct conf_check *k)
{
    const struct pr_conf_feedback *f = &k->c->feedback;
    if (f->verp.domain != NULL && f->verp.domain[0] == '.')
        conf_error(k->report, place(k, "feedback.verp.domain", NULL), "like bounces.example.com", "return paths are in one domain");
    if (f->verp.prefix != NULL && (!pr_is_alnum(f->verp.prefix[0]) || !pr_all_alnum(pr_slice_str(f->verp.prefix), "-_+=")))
        conf_error(k->report, place(k, "feedback.verp.prefix", NULL), "like bounce", "a prefix begins with a letter or digit; the rest may also have - _ + =");
    if (f->verp.scope.n_classes == 0 && (f->verp.domain != NULL || f->verp.scope.n_tenants > 0))
        conf_warning(k->report, place(k, f->verp.domain != NULL ? "feedback.verp.domain" : "feedback.verp.tenants", NULL), "add classes: [bulk]",
                     "no mail gets a return path of its own");
}

static void check_address(const struct conf_check *k, const char *setting, const char *text)
{
    struct mail_address a;
    struct pr_slice rest;
    struct pr_buf ascii = {0};
    if (text != NULL && (pr_mail_mailbox_ascii(pr_slice_str(text), &ascii) != 0 ||
                         pr_mail_address_parse(pr_buf_slice(&ascii), MAIL_ADDRESS_BARE, &a, &rest) != 0 || a.kind != MAIL_ADDRESS_DOMAIN))
        conf_error(k->report, place(k, setting, NULL), "like abuse@example.com, with ASCII before the @", "\"%s\" is not a mail address", text);
    pr_buf_fini(&ascii);
}

static void check_addresses(const struct conf_check *k)
{
    const struct pr_conf_feedback *f = &k->c->feedback;
    struct pr_buf to = {0};
    struct verp_name name;
    for (size_t i = 0; i < f->n_complaint_addresses; i++)
        check_address(k, "feedback.complaint_addresses", f->complaint_addresses[i]);
    check_address(k, "feedback.forward_to", f->forward_to);
    if (f->n_complaint_addresses > 0 && f->verp.scope.n_classes == 0 && f->unsubscribe.url == NULL)
        conf_warning(k->report, place(k, "feedback.complaint_addresses", NULL), "add feedback.verp.classes or feedback.unsubscribe.url",
                     "complaints are only forwarded, because no mail carries a signed name to match them by");
    if (f->n_keys == 0 || k->c->hostname == NULL)
        return;
    pr_config_feedback_forward_to(k->c, &to);
    if (pr_config_feedback_address(k->c, pr_buf_slice(&to), (pr_wall){0}, &name) == PR_FEEDBACK_COMPLAINTS)
        conf_error(k->report, place(k, f->forward_to != NULL ? "feedback.forward_to" : "feedback.complaint_addresses", NULL),
                   "set feedback.forward_to to a mailbox that somebody reads", "%s is a complaint address, so it cannot receive unrecognized mail",
                   pr_buf_cstr(&to));
    else if (f->forward_to == NULL && k->c->ingress.n_own_domains == 0)
        conf_warning(k->report, place(k, "feedback.keys", NULL), "set feedback.forward_to to a mailbox that somebody reads",
                     "unrecognized mail goes to %s, which is in none of ingress.own_domains", pr_buf_cstr(&to));
    pr_buf_fini(&to);
}

static void check_url(const struct conf_check *k)
{
    const char *url = k->c->feedback.unsubscribe.url;
    struct conf_mark at = place(k, "feedback.unsubscribe.url", NULL);
    bool tls = strncmp(url, "https://", 8) == 0, clear = strncmp(url, "http://", 7) == 0;
    const char *host = url + (tls ? 8 : clear ? 7 : 0);
    if ((!tls && !clear) || host[0] == '\0' || host[0] == '/' || !pr_all_alnum(pr_slice_str(host), "-._~:/[]"))
        conf_error(k->report, at, "like https://unsubscribe.example.com", "this must be an https URL in ASCII, without a login, query or fragment");
    else if (clear)
        conf_warning(k->report, at, "use https", "mailbox providers ignore a one-click link without TLS (RFC 8058)");
    if (!listens(&k->c->feedback))
        conf_warning(k->report, at, "add feedback.unsubscribe.address", "no ingress with this configuration answers the links");
    if (k->c->feedback.unsubscribe.scope.n_classes == 0)
        conf_warning(k->report, place(k, "feedback.unsubscribe.classes", NULL), "like [bulk]", "no mail gets an unsubscribe link");
    if (k->c->dkim.n_keys == 0)
        conf_warning(k->report, at, "postrider dkim new makes a key", "mailbox providers ignore a one-click link without a DKIM signature (RFC 8058)");
}

static void check_unsubscribe(const struct conf_check *k)
{
    static const char certificate[] = "feedback.unsubscribe.certificate", key[] = "feedback.unsubscribe.key";
    const struct pr_conf_feedback *f = &k->c->feedback;
    struct in6_addr a;
    if (f->unsubscribe.url != NULL)
        check_url(k);
    else if (listens(f) || f->unsubscribe.scope.n_tenants > 0)
        conf_warning(k->report, place(k, listens(f) ? "feedback.unsubscribe.address" : "feedback.unsubscribe.tenants", NULL),
                     "add feedback.unsubscribe.url", "no new mail gets an unsubscribe link");
    if (f->unsubscribe.address.host != NULL && !pr_conf_parse_address(pr_slice_str(f->unsubscribe.address.host), &a))
        conf_error(k->report, place(k, "feedback.unsubscribe.address", NULL), "127.0.0.1:8026, or unix:/path", "a listener needs an IP address");
    if ((f->unsubscribe.certificate == NULL) != (f->unsubscribe.key == NULL))
        conf_error(k->report, place(k, f->unsubscribe.key == NULL ? certificate : key, NULL), "a certificate and its key", "one of certificate and key is missing");
    else if (f->unsubscribe.certificate != NULL && !listens(f))
        conf_warning(k->report, place(k, certificate, NULL), NULL, "this has no effect: feedback.unsubscribe.address is not set");
    pr_conf_check_readable(k, certificate, NULL, f->unsubscribe.certificate);
    pr_conf_check_readable(k, key, NULL, f->unsubscribe.key);
}

void pr_conf_feedback_check(const struct conf_check *k)
{
    check_keys(k);
    check_verp(k);
    check_addresses(k);
    check_unsubscribe(k);
}
