#include "common/base/alloc.h"
#include "common/net/tls.h"
#include "common/net/tls_expiry.h"
#include "ingress/shell/node_internal.h"
#include "ingress/shell/policy.h"

enum { PROBLEM_MS = 5000 };

int64_t ing_expiry_of_files(const char *certificate, const char *key)
{
    struct pr_buf texts[2] = {{0}, {0}};
    struct pr_tls_ctx *tls = NULL;
    char *error = NULL;
    bool usable = certificate != NULL && key != NULL && ing_policy_read_pem(certificate, &texts[0]) == NULL &&
                  ing_policy_read_pem(key, &texts[1]) == NULL &&
                  pr_tls_server_new(texts[0].ptr, texts[1].ptr, &tls, &error) == 0;
    int64_t not_after_s = usable ? pr_tls_not_after(tls, 0) : 0;
    pr_tls_unref(tls);
    pr_free(error);
    pr_buf_fini(&texts[0]);
    pr_buf_wipe(&texts[1]);
    return not_after_s;
}

void ing_expiry_look(const struct policy *p, const struct http_expiry *http, struct pr_log *log)
{
    static const char restart[] = "Replace the file and restart the ingress.";
    for (size_t i = 0; i < p->n_listeners; i++) {
        const struct policy_listener *l = &p->listeners[i];
        struct pr_conf_certificate c;
        for (size_t j = 0; l->tls != NULL && pr_conf_listener_certificate(p->config, l->conf, j, &c); j++)
            pr_tls_expiry_look(log, c.certificate, pr_tls_not_after(l->tls, j), PROBLEM_MS, "Replace the file.");
    }
    pr_tls_expiry_look(log, p->config->ingress.http.certificate, http->inject_s, PROBLEM_MS, restart);
    pr_tls_expiry_look(log, p->config->feedback.unsubscribe.certificate, http->unsubscribe_s, PROBLEM_MS, restart);
}
