/* stream_internal.h - private to the stream_*.c files: stream.c (opening, reading, closing), stream_write.c (output),
 * stream_tls.c (records), stream_handshakes.c (whose turn it is), stream_loop.c (shared by all streams of a loop). */
#ifndef PR_NET_STREAM_INTERNAL_H
#define PR_NET_STREAM_INTERNAL_H

#include <openssl/ssl.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/net/stream.h"

enum { STREAM_READ_MAX = 64 * 1024, STREAM_DISCARD_MAX = 1024 * 1024 };

/* One per loop with streams, in uv_loop_t.data; freed with the last stream. */
struct stream_loop {
    uv_idle_t idle;       /* sends at the end of the turn what was written outside callbacks, and goes on with handshakes */
    struct pr_list dirty; /* struct pr_stream.dirty */
    uv_timer_t watch;
    struct pr_list watched; /* struct stream_watch.link */
    struct pr_list begun, new_ones; /* struct stream_tls.line: handshakes that wait for their next step, or their first */
    size_t waiting;       /* in both */
    unsigned steps;       /* of handshakes, in this turn */
    size_t refs;
    char *in;             /* STREAM_READ_MAX bytes: the buffer for every read of the loop */
    char *clear;          /* STREAM_READ_MAX bytes: decrypted data for on_data */
    struct pr_buf spare;  /* memory of the last output buffer that became empty, for reuse */
};

/*
 *   CONNECTING ---> OPEN ---> SENDING ---> ENDING ---> CLOSED
 *        |           |           |            |          ^
 *        +-----------+-----------+------------+----------+   errors, pr_stream_close(0), linger timer
 *
 * SENDING: pr_stream_close was called; the stream waits until the kernel has the output.
 * ENDING:  our FIN is sent; input is discarded until the peer's FIN. Closing with unread input would send a
 *          reset, which could destroy the last reply on its way. The linger timer ends both phases.
 * CLOSED:  the handles are closing; on_close is called when they are closed. */
enum stream_phase { STREAM_CONNECTING, STREAM_OPEN, STREAM_SENDING, STREAM_ENDING, STREAM_CLOSED };

/* Input and output of OpenSSL. */
struct stream_bio {
    struct pr_slice in;
    struct pr_buf *out;
};

struct stream_tls {
    struct pr_stream *stream;
    SSL *ssl;
    struct pr_tls_ctx *ctx;
    struct stream_bio bio;   /* in: records to decrypt during a call; out: the stream's wire */
    struct pr_buf held;      /* records that were read before the owner paused the stream, or while the handshake waits */
    const char *start_error; /* why the handshake cannot start */
    struct pr_list line;
    pr_mono waits_since;
    uint64_t waited_ms;
    bool handshaking, verify;
    bool begun, called; /* it has had a step; it has waited, and its turn has come */
    bool ended; /* close_notify arrived while paused */
};

struct stream_watch {
    struct pr_list link;
    bool outgoing, probing;
    unsigned unanswered; /* the kernel's probes and retransmissions */
    unsigned stalled_ms; /* for about so long it has retransmitted the same data */
    unsigned last_probe; /* the stream ends at this count; 0: no trial has succeeded */
    uint64_t path;       /* a hash of its addresses, while it is silent */
    struct pr_stream *trial;
};

struct pr_stream {
    union {
        uv_handle_t handle;
        uv_stream_t stream;
        uv_tcp_t tcp;
        uv_pipe_t pipe;
    } uv;
    union {
        uv_connect_t connect; /* CONNECTING */
        uv_write_t write;     /* while sending.len > 0 */
        uv_shutdown_t shutdown;
    } req;
    uv_timer_t linger;
    struct stream_loop *loop;
    const struct pr_stream_ops *ops;
    void *data;
    struct stream_tls *tls; /* NULL: plain */
    struct stream_watch watch;

    struct pr_buf clear;   /* written under TLS, not yet encrypted */
    struct pr_buf wire;    /* ready to be sent, not yet passed to libuv */
    struct pr_buf sending; /* being sent by uv_write */

    struct pr_list dirty; /* in the loop's list: pr_stream_settle follows at the end of the turn */
    enum stream_phase phase;
    int reason;         /* for on_close */
    int uv_error;       /* libuv's code for the reason */
    int connect_error;  /* uv_*_connect failed at once; reported later from the loop */
    unsigned busy;      /* number of nested callbacks into the owner */
    unsigned handles;   /* handles still open */
    size_t discarded;   /* input since pr_stream_close; above the limit it is left unread until the linger timer */
    bool reading, paused, kick;
    bool eof;           /* the peer has ended its output */
    bool write_failed;  /* further output is dropped; the reading side ends the stream */
    bool above_low;     /* output was above PR_STREAM_LOW_MARK since it was last empty */
    bool drain_due;
};

/* stream_loop.c */
struct stream_loop *pr_stream_loop_ref(uv_loop_t *loop);
void pr_stream_loop_unref(struct stream_loop *l);
void pr_stream_loop_wake(struct stream_loop *l);
void pr_stream_mark_dirty(struct pr_stream *s);

/* stream_handshakes.c */
/* True: the handshake may take a step now. Otherwise it waits, and is kicked when its turn has come. */
bool pr_stream_handshake_step(struct pr_stream *s);
bool pr_stream_handshake_waits(const struct pr_stream *s);
void pr_stream_handshake_leave(struct pr_stream *s);
void pr_stream_handshakes_turn(struct stream_loop *l);

/* stream_watch.c */
void pr_stream_watch_all(uv_timer_t *t);
void pr_stream_watch_end(struct pr_stream *s);

/* stream.c */
void pr_stream_fail(struct pr_stream *s, int reason, int uv_error);
void pr_stream_close_handles(struct pr_stream *s);
void pr_stream_update_reading(struct pr_stream *s);
void pr_stream_deliver(struct pr_stream *s, struct pr_slice data);
void pr_stream_deliver_eof(struct pr_stream *s);
/* Sends output and calls the callbacks that are due. Only from the loop, never from inside a call of the owner. */
void pr_stream_settle(struct pr_stream *s);

/* stream_write.c */
void pr_stream_flush_now(struct pr_stream *s);
void pr_stream_release_buf(struct pr_stream *s, struct pr_buf *b);
/* Gives an empty buffer the loop's spare memory before n bytes are written to it. */
void pr_stream_use_spare(struct pr_stream *s, struct pr_buf *to, size_t n);

/* stream_tls.c */
/* Processes records from the peer. */
void pr_stream_tls_input(struct pr_stream *s, struct pr_slice records);
/* Continues without new input: for a client's first message, or for data that was held while paused. */
void pr_stream_tls_kick(struct pr_stream *s);
bool pr_stream_tls_holds(const struct pr_stream *s);
/* Encrypts `clear` into `wire`. */
void pr_stream_tls_encrypt(struct pr_stream *s);
void pr_stream_tls_shutdown(struct pr_stream *s);
/* Handles the peer's FIN, or a read error, while TLS is on. */
void pr_stream_tls_cut(struct pr_stream *s, int uv_error);
void pr_stream_tls_free(struct pr_stream *s);

/* tls.c */
/* to: for a client. bio is borrowed until SSL_free. *reterr_text is set (static) if the handshake must not start. */
SSL *pr_tls_ssl_new(struct pr_tls_ctx *ctx, bool server, const struct pr_tls_to *to, struct stream_bio *bio,
                    const char **reterr_text);
bool pr_tls_verifies(const struct pr_tls_ctx *ctx);

#endif
