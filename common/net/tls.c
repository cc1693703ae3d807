/* tls.c - contexts, and connections made from them. OpenSSL reads and writes the stream's memory through our own BIO
 * (struct stream_bio), which saves a copy compared with a memory BIO and keeps nothing between records. */
#include "common/net/tls.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/net/stream_internal.h"
#include "common/net/tls_algorithms.h"
#include "common/net/tls_library.h"
#include "common/net/tls_sessions.h"
#include "common/sys/file.h"

enum { PEM_MAX = 16 << 20 };

struct pr_tls_ctx {
    SSL_CTX *ssl_ctx;
    SSL_CTX **ssl_ctxs; /* for a server: one per identity; the first is ssl_ctx */
    size_t n_ssl_ctxs;
    BIO_METHOD *bio;
    struct tls_sessions *sessions; /* for a client; may be NULL */
    bool verify;
    unsigned refs; /* atomic */
};

/* --- BIO --- */

static int on_bio_read(BIO *b, char *out, size_t n, size_t *ret_n)
{
    struct stream_bio *s = BIO_get_data(b);
    BIO_clear_retry_flags(b);
    *ret_n = 0;
    if (s->in.len == 0) {
        BIO_set_retry_read(b);
        return 0;
    }
    *ret_n = PR_MIN(n, s->in.len);
    memcpy(out, s->in.ptr, *ret_n);
    s->in = pr_slice_from(s->in, *ret_n);
    return 1;
}

static int on_bio_write(BIO *b, const char *bytes, size_t n, size_t *ret_n)
{
    struct stream_bio *s = BIO_get_data(b);
    BIO_clear_retry_flags(b);
    pr_buf_append(s->out, bytes, n);
    *ret_n = n;
    return 1;
}

static long on_bio_ctrl(BIO *b, int cmd, long num, void *ptr)
{
    (void)b;
    (void)num;
    (void)ptr;
    return cmd == BIO_CTRL_FLUSH;
}

static BIO_METHOD *new_bio_method(void)
{
    BIO_METHOD *m = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "stream");
    pr_assert(m != NULL);
    BIO_meth_set_read_ex(m, on_bio_read);
    BIO_meth_set_write_ex(m, on_bio_write);
    BIO_meth_set_ctrl(m, on_bio_ctrl);
    return m;
}

/* --- contexts --- */

static int no_passphrase(char *buf, int size, int rwflag, void *data)
{
    (void)buf;
    (void)size;
    (void)rwflag;
    (void)data;
    return 0; /* never asks on a terminal */
}

static SSL_CTX *new_ssl_ctx(OSSL_LIB_CTX *library, const SSL_METHOD *method)
{
    SSL_CTX *ctx = SSL_CTX_new_ex(library, NULL, method);
    pr_assert(ctx != NULL);
    SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION);
    SSL_CTX_set_options(ctx, SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION | SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_default_passwd_cb(ctx, no_passphrase);
    return ctx;
}

static struct pr_tls_ctx *new_ctx(OSSL_LIB_CTX *library, const SSL_METHOD *method)
{
    struct pr_tls_ctx *c = pr_new(struct pr_tls_ctx);
    c->refs = 1;
    c->bio = new_bio_method();
    c->ssl_ctx = new_ssl_ctx(library, method);
    return c;
}

static int fail_since(struct pr_tls_ctx *c, int rc, const char *what, const char *file, const char *reason, char **reterr_text)
{
    struct pr_buf b;
    pr_buf_init(&b);
    pr_buf_printf(&b, "%s%s%s: %s", what, file == NULL ? "" : " ", file == NULL ? "" : file,
                  reason == NULL ? "unknown error" : reason);
    *reterr_text = pr_buf_steal(&b, NULL);
    ERR_clear_error();
    pr_tls_unref(c);
    return rc;
}

static int tls_fail(struct pr_tls_ctx *c, int rc, const char *what, const char *file, char **reterr_text)
{
    return fail_since(c, rc, what, file, ERR_reason_error_string(ERR_peek_last_error()), reterr_text);
}

/* OpenSSL's texts do not say what to do about a wrong key. */
static const char *key_reason(const char *pem)
{
    int reason = ERR_GET_REASON(ERR_peek_last_error());
    if (strstr(pem, "ENCRYPTED") != NULL)
        return "it has a passphrase: remove it with openssl pkey -in KEY -out NEW";
    if (reason == X509_R_KEY_VALUES_MISMATCH || reason == X509_R_KEY_TYPE_MISMATCH || reason == SSL_R_NO_CERTIFICATE_ASSIGNED)
        return "key values mismatch: it belongs to another certificate";
    return ERR_reason_error_string(ERR_peek_last_error());
}

/* pem is either the PEM text itself or the name of a file. */
static BIO *open_pem(const char *pem)
{
    struct pr_buf text = {NULL, 0, 0};
    struct pr_text_fault fault;
    if (strstr(pem, "-----BEGIN ") != NULL)
        return BIO_new_mem_buf(pem, -1);
    if (pr_file_read_text(pem, PEM_MAX, &text, &fault) != 0) {
        pr_buf_wipe(&text);
        return BIO_new_file(pem, "r"); /* for its error */
    }
    BIO *in = BIO_new(BIO_s_secmem());
    if (in != NULL && text.len > 0)
        (void)BIO_write(in, text.ptr, (int)text.len);
    pr_buf_wipe(&text);
    return in;
}

static const char *pem_name(const char *pem)
{
    return strstr(pem, "-----BEGIN ") != NULL ? NULL : pem;
}

/* Loads the server's certificate, then its chain. */
static bool use_chain(SSL_CTX *ctx, BIO *in)
{
    X509 *cert = PEM_read_bio_X509_AUX(in, NULL, no_passphrase, NULL);
    bool ok = cert != NULL && SSL_CTX_use_certificate(ctx, cert) == 1;
    X509_free(cert);
    while (ok && (cert = PEM_read_bio_X509(in, NULL, no_passphrase, NULL)) != NULL)
        if (SSL_CTX_add0_chain_cert(ctx, cert) != 1) {
            X509_free(cert);
            ok = false;
        }
    if (ok && ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE)
        ERR_clear_error(); /* the usual error at the end of the file */
    return ok && ERR_peek_error() == 0;
}

static bool use_key(SSL_CTX *ctx, BIO *in)
{
    EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, no_passphrase, NULL);
    bool ok = key != NULL && SSL_CTX_use_PrivateKey(ctx, key) == 1 && SSL_CTX_check_private_key(ctx) == 1;
    EVP_PKEY_free(key);
    return ok;
}

/* The host name that the client asks for, from the raw extension (RFC 6066 3): a list with one name of type 0. */
static struct pr_slice asked_name(SSL *ssl)
{
    const unsigned char *data;
    size_t len;
    struct pr_slice list, name = {NULL, 0};
    uint16_t list_len, name_len;
    uint8_t type;
    if (SSL_client_hello_get0_ext(ssl, TLSEXT_TYPE_server_name, &data, &len) != 1)
        return name;
    list = pr_slice(data, len);
    if (pr_get_be16(&list, &list_len) != 0 || list_len != list.len || pr_get_u8(&list, &type) != 0 ||
        type != TLSEXT_NAMETYPE_host_name || pr_get_be16(&list, &name_len) != 0 || pr_get_bytes(&list, name_len, &name) != 0)
        return (struct pr_slice){NULL, 0}; /* malformed: OpenSSL itself refuses it */
    name.len -= name.len > 0 && name.ptr[name.len - 1] == '.'; /* RFC 6066 3 forbids the dot, but some clients send it */
    return name;
}

static bool is_for(X509 *cert, struct pr_slice name)
{
    return name.len > 0 && X509_check_host(cert, name.ptr, name.len, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, NULL) == 1;
}

static size_t choose(const struct pr_tls_ctx *c, struct pr_slice name)
{
    for (size_t i = 0; i < c->n_ssl_ctxs; i++)
        if (is_for(SSL_CTX_get0_certificate(c->ssl_ctxs[i]), name))
            return i;
    return 0; /* the default; a client that verifies names will refuse it */
}

/* A client that has asked for none of our names may expect any name of the first certificate. */
static bool can_replace(X509 *other, X509 *first, struct pr_slice name)
{
    if (is_for(first, name))
        return is_for(other, name);
    GENERAL_NAMES *names = X509_get_ext_d2i(first, NID_subject_alt_name, NULL, NULL);
    bool can = names != NULL || X509_subject_name_cmp(other, first) == 0;
    for (int i = 0; can && i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *n = sk_GENERAL_NAME_value(names, i);
        if (n->type == GEN_DNS)
            can = is_for(other, pr_slice(n->d.dNSName->data, (size_t)n->d.dNSName->length));
        else if (n->type == GEN_IPADD)
            can = X509_check_ip(other, n->d.ip->data, (size_t)n->d.ip->length, 0) == 1;
    }
    GENERAL_NAMES_free(names);
    return can;
}

/* A connection holds one certificate for each type of key, and OpenSSL takes one that the client supports. */
static void offer_other_keys(const struct pr_tls_ctx *c, size_t chosen, struct pr_slice name, SSL *ssl)
{
    X509 *first = SSL_CTX_get0_certificate(c->ssl_ctxs[chosen]);
    for (size_t i = chosen + 1; i < c->n_ssl_ctxs; i++) {
        X509 *other = SSL_CTX_get0_certificate(c->ssl_ctxs[i]);
        EVP_PKEY *key = SSL_CTX_get0_privatekey(c->ssl_ctxs[i]);
        STACK_OF(X509) *chain = NULL;
        if (EVP_PKEY_get_id(key) == EVP_PKEY_get_id(X509_get0_pubkey(first)) || !can_replace(other, first, name))
            continue;
        (void)SSL_CTX_get0_chain_certs(c->ssl_ctxs[i], &chain);
        if (SSL_use_cert_and_key(ssl, other, key, chain, 0) != 1) /* an earlier one has this type */
            ERR_clear_error();
    }
}

/* Runs before the ticket look-up. The session id context depends on the certificate, so no session resumes under another one. */
static int on_client_hello(SSL *ssl, int *alert, void *arg)
{
    struct pr_tls_ctx *c = arg;
    struct pr_slice name = asked_name(ssl);
    size_t i = choose(c, name);
    unsigned char context = (unsigned char)i;
    if (SSL_set_SSL_CTX(ssl, c->ssl_ctxs[i]) != NULL && SSL_set_session_id_context(ssl, &context, 1) == 1) {
        offer_other_keys(c, i, name, ssl);
        return SSL_CLIENT_HELLO_SUCCESS;
    }
    *alert = SSL_AD_INTERNAL_ERROR;
    return SSL_CLIENT_HELLO_ERROR;
}

/* Accepts any name, so that SSL_get_servername returns it. */
static int on_server_name(SSL *ssl, int *alert, void *arg)
{
    (void)ssl;
    (void)alert;
    (void)arg;
    return SSL_TLSEXT_ERR_OK;
}

/* Accepts any client certificate; its value is decided after the handshake. */
static int any_client(int ok, X509_STORE_CTX *store)
{
    (void)ok;
    (void)store;
    return 1;
}

static bool use_client_ca(SSL_CTX *ctx, BIO *in)
{
    X509 *ca;
    size_t n = 0;
    while ((ca = PEM_read_bio_X509(in, NULL, no_passphrase, NULL)) != NULL) {
        bool ok = X509_STORE_add_cert(SSL_CTX_get_cert_store(ctx), ca) == 1 && SSL_CTX_add_client_CA(ctx, ca) == 1;
        X509_free(ca);
        if (!ok)
            return false;
        n++;
    }
    if (n > 0 && ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE)
        ERR_clear_error();
    SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_CLIENT_ONCE, any_client);
    return n > 0 && ERR_peek_error() == 0;
}

/* OpenSSL's own function does not know all forms of text, such as one with a byte-order mark. */
static bool use_ca(SSL_CTX *ctx, const char *file)
{
    if (SSL_CTX_load_verify_file(ctx, file) == 1)
        return true;
    ERR_clear_error();
    BIO *in = open_pem(file);
    X509 *ca;
    size_t n = 0;
    for (; in != NULL && (ca = PEM_read_bio_X509(in, NULL, no_passphrase, NULL)) != NULL; n++) {
        (void)X509_STORE_add_cert(SSL_CTX_get_cert_store(ctx), ca);
        X509_free(ca);
    }
    if (n > 0 && ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE)
        ERR_clear_error();
    BIO_free(in);
    return n > 0 && ERR_peek_error() == 0;
}

static int load_pem(struct pr_tls_ctx *c, SSL_CTX *ctx, const char *pem, bool (*use)(SSL_CTX *ctx, BIO *in), const char *what,
                    char **reterr_text)
{
    struct pr_buf text = {NULL, 0, 0};
    BIO *in = open_pem(pem);
    pr_buf_printf(&text, "%s %s", in == NULL ? "cannot read" : "bad", what);
    int rc = in == NULL ? PR_EIO : use(ctx, in) ? 0 : PR_EPARSE;
    BIO_free(in);
    if (rc != 0)
        rc = fail_since(c, rc, pr_buf_cstr(&text), pem_name(pem),
                        use == use_key && in != NULL ? key_reason(pem) : ERR_reason_error_string(ERR_peek_last_error()), reterr_text);
    pr_buf_fini(&text);
    return rc;
}

/* Frees c on failure. */
static int load_identity(struct pr_tls_ctx *c, SSL_CTX *ctx, const struct pr_tls_identity *id, const char *client_ca,
                         char **reterr_text)
{
    int rc = load_pem(c, ctx, id->certificate_pem, use_chain, "certificate", reterr_text);
    if (rc == 0)
        rc = load_pem(c, ctx, id->key_pem, use_key, "key", reterr_text);
    if (rc == 0 && client_ca != NULL)
        rc = load_pem(c, ctx, client_ca, use_client_ca, "client CA", reterr_text);
    if (rc != 0)
        return rc;
    SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(ctx, 1);
    return 0;
}

/* Frees c on failure. */
static int tune(struct pr_tls_ctx *c, SSL_CTX *ctx, const struct pr_tls_algorithms *a, const char *ca_dir, char **reterr_text)
{
    const char *why = pr_tls_algorithms_use(ctx, a);
    if (why != NULL)
        return fail_since(c, PR_EPARSE, "bad TLS settings", NULL, why, reterr_text);
    if (ca_dir != NULL && SSL_CTX_load_verify_dir(ctx, ca_dir) != 1)
        return tls_fail(c, PR_EIO, "cannot load CA certificates", ca_dir, reterr_text);
    return 0;
}

int pr_tls_server_make(const struct pr_tls_server_options *o, struct pr_tls_ctx **ret, char **reterr_text)
{
    ERR_clear_error();
    pr_assert(o->n_identities > 0 && o->n_identities <= UINT8_MAX);
    struct pr_tls_ctx *c = new_ctx(NULL, TLS_server_method());
    c->ssl_ctxs = pr_calloc(o->n_identities, sizeof(SSL_CTX *));
    for (size_t i = 0; i < o->n_identities; i++) {
        /* Every handshake begins with the first context. */
        SSL_CTX *ctx = i == 0 ? c->ssl_ctx : new_ssl_ctx(NULL, TLS_server_method());
        c->ssl_ctxs[c->n_ssl_ctxs++] = ctx;
        if (o->tls_1_3)
            SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION);
        int rc = load_identity(c, ctx, &o->identities[i], o->client_ca_pem, reterr_text);
        if (rc == 0)
            rc = tune(c, ctx, &o->algorithms, o->client_ca_dir, reterr_text);
        if (rc != 0)
            return rc;
        if (o->no_tickets) {
            SSL_CTX_set_options(ctx, SSL_OP_NO_TICKET);
            SSL_CTX_set_num_tickets(ctx, 0);
        }
        if (o->require_client)
            SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
        else if (o->ask_client || o->client_ca_dir != NULL)
            SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_CLIENT_ONCE, any_client);
    }
    SSL_CTX_set_client_hello_cb(c->ssl_ctx, on_client_hello, c);
    for (size_t i = 0; i < c->n_ssl_ctxs; i++)
        SSL_CTX_set_tlsext_servername_callback(c->ssl_ctxs[i], on_server_name);
    *ret = c;
    return 0;
}

int pr_tls_server_new(const char *certificate_pem, const char *key_pem, struct pr_tls_ctx **ret, char **reterr_text)
{
    struct pr_tls_identity id = {certificate_pem, key_pem};
    return pr_tls_server_make(&(struct pr_tls_server_options){.identities = &id, .n_identities = 1}, ret, reterr_text);
}

int64_t pr_tls_not_after(const struct pr_tls_ctx *c, size_t i)
{
    int days, seconds;
    const SSL_CTX *ctx = i == 0 ? c->ssl_ctx : i < c->n_ssl_ctxs ? c->ssl_ctxs[i] : NULL;
    if (ctx == NULL || SSL_CTX_get0_certificate(ctx) == NULL)
        return 0;
    ASN1_TIME *epoch = ASN1_TIME_set(NULL, 0);
    int ok = ASN1_TIME_diff(&days, &seconds, epoch, X509_get0_notAfter(SSL_CTX_get0_certificate(ctx)));
    ASN1_TIME_free(epoch);
    return ok == 1 ? (int64_t)days * 86400 + seconds : 0;
}

int pr_tls_client_new(bool verify, const char *ca_file, struct pr_tls_ctx **ret, char **reterr_text)
{
    return pr_tls_client_make(&(struct pr_tls_client_options){.verify = verify, .ca_file = ca_file}, ret, reterr_text);
}

/* In place of building a chain whose result nobody reads. The server must still prove that it has the key. */
static int any_server(X509_STORE_CTX *store, void *data)
{
    (void)store;
    (void)data;
    return 1;
}

int pr_tls_client_make(const struct pr_tls_client_options *o, struct pr_tls_ctx **ret, char **reterr_text)
{
    ERR_clear_error();
    const char *ca_file = o->ca_file;
    bool verify = o->verify || o->trusts_nobody, loads_files = verify || o->identity.certificate_pem != NULL;
    struct pr_tls_ctx *c = new_ctx(loads_files ? NULL : pr_tls_small_library(), TLS_client_method());
    c->verify = verify;
    if (o->tls_1_3)
        SSL_CTX_set_min_proto_version(c->ssl_ctx, TLS1_3_VERSION);
    int rc = 0;
    if (o->identity.certificate_pem != NULL)
        rc = load_identity(c, c->ssl_ctx, &o->identity, NULL, reterr_text);
    if (!verify && rc == 0) /* RFC 7435: weak encryption is better than clear text, which would be the alternative */
        rc = tune(c, c->ssl_ctx, &(struct pr_tls_algorithms){.ciphers = "DEFAULT@SECLEVEL=1"}, NULL, reterr_text);
    if (rc == 0)
        rc = tune(c, c->ssl_ctx, &o->algorithms, o->verify && !o->trusts_nobody ? o->ca_dir : NULL, reterr_text);
    if (rc != 0)
        return rc;
    if (o->sessions > 0)
        c->sessions = pr_tls_sessions_new(c->ssl_ctx, o->sessions);
    if (!c->verify) {
        SSL_CTX_set_verify(c->ssl_ctx, SSL_VERIFY_NONE, NULL);
        SSL_CTX_set_cert_verify_callback(c->ssl_ctx, any_server, NULL);
        *ret = c;
        return 0;
    }
    SSL_CTX_set_verify(c->ssl_ctx, SSL_VERIFY_PEER, NULL);
    if (o->trusts_nobody) {
        if (SSL_CTX_dane_enable(c->ssl_ctx) <= 0)
            return tls_fail(c, PR_EIO, "cannot set up DANE", NULL, reterr_text);
        *ret = c;
        return 0;
    }
    if (ca_file == NULL ? o->ca_dir == NULL && SSL_CTX_set_default_verify_paths(c->ssl_ctx) != 1 : !use_ca(c->ssl_ctx, ca_file))
        return tls_fail(c, PR_EIO, "cannot load CA certificates", ca_file, reterr_text);
    *ret = c;
    return 0;
}

struct pr_tls_ctx *pr_tls_ref(struct pr_tls_ctx *c)
{
    __atomic_add_fetch(&c->refs, 1, __ATOMIC_RELAXED);
    return c;
}

void pr_tls_unref(struct pr_tls_ctx *c)
{
    if (c == NULL || __atomic_sub_fetch(&c->refs, 1, __ATOMIC_ACQ_REL) > 0)
        return;
    for (size_t i = 1; i < c->n_ssl_ctxs; i++)
        SSL_CTX_free(c->ssl_ctxs[i]);
    pr_free(c->ssl_ctxs);
    pr_tls_sessions_free(c->sessions);
    SSL_CTX_free(c->ssl_ctx);
    BIO_meth_free(c->bio);
    pr_free(c);
}

bool pr_tls_verifies(const struct pr_tls_ctx *ctx) { return ctx->verify; }

/* --- connections --- */

static bool is_address(const char *name)
{
    unsigned char a[sizeof(struct in6_addr)];
    return inet_pton(AF_INET, name, a) == 1 || inet_pton(AF_INET6, name, a) == 1;
}

static bool expect_name(SSL *ssl, const char *name)
{
    X509_VERIFY_PARAM *p = SSL_get0_param(ssl);
    if (is_address(name))
        return X509_VERIFY_PARAM_set1_ip_asc(p, name) == 1;
    X509_VERIFY_PARAM_set_hostflags(p, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return X509_VERIFY_PARAM_add1_host(p, name, 0) == 1;
}

static bool expect_names(SSL *ssl, const struct pr_tls_to *to)
{
    if (to->n_names == 0)
        return to->server_name != NULL && to->server_name[0] != '\0' && expect_name(ssl, to->server_name);
    for (size_t i = 0; i < to->n_names; i++)
        if (!expect_name(ssl, to->names[i]))
            return false;
    return true;
}

enum { TLSA_DANE_TA = 2, TLSA_DANE_EE = 3, TLSA_HEAD = 3 };

static bool is_whole(bool key, const unsigned char *der, size_t len)
{
    const unsigned char *end = der;
    EVP_PKEY *k = key ? d2i_PUBKEY(NULL, &end, (long)len) : NULL;
    X509 *cert = key ? NULL : d2i_X509(NULL, &end, (long)len);
    bool ok = (k != NULL || (cert != NULL && X509_get0_pubkey(cert) != NULL)) && end == der + len;
    EVP_PKEY_free(k);
    X509_free(cert);
    ERR_clear_error();
    return ok;
}

bool pr_tls_tlsa_usable(struct pr_slice record)
{
    const unsigned char *r = (const unsigned char *)record.ptr;
    if (record.len <= TLSA_HEAD || (r[0] != TLSA_DANE_TA && r[0] != TLSA_DANE_EE) || r[1] > 1)
        return false;
    size_t len = record.len - TLSA_HEAD;
    return r[2] == 0 ? is_whole(r[1] == 1, r + TLSA_HEAD, len) : (r[2] == 1 && len == 32) || (r[2] == 2 && len == 64);
}

/* With DANE-EE neither names nor dates count (RFC 7672 3.1.1). If no record is taken, the empty store refuses every server. */
static bool expect_tlsa(SSL *ssl, const struct pr_tls_to *to)
{
    if (to->server_name == NULL || SSL_dane_enable(ssl, to->server_name) <= 0)
        return false;
    (void)SSL_dane_set_flags(ssl, DANE_FLAG_NO_DANE_EE_NAMECHECKS);
    for (size_t i = 0; i < to->n_tlsa; i++) {
        const unsigned char *r = (const unsigned char *)to->tlsa[i].ptr;
        if (pr_tls_tlsa_usable(to->tlsa[i]) && SSL_dane_tlsa_add(ssl, r[0], r[1], r[2], r + TLSA_HEAD, to->tlsa[i].len - TLSA_HEAD) < 0)
            return false;
    }
    return true;
}

enum pr_tls_fault pr_stream_tls_fault(const struct pr_stream *s, const char **ret_text)
{
    long result = s->tls == NULL || !s->tls->verify ? X509_V_OK : SSL_get_verify_result(s->tls->ssl);
    *ret_text = X509_verify_cert_error_string(result);
    switch (result) {
    case X509_V_OK:
        return PR_TLS_FAULT_NONE;
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return PR_TLS_FAULT_NAME;
    case X509_V_ERR_CERT_HAS_EXPIRED:
        return PR_TLS_FAULT_EXPIRED;
    case X509_V_ERR_DANE_NO_MATCH:
        return PR_TLS_FAULT_TLSA;
    default:
        return PR_TLS_FAULT_UNTRUSTED;
    }
}

SSL *pr_tls_ssl_new(struct pr_tls_ctx *ctx, bool server, const struct pr_tls_to *to, struct stream_bio *bio,
                    const char **reterr_text)
{
    SSL *ssl = SSL_new(ctx->ssl_ctx);
    BIO *b = BIO_new(ctx->bio);
    pr_assert(ssl != NULL && b != NULL);
    BIO_set_data(b, bio);
    BIO_set_init(b, 1);
    SSL_set_bio(ssl, b, b);
    if (server) {
        SSL_set_accept_state(ssl);
        return ssl;
    }
    SSL_set_connect_state(ssl);
    bool named = to->server_name != NULL && to->server_name[0] != '\0';
    /* RFC 6066 3: the extension is not for addresses. */
    if (named && !is_address(to->server_name) && SSL_set_tlsext_host_name(ssl, to->server_name) != 1)
        *reterr_text = "server name cannot be sent";
    if (to->n_tlsa > 0 && !expect_tlsa(ssl, to))
        *reterr_text = "the TLSA records cannot be used";
    if (to->lenient) {
        SSL_set_verify(ssl, SSL_VERIFY_NONE, NULL);
        SSL_set_security_level(ssl, 1); /* as without a check */
    }
    if (ctx->verify && !expect_names(ssl, to))
        *reterr_text = "no server name to verify";
    if (ctx->sessions != NULL)
        pr_tls_sessions_use(ctx->sessions, ssl, to->resume);
    ERR_clear_error();
    return ssl;
}
