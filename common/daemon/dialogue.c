#include "common/daemon/dialogue.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/sys/clock.h"

enum { WATCH_MS = 10000, ANSWER_LINES = 1000 };

struct line {
    uint64_t at_ms, session;
    bool client;
    uint16_t len, peer_len;
    char text[DIALOGUE_TEXT_MAX], peer[DIALOGUE_PEER_MAX];
};

struct dialogues {
    pthread_mutex_t lock;
    _Atomic uint64_t watched_until; /* monotonic */
    uint64_t sessions;
    uint64_t next;      /* number of lines ever written, + 1 */
    struct line *lines; /* DIALOGUE_LINES of them; NULL until somebody watches */
};

struct dialogues *pr_dialogues_new(void)
{
    struct dialogues *d = pr_new(struct dialogues);
    (void)pthread_mutex_init(&d->lock, NULL);
    d->next = 1;
    return d;
}

void pr_dialogues_free(struct dialogues *d)
{
    if (d == NULL)
        return;
    (void)pthread_mutex_destroy(&d->lock);
    pr_free(d->lines);
    pr_free(d);
}

static uint16_t copy(char *to, size_t max, struct pr_slice s)
{
    s = pr_slice_head(s, max);
    if (s.len > 0)
        memcpy(to, s.ptr, s.len);
    return (uint16_t)s.len;
}

static void add(struct dialogues *d, const struct dialogue *x, bool client, const char *peer, struct pr_slice text)
{
    (void)pthread_mutex_lock(&d->lock);
    struct line *l = &d->lines[d->next++ % DIALOGUE_LINES];
    l->at_ms = pr_clock_now().wall.ms;
    l->session = x->session;
    l->client = client;
    l->len = copy(l->text, sizeof l->text, text);
    l->peer_len = copy(l->peer, sizeof l->peer, pr_slice_str(peer));
    (void)pthread_mutex_unlock(&d->lock);
}

static void tell_content(struct dialogues *d, struct dialogue *x, const char *peer)
{
    struct pr_buf text = {0};
    if (x->skipped == 0)
        return;
    pr_buf_printf(&text, "(%" PRIu64 " octets of content)", x->skipped);
    add(d, x, true, peer, pr_buf_slice(&text));
    pr_buf_fini(&text);
    x->skipped = 0;
}

/* Recognises AUTH in any form, because a line that the server will refuse may contain a password too. */
static bool is_auth(struct pr_slice line)
{
    line = pr_slice_trim(line);
    return pr_slice_istarts(line, PR_SLICE_LIT("AUTH")) && (line.len == 4 || line.ptr[4] == ' ' || line.ptr[4] == '\t');
}

/* The mechanism at the front, which is not secret, or nothing. RFC 4422 3.1 */
static struct pr_slice mechanism_of(struct pr_slice words)
{
    enum { MECHANISM_MAX = 20 };
    size_t n = 0;
    while (n < words.len && (pr_is_alnum(words.ptr[n]) || words.ptr[n] == '-' || words.ptr[n] == '_'))
        n++;
    return pr_slice_head(words, n <= MECHANISM_MAX && (n == words.len || words.ptr[n] == ' ' || words.ptr[n] == '\t') ? n : 0);
}

/* Shows AUTH without the client's response: of "AUTH PLAIN dGltAHRpbQB0YW5zdGFhZg==" only "AUTH PLAIN". */
static void tell_auth(struct dialogues *d, const struct dialogue *x, const char *peer, struct pr_slice line)
{
    struct pr_buf text = {0};
    struct pr_slice words = pr_slice_trim(pr_slice_from(pr_slice_trim(line), 4)), mechanism = mechanism_of(words);
    pr_buf_printf(&text, "AUTH %.*s%s", PR_SLICE_ARG(mechanism),
                  mechanism.len == words.len ? "" : mechanism.len > 0 ? " ***" : "***");
    add(d, x, true, peer, pr_buf_slice(&text));
    pr_buf_fini(&text);
}

static bool is_verb(struct pr_slice word)
{
    static const char *const verbs[] = {"EHLO", "HELO", "LHLO", "MAIL", "RCPT", "DATA", "BDAT", "RSET", "NOOP", "QUIT", "VRFY", "HELP",
                                        "STARTTLS"};
    return PR_IS_ONE_OF(word, verbs);
}

static void client_line(struct dialogues *d, struct dialogue *x, const char *peer, struct pr_slice line)
{
    struct pr_slice rest, verb = pr_slice_cut(line, ' ', &rest);
    bool auth = is_auth(line);
    /* Some clients send name and password even after the server has refused AUTH. */
    x->after_auth = auth || (x->after_auth && (x->secret || !is_verb(verb)));
    if (x->secret || (x->after_auth && !auth))
        add(d, x, true, peer, PR_SLICE_LIT("***"));
    else if (auth)
        tell_auth(d, x, peer, line);
    else
        add(d, x, true, peer, line);
    /* Some clients do not wait for the challenge, so lines before the server's reply may be answers too. */
    x->secret = x->secret || auth;
    x->asked++;
    if (pr_slice_ieq_str(verb, "DATA") && !x->after_auth) {
        /* Text before the server's 354 is content too, unless the server refuses DATA and reads it as commands. */
        x->to_data = x->asked;
        x->content = true;
    }
    if (pr_slice_ieq_str(verb, "BDAT") && pr_parse_u64(pr_slice_cut(rest, ' ', &rest), UINT64_MAX, &x->chunk) != 0)
        x->chunk = 0;
}

/* Collects bytes up to the end of a line. False: the line is not complete yet, so it cannot be judged. */
static bool take_line(struct dialogue *x, bool client, struct pr_slice *bytes, struct pr_slice *ret_line)
{
    size_t end = pr_slice_find(*bytes, '\n'), n = x->n_part[client];
    struct pr_slice piece = pr_slice_head(*bytes, end);
    x->n_part[client] = (uint16_t)(n + copy(x->part[client] + n, DIALOGUE_TEXT_MAX - n, piece));
    *bytes = pr_slice_from(*bytes, end == SIZE_MAX ? bytes->len : end + 1);
    if (end == SIZE_MAX)
        return false;
    *ret_line = pr_slice(x->part[client], x->n_part[client]);
    if (ret_line->len > 0 && ret_line->ptr[ret_line->len - 1] == '\r')
        ret_line->len--;
    x->n_part[client] = 0;
    return true;
}

static void client_said(struct dialogues *d, struct dialogue *x, const char *peer, struct pr_slice bytes)
{
    while (bytes.len > 0) {
        struct pr_slice line;
        uint64_t skip = x->content ? bytes.len : PR_MIN(x->chunk, (uint64_t)bytes.len);
        x->skipped += skip;
        x->chunk -= x->content ? 0 : skip;
        bytes = pr_slice_from(bytes, (size_t)skip);
        if (bytes.len > 0)
            tell_content(d, x, peer);
        if (bytes.len > 0 && take_line(x, true, &bytes, &line))
            client_line(d, x, peer, line);
    }
}

static void server_line(struct dialogue *x, struct pr_slice line)
{
    bool go_ahead = pr_slice_starts(line, PR_SLICE_LIT("354"));
    x->secret = pr_slice_starts(line, PR_SLICE_LIT("334"));
    if (line.len > 3 && line.ptr[3] == '-')
        return; /* RFC 5321 4.2.1: more lines follow */
    x->asked -= x->asked > 0;
    x->to_data -= x->to_data > 0;
    if (x->to_data > 0)
        return; /* this reply belongs to a command before DATA */
    x->content = go_ahead;
    x->asked += go_ahead; /* one more reply will follow, for the content */
}

static void server_said(struct dialogues *d, struct dialogue *x, const char *peer, struct pr_slice bytes)
{
    struct pr_slice line;
    tell_content(d, x, peer);
    while (bytes.len > 0)
        if (take_line(x, false, &bytes, &line)) {
            server_line(x, line);
            add(d, x, false, peer, line);
        }
}

void pr_dialogue_said(struct dialogues *d, struct dialogue *x, bool client, const char *peer, struct pr_slice bytes)
{
    if (x->begun && x->session == 0)
        return;
    if (!x->begun) {
        x->begun = true;
        x->asked = 1; /* the server owes its greeting */
        uint64_t until = d == NULL ? 0 : atomic_load_explicit(&d->watched_until, memory_order_relaxed);
        if (until == 0 || pr_clock_now().mono.ms >= until)
            return;
        (void)pthread_mutex_lock(&d->lock);
        x->session = d->lines == NULL ? 0 : ++d->sessions;
        (void)pthread_mutex_unlock(&d->lock);
        if (x->session == 0)
            return;
    }
    if (client)
        client_said(d, x, peer, bytes);
    else
        server_said(d, x, peer, bytes);
}

/* Names of hosts have no case. */
static bool holds(struct pr_slice text, struct pr_slice part)
{
    for (; text.len >= part.len; text = pr_slice_from(text, 1))
        if (pr_slice_ieq(pr_slice_head(text, part.len), part))
            return true;
        else if (text.len == 0)
            break;
    return false;
}

void pr_dialogues_write(struct dialogues *d, uint64_t after, struct pr_slice peer, struct pr_buf *out)
{
    (void)pthread_mutex_lock(&d->lock);
    if (d->lines == NULL)
        d->lines = pr_calloc(DIALOGUE_LINES, sizeof *d->lines);
    atomic_store(&d->watched_until, pr_clock_now().mono.ms + WATCH_MS);
    uint64_t oldest = d->next > DIALOGUE_LINES ? d->next - DIALOGUE_LINES : 1;
    uint64_t from = after == 0 || after > d->next ? d->next : PR_MAX(after, oldest), end = PR_MIN(d->next, from + ANSWER_LINES);
    pr_json(out, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("lines"));
    for (uint64_t i = from; i < end; i++) {
        const struct line *l = &d->lines[i % DIALOGUE_LINES];
        if (holds(pr_slice(l->peer, l->peer_len), peer))
            pr_json(out, J_OBJECT(NULL, J_UINT("at_ms", l->at_ms), J_UINT("session", l->session), J_BOOL("client", l->client),
                                  J_SLICE("peer", pr_slice(l->peer, l->peer_len)), J_SLICE("text", pr_slice(l->text, l->len))));
    }
    pr_json(out, J_CLOSE_ARRAY, J_UINT("next", end), J_BOOL("lost", after != 0 && after < oldest), J_CLOSE_OBJECT, J_END_LINE);
    (void)pthread_mutex_unlock(&d->lock);
}
