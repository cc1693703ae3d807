/* tls_sessions.c - a server can send sessions at any time (with TLS 1.3 after the handshake). OpenSSL's callback finds
 * the book and the key in the connection's application data. A TLS 1.3 session is used only once (RFC 8446 C.4): it is
 * removed from the book, and the server sends new ones. One that a newer session displaces becomes a spare, for
 * connections that open together. */
#include "common/net/tls_sessions.h"

#include <openssl/err.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/list.h"
#include "common/base/map.h"

enum { SPARES_MAX = 128 };

struct entry {
    struct pr_list link;
    bool spare;
    SSL_SESSION *session;
    size_t key_len;
    char key[];
};

struct tls_sessions {
    struct pr_map map;    /* key -> entry */
    struct pr_list order; /* oldest first */
    size_t max;
    struct pr_list spares; /* not in the map; newest first */
    size_t n_spares;
};

/* Application data of a connection. */
struct place {
    struct tls_sessions *book;
    size_t key_len;
    char key[];
};

static void drop(struct tls_sessions *t, struct entry *e)
{
    if (e->spare)
        t->n_spares--;
    else
        (void)pr_map_del_str(&t->map, pr_slice(e->key, e->key_len));
    pr_list_remove(&e->link);
    SSL_SESSION_free(e->session);
    pr_free(e);
}

static bool is_single_use(const struct entry *e) { return SSL_SESSION_get_protocol_version(e->session) >= TLS1_3_VERSION; }

static void make_spare(struct tls_sessions *t, struct entry *e)
{
    (void)pr_map_del_str(&t->map, pr_slice(e->key, e->key_len));
    pr_list_remove(&e->link);
    pr_list_push_front(&t->spares, &e->link);
    e->spare = true;
    if (++t->n_spares > SPARES_MAX)
        drop(t, pr_list_entry(t->spares.prev, struct entry, link));
}

static struct entry *find(const struct tls_sessions *t, struct pr_slice key)
{
    struct entry *e = pr_map_get_str(&t->map, key);
    for (struct pr_list *it = t->spares.next; e == NULL && it != &t->spares; it = it->next) {
        struct entry *spare = pr_list_entry(it, struct entry, link);
        if (pr_slice_eq(pr_slice(spare->key, spare->key_len), key))
            e = spare;
    }
    return e;
}

/* Returns 1: we keep the reference to the session. */
static int on_session(SSL *ssl, SSL_SESSION *session)
{
    const struct place *p = SSL_get_app_data(ssl);
    if (p == NULL || SSL_SESSION_is_resumable(session) != 1)
        return 0;
    struct tls_sessions *t = p->book;
    struct entry *e = pr_map_get_str(&t->map, pr_slice(p->key, p->key_len));
    if (e != NULL && is_single_use(e))
        make_spare(t, e);
    else if (e != NULL)
        drop(t, e);
    else if (pr_map_count(&t->map) >= t->max)
        drop(t, pr_list_entry(pr_list_first(&t->order), struct entry, link));
    e = pr_malloc(sizeof *e + p->key_len);
    e->spare = false;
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
    pr_list_init(&t->spares);
    (void)SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
    SSL_CTX_sess_set_new_cb(ctx, on_session);
    return t;
}

void pr_tls_sessions_free(struct tls_sessions *t)
{
    struct pr_list *n;
    if (t == NULL)
        return;
    while ((n = pr_list_first(&t->order)) != NULL || (n = pr_list_first(&t->spares)) != NULL)
        drop(t, pr_list_entry(n, struct entry, link));
    pr_map_fini(&t->map);
    pr_free(t);
}

void pr_tls_sessions_use(struct tls_sessions *t, SSL *ssl, struct pr_slice key)
{
    if (key.len == 0)
        return;
    struct entry *e = find(t, key);
    struct place *p = pr_malloc(sizeof *p + key.len);
    p->book = t;
    p->key_len = key.len;
    memcpy(p->key, key.ptr, key.len);
    SSL_set_app_data(ssl, p);
    if (e == NULL)
        return;
    (void)SSL_set_session(ssl, e->session);
    if (is_single_use(e))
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
