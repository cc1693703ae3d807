/* stream_tls.c - TLS on a stream: OpenSSL sits between the read records and on_data, and between `clear` and `wire`.
 *
 * The pump continues the handshake until it is done, then decrypts one loop buffer at a time and passes it on. It stops
 * when OpenSSL needs more input, when the owner pauses or closes, or at close_notify. Records that were read but not
 * decrypted when the owner paused are held (at most one read).
 *
 * A FIN without close_notify is an error and not an end of input: an attacker who cuts the connection must not make a
 * shortened message look complete. */
#include <netinet/in.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <string.h>
#include <sys/socket.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/net/stream_internal.h"
#include "common/net/tls_sessions.h"

enum { TLS_RECORD_MAX = 16 * 1024, TLS_RECORD_EXTRA = 96, DISCARD_MAX = 256 * 1024 };

bool pr_stream_tls_holds(const struct pr_stream *s)
{
    /* Not SSL_has_pending: it also counts an incomplete record, for which we must read more. */
    return s->tls != NULL && (s->tls->held.len > 0 || s->tls->ended || SSL_pending(s->tls->ssl) > 0);
}

void pr_stream_tls_free(struct pr_stream *s)
{
    struct stream_tls *t = s->tls;
    if (t == NULL)
        return;
    pr_tls_sessions_done(t->ssl);
    SSL_free(t->ssl);
    pr_tls_unref(t->ctx);
    pr_buf_fini(&t->held);
    pr_free(t);
    s->tls = NULL;
}

/* Clearing costs more than looking, and there is seldom an error. */
static void clear_errors(void)
{
    if (ERR_peek_error() != 0)
        ERR_clear_error();
}

static void handshake_failed(struct pr_stream *s, const char *text, int uv_error)
{
    s->reason = PR_EIO;
    s->busy++;
    s->ops->on_tls(s, NULL, text);
    s->busy--;
    if (s->phase == STREAM_OPEN)
        pr_stream_flush_now(s); /* sends the alert */
    pr_stream_fail(s, PR_EIO, uv_error);
}

static const char *ssl_error_text(const struct stream_tls *t)
{
    long verify = SSL_get_verify_result(t->ssl);
    if (t->verify && verify != X509_V_OK)
        return X509_verify_cert_error_string(verify);
    const char *text = ERR_reason_error_string(ERR_peek_last_error());
    return text == NULL ? "TLS protocol error" : text;
}

/* Text for logs and trace fields, which quote it. Written to `room`. */
static const char *text_of(const X509_NAME *name, char *room, int size)
{
    if (X509_NAME_get_text_by_NID(name, NID_commonName, room, size) > 0)
        return room;
    return X509_NAME_oneline(name, room, size) != NULL ? room : "";
}

static void handshake_done(struct pr_stream *s)
{
    enum { SUBJECT_MAX = 256 };
    struct stream_tls *t = s->tls;
    char subject[SUBJECT_MAX], issuer[SUBJECT_MAX];
    const char *name = SSL_get_servername(t->ssl, TLSEXT_NAMETYPE_host_name);
    X509 *peer = SSL_is_server(t->ssl) ? SSL_get0_peer_certificate(t->ssl) : NULL;
    struct pr_tls_info info = {
        .version = SSL_get_version(t->ssl),
        .cipher = SSL_get_cipher_name(t->ssl),
        .bits = (unsigned)SSL_get_cipher_bits(t->ssl, NULL),
        .verified = t->verify && SSL_get_verify_result(t->ssl) == X509_V_OK,
        .resumed = SSL_session_reused(t->ssl) == 1,
        .server_name = name == NULL ? "" : name,
        .client_subject = peer == NULL ? NULL : text_of(X509_get_subject_name(peer), subject, sizeof subject),
        .client_issuer = peer == NULL ? NULL : text_of(X509_get_issuer_name(peer), issuer, sizeof issuer),
        .client_verified = peer != NULL && SSL_get_verify_result(t->ssl) == X509_V_OK,
    };
    t->handshaking = false;
    s->busy++;
    s->ops->on_tls(s, &info, NULL);
    s->busy--;
}

/* True: the pump continues. */
static bool handshake(struct pr_stream *s)
{
    struct stream_tls *t = s->tls;
    if (t->start_error != NULL) {
        handshake_failed(s, t->start_error, 0);
        return false;
    }
    int rc = SSL_do_handshake(t->ssl);
    if (rc == 1) {
        handshake_done(s);
        return true;
    }
    if (SSL_get_error(t->ssl, rc) != SSL_ERROR_WANT_READ)
        handshake_failed(s, ssl_error_text(t), 0);
    return false;
}

/* Decrypts and passes on one buffer. True: the pump continues. */
static bool decrypt(struct pr_stream *s)
{
    struct stream_tls *t = s->tls;
    struct stream_loop *l = s->loop;
    if (l->clear == NULL)
        l->clear = pr_malloc(STREAM_READ_MAX);
    size_t n = 0, got = 0;
    int error = SSL_ERROR_NONE;
    while (error == SSL_ERROR_NONE && STREAM_READ_MAX - n >= TLS_RECORD_MAX) {
        int rc = SSL_read_ex(t->ssl, l->clear + n, STREAM_READ_MAX - n, &got);
        n += rc > 0 ? got : 0;
        if (rc <= 0)
            error = SSL_get_error(t->ssl, rc);
        else if (t->bio.in.len == 0 && !SSL_has_pending(t->ssl))
            error = SSL_ERROR_WANT_READ; /* OpenSSL would allocate a record buffer to find that out */
    }
    if (n > 0)
        pr_stream_deliver(s, pr_slice(l->clear, n));
    if (s->phase != STREAM_OPEN || error == SSL_ERROR_WANT_READ)
        return false;
    if (error == SSL_ERROR_NONE)
        return true;
    if (error != SSL_ERROR_ZERO_RETURN) {
        pr_stream_flush_now(s); /* sends the alert */
        pr_stream_fail(s, PR_EIO, 0);
    } else if (!s->paused) {
        /* close_notify: nothing is read after it. If the stream is paused, on_eof waits, because SSL_read reports it again. */
        pr_stream_deliver_eof(s);
    } else {
        t->ended = true;
    }
    return false;
}

static void pump(struct pr_stream *s)
{
    struct stream_tls *t = s->tls;
    bool awaits_hello = t->bio.in.len == 0 && SSL_is_server(t->ssl);
    if (t->handshaking && (awaits_hello || !pr_stream_handshake_step(s)))
        return;
    for (bool more = true; more && s->phase == STREAM_OPEN && !s->eof;) {
        clear_errors();
        if (t->handshaking)
            more = handshake(s);
        else
            more = !s->paused && decrypt(s);
    }
    clear_errors();
}

void pr_stream_tls_input(struct pr_stream *s, struct pr_slice records)
{
    struct stream_tls *t = s->tls;
    pr_assert(t->held.len == 0);
    t->bio.in = records;
    pump(s);
    if (s->phase == STREAM_OPEN && !s->eof)
        pr_buf_add(&t->held, t->bio.in);
    t->bio.in = (struct pr_slice){NULL, 0};
    pr_stream_update_reading(s);
}

void pr_stream_tls_kick(struct pr_stream *s)
{
    struct stream_tls *t = s->tls;
    struct pr_buf held = t->held;
    pr_buf_init(&t->held);
    t->bio.in = pr_buf_slice(&held);
    pump(s);
    if (s->phase == STREAM_OPEN && !s->eof)
        pr_buf_add(&t->held, t->bio.in);
    t->bio.in = (struct pr_slice){NULL, 0};
    pr_buf_fini(&held);
    pr_stream_update_reading(s);
}

void pr_stream_tls_encrypt(struct pr_stream *s)
{
    struct stream_tls *t = s->tls;
    if (t->handshaking)
        return;
    clear_errors();
    pr_stream_use_spare(s, &s->wire, s->clear.len);
    /* At once, or the buffer would grow and move with each record. */
    (void)pr_buf_reserve(&s->wire, s->clear.len + (s->clear.len / TLS_RECORD_MAX + 1) * TLS_RECORD_EXTRA);
    size_t written;
    int rc = SSL_write_ex(t->ssl, s->clear.ptr, s->clear.len, &written);
    clear_errors();
    if (rc != 1)
        pr_stream_fail(s, PR_EIO, 0);
    else
        pr_stream_release_buf(s, &s->clear);
}

void pr_stream_tls_shutdown(struct pr_stream *s)
{
    if (s->clear.len > 0)
        pr_stream_tls_encrypt(s);
    if (s->phase != STREAM_OPEN)
        return;
    ERR_clear_error();
    (void)SSL_shutdown(s->tls->ssl);
    ERR_clear_error();
}

void pr_stream_tls_cut(struct pr_stream *s, int uv_error)
{
    if (s->tls->handshaking)
        handshake_failed(s, "connection closed during the handshake", uv_error);
    else
        pr_stream_fail(s, PR_EIO, uv_error);
}

/* Drops unencrypted text that the client sent before our 220, so that it cannot be taken for commands (RFC 3207 4.2). */
static void discard_clear_input(struct pr_stream *s)
{
    uv_os_fd_t fd;
    if (uv_fileno(&s->uv.handle, &fd) != 0)
        return;
    char ignored[4096]; /* not the loop's buffer, because the owner may be reading from it */
    ssize_t n;
    size_t total = 0;
    while (total < DISCARD_MAX && (n = recv(fd, ignored, sizeof ignored, MSG_DONTWAIT)) > 0)
        total += (size_t)n;
}

static void start(struct pr_stream *s, struct pr_tls_ctx *ctx, bool server, const struct pr_tls_to *to)
{
    if (s->phase != STREAM_OPEN)
        return;
    pr_assert(s->tls == NULL);
    if (server && s->wire.len > 0) {
        discard_clear_input(s);
        pr_stream_flush_now(s);
        if (s->phase != STREAM_OPEN)
            return;
    }
    struct stream_tls *t = pr_new(struct stream_tls);
    t->stream = s;
    pr_list_init(&t->line);
    t->ctx = pr_tls_ref(ctx);
    t->verify = pr_tls_verifies(ctx);
    t->handshaking = true;
    t->bio.out = &s->wire;
    t->ssl = pr_tls_ssl_new(ctx, server, to, &t->bio, &t->start_error);
    s->tls = t;
    s->kick = true; /* a client sends first */
    pr_stream_update_reading(s);
    pr_stream_mark_dirty(s);
}

void pr_stream_start_tls(struct pr_stream *s, struct pr_tls_ctx *ctx, bool server, const char *server_name)
{
    struct pr_tls_to to = {.server_name = server_name};
    start(s, ctx, server, &to);
}

void pr_stream_start_tls_to(struct pr_stream *s, struct pr_tls_ctx *ctx, const struct pr_tls_to *to)
{
    start(s, ctx, false, to);
}

void pr_stream_start_tls_with(struct pr_stream *s, struct pr_tls_ctx *ctx, struct pr_slice early)
{
    pr_stream_start_tls(s, ctx, true, NULL);
    if (s->tls != NULL)
        pr_buf_add(&s->tls->held, early);
}

static void add_fingerprint(const unsigned char *hash, unsigned len, struct pr_buf *out)
{
    for (unsigned i = 0; i < len; i++)
        pr_buf_printf(out, "%s%02X", i > 0 ? ":" : "", hash[i]);
}

void pr_stream_tls_fingerprints(const struct pr_stream *s, const char *digest, struct pr_buf *out)
{
    X509 *peer = s->tls == NULL ? NULL : SSL_get0_peer_certificate(s->tls->ssl);
    if (peer == NULL)
        return;
    EVP_MD *md = EVP_MD_fetch(NULL, digest, NULL);
    unsigned char of_certificate[EVP_MAX_MD_SIZE], of_key[EVP_MAX_MD_SIZE], *key = NULL;
    unsigned len = 0;
    int key_len = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(peer), &key);
    if (md != NULL && key_len > 0 && X509_digest(peer, md, of_certificate, &len) == 1 &&
        EVP_Digest(key, (size_t)key_len, of_key, NULL, md, NULL) == 1) {
        add_fingerprint(of_certificate, len, out);
        pr_buf_char(out, ' ');
        add_fingerprint(of_key, len, out);
    }
    OPENSSL_free(key);
    EVP_MD_free(md);
    ERR_clear_error();
}

bool pr_stream_tls_binding(const struct pr_stream *s, char out[PR_STREAM_BINDING_BYTES])
{
    static const char label[] = "EXPORTER-Channel-Binding";
    if (!pr_stream_is_tls(s) || (SSL_version(s->tls->ssl) < TLS1_3_VERSION && SSL_get_extms_support(s->tls->ssl) != 1))
        return false;
    int ok = SSL_export_keying_material(s->tls->ssl, (unsigned char *)out, PR_STREAM_BINDING_BYTES, label, sizeof label - 1,
                                        (const unsigned char *)"", 0, 1);
    ERR_clear_error();
    return ok == 1;
}
