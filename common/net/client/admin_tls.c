#include "common/net/client/admin_tls.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "common/conf/member_admin.h"
#include "common/conf/upgrade.h"
#include "common/sys/file.h"

enum { CERTIFICATE_MAX = 1 << 20 };

struct pr_admin_tls pr_admin_tls_of(const struct pr_config *c)
{
    return (struct pr_admin_tls){.on = pr_config_admin_has_tls(c),
                                 .certificate = c->admin.tls.certificate,
                                 .ca_file = c->admin.tls.ca_file,
                                 .server_name = c->admin.tls.server_name,
                                 .may_be_old = pr_config_may_meet_old(c)};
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

static unsigned name_psk(SSL *ssl, const char *hint, char *identity, unsigned identity_max, unsigned char *key,
                         unsigned key_max)
{
    const struct pr_admin_tls *t = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
    (void)hint;
    if (identity_max < sizeof t->identity || key_max < sizeof t->psk)
        return 0;
    memcpy(identity, t->identity, sizeof t->identity);
    memcpy(key, t->psk, sizeof t->psk);
    return sizeof t->psk;
}

static int refuse_certificate(X509_STORE_CTX *store, void *data)
{
    (void)data;
    X509_STORE_CTX_set_error(store, X509_V_ERR_CERT_REJECTED);
    return 0;
}

static bool expect_psk(struct pr_admin_tls *t, SSL_CTX *context)
{
    SSL_CTX_set_psk_client_callback(context, name_psk);
    /* A server that ignores the key must show a certificate. */
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_cert_verify_callback(context, refuse_certificate, NULL);
    return SSL_CTX_set_app_data(context, t) == 1 && SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1 &&
           SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256") == 1;
}

bool pr_admin_tls_expect(struct pr_admin_tls *t, struct ssl_ctx_st *context)
{
    if (!t->on)
        return expect_psk(t, context);
    SSL_CTX_set_cert_verify_callback(context, check_server, t);
    /* The system's directory is read only as far as needed, unlike its file of all authorities. */
    if (t->ca_file == NULL)
        (void)SSL_CTX_set_default_verify_dir(context);
    return true;
}
