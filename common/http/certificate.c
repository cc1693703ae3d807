#include "common/http/certificate.h"

#include <gnutls/abstract.h>
#include <gnutls/x509.h>
#include <microhttpd.h>
#include <pthread.h>
#include <stdatomic.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/sys/file.h"

enum { PEM_BYTES_MAX = 1 << 20 };
enum { CHAIN, KEY, FILES };

struct key_pair {
    gnutls_certificate_credentials_t credentials;
    atomic_uint refs;
};

struct pr_http_certificate {
    char *files[FILES];
    int64_t not_after_s;
    pthread_mutex_t lock;
    struct key_pair *current;
    gnutls_psk_server_credentials_t psk; /* or NULL */
    pr_http_psk_fn find;
    void *data;
};

struct pr_http_certificate *pr_http_certificate_new(const char *chain, const char *key)
{
    struct pr_http_certificate *c = pr_new(struct pr_http_certificate);
    c->files[CHAIN] = pr_strdup(chain == NULL ? "" : chain);
    c->files[KEY] = pr_strdup(key == NULL ? "" : key);
    pthread_mutex_init(&c->lock, NULL);
    return c;
}

static int find_psk(gnutls_session_t session, const char *identity, gnutls_datum_t *ret)
{
    const struct pr_http_certificate *c = gnutls_db_get_ptr(session);
    uint8_t key[PR_HTTP_PSK_BYTES];
    *ret = (gnutls_datum_t){c->find(c->data, identity, key) ? gnutls_malloc(sizeof key) : NULL, sizeof key};
    if (ret->data != NULL)
        memcpy(ret->data, key, sizeof key);
    pr_wipe(key, sizeof key);
    return ret->data != NULL ? 0 : -1;
}

struct pr_http_certificate *pr_http_certificate_new_psk(pr_http_psk_fn find, void *data)
{
    struct pr_http_certificate *c = pr_http_certificate_new(NULL, NULL);
    int rc = gnutls_psk_allocate_server_credentials(&c->psk);
    pr_assert(rc == 0);
    gnutls_psk_set_server_credentials_function(c->psk, find_psk);
    c->find = find;
    c->data = data;
    return c;
}

bool pr_http_certificate_is_psk(const struct pr_http_certificate *c) { return c != NULL && c->psk != NULL; }

void pr_http_certificate_release(void *lent)
{
    struct key_pair *p = lent;
    if (p == NULL || atomic_fetch_sub(&p->refs, 1) > 1)
        return;
    gnutls_certificate_free_credentials(p->credentials);
    pr_free(p);
}

void pr_http_certificate_free(struct pr_http_certificate *c)
{
    if (c == NULL)
        return;
    pr_http_certificate_release(c->current);
    if (c->psk != NULL)
        gnutls_psk_free_server_credentials(c->psk);
    pthread_mutex_destroy(&c->lock);
    pr_free(c->files[CHAIN]);
    pr_free(c->files[KEY]);
    pr_free(c);
}

static int64_t not_after_of(gnutls_certificate_credentials_t credentials)
{
    gnutls_datum_t der;
    gnutls_x509_crt_t x;
    if (gnutls_certificate_get_crt_raw(credentials, 0, 0, &der) < 0 || gnutls_x509_crt_init(&x) < 0)
        return 0;
    int64_t at = gnutls_x509_crt_import(x, &der, GNUTLS_X509_FMT_DER) < 0 ? 0 : gnutls_x509_crt_get_expiration_time(x);
    gnutls_x509_crt_deinit(x);
    return at;
}

static int import_pair(gnutls_certificate_credentials_t to, struct pr_slice chain, struct pr_slice key)
{
    const gnutls_datum_t texts[] = {{pr_memdup(chain.ptr, chain.len), (unsigned)chain.len},
                                    {pr_memdup(key.ptr, key.len), (unsigned)key.len}};
    int rc = gnutls_certificate_set_x509_key_mem(to, &texts[0], &texts[1], GNUTLS_X509_FMT_PEM);
    pr_wipe(texts[1].data, key.len);
    pr_free(texts[0].data);
    pr_free(texts[1].data);
    return rc;
}

static const char *use_pair(struct pr_http_certificate *c, struct pr_slice chain, struct pr_slice key)
{
    gnutls_certificate_credentials_t credentials = NULL;
    int rc = gnutls_certificate_allocate_credentials(&credentials);
    if (rc >= 0)
        rc = import_pair(credentials, chain, key);
    if (rc < 0) {
        if (credentials != NULL)
            gnutls_certificate_free_credentials(credentials);
        return gnutls_strerror(rc);
    }
    c->not_after_s = not_after_of(credentials);
    struct key_pair *p = pr_new(struct key_pair);
    p->credentials = credentials;
    atomic_init(&p->refs, 1);
    pthread_mutex_lock(&c->lock);
    struct key_pair *old = c->current;
    c->current = p;
    pthread_mutex_unlock(&c->lock);
    pr_http_certificate_release(old);
    return NULL;
}

const char *pr_http_certificate_load(struct pr_http_certificate *c, const char **reterr_file)
{
    struct pr_buf texts[FILES] = {{0}};
    const char *why = NULL;
    for (size_t i = 0; i < FILES && why == NULL; i++) {
        struct pr_text_fault fault;
        *reterr_file = c->files[i];
        int err = pr_file_read_text(c->files[i], PEM_BYTES_MAX, &texts[i], &fault);
        if (err != 0)
            why = strerrordesc_np(err);
        else if (strstr(pr_buf_cstr(&texts[i]), "-----BEGIN ") == NULL)
            why = "not a PEM file";
    }
    if (why == NULL)
        why = use_pair(c, pr_buf_slice(&texts[CHAIN]), pr_buf_slice(&texts[KEY]));
    pr_buf_fini(&texts[CHAIN]);
    pr_buf_wipe(&texts[KEY]);
    return why;
}

int64_t pr_http_certificate_not_after(const struct pr_http_certificate *c) { return c == NULL ? 0 : c->not_after_s; }

static int offer_none(gnutls_session_t session, const gnutls_datum_t *authorities, int n_authorities,
                      const gnutls_pk_algorithm_t *algorithms, int n_algorithms, gnutls_pcert_st **ret_chain,
                      unsigned *ret_n, gnutls_privkey_t *ret_key)
{
    (void)session;
    (void)authorities;
    (void)n_authorities;
    (void)algorithms;
    (void)n_algorithms;
    *ret_chain = NULL;
    *ret_n = 0;
    *ret_key = NULL;
    return -1;
}

void pr_http_certificate_options(const struct pr_http_certificate *c, struct MHD_OptionItem *ret)
{
    gnutls_certificate_retrieve_function2 *function = offer_none;
    *ret = (struct MHD_OptionItem){.option = MHD_OPTION_HTTPS_CERT_CALLBACK};
    memcpy((void *)&ret->ptr_value, (const void *)&function, sizeof ret->ptr_value);
    ret[1] = (struct MHD_OptionItem){MHD_OPTION_HTTPS_PRIORITIES, 0, (void *)"NORMAL:-VERS-TLS1.0:-VERS-TLS1.1"};
    if (c->psk != NULL)
        ret[1].ptr_value = (void *)"NORMAL:-VERS-ALL:+VERS-TLS1.3:+ECDHE-PSK";
}

void *pr_http_certificate_lend(struct pr_http_certificate *c, struct MHD_Connection *connection)
{
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION);
    if (info == NULL)
        return NULL;
    if (c->psk != NULL) {
        gnutls_db_set_ptr(info->tls_session, c); /* the library has taken the session's own pointer */
        (void)gnutls_credentials_set(info->tls_session, GNUTLS_CRD_PSK, c->psk);
    }
    pthread_mutex_lock(&c->lock);
    struct key_pair *p = c->current;
    if (p != NULL)
        atomic_fetch_add(&p->refs, 1);
    pthread_mutex_unlock(&c->lock);
    if (p != NULL)
        (void)gnutls_credentials_set(info->tls_session, GNUTLS_CRD_CERTIFICATE, p->credentials);
    return p;
}
