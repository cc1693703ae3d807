#include "common/net/client/admin_tls.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>

#include "common/base/alloc.h"
#include "common/conf/member_admin.h"
#include "common/net/client/socket.h"

enum { RECORD_BYTES = 16 * 1024 };

struct admin_session {
    SSL_CTX *context;
    SSL *ssl;
    X509 *own;
    int fd;
    uint64_t deadline_ms;
};

struct pr_admin_tls pr_admin_tls_of(const struct pr_config *c)
{
    return (struct pr_admin_tls){pr_config_admin_has_tls(c), c->admin.tls.certificate, c->admin.tls.ca_file,
                                 c->admin.tls.server_name};
}

void pr_admin_tls_free(struct admin_session *s)
{
    if (s == NULL)
        return;
    SSL_free(s->ssl);
    SSL_CTX_free(s->context);
    X509_free(s->own);
    ERR_clear_error();
    pr_free(s);
}

static X509 *read_own(const char *path)
{
    BIO *file = path == NULL ? NULL : BIO_new_file(path, "re");
    X509 *x = file == NULL ? NULL : PEM_read_bio_X509(file, NULL, NULL, NULL);
    BIO_free(file);
    return x;
}

static int check_server(X509_STORE_CTX *store, void *data)
{
    const struct admin_session *s = data;
    return (s->own != NULL && X509_cmp(X509_STORE_CTX_get0_cert(store), s->own) == 0) || X509_verify_cert(store) == 1;
}

static bool expect_name(SSL *ssl, const char *name)
{
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name) == 1)
        return true;
    char *copy = pr_strdup(name);
    bool ok = SSL_set1_host(ssl, name) == 1 && SSL_set_tlsext_host_name(ssl, copy) == 1;
    pr_free(copy);
    return ok;
}

/* Returns what is wrong, or NULL. */
static const char *set_up(struct admin_session *s, const struct pr_admin_tls *t, const char *host)
{
    s->own = read_own(t->certificate);
    s->context = SSL_CTX_new(TLS_client_method());
    if (s->context == NULL || SSL_CTX_set_min_proto_version(s->context, TLS1_2_VERSION) != 1)
        return "OpenSSL cannot be set up";
    SSL_CTX_set_verify(s->context, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_cert_verify_callback(s->context, check_server, s);
    /* The system's directory is read only as far as needed, unlike its file of all authorities. */
    if ((t->ca_file == NULL ? SSL_CTX_set_default_verify_dir(s->context)
                            : SSL_CTX_load_verify_file(s->context, t->ca_file)) != 1)
        return "admin.tls.ca_file has no certificate, or cannot be read";
    s->ssl = SSL_new(s->context);
    if (s->ssl == NULL || SSL_set_fd(s->ssl, s->fd) != 1 ||
        !expect_name(s->ssl, t->server_name != NULL ? t->server_name : host))
        return "OpenSSL cannot be set up";
    ERR_clear_error();
    return NULL;
}

/* After a call that has not succeeded. 0: call it again. */
static int await_socket(const struct admin_session *s, int result, const char **reterr_text)
{
    int error = SSL_get_error(s->ssl, result);
    if (error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE) {
        *reterr_text = "the server closed the connection";
        return PR_ECLOSED;
    }
    if (pr_socket_wait(s->fd, error == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT, s->deadline_ms))
        return 0;
    *reterr_text = "no answer in time";
    return PR_ETIMEOUT;
}

static int shake_hands(const struct admin_session *s, const char **reterr_text)
{
    int rc = 0;
    for (int result; rc == 0 && (result = SSL_connect(s->ssl)) != 1;)
        rc = await_socket(s, result, reterr_text);
    if (rc != PR_ECLOSED)
        return rc;
    long verdict = SSL_get_verify_result(s->ssl);
    *reterr_text =
        verdict != X509_V_OK ? X509_verify_cert_error_string(verdict) : "it has no certificate, or does not speak TLS";
    return PR_EINVAL;
}

int pr_admin_tls_connect(const struct pr_admin_tls *t, const char *host, int fd, uint64_t deadline_ms,
                         struct admin_session **ret, const char **reterr_text)
{
    struct admin_session *s = pr_new(struct admin_session);
    s->fd = fd;
    s->deadline_ms = deadline_ms;
    const char *wrong = set_up(s, t, host);
    if (wrong != NULL)
        *reterr_text = wrong;
    int rc = wrong != NULL ? PR_EINVAL : shake_hands(s, reterr_text);
    if (rc == 0)
        *ret = s;
    else
        pr_admin_tls_free(s);
    return rc;
}

int pr_admin_tls_send(struct admin_session *s, struct pr_slice bytes, const char **reterr_text)
{
    size_t n;
    while (SSL_write_ex(s->ssl, bytes.ptr, bytes.len, &n) != 1)
        PR_TRY(await_socket(s, 0, reterr_text));
    return 0;
}

int pr_admin_tls_receive(struct admin_session *s, struct pr_buf *out, const char **reterr_text)
{
    size_t n;
    while (SSL_read_ex(s->ssl, pr_buf_reserve(out, RECORD_BYTES), RECORD_BYTES, &n) != 1)
        PR_TRY(await_socket(s, 0, reterr_text));
    out->len += n;
    return 0;
}
