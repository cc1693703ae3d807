#include "ingress/shell/smtp/screen.h"

#include "common/filter/access/access.h"
#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "ingress/core/screen.h"
#include "ingress/shell/worker_internal.h"
#include "common/link/notes.h"

enum { LISTS_MS = 2000 /* for DNS lists, after the wait for the greeting */ };
#define SCREEN_LIMIT "/screen" /* no name of a listener */

struct screen {
    struct screen_host host;
    struct pr_buf key; /* of its note */

    /* The permanent lists. */
    size_t table;
    uint64_t lookup; /* 0: none */
    bool looking, heard;
    enum pr_access_screen says;

    struct pr_note_ask ask;
    bool asking;
    struct ing_screen_memory memory;

    /* Before the greeting. */
    bool greeting, waits; /* waits: it has got the first line and must wait for the last one */
    bool counted;          /* in limits */
    bool news;             /* it has passed a test, which must be remembered */
    struct pr_access_run *lists; /* NULL: not asked, or done */
    struct pr_buf said;    /* what it sent too early */

    bool examines; /* its dialogue is a test */
    struct ing_screen_lines lines;
    enum pr_screen_test failed; /* PR_SCREEN_TEST_NR: nothing */
};

static const struct pr_config *config_of(const struct screen *s) { return s->host.x->policy->config; }

static bool tests_dialogue(const struct pr_config *c)
{
    const enum pr_screen_then *then = c->ingress.screen.then;
    return then[PR_SCREEN_COMMANDS] != PR_SCREEN_OFF || then[PR_SCREEN_NEWLINES] != PR_SCREEN_OFF || then[PR_SCREEN_PIPELINING] != PR_SCREEN_OFF;
}

static void count(const struct check_context *x, enum im_screen what) { pr_metric_inc1(x->worker->shared->metrics, IM_SCREEN, what); }

/* The client need not wait any longer, or has left. */
static void stop_greeting(struct screen *s)
{
    const struct check_context *x = s->host.x;
    s->greeting = false;
    pr_timerq_cancel(&x->worker->timers, s->host.timer);
    pr_access_run_free(s->lists);
    s->lists = NULL;
    if (s->counted)
        ing_limits_leave(x->worker->shared->limits, SCREEN_LIMIT, &x->client->addr);
    s->counted = false;
}

void ing_screen_free(struct screen *s)
{
    if (s == NULL)
        return;
    const struct check_context *x = s->host.x;
    if (s->greeting)
        count(x, IM_SCREEN_LEFT);
    stop_greeting(s);
    s->host.client->screen = NULL;
    if (s->lookup != 0)
        pr_table_cancel(x->lookups->tables, s->lookup);
    if (s->asking)
        pr_notes_cancel(x->worker->notes, &s->ask);
    pr_buf_fini(&s->key);
    pr_buf_fini(&s->said);
    pr_free(s);
}

/* ---- verdicts ---- */

/* The client gets a session. The screen is freed unless there is something left to do for it. */
static void let_in(struct screen *s)
{
    const struct screen_host host = s->host;
    struct pr_buf said = s->said;
    pr_buf_init(&s->said);
    stop_greeting(s);
    if (s->failed == PR_SCREEN_TEST_NR && !s->examines)
        ing_screen_free(s);
    pr_stream_resume(host.stream);
    host.let_in(host.data, pr_buf_slice(&said));
    pr_buf_fini(&said);
}

static void turn_away(struct screen *s, struct pr_slice reply)
{
    stop_greeting(s);
    s->host.turn_away(s->host.data, reply);
}

/* True: the client is turned away. */
static bool has_failed(struct screen *s, enum pr_screen_test test, struct pr_slice detail)
{
    const struct check_context *x = s->host.x;
    enum pr_screen_then then = config_of(s)->ingress.screen.then[test];
    if (then == PR_SCREEN_OFF)
        return false;
    count(x, (enum im_screen)test);
    pr_info(x->worker->shared->log, "screen_failed", PR_U("session", x->client->id), PR_S("client", x->client->addr_text), PR_S("test", pr_screen_test_names[test]),
            PR_S("action", pr_screen_then_names[then]), PR_SL("detail", pr_slice_head(detail, 80)),
            PR_U("port", x->client->port), PR_U("after_ms", pr_mono_since(pr_clock_now().mono, x->client->since)));
    if (then == PR_SCREEN_ENFORCE && s->failed == PR_SCREEN_TEST_NR)
        s->failed = test;
    if (then == PR_SCREEN_DROP)
        turn_away(s, PR_SLICE_LIT("521 5.7.1 No service for you\r\n"));
    return then == PR_SCREEN_DROP;
}

static void remember(const struct screen *s)
{
    struct pr_buf text = {0};
    uint64_t for_ms = ing_screen_write(&s->memory, &text);
    if (for_ms > 0)
        pr_notes_learn(s->host.x->worker->notes, pr_buf_slice(&s->key), pr_buf_slice(&text), for_ms);
    pr_buf_fini(&text);
}

/* ---- before the greeting ---- */

static void end_greeting(struct screen *s)
{
    const struct check_context *x = s->host.x;
    if (s->failed == PR_SCREEN_TEST_NR && s->news) {
        count(x, IM_SCREEN_PASSED);
        pr_info(x->worker->shared->log, "screen_passed", PR_U("session", x->client->id), PR_S("client", x->client->addr_text),
                PR_U("after_ms", pr_mono_since(pr_clock_now().mono, x->client->since)));
        remember(s);
    } else if (s->failed == PR_SCREEN_TEST_NR) {
        count(x, IM_SCREEN_KNOWN);
    }
    let_in(s);
}

static void on_lists(void *data)
{
    struct screen *s = data;
    const struct pr_config *config = config_of(s);
    struct pr_access_score found = pr_access_score_found(s->lists);
    int64_t good = config->ingress.screen.dnswl_score;
    bool known_good = good > 0 && found.score <= -good, listed = found.score >= (int64_t)config->ingress.screen.dnsbl_score;
    if (listed && has_failed(s, PR_SCREEN_DNSBL, pr_slice_str(found.listed)))
        return;
    pr_access_run_free(s->lists);
    s->lists = NULL;
    if (!listed) {
        s->memory.left_ms[ING_SCREEN_DNSBL] = config->ingress.screen.remember_dnsbl_ms;
        s->news = true;
    }
    for (size_t i = 0; known_good && i < ING_SCREEN_PART_NR; i++)
        s->memory.left_ms[i] = config->ingress.screen.remember_dnsbl_ms;
    s->examines = s->examines && !known_good;
    if (known_good || !s->waits)
        end_greeting(s);
}

static void ask_lists(struct screen *s)
{
    static const struct pr_access_ops ops = {.done = on_lists};
    const struct pr_config *config = config_of(s);
    if (config->ingress.n_dnsbl == 0 || config->ingress.screen.then[PR_SCREEN_DNSBL] == PR_SCREEN_OFF || s->memory.left_ms[ING_SCREEN_DNSBL] > 0)
        return;
    s->lists = pr_access_client_new(s->host.x->lookups->access, &s->host.client->addr, &ops, s);
    if (pr_access_score_start(s->lists)) { /* nobody can be asked */
        pr_access_run_free(s->lists);
        s->lists = NULL;
    }
}

/* Half of a reply: a client that waits for the end of it speaks SMTP. */
static void tease(struct screen *s)
{
    const struct pr_config *config = config_of(s);
    struct pr_buf line = {0};
    if (config->ingress.banner != NULL)
        pr_buf_printf(&line, "220-%s\r\n", config->ingress.banner);
    else
        pr_buf_printf(&line, "220-%s ESMTP Postrider\r\n", config->hostname);
    pr_stream_write(s->host.stream, pr_buf_slice(&line));
    pr_buf_fini(&line);
    s->waits = true;
}

/* True: the client is turned away, or has its session. */
static bool talked_early(struct screen *s)
{
    struct pr_slice said = pr_buf_slice(&s->said);
    s->waits = false;
    if (has_failed(s, PR_SCREEN_EARLY, pr_slice_head(said, PR_MIN(pr_slice_find(said, '\r'), said.len))))
        return true;
    s->host.client->talks_early = true;
    if (s->lists != NULL)
        return false;
    end_greeting(s);
    return true;
}

static void begin_greeting(struct screen *s)
{
    const struct check_context *x = s->host.x;
    const struct pr_config *config = config_of(s);
    uint64_t wait_ms = config->ingress.screen.greet_wait_ms;
    bool waits = config->ingress.screen.then[PR_SCREEN_EARLY] != PR_SCREEN_OFF && wait_ms > 0 && s->memory.left_ms[ING_SCREEN_GREET] == 0;
    ask_lists(s);
    if (!waits && s->lists == NULL) {
        end_greeting(s);
        return;
    }
    s->greeting = s->counted = true;
    if (!ing_limits_hold(x->worker->shared->limits, SCREEN_LIMIT, &x->client->addr, config->ingress.screen.connections_per_client)) {
        pr_metric_inc2(x->worker->shared->metrics, IM_CONNECTIONS_TOTAL, x->listener->label, IM_CONN_LIMIT);
        turn_away(s, PR_SLICE_LIT("421 4.7.0 Too many connections from your address\r\n"));
        return;
    }
    if (waits && s->said.len > 0 && talked_early(s))
        return;
    if (waits && s->said.len == 0)
        tease(s);
    else
        pr_stream_pause(s->host.stream); /* only the lists are awaited */
    wait_ms = !s->waits ? LISTS_MS : ing_worker_stressed(x->worker, x->listener) ? wait_ms / 3 : wait_ms;
    pr_timerq_set(&x->worker->timers, s->host.timer, pr_clock_now().mono.ms + wait_ms);
}

void ing_screen_deadline(struct screen *s)
{
    if (!s->greeting)
        return;
    if (s->waits) {
        s->memory.left_ms[ING_SCREEN_GREET] = config_of(s)->ingress.screen.remember_greet_ms;
        s->news = true;
        s->waits = false;
        if (s->lists != NULL) {
            pr_stream_pause(s->host.stream);
            pr_timerq_set(&s->host.x->worker->timers, s->host.timer, pr_clock_now().mono.ms + LISTS_MS);
            return;
        }
    }
    end_greeting(s);
}

void ing_screen_bytes(struct screen *s, struct pr_slice bytes)
{
    pr_buf_add(&s->said, bytes);
    pr_stream_pause(s->host.stream);
    if (s->waits) /* otherwise begin_greeting is still to come, or the session will judge it */
        (void)talked_early(s);
}

/* ---- memory ---- */

static void recall(struct screen *s)
{
    if (s->ask.state == PR_NOTE_FOUND)
        s->memory = ing_screen_recall(s->ask.value, s->ask.age_ms);
    /* Without a memory nobody could come again and be accepted. */
    s->examines = tests_dialogue(config_of(s)) && s->memory.left_ms[ING_SCREEN_DIALOGUE] == 0 && s->ask.state != PR_NOTE_UNKNOWN;
    begin_greeting(s);
}

static void on_recalled(struct pr_note_ask *ask)
{
    struct screen *s = ask->owner;
    s->asking = false;
    recall(s);
}

static void ask_memory(struct screen *s)
{
    s->ask = (struct pr_note_ask){.answered = on_recalled, .owner = s};
    s->asking = pr_notes_ask(s->host.x->worker->notes, pr_buf_slice(&s->key), &s->ask) == PR_NOTE_WAIT;
    if (!s->asking)
        recall(s);
}

/* ---- permanent lists ---- */

static void look_in_lists(struct screen *s);

static void on_value(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct screen *s = data;
    enum pr_access_screen says = status == PR_TABLE_FOUND ? pr_access_screen_value(value) : PR_ACCESS_SCREEN_DUNNO;
    s->says = says == PR_ACCESS_SCREEN_UNKNOWN ? PR_ACCESS_SCREEN_DUNNO : says;
    s->lookup = 0;
    s->heard = true;
    if (!s->looking)
        look_in_lists(s);
}

static void look_in_lists(struct screen *s)
{
    const struct check_context *x = s->host.x;
    const struct pr_config *config = config_of(s);
    for (; s->table < config->ingress.screen.n_tables && s->says == PR_ACCESS_SCREEN_DUNNO; s->table++) {
        if (!s->heard) {
            s->looking = true;
            s->lookup = pr_table_find(x->lookups->tables, pr_slice_str(config->ingress.screen.tables[s->table]), pr_slice_str(x->client->addr_text), on_value, s);
            s->looking = false;
        }
        if (!s->heard)
            return;
        s->heard = false;
    }
    if (s->says == PR_ACCESS_SCREEN_REJECT && has_failed(s, PR_SCREEN_DENIED, PR_SLICE_LIT("")))
        return;
    if (s->says == PR_ACCESS_SCREEN_PERMIT)
        count(x, IM_SCREEN_PERMITTED);
    if (s->says == PR_ACCESS_SCREEN_PERMIT || s->failed != PR_SCREEN_TEST_NR)
        let_in(s);
    else
        ask_memory(s);
}

bool ing_screen_start(const struct screen_host *host)
{
    const struct check_context *x = host->x;
    if (!x->listener->conf->screen || x->client->trusted || !x->client->has_addr || x->client->probe)
        return false;
    struct screen *s = pr_new(struct screen);
    s->host = *host;
    s->failed = PR_SCREEN_TEST_NR;
    pr_buf_printf(&s->key, "screen/%s", x->client->addr_text);
    host->client->screen = s;
    look_in_lists(s);
    return true;
}

/* ---- the dialogue ---- */

bool ing_screen_is_lenient(const struct client *c)
{
    return c->talks_early || (c->screen != NULL && (c->screen->examines || c->screen->failed != PR_SCREEN_TEST_NR));
}

bool ing_screen_dialogue(struct screen *s, struct pr_slice bytes)
{
    static const struct {
        unsigned sign;
        enum pr_screen_test test;
    } signs[] = {{ING_SCREEN_COMMAND, PR_SCREEN_COMMANDS}, {ING_SCREEN_NEWLINE, PR_SCREEN_NEWLINES}, {ING_SCREEN_PIPELINING, PR_SCREEN_PIPELINING}};
    if (!s->examines || s->failed != PR_SCREEN_TEST_NR || ing_session_login(s->host.x->session).len > 0)
        return true;
    unsigned found = ing_screen_look(&s->lines, bytes);
    for (size_t i = 0; i < PR_ARRAY_LEN(signs) && s->failed == PR_SCREEN_TEST_NR; i++)
        if ((found & signs[i].sign) != 0 && has_failed(s, signs[i].test, pr_slice_head(bytes, PR_MIN(pr_slice_find(bytes, '\r'), bytes.len))))
            return false;
    return true;
}

static unsigned stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)config;
    return listener->screen ? 1u << ING_AT_RCPT : 0;
}

static bool ask(struct check_context *x)
{
    static const struct mail_reply refusals[PR_SCREEN_TEST_NR] = {
        [PR_SCREEN_DENIED] = {550, "5.7.1", "No service for your address"},
        [PR_SCREEN_EARLY] = {550, "5.5.1", "You did not wait for the greeting"},
        [PR_SCREEN_DNSBL] = {550, "5.7.1", "Your address is on a DNS list"},
        [PR_SCREEN_COMMANDS] = {550, "5.5.1", "You sent a command that is not SMTP"},
        [PR_SCREEN_NEWLINES] = {550, "5.5.1", "You ended a command without CR LF"},
        [PR_SCREEN_PIPELINING] = {550, "5.5.1", "You did not wait for a reply"},
    };
    static const struct mail_reply come_again = {450, "4.3.2", "New client: please try again, and your mail will be accepted"};
    struct screen *s = x->client->screen;
    if (s == NULL || ing_session_login(x->session).len > 0)
        return true;
    x->verdict.reason = ING_WHY_POLICY;
    if (s->failed != PR_SCREEN_TEST_NR) {
        x->verdict.reply = &refusals[s->failed];
        x->verdict.rule = pr_slice_str(pr_screen_test_names[s->failed]);
        return true;
    }
    if (!s->examines)
        return true;
    if (s->memory.left_ms[ING_SCREEN_DIALOGUE] == 0) {
        s->memory.left_ms[ING_SCREEN_DIALOGUE] = config_of(s)->ingress.screen.remember_dialogue_ms;
        remember(s);
    }
    x->verdict.reply = &come_again;
    x->verdict.rule = PR_SLICE_LIT("screen");
    return true;
}

const struct check ing_check_screen = {.stages = stages, .ask = ask};
