#include "common/join/channel.h"

#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "common/base/alloc.h"
#include "common/net/client/socket.h"
#include "common/sys/clock.h"

enum { ID_DIGITS = 16 };

static unsigned name_key(SSL *ssl, const char *hint, char *identity, unsigned identity_max, unsigned char *key,
                         unsigned key_max)
{
    const struct pr_join_channel *c = SSL_get_app_data(ssl);
    (void)hint;
    if (identity_max <= ID_DIGITS || key_max < sizeof c->hash.bytes)
        return 0;
    (void)snprintf(identity, identity_max, "%016" PRIx64, pr_join_id(c->hash.bytes));
    memcpy(key, c->hash.bytes, sizeof c->hash.bytes);
    return sizeof c->hash.bytes;
}

static unsigned find_key(SSL *ssl, const char *identity, unsigned char *key, unsigned key_max)
{
    struct pr_join_channel *c = SSL_get_app_data(ssl);
    if (key_max < sizeof c->hash.bytes || pr_parse_hex64(pr_slice_str(identity), &c->id) != 0 ||
        !c->find(c->data, c->id, &c->hash))
        return 0;
    memcpy(key, c->hash.bytes, sizeof c->hash.bytes);
    return sizeof c->hash.bytes;
}

/* OpenSSL works on memory, so that every wait has the deadline. Returns PR_EAGAIN if the call must be repeated. */
static int exchange_bytes(struct pr_join_channel *c, int result)
{
    struct pr_buf in = {0};
    const char *why;
    char *out;
    bool wants_more = result <= 0 && SSL_get_error(c->ssl, result) == SSL_ERROR_WANT_READ;
    ERR_clear_error();
    long len = BIO_get_mem_data(SSL_get_wbio(c->ssl), &out);
    int rc = len > 0 ? pr_socket_send(c->fd, pr_slice(out, (size_t)len), c->deadline_ms, &why) : 0;
    (void)BIO_reset(SSL_get_wbio(c->ssl));
    if (result <= 0 && !wants_more)
        return PR_EDENIED;
    if (rc != 0 || result > 0)
        return rc;
    if (pr_clock_now().mono.ms >= c->deadline_ms)
        return PR_ETIMEOUT;
    rc = pr_socket_receive(c->fd, &in, c->deadline_ms, &why);
    if (rc == 0)
        rc = BIO_write(SSL_get_rbio(c->ssl), in.ptr, (int)in.len) == (int)in.len ? PR_EAGAIN : PR_EIO;
    pr_buf_fini(&in);
    return rc;
}

static SSL *new_ssl(bool server)
{
    SSL_CTX *ctx = SSL_CTX_new(server ? TLS_server_method() : TLS_client_method());
    bool good = ctx != NULL && SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION) == 1 &&
                SSL_CTX_set_ciphersuites(ctx, "TLS_AES_128_GCM_SHA256") == 1 && SSL_CTX_set_num_tickets(ctx, 0) == 1;
    SSL *ssl = good ? SSL_new(ctx) : NULL;
    SSL_CTX_free(ctx);
    if (ssl == NULL)
        return NULL;
    SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    if (server) {
        SSL_set_psk_server_callback(ssl, find_key);
        SSL_set_accept_state(ssl);
    } else {
        SSL_set_psk_client_callback(ssl, name_key);
        SSL_set_verify(ssl, SSL_VERIFY_PEER, NULL); /* no authority is trusted, so any certificate fails */
        SSL_set_connect_state(ssl);
    }
    return ssl;
}

int pr_join_channel_open(struct pr_join_channel *c)
{
    int rc = PR_EAGAIN;
    ERR_clear_error();
    c->ssl = new_ssl(c->find != NULL);
    if (c->ssl == NULL || SSL_get_rbio(c->ssl) == NULL || SSL_get_wbio(c->ssl) == NULL)
        return PR_EIO;
    (void)SSL_set_app_data(c->ssl, c);
    while (rc == PR_EAGAIN)
        rc = exchange_bytes(c, SSL_do_handshake(c->ssl));
    return rc == 0 && SSL_session_reused(c->ssl) != 1 ? PR_EDENIED : rc;
}

int pr_join_channel_send(struct pr_join_channel *c, struct pr_slice message)
{
    struct pr_buf framed = {0};
    int rc = PR_EAGAIN;
    (void)pr_buf_reserve(&framed, message.len + sizeof(uint32_t));
    pr_buf_len32(&framed, message);
    while (rc == PR_EAGAIN)
        rc = exchange_bytes(c, SSL_write(c->ssl, framed.ptr, (int)framed.len));
    pr_buf_wipe(&framed);
    return rc;
}

static int read_all(struct pr_join_channel *c, char *out, size_t len)
{
    for (size_t got = 0; got < len;) {
        int n = SSL_read(c->ssl, out + got, (int)(len - got));
        int rc = exchange_bytes(c, n);
        if (rc != 0 && rc != PR_EAGAIN)
            return rc;
        got += n > 0 ? (size_t)n : 0;
    }
    return 0;
}

int pr_join_channel_receive(struct pr_join_channel *c, size_t max, struct pr_buf *out)
{
    char head[sizeof(uint32_t)] = {0};
    struct pr_slice rest = pr_slice(head, sizeof head);
    uint32_t len;
    PR_TRY(read_all(c, head, sizeof head));
    PR_TRY(pr_get_le32(&rest, &len));
    if (len > max)
        return PR_ETOOBIG;
    PR_TRY(read_all(c, pr_buf_reserve(out, len), len));
    out->len += len;
    return 0;
}

void pr_join_channel_fini(struct pr_join_channel *c)
{
    SSL_free(c->ssl);
    c->ssl = NULL;
    pr_wipe(&c->hash, sizeof c->hash);
}
