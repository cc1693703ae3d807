/* run_ingress.c - replays a text scenario against the SMTP session: once with each burst of the client in one piece, once
 * byte by byte. Both must behave the same, so a script with `@whole` (where the cut is the point) runs only once.
 *
 *   @key value        option, before the first other line: see options[]
 *   C: text           client line; CRLF is added. C> text: without CRLF. C*3: / C>*3: repeated. Escapes: \r \n \0 \t \\ \xHH
 *                     Client lines in a row are one burst.
 *   S: pattern        next reply line, exact but for `*`. S*3: three such lines. QUIET: nothing was said.
 *   T+30s T+500ms     time passes, deadlines fire
 *   TLS up|failed     end of the handshake (start_tls must have been asked for)
 *   EOF, SHUTDOWN
 *   CHECK s, OPEN s   what spool_check and spool_open answer from now on: ok memory full unavailable
 *   BUDGET n          bytes that reserve grants in all; APPEND stop|go: what spool_append answers; SPACE, LOST: events
 *   MSG from=<a> to=<b>,<c> [key=value]   the spool holds exactly this message, complete, unanswered; content is what BODY
 *                     lines say (escapes; joined; without our trace field). MSG none: nothing was committed since.
 *   TRACE pattern     our trace field, unfolded
 *   @fields MARK NAME, @listener MARK VALUE, @login MARK VALUE, @pool NAME   header fields for marks; marks of listener and login, or
 *                     "may" and what their clients may name; the only pool there is
 *   PASSED OVER text  the marks that the last accepted message named in vain, with the reasons; none
 *   SPOOL ok ID|memory|full|unavailable|unknown|invalid   answers the commit
 *   ABORTED           the spool was told to forget
 *   ASKED text        what the host was asked to judge: "MECH initial", "MECH -" without one, or a response
 *   AUTH challenge text|ok LOGIN [TENANT]|failed|malformed|unavailable|limited   the host's answer
 *   QUESTION text     the host was asked at a stage (@ask connect helo ...): "connect", "helo NAME", "mail <a>", "rcpt <a>"
 *                     with " relays" where it may not be sent, "data <sender> N" (recipients), "eod <sender> N"
 *   VERDICT yes|relay|use a,b|hold WHY|no CODE STATUS TEXT|rate CODE TEXT|close CODE STATUS TEXT   the host's answer; @verdict gives it at once,
 *                     to every question
 *   VERDICT found WHAT   the core makes the verdict of what a check has found: see ingress/found.c
 *   @timing yes       FUTURERELEASE and DELIVERBY are offered
 *   GIVEN UP          the host was told that nobody waits for its answer
 *   STATE name, PAUSED, READING
 *   CLOSED reason */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ingress/host.h"

static int hex(char c)
{
    return c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10 : c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

static void unescape(struct run *r, const char *text, struct pr_buf *out)
{
    for (; *text != '\0'; text++) {
        if (*text != '\\') {
            pr_buf_char(out, *text);
            continue;
        }
        switch (*++text) {
        case 'r': pr_buf_char(out, '\r'); break;
        case 'n': pr_buf_char(out, '\n'); break;
        case 't': pr_buf_char(out, '\t'); break;
        case '0': pr_buf_char(out, '\0'); break;
        case '\\': pr_buf_char(out, '\\'); break;
        case 'x':
            if (hex(text[1]) < 0 || hex(text[2]) < 0)
                host_fail(r, "escape", text);
            pr_buf_char(out, (char)(hex(text[1]) * 16 + hex(text[2])));
            text += 2;
            break;
        default: host_fail(r, "escape", text);
        }
    }
}

static bool matches(const char *pattern, const char *text)
{
    if (*pattern == '\0')
        return *text == '\0';
    if (*pattern == '*')
        return matches(pattern + 1, text) || (*text != '\0' && matches(pattern, text + 1));
    return *pattern == *text && matches(pattern + 1, text + 1);
}

static const char *after(const char *line, const char *word)
{
    size_t n = strlen(word);
    return strncmp(line, word, n) == 0 ? line + n + (line[n] == ' ') : NULL;
}

static enum ing_spool_status status_of(struct run *r, const char *word)
{
    static const char *const names[ING_SPOOL_STATUS_NR] = {"ok", "memory", "full", "unavailable", "unknown", "invalid", "header", "lookup", "taken"};
    for (unsigned i = 0; i < ING_SPOOL_STATUS_NR; i++)
        if (strcmp(word, names[i]) == 0)
            return (enum ing_spool_status)i;
    host_fail(r, "no such status", word);
    return ING_SPOOL_OK;
}

static uint64_t number(struct run *r, const char *text)
{
    uint64_t v = 0;
    if (pr_parse_u64(pr_slice_str(text), UINT64_MAX, &v) != 0)
        host_fail(r, "not a number", text);
    return v;
}

static bool yes(const char *value)
{
    return strcmp(value, "yes") == 0;
}

static void set_ext(struct run *r, unsigned ext, const char *value)
{
    r->o.ext = yes(value) ? r->o.ext | ext : r->o.ext & ~ext;
}

static bool has_pool(const void *data, struct pr_slice name)
{
    return pr_slice_eq_str(name, ((const struct run *)data)->pool);
}

/* @fields tenant X-Tenant; @listener and @login tenant acme, and may pool campaign */
static void set_marks(struct run *r, const char *who, const char *text)
{
    struct pr_slice rest, word = pr_slice_cut(pr_arena_dup(&r->texts, pr_slice_str(text)), ' ', &rest);
    struct principal *p = strcmp(who, "login") == 0 ? &r->login : &r->party;
    for (unsigned i = 0; i < MAIL_FIELD_NR && strcmp(who, "fields") == 0; i++)
        if (pr_slice_eq_str(word, pr_mail_mark_names[i]))
            pr_mail_mark_fields_add(&r->mark_fields, (enum mail_mark)i, rest);
    for (unsigned i = 0; i < MAIL_MARK_NR && strcmp(who, "fields") != 0; i++) {
        if (pr_slice_eq_str(word, pr_mail_mark_names[i]))
            p->marks.of[i] = rest;
        else if (pr_slice_eq_str(word, "may"))
            p->may |= pr_slice_find_slice(rest, pr_slice_str(pr_mail_mark_names[i])) != SIZE_MAX ? 1u << i : 0;
    }
    p->rules = p->rules || pr_slice_eq_str(word, "may");
    r->o.party = &r->party;
    r->o.mark_fields = &r->mark_fields;
    r->o.pools = (struct ing_pools){has_pool, r};
}

static void set_asks(struct run *r, const char *stages)
{
    for (struct pr_slice rest = pr_slice_str(stages); rest.len > 0;)
        if (pr_slice_starts(rest, PR_SLICE_LIT("unknown")))
            r->o.asks |= ING_ASKS_UNKNOWN, (void)pr_slice_cut(rest, ' ', &rest);
        else
            r->o.asks |= 1u << host_stage(r, pr_slice_cut(rest, ' ', &rest));
}

static void set_option(struct run *r, const char *line)
{
    char key[32];
    size_t n = strcspn(line, " ");
    const char *v = line[n] == '\0' ? "" : line + n + 1;
    (void)snprintf(key, sizeof key, "%.*s", (int)n, line);
#define IS(name) (strcmp(key, name) == 0)
    if (IS("whole")) r->whole_only = true;
    else if (IS("auto")) r->auto_commit = true;
    else if (IS("trusted")) r->peer.trusted = yes(v);
    else if (IS("implicit_tls")) r->peer.implicit_tls = yes(v);
    else if (IS("unwelcome")) r->peer.unwelcome = yes(v);
    else if (IS("auth")) r->o.auth = strcmp(v, "required") == 0 ? ING_AUTH_REQUIRED : ING_AUTH_OPTIONAL;
    else if (IS("auth_in_clear")) r->o.auth_in_clear = yes(v);
    else if (IS("auth_delay")) r->o.auth_delay_ms = number(r, v);
    else if (IS("auth_failures")) r->o.auth_failures_max = (unsigned)number(r, v);
    else if (IS("tls_required")) r->o.tls_required = yes(v);
    else if (IS("over_limit")) r->peer.over_limit = yes(v);
    else if (IS("name")) r->peer.name = pr_slice_str(pr_strdup(v));
    else if (IS("starttls")) r->o.starttls = yes(v);
    else if (IS("vrfy")) r->o.vrfy = yes(v);
    else if (IS("pipelining")) r->o.pipelining = yes(v);
    else if (IS("early")) r->o.refuse_early_talkers = yes(v);
    else if (IS("chunking")) set_ext(r, MAIL_EXT_CHUNKING | MAIL_EXT_BINARYMIME, v);
    else if (IS("dsn")) set_ext(r, MAIL_EXT_DSN, v);
    else if (IS("smtputf8")) set_ext(r, MAIL_EXT_SMTPUTF8, v);
    else if (IS("requiretls")) set_ext(r, MAIL_EXT_REQUIRETLS, v);
    else if (IS("timing")) set_ext(r, MAIL_EXT_FUTURERELEASE | MAIL_EXT_DELIVERBY, v), r->o.timing.release_max_ms = 86400000;
    else if (IS("links")) r->o.links = strcmp(v, "yes") == 0;
    else if (IS("normalize")) r->o.line_policy = yes(v) ? MAIL_DOT_NORMALIZE : MAIL_DOT_REJECT;
    else if (IS("complete")) r->o.complete = yes(v);
    else if (IS("origin")) r->o.origin = pr_slice_str(pr_strdup(v));
    else if (IS("complete_submitted")) r->o.complete_submitted = yes(v);
    else if (IS("size")) r->o.message_size_max = number(r, v);
    else if (IS("swallow")) r->o.swallow_max = number(r, v);
    else if (IS("header")) r->o.header_max = number(r, v);
    else if (IS("rcpts")) r->o.recipients_max = (unsigned)number(r, v);
    else if (IS("hops")) r->o.hops_max = (unsigned)number(r, v);
    else if (IS("line")) r->o.command_line_max = (unsigned)number(r, v);
    else if (IS("flood")) r->o.flood_max = (unsigned)number(r, v);
    else if (IS("chunk")) r->o.chunk_max = (unsigned)number(r, v);
    else if (IS("messages")) r->o.messages_max = (unsigned)number(r, v);
    else if (IS("greet_delay")) r->o.greet_delay_ms = number(r, v);
    else if (IS("error_delay")) r->o.error_delay_ms = number(r, v);
    else if (IS("ask")) set_asks(r, v);
    else if (IS("verdict")) r->at_once = pr_strdup(v);
    else if (IS("pool")) r->pool = pr_arena_cstr(&r->texts, pr_slice_str(v));
    else if (IS("fields") || IS("listener") || IS("login")) set_marks(r, key, v);
    else if (IS("relay_by_verdict")) r->o.relay_by_verdict = yes(v);
    else if (IS("own")) ing_relay_add(r->relay, pr_slice_str(v), ING_RELAY_OWN);
    else if (IS("relay")) ing_relay_add(r->relay, pr_slice_str(v), ING_RELAY_PARTNER);
    else if (IS("literal")) ing_relay_add_literal(r->relay, pr_slice_str(v));
    else host_fail(r, "no such option", line);
#undef IS
}

/* "*3: text" or ": text" -> 3 or 1 and the text. */
static unsigned repeat(struct run *r, const char *line, char end, const char **ret_text)
{
    unsigned n = 1;
    if (*line == '*') {
        char digits[16];
        size_t len = strspn(line + 1, "0123456789");
        (void)snprintf(digits, sizeof digits, "%.*s", (int)len, line + 1);
        n = (unsigned)number(r, digits);
        line += 1 + len;
    }
    if (*line != end)
        host_fail(r, "syntax", line);
    *ret_text = line + 1 + (line[1] == ' ');
    return n;
}

static void client(struct run *r, const char *line)
{
    const char *text;
    bool raw = line[1] == '>';
    unsigned n = raw && line[2] != '*' ? repeat(r, line + 1, '>', &text) : repeat(r, line + 1 + raw, ':', &text);
    for (; n > 0; n--) {
        unescape(r, text, &r->burst);
        if (!raw)
            pr_buf_append(&r->burst, "\r\n", 2);
    }
}

static void expect_line(struct run *r, const char *pattern)
{
    struct pr_slice rest = pr_slice_from(pr_buf_slice(&r->said), r->said_at);
    size_t end = pr_slice_find_slice(rest, PR_SLICE_LIT("\r\n"));
    if (end == SIZE_MAX)
        host_fail(r, "expected a reply", pattern);
    char *got = pr_strndup(rest.ptr, end);
    if (!matches(pattern, got))
        host_fail(r, "expected another reply", pattern);
    pr_free(got);
    r->said_at += end + 2;
}

/* Position behind our own trace field. */
static size_t trace_end(struct run *r)
{
    struct pr_slice b = pr_buf_slice(&r->body);
    size_t at = 0;
    if (!pr_slice_starts(b, PR_SLICE_LIT("Received: ")))
        host_fail(r, "message", "does not begin with our trace field");
    do {
        size_t n = pr_slice_find_slice(pr_slice_from(b, at), PR_SLICE_LIT("\r\n"));
        if (n == SIZE_MAX)
            host_fail(r, "message", "trace field does not end");
        at += n + 2;
    } while (at < b.len && b.ptr[at] == '\t');
    return at;
}

static void expect_message(struct run *r, const char *pattern)
{
    struct pr_slice content;
    if (strcmp(pattern, "none") == 0) {
        if (r->committed)
            host_fail(r, "a message was committed", pr_buf_cstr(&r->envelope));
        return;
    }
    if (!r->committed && !r->auto_commit)
        host_fail(r, "no message was committed", pattern);
    content = pr_slice_from(pr_buf_slice(&r->body), trace_end(r));
    if (!matches(pattern, pr_buf_cstr(&r->envelope)))
        host_fail(r, "another envelope", pr_buf_cstr(&r->envelope));
    if (!pr_slice_eq(content, pr_buf_slice(&r->expected))) {
        (void)fprintf(stderr, "content: %.*s\n", PR_SLICE_ARG(content));
        host_fail(r, "another content", pattern);
    }
    pr_buf_clear(&r->expected);
}

static void expect_trace(struct run *r, const char *pattern)
{
    struct pr_buf text = {NULL, 0, 0};
    size_t end = trace_end(r);
    for (size_t i = 0; i + 2 < end; i++)
        if (r->body.ptr[i] != '\r' && r->body.ptr[i] != '\n')
            pr_buf_char(&text, r->body.ptr[i] == '\t' ? ' ' : r->body.ptr[i]);
    if (!matches(pattern, pr_buf_cstr(&text)))
        host_fail(r, "another trace field", pr_buf_cstr(&text));
    pr_buf_fini(&text);
}

static void answer_commit(struct run *r, const char *text)
{
    struct ing_event ev = {.kind = ING_EV_COMMITTED};
    const char *id = after(text, "ok");
    if (!r->committed)
        host_fail(r, "nothing to answer", text);
    r->committed = false;
    ev.status = id != NULL ? ING_SPOOL_OK : status_of(r, text);
    ev.id = pr_slice_str(id);
    host_step(r, ev);
}

static void tls(struct run *r, const char *text)
{
    if (!r->tls_asked)
        host_fail(r, "no handshake was asked for", text);
    r->tls_asked = false;
    host_step(r, (struct ing_event){.kind = strcmp(text, "up") == 0 ? ING_EV_TLS_UP : ING_EV_TLS_FAILED,
                               .tls = PR_SLICE_LIT("TLSv1.3 with cipher TEST")});
}

static void judge(struct run *r, const char *text)
{
    struct ing_event ev = {.kind = ING_EV_AUTH};
    struct pr_slice rest, word = pr_slice_cut(pr_slice_str(text), ' ', &rest);
    while (ev.auth < ING_AUTH_STATUS_NR && !pr_slice_eq_str(word, ing_auth_status_names[ev.auth]))
        ev.auth++;
    if (ev.auth == ING_AUTH_STATUS_NR || !r->judging)
        host_fail(r, r->judging ? "no such verdict" : "nothing to judge", text);
    if (ev.auth == ING_AUTH_OK) {
        ev.login = pr_slice_cut(rest, ' ', &r->login.marks.of[MAIL_MARK_TENANT]);
        ev.party = &r->login;
    }
    ev.challenge = rest;
    r->judging = false;
    host_step(r, ev);
}

static void expect_asked(struct run *r, const char *pattern)
{
    struct pr_buf wanted = {NULL, 0, 0};
    unescape(r, pattern, &wanted);
    if (!r->judging || !pr_slice_eq(pr_buf_slice(&wanted), pr_buf_slice(&r->asked)))
        host_fail(r, r->judging ? "asked otherwise" : "nothing was asked", pr_buf_cstr(&r->asked));
    pr_buf_fini(&wanted);
}

static void expect_question(struct run *r, const char *pattern)
{
    if (!r->asking && r->at_once == NULL)
        host_fail(r, "nothing was asked", pattern);
    if (strcmp(pattern, pr_buf_cstr(&r->asked)) != 0)
        host_fail(r, "asked otherwise", pr_buf_cstr(&r->asked));
}

static void answer_question(struct run *r, const char *text)
{
    if (!r->asking)
        host_fail(r, "nothing was asked", text);
    r->asking = false;
    host_step(r, (struct ing_event){.kind = ING_EV_VERDICT, .verdict = host_verdict(r, text)});
}

static void time_line(struct run *r, const char *text)
{
    char digits[16];
    size_t n = strspn(text, "0123456789");
    (void)snprintf(digits, sizeof digits, "%.*s", (int)n, text);
    host_pass_time(r, number(r, digits) * (strcmp(text + n, "ms") == 0 ? 1 : 1000));
}

static void check(struct run *r, bool ok, const char *what, const char *detail)
{
    if (!ok)
        host_fail(r, what, detail);
}

/* Lines that say what happens to the session. */
static bool do_event(struct run *r, const char *line)
{
    const char *a;
    if ((a = after(line, "T+")) != NULL) time_line(r, a);
    else if ((a = after(line, "TLS")) != NULL) tls(r, a);
    else if (after(line, "EOF") != NULL) host_step(r, (struct ing_event){.kind = ING_EV_EOF});
    else if (after(line, "SHUTDOWN") != NULL) host_step(r, (struct ing_event){.kind = ING_EV_SHUTDOWN});
    else if (after(line, "SPACE") != NULL) host_step(r, (struct ing_event){.kind = ING_EV_SPACE});
    else if (after(line, "LOST") != NULL) host_step(r, (struct ing_event){.kind = ING_EV_SPOOL_LOST, .status = ING_SPOOL_UNAVAILABLE});
    else if ((a = after(line, "CHECK")) != NULL) r->check = status_of(r, a);
    else if ((a = after(line, "OPEN")) != NULL) r->open = status_of(r, a);
    else if ((a = after(line, "BUDGET")) != NULL) r->budget = number(r, a);
    else if ((a = after(line, "APPEND")) != NULL) r->append_stop = strcmp(a, "stop") == 0;
    else if ((a = after(line, "SPOOL")) != NULL) answer_commit(r, a);
    else if ((a = after(line, "AUTH")) != NULL) judge(r, a);
    else if ((a = after(line, "VERDICT")) != NULL) answer_question(r, a);
    else if ((a = after(line, "BODY")) != NULL) unescape(r, a, &r->expected);
    else return false;
    return true;
}

/* Lines that say what must have come of it. */
static bool do_expectation(struct run *r, const char *line)
{
    const char *a;
    if (after(line, "QUIET") != NULL) check(r, r->said_at == r->said.len, "quiet", "something was said");
    else if ((a = after(line, "MSG")) != NULL) expect_message(r, a);
    else if ((a = after(line, "PASSED OVER")) != NULL) check(r, matches(a, pr_buf_cstr(&r->passed_over)), "passed over", pr_buf_cstr(&r->passed_over));
    else if ((a = after(line, "TRACE")) != NULL) expect_trace(r, a);
    else if ((a = after(line, "ASKED")) != NULL) expect_asked(r, a);
    else if ((a = after(line, "QUESTION")) != NULL) expect_question(r, a);
    else if (after(line, "GIVEN UP") != NULL) { check(r, r->given_up && !r->judging && !r->asking, "not given up", line); r->given_up = false; }
    else if (after(line, "ABORTED") != NULL) { check(r, r->aborted, "not aborted", line); r->aborted = false; }
    else if ((a = after(line, "STATE")) != NULL) check(r, strcmp(a, ing_session_state_name(r->s)) == 0, "state", ing_session_state_name(r->s));
    else if (after(line, "PAUSED") != NULL) check(r, r->paused, "reading", line);
    else if (after(line, "READING") != NULL) check(r, !r->paused, "paused", line);
    else if ((a = after(line, "CLOSED")) != NULL) check(r, r->closed && strcmp(a, ing_close_names[r->reason]) == 0, "closed", r->closed ? ing_close_names[r->reason] : "not closed");
    else return false;
    return true;
}

static void run_line(struct run *r, const char *line)
{
    const char *text;
    if (line[0] == '\0' || line[0] == '#')
        return;
    if (line[0] == '@') {
        set_option(r, line + 1);
        return;
    }
    if (r->s == NULL) {
        r->s = ing_session_new(&r->o, &host_ops, r, &r->peer);
        host_step(r, (struct ing_event){.kind = ING_EV_CONNECTED});
    }
    if (line[0] == 'C' && strchr(":>*", line[1]) != NULL && line[1] != '\0') {
        client(r, line);
        return;
    }
    host_send_burst(r);
    if (line[0] == 'S' && strchr(":*", line[1]) != NULL && line[1] != '\0') {
        for (unsigned n = repeat(r, line + 1, ':', &text); n > 0; n--)
            expect_line(r, text);
    } else if (!do_event(r, line) && !do_expectation(r, line)) {
        host_fail(r, "no such line", line);
    }
}

static void setup(struct run *r)
{
    ing_options_init(&r->o);
    r->relay = ing_relay_new(1);
    r->o.hostname = PR_SLICE_LIT("mx.ours.test");
    r->o.relay = r->relay;
    r->peer.address = PR_SLICE_LIT("192.0.2.7");
    r->budget = SIZE_MAX;
    r->mechanisms = "PLAIN LOGIN";
    r->now = (struct pr_now){.mono = {1000}, .wall = {1700000000000}};
}

static void finish(struct run *r)
{
    check(r, r->s != NULL, "empty", "no line but options");
    host_send_burst(r);
    check(r, r->said_at == r->said.len, "left over", "replies that nobody expected");
    check(r, !r->committed, "left over", "a message that nobody answered");
    check(r, r->expected.len == 0, "left over", "BODY without MSG");
    check(r, !r->asking, "left over", "a question that nobody answered");
    ing_session_free(r->s);
    ing_relay_free(r->relay);
    pr_free((void *)(uintptr_t)r->peer.name.ptr);
    pr_free((void *)(uintptr_t)r->o.origin.ptr);
    pr_free((void *)(uintptr_t)r->at_once);
    struct pr_buf *bufs[] = {&r->asked, &r->action, &r->burst, &r->said, &r->body, &r->expected, &r->envelope, &r->protocol, &r->passed_over};
    pr_arena_fini(&r->texts);
    for (size_t i = 0; i < PR_ARRAY_LEN(bufs); i++)
        pr_buf_fini(bufs[i]);
}

/* Returns whether the other mode is due as well. */
static bool run_file(const char *path, bool bytewise)
{
    struct run r = {.path = path, .bytewise = bytewise};
    char line[8192];
    FILE *f = fopen(path, "r");
    if (f == NULL) {
        perror(path);
        exit(1);
    }
    setup(&r);
    while (fgets(line, sizeof line, f) != NULL) {
        r.line++;
        line[strcspn(line, "\n")] = '\0';
        run_line(&r, line);
    }
    (void)fclose(f);
    finish(&r);
    return !r.whole_only;
}

int main(int argc, char **argv)
{
    if (argc != 2) {
        (void)fprintf(stderr, "usage: %s FILE.scn\n", argv[0]);
        return 2;
    }
    if (run_file(argv[1], false))
        (void)run_file(argv[1], true);
    return 0;
}
