/* tls_sessions.c - a server can send sessions at any time (with TLS 1.3 after the handshake). OpenSSL's callback finds
 * the book and the key in the connection's application data. A TLS 1.3 session is used only once (RFC 8446 C.4): it is
 * removed from the book, and the server sends new ones. */
#include "common/net/tls_sessions.h"

#include <openssl/err.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/list.h"
#include "common/base/map.h"

struct entry {
    struct pr_list link;
    SSL_SESSION *session;
    size_t key_len;
    char key[];
};

struct tls_sessions {
    struct pr_map map;    /* key -> entry */
    struct pr_list order; /* oldest first */
    size_t max;
};

/* Application data of a connection. */
struct place {
    struct tls_sessions *book;
    size_t key_len;
    char key[];
};

static void drop(struct tls_sessions *t, struct entry *e)
{
    (void)pr_map_del_str(&t->map, pr_slice(e->key, e->key_len));
    pr_list_remove(&e->link);
    SSL_SESSION_free(e->session);
    pr_free(e);
}

/* Returns 1: we keep the reference to the session. */
static int on_session(SSL *ssl, SSL_SESSION *session)
{
    const struct place *p = SSL_get_app_data(ssl);
    if (p == NULL || SSL_SESSION_is_resumable(session) != 1)
        return 0;
    struct tls_sessions *t = p->book;
    struct entry *e = pr_map_get_str(&t->map, pr_slice(p->key, p->key_len));
    if (e != NULL)
        drop(t, e);
    else if (pr_map_count(&t->map) >= t->max)
        drop(t, pr_list_entry(pr_list_first(&t->order), struct entry, link));
    e = pr_malloc(sizeof *e + p->key_len);
    e->session = session;
    e->key_len = p->key_len;
    memcpy(e->key, p->key, p->key_len);
    pr_list_init(&e->link);
    pr_list_push_back(&t->order, &e->link);
    (void)pr_map_put_str(&t->map, pr_slice(e->key, e->key_len), e);
    return 1;
}

struct tls_sessions *pr_tls_sessions_new(SSL_CTX *ctx, size_t max)
{
    struct tls_sessions *t = pr_new(struct tls_sessions);
    pr_assert(max > 0);
    t->max = max;
    pr_map_init(&t->map, 0);
    pr_list_init(&t->order);
    (void)SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
    SSL_CTX_sess_set_new_cb(ctx, on_session);
    return t;
}

void pr_tls_sessions_free(struct tls_sessions *t)
{
    struct pr_list *n;
    if (t == NULL)
        return;
    while ((n = pr_list_first(&t->order)) != NULL)
        drop(t, pr_list_entry(n, struct entry, link));
    pr_map_fini(&t->map);
    pr_free(t);
}

void pr_tls_sessions_use(struct tls_sessions *t, SSL *ssl, struct pr_slice key)
{
    if (key.len == 0)
        return;
    struct entry *e = pr_map_get_str(&t->map, key);
    struct place *p = pr_malloc(sizeof *p + key.len);
    p->book = t;
    p->key_len = key.len;
    memcpy(p->key, key.ptr, key.len);
    SSL_set_app_data(ssl, p);
    if (e == NULL)
        return;
    (void)SSL_set_session(ssl, e->session);
    if (SSL_SESSION_get_protocol_version(e->session) >= TLS1_3_VERSION)
        drop(t, e);
    ERR_clear_error();
}

void pr_tls_sessions_done(SSL *ssl)
{
    if (SSL_get_app_data(ssl) == NULL)
        return;
    /* Without this, OpenSSL would reject the session if no close_notify was sent, and after QUIT nobody waits for one
     * (RFC 8446 6.1 still allows resumption). */
    if (SSL_is_init_finished(ssl))
        SSL_set_shutdown(ssl, SSL_SENT_SHUTDOWN | SSL_RECEIVED_SHUTDOWN);
    pr_free(SSL_get_app_data(ssl));
    SSL_set_app_data(ssl, NULL);
}
