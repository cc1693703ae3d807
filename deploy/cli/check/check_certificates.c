#include <time.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/net/tls.h"
#include "common/sys/file.h"
#include "deploy/cli/check/check_files.h"

enum { PEM_MAX = 1 << 20 };

static const char *read_pem(const char *path, struct pr_buf *out)
{
    struct pr_text_fault fault;
    int err = pr_file_read_text(path, PEM_MAX, out, &fault);
    (void)pr_buf_cstr(out);
    return err != 0                                                                        ? "cannot be read as text"
           : pr_slice_find_slice(pr_buf_slice(out), PR_SLICE_LIT("-----BEGIN ")) == SIZE_MAX ? "not a PEM file"
                                                                                             : NULL;
}

/* Where the key is given. */
struct place {
    const struct pr_config *config;
    const char *setting;
    const void *element;
    struct pr_conf_errors *errors;
};

static void say(const struct place *at, const char *file, const char *why)
{
    cli_finding_at(at->config, at->setting, at->element, PR_CONF_ERROR, at->errors, "%s: %s", file, why);
}

/* Only a warning: the daemons start with it, and most mail servers do not verify it. */
static void check_expiry(const struct place *at, const char *file, int64_t not_after_s)
{
    if (not_after_s > time(NULL))
        return;
    cli_finding_at(at->config, at->setting, at->element, PR_CONF_WARNING, at->errors,
                   "%s: the certificate has expired, so peers that verify it refuse the connection", file);
}

/* As the daemons do it. */
static void check_pair(struct place at, const char *certificate, const char *key)
{
    struct pr_buf texts[2] = {{0}, {0}};
    const char *const files[2] = {certificate, key};
    struct pr_tls_ctx *tls = NULL;
    char *error = NULL;
    bool good = true;
    if (certificate == NULL || key == NULL || access(certificate, R_OK) != 0 || access(key, R_OK) != 0)
        return;
    for (size_t i = 0; i < 2; i++) {
        const char *why = read_pem(files[i], &texts[i]);
        good = good && why == NULL;
        if (why != NULL)
            say(&at, files[i], why);
    }
    if (good && pr_tls_server_new(texts[0].ptr, texts[1].ptr, &tls, &error) != 0)
        say(&at, strstr(error, "bad key") != NULL ? key : certificate, error);
    else if (good)
        check_expiry(&at, certificate, pr_tls_not_after(tls, 0));
    pr_free(error);
    pr_tls_unref(tls);
    pr_buf_fini(&texts[0]);
    pr_buf_wipe(&texts[1]);
}

/* Authorities. Without a certificate in it, every handshake that must be verified fails. */
static void check_authorities(struct place at, const char *file)
{
    struct pr_tls_ctx *tls = NULL;
    char *error = NULL;
    if (file != NULL && access(file, R_OK) == 0 && pr_tls_client_new(true, file, &tls, &error) != 0)
        say(&at, file, "there is no certificate in it");
    pr_free(error);
    pr_tls_unref(tls);
}

static void check_list(struct place at, const char *ciphers, const char *curves)
{
    const char *list = ciphers != NULL ? ciphers : curves;
    const char *why = list == NULL ? NULL : pr_tls_algorithms_fault(&(struct pr_tls_algorithms){.ciphers = ciphers, .curves = curves});
    if (why != NULL)
        say(&at, list, why);
}

static void check_client(const struct pr_config *c, struct pr_conf_errors *e)
{
    check_pair((struct place){c, "delivery.tls_key", NULL, e}, c->delivery.tls_certificate, c->delivery.tls_key);
    check_list((struct place){c, "delivery.tls_ciphers", NULL, e}, c->delivery.tls_ciphers, NULL);
    check_list((struct place){c, "delivery.tls_mandatory_ciphers", NULL, e}, c->delivery.tls_mandatory_ciphers, NULL);
    check_list((struct place){c, "delivery.tls_curves", NULL, e}, NULL, c->delivery.tls_curves);
    for (size_t i = 0; i < c->n_routes; i++) {
        const struct pr_conf_route *x = &c->routes[i];
        check_pair((struct place){c, "routes[].tls.key", x, e}, x->own.tls.certificate, x->own.tls.key);
        check_authorities((struct place){c, "routes[].tls.ca_file", x, e}, x->own.tls.ca_file);
        check_list((struct place){c, "routes[].tls.ciphers", x, e}, x->own.tls.ciphers, NULL);
    }
}

void cli_check_certificates(const struct pr_config *c, struct pr_conf_errors *e)
{
    for (size_t i = 0; i < c->ingress.n_certificates; i++) {
        const struct pr_conf_certificate *x = &c->ingress.certificates[i];
        check_pair((struct place){c, "ingress.certificates[].key", x, e}, x->certificate, x->key);
    }
    for (size_t i = 0; i < c->ingress.n_listeners; i++) {
        const struct pr_conf_listener *x = &c->ingress.listeners[i];
        check_pair((struct place){c, "ingress.listeners[].tls.key", x, e}, x->tls_certificate, x->tls_key);
        check_authorities((struct place){c, "ingress.listeners[].tls.client_ca", x, e}, x->tls_client_ca);
        check_list((struct place){c, "ingress.listeners[].tls.ciphers", x, e}, x->tls_ciphers, NULL);
        check_list((struct place){c, "ingress.listeners[].tls.curves", x, e}, NULL, x->tls_curves);
    }
    check_pair((struct place){c, "admin.tls.key", NULL, e}, c->admin.tls.certificate, c->admin.tls.key);
    check_authorities((struct place){c, "admin.tls.ca_file", NULL, e}, c->admin.tls.ca_file);
    check_pair((struct place){c, "ingress.http.key", NULL, e}, c->ingress.http.certificate, c->ingress.http.key);
    check_pair((struct place){c, "feedback.unsubscribe.key", NULL, e}, c->feedback.unsubscribe.certificate, c->feedback.unsubscribe.key);
    for (size_t i = 0; i < c->events.n_consumers; i++)
        check_authorities((struct place){c, "events.consumers[].webhook.ca_file", &c->events.consumers[i], e}, c->events.consumers[i].webhook.ca_file);
    for (size_t i = 0; i < c->delivery.n_tls_policies; i++) {
        const struct pr_conf_tls *x = &c->delivery.tls_policies[i];
        check_pair((struct place){c, "delivery.tls_policies[].key", x, e}, x->certificate, x->key);
        check_list((struct place){c, "delivery.tls_policies[].ciphers", x, e}, x->ciphers, NULL);
        if (x->ca_file != c->delivery.tls_ca_file)
            check_authorities((struct place){c, "delivery.tls_policies[].ca_file", x, e}, x->ca_file);
    }
    check_authorities((struct place){c, "delivery.tls_ca_file", NULL, e}, c->delivery.tls_ca_file);
    check_client(c, e);
}
