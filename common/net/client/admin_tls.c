#include "common/net/client/admin_tls.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "common/conf/member_admin.h"
#include "common/sys/file.h"

enum { CERTIFICATE_MAX = 1 << 20 };

struct pr_admin_tls pr_admin_tls_of(const struct pr_config *c)
{
    return (struct pr_admin_tls){pr_config_admin_has_tls(c), c->admin.tls.certificate, c->admin.tls.ca_file,
                                 c->admin.tls.server_name};
}

static bool is_in_file(const X509 *shown, const char *path)
{
    struct pr_buf pem = {0};
    BIO *text = pr_file_read(path, CERTIFICATE_MAX, &pem) == 0 ? BIO_new_mem_buf(pem.ptr, (int)pem.len) : NULL;
    X509 *own = text == NULL ? NULL : PEM_read_bio_X509(text, NULL, NULL, NULL);
    bool same = own != NULL && X509_cmp(shown, own) == 0;
    X509_free(own);
    BIO_free(text);
    pr_buf_wipe(&pem); /* the file may have the key too */
    ERR_clear_error();
    return same;
}

static int check_server(X509_STORE_CTX *store, void *data)
{
    const struct pr_admin_tls *t = data;
    X509_VERIFY_PARAM *rules = X509_STORE_CTX_get0_param(store);
    if (t->certificate != NULL && is_in_file(X509_STORE_CTX_get0_cert(store), t->certificate))
        return 1;
    bool named = X509_VERIFY_PARAM_set1_ip_asc(rules, t->server_name) == 1 ||
                 X509_VERIFY_PARAM_set1_host(rules, t->server_name, 0) == 1;
    return named && X509_verify_cert(store) == 1;
}

void pr_admin_tls_expect(struct pr_admin_tls *t, struct ssl_ctx_st *context)
{
    SSL_CTX_set_cert_verify_callback(context, check_server, t);
    /* The system's directory is read only as far as needed, unlike its file of all authorities. */
    if (t->ca_file == NULL)
        (void)SSL_CTX_set_default_verify_dir(context);
}
