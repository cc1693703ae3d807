/* inject_internal.h - shared by inject.c (access and the server's life) and inject_delivery.c (from request to answer). */
#ifndef PR_INGRESS_SHELL_INJECT_INTERNAL_H
#define PR_INGRESS_SHELL_INJECT_INTERNAL_H

#include <pthread.h>

#include "common/base/map.h"
#include "common/base/lru.h"
#include "common/base/shares/fair.h"
#include "common/http/http.h"
#include "ingress/dialects/options.h"
#include "ingress/shell/customers/intake.h"
#include "ingress/shell/http/http_door.h"
#include "ingress/shell/http/inject.h"
#include "ingress/inject/inject_keys.h"
#include "ingress/inject/inject_request.h"
#include "ingress/shell/http/injection.h"
#include "ingress/shell/shares/shares.h"
#include "ingress/shell/spool/token_lookup.h"

enum { INJECT_RATE_RETRY_S = 30, INJECT_WAIT_MS = 20000 /* for the queue; Anymail waits 30 s */ };

struct inject {
    const struct shared *shared;
    struct worker *const *workers;
    unsigned n_workers;
    struct http_door door;
    bool tls;
    bool local; /* it serves the operator's socket, and asks for no token */
    unsigned per_token; /* limit of requests under way for one token */
    _Atomic bool draining;
    _Atomic unsigned turn;
    pthread_mutex_t lock;
    struct policy *policy;
    struct pr_map busy; /* name of a token -> number of its requests under way */
    struct inject_keys keys;
    struct pr_lru origins; /* struct origin, by client address */
    struct pr_lru failed_batches, answered_batches; /* these three: failed_batches.h */
    struct open_batch *open_batches;
    struct pr_fair batches; /* messages of the whole batches under way, by tenant */
};

/* inject_results.c: what has become of the messages of a request so far. */
struct inject_results {
    struct pr_buf list; /* JSON objects with commas between them */
    size_t accepted, refused;
    size_t may_expire; /* of the accepted */
    bool stored;  /* the queue has stored some, or may have */
    bool stalled; /* the queue does not take mail now */
    /* The failure that decides the status: one that another try may mend, or else any. Status 0: none. */
    unsigned status;
    const char *code;
    struct pr_buf text;
    unsigned retry_after_s; /* 0: by the status */
    size_t next_line; /* of a stream that was stopped: the first that was not read */
};

/* How a request in a dialect differs. Its suppressed recipients are accepted, so that the queue reports them by an event. */
struct inject_manner {
    pr_mono until;        /* so long it waits for a queue that takes no mail */
    bool test;            /* it is only checked */
    bool by_address;      /* under its key each address gets one message, for as long as the queue remembers imported mail */
    bool has_own_key;     /* its client has given an Idempotency-Key */
    uint64_t fingerprint; /* of the request, before it got its id */
    struct ing_translation *translation;
};

/* A request under way: what its messages share, and their progress. */
struct delivery {
    struct inject *in;
    struct policy *policy;
    struct policy *latest; /* for rates: a stream outlasts reloads */
    const struct principal *token; /* or a credential */
    struct {
        bool known, is;
    } stored; /* for inject_faults.c */
    struct share_use *use; /* of the token's tenant */
    size_t kept;           /* memory of the request besides its messages */
    bool no_plan;          /* found out for the present batch */
    bool parsed;           /* the request's messages are complete */
    bool whole, admitted;  /* the queue takes all of it or none; it has taken its first message */
    uint64_t beside;       /* messages of the tenant's other batches, which the queue may not have counted yet */
    struct pr_buf denial;  /* the text of the last one */
    json_t *addressed;     /* its to, cc and bcc as far as they are known, in case it cannot be parsed */
    struct pr_buf unzipped;
    size_t body_held;      /* of the memory budget, by ing_inject_take_body */
    struct pr_buf refused; /* events that have yet to be recorded */
    struct pr_slice key; /* Idempotency-Key, or empty */
    enum wire_key_life key_life; /* WIRE_KEY_READER: the key is the campaign */
    struct token_entry *tokens;  /* with a key: one per message */
    bool uncertain;              /* the queue may have lost readers of the campaign */
    bool dry_run;
    uint64_t key_id;     /* the key as inject_keys knows it */
    uint64_t fingerprint; /* of the request, if there is a key */
    char client[PR_HTTP_CLIENT_LEN];
    struct inject_request request;
    const struct inject_manner *manner; /* NULL: it is native */
    struct ing_marked marked;
    size_t octets; /* octets of the request's body */
    size_t template_bytes; /* which a stored template adds to each message */
    struct worker *worker; /* NULL: the delivery is not open */
    struct inject_results results;
    struct injection *list; /* one per message */
    size_t *sizes;
    size_t n_given;
    struct pr_buf fault; /* of the first message that is refused or held for one (ingress.sender_faults) */
    struct pr_buf signers; /* of its token */
    pthread_mutex_t lock; /* protects the following fields */
    pthread_cond_t changed;
    size_t under_way, bytes;
};

/* inject_template.c: for the request of a delivery. */
bool ing_inject_load_template(struct inject_request *r, struct pr_slice label);

/* inject_faults.c: what ingress.sender_faults does with message i, which has its content. */
enum pr_fault_then ing_inject_faults(struct delivery *d, size_t i);

static inline struct budget *budget_of(const struct inject *in)
{
    return (struct budget *)(uintptr_t)&in->shared->budget;
}

/* Handles a request that has a valid token; answers when the queue has all messages. */
void ing_inject_handle(struct delivery *d, const struct pr_http_request *req, struct pr_slice body, struct pr_http_response *out);

/* Its steps, for inject_stream.c. False: the refusal is in *out. */
bool ing_inject_read_key(struct delivery *d, const struct pr_http_request *req, struct pr_http_response *out);
struct inject_limits ing_inject_limits(const struct delivery *d);
void ing_inject_say_error(struct inject_request *r, struct pr_http_response *out);
/* May the token send this, with this key? */
bool ing_inject_open(struct delivery *d, struct pr_http_response *out);
/* Checks, counts and sends all messages of a request that is open, and answers. */
void ing_inject_deliver(struct delivery *d, struct pr_http_response *out);
/* How long ago this ingress first saw the delivery's key; 0: it has not. */
uint64_t ing_inject_key_age(const struct delivery *d);
/* Asks for the admission of n messages. The result has a status if they are refused. */
struct ing_denial ing_inject_admit(struct delivery *d, size_t n, size_t n_rcpts);
/* Gives the messages that the request has now to the queue, waits for them, and adds them to the results. */
bool ing_inject_send(struct delivery *d, struct pr_http_response *out);
/* Frees what the delivery has, open or not, but for its request. */
void ing_inject_close(struct delivery *d);

/* inject_repeats.c. Call the first before the request's present messages are admitted. It returns NULL, or why they
 * cannot be sent. */
const struct inject_outcome *ing_inject_find_repeats(struct delivery *d);
bool ing_inject_is_repeat(const struct delivery *d, size_t i);
/* False: message i is new. Otherwise it has its result. */
bool ing_inject_answer_repeat(struct delivery *d, size_t i);
/* In place of ing_inject_send, for a batch of a stream. */
void ing_inject_dry_run(struct delivery *d);

/* inject_shares.c: the tenant's shares. Where there is `out`, it gets the refusal. */
enum { INJECT_SMALL_BYTES = 64 << 10 };
/* For a request that may take long. */
bool ing_inject_take_turn(const struct inject *in, struct share_use *use, struct pr_http_response *out);
/* For a body of that size, and the message that is made of it. */
bool ing_inject_take_room(const struct inject *in, struct share_use *use, uint64_t bytes, struct pr_http_response *out);
/* Takes memory for a copy of the body's content until ing_inject_close, and decompresses it if it is zipped. */
bool ing_inject_take_body(struct delivery *d, struct pr_slice *body, bool zipped, struct pr_http_response *out);
/* Call this often in long work. Waits while the tenant has used its processor time. */
void ing_inject_pace(struct share_use *use);
/* Processor time of this thread so far. */
struct inject_work {
    uint64_t worked_us, waited_us;
};
struct inject_work ing_inject_work(void);
/* Pauses if the thread has mostly waited for a processor since then, which leaves them to delivery. */
void ing_inject_yield(struct inject_work since);
/* For each piece of a refused body. False: the connection is needed, and must be closed. */
bool ing_inject_skip(struct share_use *use);
void ing_inject_delay_refusal(const struct share_use *use, const struct pr_http_response *out);

/* Sleeps a moment. False: the time is over, or the ingress stops. */
bool ing_inject_wait(const struct inject *in, pr_mono until);

/* dialect_send.c. ING_DIALECT_NR: the path is ours. */
enum ing_dialect_name ing_dialect_asked(const struct pr_http_request *req);
bool ing_dialect_is_on(const struct pr_config *c, enum ing_dialect_name dialect, struct pr_http_response *out);
void ing_dialect_shape_error(const struct pr_http_request *req, struct pr_http_response *out);
/* As ing_inject_handle. */
void ing_dialect_send(struct delivery *d, const struct pr_http_request *req, struct pr_slice body, pr_mono until, struct pr_http_response *out);
/* dialect_calls.c: for a request with a valid credential. */
void ing_dialect_call(struct inject *in, const struct pr_config *c, const struct pr_http_request *req, struct pr_slice tenant, struct pr_http_response *out);

/* inject_results.c */
bool ing_inject_may_retry(const struct injection *one);
void ing_inject_results_add(struct delivery *d);
/* A stream ends before this line, for a reason that is not the line's. */
void ing_inject_results_stop(struct inject_results *all, size_t line, unsigned status, const char *code, const char *text);
void ing_inject_results_answer(struct delivery *d, struct pr_http_response *out);

/* inject_refused.c: events about refused mail. The first notes the messages from `first` to before `end`. */
void ing_inject_note_refused(struct delivery *d, size_t first, size_t end, const char *code, struct pr_slice text);
/* Adds a parameter or a form's field to d->addressed, if it names recipients. */
void ing_inject_note_field(struct delivery *d, struct pr_slice name, struct pr_slice value);
/* Records what is noted. If `out` is not NULL and refuses the request as a whole, that too. */
void ing_inject_record_refused(struct delivery *d, const struct pr_http_response *out);

/* inject_stream.c: a request in lines. It borrows the delivery, and *out for the answer; with a status there, it only skips the body. */
struct inject_stream;
bool ing_inject_is_stream(const struct pr_http_request *req);
struct inject_stream *ing_inject_stream_new(struct delivery *d, const struct pr_http_request *req, struct pr_http_response *out);
/* Waits for the queue. False: too much has followed a refusal. */
bool ing_inject_stream_take(struct inject_stream *s, struct pr_slice piece);
void ing_inject_stream_revoke(struct inject_stream *s);
void ing_inject_stream_end(struct inject_stream *s);
void ing_inject_stream_free(struct inject_stream *s);

/* The largest request, or first line of a stream. */
static inline size_t inject_body_max(const struct pr_config *c)
{
    return (size_t)(c->ingress.message_size_max / 2 * 3 + (64 << 10));
}

/* The HTTP answer for each status of the spool. */
struct inject_outcome {
    unsigned status;
    const char *code, *text;
};
extern const struct inject_outcome ing_inject_outcomes[];

#endif
