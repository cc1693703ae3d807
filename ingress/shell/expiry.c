#include "common/http/certificate.h"
#include "common/net/tls.h"
#include "common/net/tls_expiry.h"
#include "ingress/shell/node_internal.h"
#include "ingress/shell/policy.h"

enum { PROBLEM_MS = 5000 };

static const char cure[] = "Replace the file.";

static void look_at_door(const struct http_door *d, const char *file)
{
    if (d != NULL)
        pr_tls_expiry_look(d->log, file, pr_http_certificate_not_after(d->certificate), PROBLEM_MS, cure);
}

void ing_expiry_look(const struct node *n)
{
    const struct policy *p = n->policy;
    for (size_t i = 0; i < p->n_listeners; i++) {
        const struct policy_listener *l = &p->listeners[i];
        struct pr_conf_certificate c;
        for (size_t j = 0; l->tls != NULL && pr_conf_listener_certificate(p->config, l->conf, j, &c); j++)
            pr_tls_expiry_look(n->shared.log, c.certificate, pr_tls_not_after(l->tls, j), PROBLEM_MS, cure);
    }
    look_at_door(ing_inject_door(n->inject), p->config->ingress.http.certificate);
    look_at_door(ing_unsubscribe_door(n->unsubscribe), p->config->feedback.unsubscribe.certificate);
}
