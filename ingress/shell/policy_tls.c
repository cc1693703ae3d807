/* TLS of a listener from its files. They are read into memory first, so that the hash compared with the last policy is
 * that of the data in use. */
#include <errno.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/conf/parse/lost.h"
#include "common/sys/file.h"
#include "ingress/shell/policy.h"
#include "ingress/shell/smtp/command_filter.h"

enum { FILE_MAX = 1 << 20, IDENTITIES_MAX = 65 };

/* PEM texts of one listener. */
struct texts {
    struct pr_buf certificate[IDENTITIES_MAX], key[IDENTITIES_MAX], client_ca;
    size_t n;
};

/* Returns NULL, or what is wrong. */
static const char *read_pem(const char *path, struct pr_buf *out)
{
    struct pr_text_fault fault;
    int err = pr_file_read_text(path, FILE_MAX, out, &fault);
    (void)pr_buf_cstr(out);
    return err == EFBIG    ? "too large for a PEM file"
           : err == EINVAL ? "not a file"
           : err != 0      ? strerrordesc_np(err)
           : pr_slice_find_slice(pr_buf_slice(out), PR_SLICE_LIT("-----BEGIN ")) == SIZE_MAX ? "not a PEM file"
                                                                                             : NULL;
}

static void texts_free(struct texts *t)
{
    for (size_t i = 0; i < t->n; i++) {
        pr_buf_fini(&t->certificate[i]);
        pr_buf_wipe(&t->key[i]);
    }
    pr_buf_fini(&t->client_ca);
    pr_free(t);
}

static void complain(struct pr_log *log, const struct policy_listener *l, const char *file, const char *error)
{
    pr_error(log, "certificate_failed", PR_S("listener", l->conf->name), PR_S("file", file), PR_S("error", error));
}

static bool read_texts(const struct pr_config *c, const struct policy_listener *l, struct texts *t, struct pr_log *log)
{
    struct pr_conf_certificate cert;
    const char *wrong = NULL, *file = NULL;
    for (size_t i = 0; i < IDENTITIES_MAX && pr_conf_listener_certificate(c, l->conf, i, &cert) && wrong == NULL; i++) {
        t->n = i + 1;
        file = cert.certificate;
        wrong = read_pem(file, &t->certificate[i]);
        if (wrong != NULL)
            break;
        file = cert.key;
        wrong = read_pem(file, &t->key[i]);
    }
    if (wrong == NULL && l->conf->tls_client_ca != NULL) {
        file = l->conf->tls_client_ca;
        wrong = read_pem(file, &t->client_ca);
    }
    if (wrong != NULL)
        complain(log, l, file, wrong);
    return wrong == NULL;
}

static uint64_t hash_texts(const struct texts *t, const struct policy_listener *l)
{
    uint64_t h = pr_hash(pr_buf_slice(&t->client_ca), l->conf->tls_1_3 ? 2 : 1);
    const char *const settings[] = {l->conf->tls_ciphers, l->conf->tls_curves, l->conf->tls_client_ca_dir};
    h += (uint64_t)l->conf->tls_tickets << 2 | (uint64_t)l->conf->tls_1_2 << 1 | l->conf->tls_client_order;
    for (size_t i = 0; i < PR_ARRAY_LEN(settings); i++)
        h = pr_hash(pr_slice_str(settings[i]), h + i);
    for (size_t i = 0; i < t->n; i++)
        h = pr_hash(pr_buf_slice(&t->key[i]), pr_hash(pr_buf_slice(&t->certificate[i]), h));
    return (h + 2 * (uint64_t)l->conf->client_certificate) | 1;
}

static bool make(struct policy_listener *l, const struct pr_config *c, const struct texts *t, struct pr_log *log)
{
    struct pr_tls_identity ids[IDENTITIES_MAX];
    struct pr_tls_server_options o = {.identities = ids,
                                      .n_identities = t->n,
                                      .no_tickets = !l->conf->tls_tickets,
                                      .client_ca_dir = l->conf->tls_client_ca_dir,
                                      .algorithms = {l->conf->tls_ciphers, l->conf->tls_curves, l->conf->tls_1_2, l->conf->tls_client_order},
                                      .tls_1_3 = l->conf->tls_1_3,
                                      .client_ca_pem = t->client_ca.len > 0 ? t->client_ca.ptr : NULL};
    o.ask_client = l->conf->client_certificate == PR_CLIENT_CERTIFICATE_ASK;
    o.require_client = l->conf->client_certificate == PR_CLIENT_CERTIFICATE_REQUIRE;
    struct pr_conf_certificate first;
    char *text = NULL;
    for (size_t i = 0; i < t->n; i++)
        ids[i] = (struct pr_tls_identity){t->certificate[i].ptr, t->key[i].ptr};
    if (pr_tls_server_make(&o, &l->tls, &text) == 0)
        return true;
    (void)pr_conf_listener_certificate(c, l->conf, 0, &first);
    complain(log, l, first.certificate, text == NULL ? "" : text);
    pr_free(text);
    return false;
}

int ing_policy_load_tls(struct policy *p, struct policy_listener *l, const struct policy *old, struct pr_log *log)
{
    const struct policy_listener *before = old == NULL ? NULL : ing_policy_find(old, l->conf->name);
    if (pr_conf_listener_tls(p->config, l->conf) == PR_LISTENER_TLS_NONE || pr_config_lacks(p->config, l->conf))
        return 0;
    struct texts *t = pr_new(struct texts);
    bool ok = read_texts(p->config, l, t, log);
    l->tls_hash = ok ? hash_texts(t, l) : 0;
    bool same = before != NULL && before->tls != NULL && (!ok || before->tls_hash == l->tls_hash);
    if (!same && ok)
        ok = make(l, p->config, t, log);
    texts_free(t);
    if (l->tls != NULL)
        return 0;
    /* An unusable certificate does not stop the other listeners at start, nor other changes at a reload. Only a new
     * listener with one makes the reload fail. */
    bool known = before != NULL && pr_conf_listener_tls(old->config, before->conf) != PR_LISTENER_TLS_NONE;
    if (before == NULL || before->tls == NULL)
        return old == NULL || known ? 0 : PR_EIO;
    l->tls = pr_tls_ref(before->tls);
    l->tls_hash = before->tls_hash;
    return 0;
}

struct files {
    const char **list; /* NULL: only counted */
    size_t n;
};

static void add_file(void *data, const char *file)
{
    struct files *f = data;
    if (f->list != NULL)
        f->list[f->n] = file;
    f->n++;
}

static void add_check_files(struct files *f, const struct pr_conf_checks *checks)
{
    for (size_t i = 0; i < PR_CHECKS_PART_NR; i++)
        for (size_t k = 0; k < checks->of[i].n; k++)
            add_file(f, pr_conf_checks_path(checks->of[i].files[k]));
}

static void add_rule_files(struct files *f, const struct pr_config *c)
{
    const struct pr_conf_table *filter = ing_command_filter_table(c);
    if (filter != NULL && filter->file != NULL)
        add_file(f, filter->file);
    pr_virtual_files(c, add_file, f);
    add_check_files(f, &c->ingress.checks);
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        add_check_files(f, &c->ingress.listeners[i].checks);
}

const char **ing_policy_files(const struct pr_config *c, size_t *ret_n)
{
    struct files rules = {NULL, 0};
    add_rule_files(&rules, c);
    const char *const single[] = {c->ingress.auth.users, c->ingress.http.tokens, c->ingress.http.certificate, c->ingress.http.key,
                                  c->feedback.unsubscribe.certificate, c->feedback.unsubscribe.key};
    size_t max = rules.n + PR_ARRAY_LEN(single);
    max += c->ingress.n_listeners * (2 * IDENTITIES_MAX + 1);
    const char **files = pr_calloc(max, sizeof *files);
    rules = (struct files){files, 0};
    add_rule_files(&rules, c);
    size_t n = rules.n;
    for (size_t i = 0; i < PR_ARRAY_LEN(single); i++)
        if (single[i] != NULL)
            files[n++] = single[i];
    for (size_t i = 0; i < c->ingress.n_listeners; i++) {
        const struct pr_conf_listener *l = &c->ingress.listeners[i];
        struct pr_conf_certificate cert;
        if (pr_conf_listener_tls(c, l) == PR_LISTENER_TLS_NONE)
            continue;
        for (size_t j = 0; j < IDENTITIES_MAX && pr_conf_listener_certificate(c, l, j, &cert); j++) {
            files[n++] = cert.certificate;
            files[n++] = cert.key;
        }
        if (l->tls_client_ca != NULL)
            files[n++] = l->tls_client_ca;
    }
    *ret_n = n;
    return files;
}
