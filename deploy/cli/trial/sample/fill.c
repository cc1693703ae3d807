#include "deploy/cli/trial/sample/fill.h"

#include <time.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/base/rng.h"
#include "deploy/cli/base/smtp_client.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/trial/sample/story.h"

enum { BATCH_BYTES = 768 * 1024, ANSWER_MS = 60000, HOURLY_DAYS = 7, FINEST_S = 300, CAMPAIGN_HOURS = 7 };

struct filler {
    const struct pr_config *config;
    uint64_t now_s;
    struct pr_rng rng;
    struct pr_buf body, room;
    struct backlog {
        uint64_t waiting, held_back;
    } backlogs[STORY_STREAMS][STORY_PROVIDERS];
};

/* One stream at one provider in one period. */
struct cell {
    const struct story_stream *stream;
    const struct story_provider *provider;
    uint64_t time_s, length_s;
};

void cli_sample_settings(struct pr_buf *out)
{
    time_t start_s = (time_t)(cli_wall_ms() / 1000) - (time_t)STORY_WARMUP_DAYS * STORY_DAY_S;
    struct tm start = {0};
    (void)gmtime_r(&start_s, &start);
    pr_buf_printf(
        out,
        "\n# For the sample data.\n"
        "statistics:\n"
        "  sample_data: true\n"
        "sources:\n"
        "  - {name: ip-1, ipv4: 127.0.0.11}\n"
        "  - {name: ip-2, ipv4: 127.0.0.12}\n"
        "  - {name: ip-3, ipv4: 127.0.0.13}\n"
        "  - {name: ip-new, ipv4: 127.0.0.14, warmup: {start: %04d-%02d-%02d}}\n"
        "pools:\n"
        "  - {name: ip-1, sources: [ip-1]}\n"
        "  - {name: ip-2, sources: [ip-2]}\n"
        "  - {name: ip-3, sources: [ip-3]}\n"
        "  - {name: ip-new, sources: [ip-new]}\n"
        "replies: # one sink plays all providers, so a back-off would stop all mail\n"
        "  - {name: sample, match: '^4.*\\(sample\\)', about: recipient, then: retry, sample: 450 (sample)}\n",
        start.tm_year + 1900, start.tm_mon + 1, start.tm_mday);
}

void cli_sample_routes(unsigned sink_port, struct pr_buf *out)
{
    for (size_t i = 0; i < STORY_PROVIDERS; i++)
        pr_buf_printf(out, "  - {domain: %s, via: \"[127.0.0.1]:%u\"}\n", cli_story_providers[i].domain, sink_port);
}

/* Rounds at random, so that rare events still happen. */
static uint64_t about(struct filler *f, uint64_t n, uint64_t parts, uint64_t whole)
{
    return (n * parts * (90 + pr_rng_below(&f->rng, 21)) / 100 + pr_rng_below(&f->rng, whole)) / whole;
}

static uint64_t recipients_in(struct filler *f, const struct cell *c, uint64_t per_day)
{
    static const unsigned char percent_by_hour[24] = {45,  38,  35,  35,  40,  55,  80,  110, 140, 158, 162, 155,
                                                      145, 142, 145, 142, 135, 128, 118, 105, 92,  78,  64,  53};
    bool even = c->length_s == STORY_DAY_S || c->stream->part == STORY_UNDER_WAY;
    uint64_t percent = even ? 100 : percent_by_hour[c->time_s / STORY_HOUR_S % 24];
    return about(f, per_day, c->length_s * percent, 100ULL * STORY_DAY_S);
}

static void begin_sample(struct filler *f, const struct cell *c, const char *source)
{
    const struct story_stream *s = c->stream;
    pr_buf_clear(&f->room);
    pr_buf_printf(&f->room, "%s.example", s->tenant);
    pr_json(&f->body, J_OPEN_OBJECT(NULL), J_UINT("time", c->time_s), J_STR("tenant", s->tenant),
            J_STR("campaign", s->campaign), J_STR("class", s->class), J_SLICE("domain", pr_buf_slice(&f->room)),
            J_STR("provider", c->provider->name), J_STR("source", source));
}

static void end_sample(struct filler *f, const char *figure, uint64_t n, const struct story_refusal *r)
{
    pr_json(&f->body, J_UINT(figure, n), J_STR("reply", cli_story_reply(r, &f->room)), J_STR("failure", r->failure),
            J_CLOSE_OBJECT);
}

/* A sample has one source, one reply and one time to delivery, so a cell takes three. */
static void add_cell(struct filler *f, const struct cell *c, uint64_t previous_s)
{
    struct story_scene scene = cli_story_scene(c->stream, c->provider, c->time_s, f->now_s);
    uint64_t n = recipients_in(f, c, scene.per_day), accepted = n;
    if (n == 0)
        return;
    if (c->stream->part == STORY_UNDER_WAY) {
        bool begins = cli_story_scene(c->stream, c->provider, previous_s, f->now_s).per_day == 0;
        accepted = begins ? scene.per_day * CAMPAIGN_HOURS / 24 : 0;
    }
    struct backlog *b = &f->backlogs[c->stream - cli_story_streams][c->provider - cli_story_providers];
    uint64_t deferred = about(f, n, scene.deferred, STORY_RATE_UNIT), late = deferred + b->held_back,
             due = n + b->held_back;
    n = due;
    if (scene.refused_per_hour > 0) {
        deferred = about(f, scene.refused_per_hour, c->length_s, STORY_HOUR_S);
        n = about(f, scene.taken_per_hour, c->length_s, STORY_HOUR_S);
    }
    b->held_back = due - PR_MIN(due, n);
    uint64_t bounced = about(f, n, scene.bounced, STORY_RATE_UNIT), delivered = n - bounced;
    b->waiting += accepted - n;
    const struct backlog now = c->time_s + c->length_s > f->now_s ? *b : (struct backlog){0};
    late = PR_MIN(late, delivered);
    begin_sample(f, c, "");
    pr_json(&f->body, J_UINT("accepted", accepted), J_CLOSE_OBJECT);
    begin_sample(f, c, c->stream->source);
    pr_json(&f->body, J_UINT("delivered", delivered - late), J_UINT("delay_ms", 1200 + pr_rng_below(&f->rng, 1200)),
            J_UINT("complained", about(f, delivered, scene.complained, STORY_RATE_UNIT)),
            J_UINT("unsubscribed", about(f, delivered, scene.unsubscribed, STORY_RATE_UNIT)));
    end_sample(f, "bounced", bounced, scene.bounce);
    begin_sample(f, c, c->stream->source);
    pr_json(&f->body, J_UINT("waiting", now.waiting), J_UINT("held_back", now.held_back), J_UINT("delivered", late),
            J_UINT("delay_ms", about(f, scene.retry_ms, 1, 1)));
    end_sample(f, "deferred", deferred, scene.deferral);
}

/* Older figures are coarser, which keeps the start short. */
static uint64_t period_s(uint64_t time_s, uint64_t now_s)
{
    if (time_s / STORY_DAY_S + HOURLY_DAYS < now_s / STORY_DAY_S)
        return STORY_DAY_S;
    return time_s / STORY_HOUR_S + 1 < now_s / STORY_HOUR_S ? STORY_HOUR_S : FINEST_S;
}

/* Goes on from the period of `c`, and leaves it at the last one that fitted. False: that was the present one. */
static bool make_batch(struct filler *f, struct cell *c)
{
    bool more = true;
    pr_buf_clear(&f->body);
    pr_json(&f->body, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("samples"));
    while (more && f->body.len < BATCH_BYTES) {
        uint64_t previous_s = c->time_s;
        c->time_s += c->length_s;
        c->length_s = period_s(c->time_s, f->now_s);
        for (c->stream = cli_story_streams; c->stream < cli_story_streams + STORY_STREAMS; c->stream++)
            for (c->provider = cli_story_providers; c->provider < cli_story_providers + STORY_PROVIDERS; c->provider++)
                add_cell(f, c, previous_s);
        more = c->time_s + c->length_s <= f->now_s;
    }
    pr_json(&f->body, J_CLOSE_ARRAY);
    if (!more)
        cli_story_backoffs(f->now_s, &f->body);
    pr_json(&f->body, J_CLOSE_OBJECT);
    return more;
}

static int post_batch(const struct filler *f)
{
    const struct pr_hostport *to = &f->config->cluster.nodes[0].admin;
    struct http_answer answer = {0};
    const char *why = NULL;
    int rc =
        cli_http_request(to, NULL, "POST", "/api/v2/stats/samples", pr_buf_slice(&f->body), ANSWER_MS, &answer, &why);
    if (rc != PR_OK)
        return cli_api_transport_error(to, rc, why);
    int code = answer.status == 200 ? CLI_OK : cli_api_report_error(&answer);
    pr_buf_fini(&answer.body);
    return code;
}

static int submit(struct filler *f, const struct story_stream *s, const char *const *rcpts, size_t n_rcpts)
{
    struct smtp_result result;
    pr_buf_clear(&f->room);
    pr_buf_printf(&f->room, "MAIL FROM:<sample@%s.example>", s->tenant);
    pr_buf_clear(&f->body);
    pr_buf_printf(&f->body,
                  "From: <sample@%s.example>\nTo: undisclosed-recipients:;\nSubject: Sample: %s\n"
                  "X-Tenant: %s\nX-Campaign: %s\nX-Class: %s\nX-Pool: %s\n\nA sample message of the sandbox.\n",
                  s->tenant, s->campaign, s->tenant, s->campaign, s->class, s->source);
    const struct smtp_envelope envelope = {.mail = pr_buf_cstr(&f->room), .rcpts = rcpts, .n_rcpts = n_rcpts};
    const struct smtp_job job = {.to = &f->config->ingress.listeners[0].address,
                                 .helo = "client.localhost",
                                 .content = pr_buf_slice(&f->body),
                                 .deadline_ms = cli_now_ms() + ANSWER_MS,
                                 .envelope = &envelope};
    int rc = cli_smtp_send(&job, &result), code = CLI_OK;
    if (!result.accepted)
        code = cli_fail(CLI_FAILED, "a sample message was not accepted: %s",
                        rc == PR_OK ? pr_buf_cstr(&result.reply) : result.why);
    pr_buf_fini(&result.reply);
    return code;
}

/* At each provider, one recipient is delivered, one deferred and one bounced. */
static int send_mail(struct filler *f, const struct story_stream *s)
{
    enum { FATES = 3, RECIPIENTS = FATES * STORY_PROVIDERS };
    struct pr_buf commands[RECIPIENTS] = {0};
    const char *rcpts[RECIPIENTS];
    for (size_t i = 0; i < RECIPIENTS; i++) {
        const struct story_provider *p = &cli_story_providers[i / FATES];
        struct story_scene scene = cli_story_scene(s, p, f->now_s, f->now_s);
        const char *const local_parts[FATES] = {"sample-reader-", scene.deferral->local_part, scene.bounce->local_part};
        pr_buf_printf(&commands[i], "RCPT TO:<%s%s@%s> NOTIFY=NEVER", local_parts[i % FATES], s->campaign, p->domain);
        rcpts[i] = pr_buf_cstr(&commands[i]);
    }
    int code = submit(f, s, rcpts, RECIPIENTS);
    for (size_t i = 0; i < RECIPIENTS; i++)
        pr_buf_fini(&commands[i]);
    return code;
}

int cli_sample_fill(const struct pr_config *config, bool (*idle)(void *data, uint64_t ms), void *data)
{
    struct filler f = {.config = config, .now_s = cli_wall_ms() / 1000};
    struct cell at = {.time_s = (f.now_s / STORY_DAY_S - STORY_DAYS) * STORY_DAY_S};
    pr_rng_init(&f.rng, 1);
    pr_json(&f.body, J_OBJECT(NULL, J_BOOL("warmups_on_plan", true)));
    int code = post_batch(&f);
    for (size_t i = 0; code == CLI_OK && i < STORY_STREAMS; i++)
        code = idle(data, 0) ? send_mail(&f, &cli_story_streams[i]) : CLI_FAILED;
    for (bool more = true; code == CLI_OK && more;) {
        more = make_batch(&f, &at);
        code = idle(data, 0) ? post_batch(&f) : CLI_FAILED;
    }
    pr_buf_fini(&f.body);
    pr_buf_fini(&f.room);
    return code;
}
