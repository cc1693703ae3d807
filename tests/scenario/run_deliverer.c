/* run_deliverer SCRIPT: replays a text file against the deliverer's pure parts: the client of one connection, and the way
 * from DNS answers to targets. What the core says that the script does not expect, and what the script expects that does
 * not come, fails; what is said must be expected before the next event.
 *
 * Setting up:
 *   option NAME=VALUE...       lmtp, requiretls, tls=never|opportunistic|required|implicit, mails_max, rcpts_max, without (bits), greeting, command, tls_timeout,
 *                              data, block, dot, quit (durations); hostname, own=IP:PORT, refused=IP/N, ipv4=0, ipv6=0, seed
 *                              auth=MECHANISM,... (login "user", password "secret"; SCRAM says "first", "final" and wants
 *                              the proof "v=good"), auth_in_clear
 *   mail ID from=ADDR [body=8bitmime|binarymime] [smtputf8] [requiretls] [callout] [ret=full|hdrs] [envid=X] [size=N] [chunked] [last]
 *   rcpt ADDR [notify=N] [orcpt=X] [done]     of the mail above
 *   prefix TEXT                fields of ours in front of the content of the mail above
 *   content TEXT               of the mail above; \r \n \0 \xHH \\ are escapes
 * Client, events:
 *   CONNECT | S: LINE | S> BYTES (no CRLF added) | EOF | ERROR TEXT | TLS up | TLS failed TEXT | T+DURATION | QUIT | ABORT
 *   MAIL ID (must be welcome) | CHUNK ID [xN] [last] BYTES (N chunks in one) | GONE ID
 * Client, expected:
 *   C: LINE | C> BYTES (a part of a line) | A: ready, starttls, dot ID, want ID SEQ, report ID, requeue ID [free], close REASON
 *   R: ID ADDR OUTCOME [CODE [ENHANCED [TEXT...]]]   result of a recipient | SCOPE ID rcpt|message|site
 *   CAN | CANNOT               whether another mail is welcome | DEADLINE DURATION|none from now
 *   WITHOUT BITS               extensions that were offered and do not count
 *   VERDICT OUTCOME CODE|- ENHANCED                  on the site, after close; or of a route
 * Route: ROUTE DOMAIN mx|host [port=N] | NEED mx|addrs|nothing|other (family, for the reason) | MX STATUS [PREF HOST]... | ADDR HOST STATUS [IP]... |
 *   DEAD IP PORT | FINISH | TARGET IP[:PORT] in order | ONE OF IP IP... (next target is one of these) | END (no more targets)
 * Rules for replies, back-offs, other hosts, DANE and MTA-STS: see deliverer/decisions.c.
 */
#include <stdio.h>
#include <stdlib.h>

#include "deliverer/script.h"

static void settled(const struct run *r)
{
    if (r->said.len > 0)
        fail(r, "the client said what is not expected", pr_buf_slice(&r->said));
    if (r->at_action < r->n_actions) {
        static const char *const names[] = {"dot", "starttls", "want", "report", "requeue", "ready", "close"};
        fail(r, "an action is not expected", pr_slice_str(names[r->actions[r->at_action].type]));
    }
}

static void step(struct run *r, struct dlv_client_event ev)
{
    struct dlv_client_out out = {.send = &r->said};
    settled(r);
    if (r->client == NULL)
        r->client = dlv_client_new(&r->options);
    ev.now = r->now;
    dlv_client_step(r->client, &ev, &out);
    r->n_actions = r->at_action = 0;
    for (size_t i = 0; i < out.n; i++)
        r->actions[r->n_actions++] = out.actions[i];
}

static void on_server(struct run *r, struct pr_slice text, bool line)
{
    struct pr_slice bytes = unescape(r, text);
    struct pr_buf b = {0};
    pr_buf_add(&b, bytes);
    if (line)
        pr_buf_str(&b, "\r\n");
    step(r, (struct dlv_client_event){.type = DLV_EV_BYTES, .bytes = pr_buf_slice(&b)});
    pr_buf_fini(&b);
}

static void on_mail(struct run *r, struct pr_slice rest)
{
    struct letter *m = letter(r, word(&rest));
    if (!m->used)
        fail(r, "no such mail", rest);
    if (m->mail.results == NULL) {
        dlv_mail_init(&m->mail, &m->envelope, &m->group, &r->arena);
        m->mail.complete = !m->chunked;
        m->mail.last = m->last;
        m->mail.content = m->chunked ? (struct pr_slice){NULL, 0} : m->content;
        m->mail.prefix = m->prefix;
        m->mail.size_bytes = m->size > 0 ? m->size : m->content.len;
    }
    if (!dlv_client_can_take(r->client))
        fail(r, "the client cannot take a mail", rest);
    step(r, (struct dlv_client_event){.type = DLV_EV_MAIL, .mail = &m->mail});
}

static void on_chunk(struct run *r, struct pr_slice rest)
{
    struct letter *m = letter(r, word(&rest));
    uint32_t chunks = 0;
    if (rest.len > 2 && rest.ptr[0] == 'x' && pr_is_digit(rest.ptr[1]))
        chunks = (uint32_t)number(r, pr_slice_from(word(&rest), 1));
    bool last = pr_slice_starts(rest, PR_SLICE_LIT("last "));
    if (last)
        (void)word(&rest);
    step(r, (struct dlv_client_event){
                .type = DLV_EV_CHUNK, .mail = &m->mail, .bytes = unescape(r, rest), .chunks = chunks, .last = last});
}

static void on_tls(struct run *r, struct pr_slice rest)
{
    bool up = pr_slice_eq_str(word(&rest), "up");
    step(r, (struct dlv_client_event){.type = up ? DLV_EV_TLS_UP : DLV_EV_TLS_FAILED, .bytes = rest});
}

static void on_time(struct run *r, struct pr_slice text)
{
    r->now = pr_mono_add(r->now, duration(r, text));
    step(r, (struct dlv_client_event){.type = DLV_EV_TIME});
}

/* --- client: what is expected --- */

static void on_said(struct run *r, struct pr_slice want)
{
    struct pr_slice said = pr_buf_slice(&r->said), text = unescape(r, want);
    size_t end = pr_slice_find_slice(said, PR_SLICE_LIT("\r\n"));
    if (end == SIZE_MAX)
        fail(r, "the client said nothing (more); expected", want);
    if (!pr_slice_eq(pr_slice_head(said, end), text)) {
        (void)fprintf(stderr, "expected: %.*s\n", PR_SLICE_ARG(want));
        fail(r, "the client said", pr_slice_head(said, end));
    }
    pr_buf_consume(&r->said, end + 2);
}

static void on_said_part(struct run *r, struct pr_slice want)
{
    struct pr_slice text = unescape(r, want);
    if (!pr_slice_starts(pr_buf_slice(&r->said), text))
        fail(r, "the client said", pr_buf_slice(&r->said));
    pr_buf_consume(&r->said, text.len);
}

static const struct dlv_mail *mail_of(struct run *r, struct pr_slice id)
{
    return &letter(r, id)->mail;
}

static void on_action(struct run *r, struct pr_slice want)
{
    static const struct {
        const char *name;
        enum dlv_client_action_type type;
    } names[] = {{"dot", DLV_DO_DOT},       {"starttls", DLV_DO_START_TLS}, {"want", DLV_DO_WANT_CHUNK}, {"report", DLV_DO_REPORT},
                 {"requeue", DLV_DO_REQUEUE}, {"ready", DLV_DO_READY},      {"close", DLV_DO_CLOSE}};
    struct pr_slice rest = want, name = word(&rest);
    if (r->at_action == r->n_actions)
        fail(r, "nothing happened; expected", want);
    const struct dlv_client_action *a = &r->actions[r->at_action++];
    size_t i = 0;
    while (i < PR_ARRAY_LEN(names) && !pr_slice_eq_str(name, names[i].name))
        i++;
    if (i == PR_ARRAY_LEN(names) || names[i].type != a->type)
        fail(r, "another action than", want);
    if (a->mail != NULL && a->mail != mail_of(r, word(&rest)))
        fail(r, "the action is about another mail", want);
    if (a->type == DLV_DO_WANT_CHUNK && number(r, word(&rest)) != a->seq)
        fail(r, "another chunk is wanted", want);
    if (a->type == DLV_DO_REQUEUE && a->free != pr_slice_eq_str(word(&rest), "free"))
        fail(r, "requeued, but free differs", want);
    if (a->type == DLV_DO_CLOSE &&
        !pr_slice_eq_str(word(&rest), dlv_close_reason_names[dlv_client_close_reason(r->client)]))
        fail(r, "closed, but the reason is", pr_slice_str(dlv_close_reason_names[dlv_client_close_reason(r->client)]));
}

static struct pr_slice code_text(struct run *r, uint16_t code)
{
    char *text = pr_arena_alloc(&r->arena, 8);
    return pr_slice(text, (size_t)snprintf(text, 8, "%u", code));
}

static void on_result(struct run *r, struct pr_slice rest)
{
    struct letter *m = letter(r, word(&rest));
    struct pr_slice who = unescape(r, word(&rest));
    size_t i = 0;
    while (i < m->group.n_rcpts && !pr_slice_eq(m->rcpts[i].address, who))
        i++;
    if (i == m->group.n_rcpts)
        fail(r, "no such recipient", who);
    const struct dlv_result *x = &m->mail.results[i];
    struct pr_slice outcome = word(&rest);
    if (!x->decided)
        outcome.len == 4 && memcmp(outcome.ptr, "open", 4) == 0 ? (void)0 : fail(r, "not decided", who);
    else
        match(r, "outcome", outcome, pr_slice_str(pr_mail_outcome_names[x->outcome]));
    match(r, "code", word(&rest), code_text(r, x->code));
    match(r, "enhanced", word(&rest), x->enhanced);
    match(r, "text", rest, x->diagnostic);
}

static void on_scope(struct run *r, struct pr_slice rest)
{
    static const char *const names[] = {"rcpt", "message", "site"};
    const struct dlv_mail *m = mail_of(r, word(&rest));
    match(r, "scope", word(&rest), pr_slice_str(names[m->scope]));
}

static void on_verdict(struct run *r, struct pr_slice rest)
{
    const struct dlv_verdict *v = r->client != NULL ? dlv_client_verdict(r->client) : &r->route.verdict;
    if (r->client == NULL && !r->route.failed)
        fail(r, "the route has not failed", rest);
    match(r, "outcome", word(&rest), pr_slice_str(pr_mail_outcome_names[v->outcome]));
    struct pr_slice code = word(&rest);
    match(r, "code", code, pr_slice_eq_str(code, "-") && v->code == 0 ? code : code_text(r, v->code));
    match(r, "enhanced", word(&rest), v->enhanced);
    match(r, "text", rest, v->text);
}

static void on_deadline(struct run *r, struct pr_slice rest)
{
    pr_mono d = dlv_client_deadline(r->client);
    bool none = pr_slice_eq_str(rest, "none");
    if (none ? d.ms != UINT64_MAX : d.ms != r->now.ms + duration(r, rest))
        fail(r, "another deadline than", rest);
}

static void on_without(struct run *r, struct pr_slice rest)
{
    if (dlv_client_without(r->client) != number(r, rest))
        fail(r, "the client does without others than", rest);
}

/* --- the script --- */

static bool simple(struct run *r, struct pr_slice line)
{
    static const struct {
        const char *name;
        enum dlv_client_event_type type;
    } events[] = {{"CONNECT", DLV_EV_CONNECTED}, {"EOF", DLV_EV_EOF}, {"QUIT", DLV_EV_QUIT}, {"ABORT", DLV_EV_ABORT}};
    for (size_t i = 0; i < PR_ARRAY_LEN(events); i++)
        if (pr_slice_eq_str(line, events[i].name)) {
            step(r, (struct dlv_client_event){.type = events[i].type});
            return true;
        }
    if (pr_slice_eq_str(line, "CAN") || pr_slice_eq_str(line, "CANNOT")) {
        if (dlv_client_can_take(r->client) != pr_slice_eq_str(line, "CAN"))
            fail(r, "it is the other way round", line);
        return true;
    }
    if (pr_slice_eq_str(line, "FINISH") || pr_slice_eq_str(line, "END")) {
        (line.ptr[0] == 'F' ? on_finish : on_end)(r, line);
        return true;
    }
    return false;
}

static void on_error(struct run *r, struct pr_slice rest)
{
    step(r, (struct dlv_client_event){.type = DLV_EV_ERROR, .bytes = rest});
}

static void on_gone(struct run *r, struct pr_slice rest)
{
    step(r, (struct dlv_client_event){.type = DLV_EV_CHUNK_GONE, .mail = &letter(r, rest)->mail});
}

static void on_s_line(struct run *r, struct pr_slice rest) { on_server(r, rest, true); }
static void on_s_raw(struct run *r, struct pr_slice rest) { on_server(r, rest, false); }
static void on_content(struct run *r, struct pr_slice rest) { r->current->content = unescape(r, rest); }
static void on_prefix(struct run *r, struct pr_slice rest) { r->current->prefix = unescape(r, rest); }

static void run_line(struct run *r, struct pr_slice line)
{
    static const struct {
        const char *prefix;
        void (*run)(struct run *r, struct pr_slice rest);
    } verbs[] = {
        {"option ", on_option}, {"mail ", on_mail_setup}, {"rcpt ", on_rcpt_setup}, {"content ", on_content}, {"prefix ", on_prefix},
        {"S: ", on_s_line},     {"S> ", on_s_raw},        {"C: ", on_said},         {"A: ", on_action},     {"C> ", on_said_part},
        {"R: ", on_result},     {"SCOPE ", on_scope},     {"VERDICT ", on_verdict}, {"DEADLINE ", on_deadline}, {"WITHOUT ", on_without},
        {"MAIL ", on_mail},     {"CHUNK ", on_chunk},     {"GONE ", on_gone},       {"TLS ", on_tls},
        {"ERROR ", on_error},   {"T+", on_time},          {"ROUTE ", on_route},     {"NEED ", on_need},
        {"MX ", on_mx},         {"ADDR ", on_addr},       {"TARGET ", on_target},   {"ONE OF ", on_one_of},
        {"DEAD ", on_dead},
    };
    if (line.len == 0 || line.ptr[0] == '#' || simple(r, line))
        return;
    if (pr_slice_eq_str(line, "C:")) {
        on_said(r, (struct pr_slice){"", 0});
        return;
    }
    for (size_t i = 0; i < PR_ARRAY_LEN(verbs); i++)
        if (pr_slice_starts(line, pr_slice_str(verbs[i].prefix))) {
            verbs[i].run(r, pr_slice_from(line, strlen(verbs[i].prefix)));
            return;
        }
    if (!on_decision(r, line))
        fail(r, "not understood", line);
}

static void read_script(const char *path, struct pr_buf *text)
{
    FILE *f = fopen(path, "rb");
    char piece[4096];
    size_t n;
    if (f == NULL) {
        (void)fprintf(stderr, "%s: cannot be read\n", path);
        exit(2);
    }
    while ((n = fread(piece, 1, sizeof piece, f)) > 0)
        pr_buf_append(text, piece, n);
    (void)fclose(f);
}

int main(int argc, char **argv)
{
    struct pr_buf text = {0};
    struct run *r = pr_new(struct run);
    if (argc != 2) {
        (void)fprintf(stderr, "usage: %s SCRIPT\n", argv[0]);
        return 2;
    }
    r->path = argv[1];
    r->now.ms = 1000000;
    r->options = (struct dlv_client_options){.name = PR_SLICE_LIT("us.example"), .greeting_ms = 300000, .command_ms = 300000,
                                             .tls_ms = 60000, .data_ms = 120000, .block_ms = 180000, .dot_ms = 600000,
                                             .quit_ms = 20000};
    r->route_options = (struct dlv_route_options){.hostname = PR_SLICE_LIT("us.example"), .own = r->own,
                                                  .refused = r->refused, .ipv4 = true, .ipv6 = true, .port = 25};
    pr_rng_init(&r->rng, 1);
    read_script(argv[1], &text);
    struct pr_slice rest = pr_buf_slice(&text);
    while (rest.len > 0) {
        r->line++;
        run_line(r, pr_slice_cut(rest, '\n', &rest));
    }
    settled(r);
    dlv_client_free(r->client);
    dlv_record_fini(&r->record);
    pr_buf_fini(&r->said);
    pr_buf_fini(&text);
    pr_arena_fini(&r->arena);
    pr_free(r);
    return 0;
}
