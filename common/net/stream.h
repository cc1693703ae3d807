/* stream.h - a byte stream over TCP or a unix socket, plain or TLS, on a uv loop.
 *
 * The streams of a loop use its uv_loop_t.data for shared buffers, so do not touch it. It must be NULL at first.
 * uv_loop_init does not set it, so zero the loop before. The process ignores SIGPIPE.
 *
 * Owns: the socket, its buffers, the TLS state. Thread: that of its loop. Reentrancy: callbacks may write, pause, start
 * TLS and close; they are never called from inside a call into the stream. Errors: PR_E* in on_close, which is called
 * exactly once in any case, also after pr_stream_close. The stream is freed when it returns, and no other callback
 * follows. */
#ifndef PR_NET_STREAM_H
#define PR_NET_STREAM_H

#include <netinet/in.h>
#include <stdbool.h>
#include <sys/socket.h>
#include <uv.h>

#include "common/base/buf.h"
#include "common/base/slice.h"
#include "common/net/tls.h"

struct pr_stream;

/* A caller that limits its output by pr_stream_queued needs a limit of at least this; otherwise on_drain may never be called. */
enum { PR_STREAM_LOW_MARK = 16 * 1024 };

struct pr_tls_info {
    const char *version; /* "TLSv1.3" */
    const char *cipher;
    unsigned bits; /* of the cipher's key */
    bool verified; /* chain and name (clients with verification only) */
    bool resumed;
    /* For a server. All borrowed until return, and unchecked text from the peer. */
    const char *server_name;    /* name that the client asked for, or "" */
    const char *client_subject; /* common name of its certificate, or else the whole subject; NULL: no certificate */
    const char *client_issuer;  /* the same of who has signed it */
    bool client_verified;       /* its certificate is signed by one of the context's client CAs */
};

struct pr_stream_ops {
    /* Client streams only: status 0 or PR_E* (then on_close follows). */
    void (*on_connect)(struct pr_stream *s, int status);
    /* Bytes as they arrive, decrypted; borrowed until return. After pr_stream_pause no more are passed until resume (data that
     * was already read is kept, at most one read). Everything written inside this callback is sent together when it returns. */
    void (*on_data)(struct pr_stream *s, struct pr_slice data);
    /* The peer has ended its output (FIN, or close_notify under TLS). Not called for errors, such as a FIN without close_notify (PR_EIO):
     * an attacker who cuts the connection must not make a message look complete. Output is still possible; the caller closes. */
    void (*on_eof)(struct pr_stream *s);
    /* Result of pr_stream_start_tls: info is NULL on failure (on_close follows). Unencrypted bytes that arrived before
     * the end of the handshake are never passed to on_data. */
    void (*on_tls)(struct pr_stream *s, const struct pr_tls_info *info, const char *error_text);
    /* All output has been passed to the kernel, after more than PR_STREAM_LOW_MARK was queued. May be NULL. */
    void (*on_drain)(struct pr_stream *s);
    /* The peer's TCP has stopped answering. True keeps the stream until a new connection shows that the peer can be
     * reached, because an outage may pass. False, or NULL in its place, ends it with PR_ETIMEOUT. */
    bool (*on_silent)(struct pr_stream *s);
    void (*on_close)(struct pr_stream *s, int reason);
};

/* Accepts a connection; called by the listener's owner. */
struct pr_stream *pr_stream_accepted(uv_loop_t *loop, uv_stream_t *server, const struct pr_stream_ops *ops, void *data,
                                     int *reterr);
/* Connects to a TCP address (optionally from a source address) or a unix path. */
struct pr_stream *pr_stream_connect(uv_loop_t *loop, const struct sockaddr *to, const struct sockaddr *from_or_null,
                                    const struct pr_stream_ops *ops, void *data);
struct pr_stream *pr_stream_connect_unix(uv_loop_t *loop, const char *path, const struct pr_stream_ops *ops, void *data);
/* Takes over a unix socket that is connected already. NULL: that failed, and fd is closed. */
struct pr_stream *pr_stream_adopt(uv_loop_t *loop, int fd, const struct pr_stream_ops *ops, void *data);

void *pr_stream_data(const struct pr_stream *s);
/* Address of the peer, and our own; false for unix sockets. IPv4 is returned v4-mapped in in6_addr. */
bool pr_stream_peer(const struct pr_stream *s, struct in6_addr *ret_addr, uint16_t *ret_port);
bool pr_stream_local(const struct pr_stream *s, struct in6_addr *ret_addr, uint16_t *ret_port);
/* 192.0.2.1 or 2001:db8::1. */
void pr_addr_plain(const struct in6_addr *addr, char out[INET6_ADDRSTRLEN]);

/* Copies the bytes into the output buffer. Outside on_data they are sent at pr_stream_flush or at the end of the loop turn. */
void pr_stream_write(struct pr_stream *s, struct pr_slice bytes);
/* The same, and empties the buffer. A large one is not copied if nothing else waits: it gets other memory. */
void pr_stream_write_buf(struct pr_stream *s, struct pr_buf *bytes);
void pr_stream_flush(struct pr_stream *s);
/* Bytes written but not yet passed to the kernel. The caller stops writing above its own limit and continues in on_drain. */
size_t pr_stream_queued(const struct pr_stream *s);
/* The system's text for the last error ("connection refused"), or "": for logs. Static. */
const char *pr_stream_error_text(const struct pr_stream *s);
/* That error was a lack of files or memory on this machine. */
bool pr_stream_lacked_means(const struct pr_stream *s);

void pr_stream_pause(struct pr_stream *s);
void pr_stream_resume(struct pr_stream *s);

/* Server: sends queued output (the 220), discards unread clear-text input, then waits for the ClientHello. Client:
 * starts the handshake; server_name is for SNI and verification, and may be NULL without verification. If called inside
 * on_data, a server must ignore the rest of that data; a client must treat any rest as an attack and close. Bytes
 * written before on_tls wait for the handshake. There is no timeout here: the caller closes. */
void pr_stream_start_tls(struct pr_stream *s, struct pr_tls_ctx *ctx, bool server, const char *server_name);
/* The same for a client with more options about the expected server. */
void pr_stream_start_tls_to(struct pr_stream *s, struct pr_tls_ctx *ctx, const struct pr_tls_to *to);
/* The same for a server that has already read some of the client's first records: `early` is the data after an
 * unencrypted header that precedes TLS (implicit TLS behind a proxy). Copied. */
void pr_stream_start_tls_with(struct pr_stream *s, struct pr_tls_ctx *ctx, struct pr_slice early);
bool pr_stream_is_tls(const struct pr_stream *s);
/* The handshakes of a loop take turns. How long this one has waited for others, which is no fault of its peer; and how many wait now. */
uint64_t pr_stream_tls_waited_ms(const struct pr_stream *s);
size_t pr_stream_handshakes_waiting(const uv_loop_t *loop);
/* Channel binding tls-exporter (RFC 9266): 32 octets that only the two ends of this TLS connection know. False: no TLS,
 * or a connection without binding (before TLS 1.3 without extended master secret). */
enum { PR_STREAM_BINDING_BYTES = 32 };
bool pr_stream_tls_binding(const struct pr_stream *s, char out[PR_STREAM_BINDING_BYTES]);
/* Appends the fingerprints of the peer's certificate and of its public key, "AB:CD:... EF:01:...", or nothing if it has shown
 * none. digest: a name like sha256. */
void pr_stream_tls_fingerprints(const struct pr_stream *s, const char *digest, struct pr_buf *out);

/* Sends queued output and our FIN, discards input until the peer's FIN (so that a reset does not destroy the last
 * reply; at most 1 MiB, more is left unread), then closes; all within linger_ms. 0: drops queued output and closes at
 * once, also during a linger. May be called repeatedly. on_close gets 0, or PR_ETIMEOUT if output was left. */
void pr_stream_close(struct pr_stream *s, unsigned linger_ms);

#endif
