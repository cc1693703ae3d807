#include "deploy/cli/trial/trial.h"

#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#include "common/base/scan.h"
#include "common/mail/mime/header.h"
#include "deploy/cli/base/smtp_client.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"

void cli_trial_step(struct trial *t, uint64_t at_ms, const char *step, const char *fmt, ...)
{
    struct pr_buf raw = {0}, text = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&raw, fmt, ap);
    va_end(ap);
    cli_clean(pr_buf_slice(&raw), &text);
    if (t->steps == NULL)
        t->steps = json_array();
    json_t *o = json_object();
    (void)json_object_set_new(o, "at_ms", json_integer((json_int_t)at_ms));
    (void)json_object_set_new(o, "step", json_string(step));
    json_t *value = json_string(pr_buf_cstr(&text));
    (void)json_object_set_new(o, "text", value != NULL ? value : json_string("(not UTF-8)"));
    (void)json_array_append_new(t->steps, o);
    if (!t->quiet) {
        (void)printf("  %6llu ms  %-10s %s\n", (unsigned long long)at_ms, step, pr_buf_cstr(&text));
        (void)fflush(stdout);
    }
    pr_buf_fini(&raw);
    pr_buf_fini(&text);
}

static uint64_t elapsed(const struct trial *t) { return cli_now_ms() - t->start_ms; }

static void make_content(struct trial *t, struct pr_buf *out)
{
    uint64_t random = 0;
    if (getrandom(&random, sizeof random, 0) != (ssize_t)sizeof random)
        random = cli_now_ms();
    pr_buf_clear(&t->message_id);
    pr_buf_printf(&t->message_id, "<%llx.%016llx@%s>", (unsigned long long)cli_wall_ms(), (unsigned long long)random, t->helo);
    pr_buf_printf(out, "From: <%s>\r\nTo: <%s>\r\nSubject: %s\r\nMessage-ID: %s\r\nDate: ", t->sender, t->recipient,
                  t->subject, pr_buf_cstr(&t->message_id));
    pr_mail_date_format((pr_wall){cli_wall_ms()}, out);
    pr_buf_str(out, "\r\nMIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\n\r\n"
                    "A test message of Postrider: accepted by the ingress, stored in the queue, sent by the deliverer.\r\n");
}

static void on_line(void *data, bool ours, struct pr_slice text)
{
    const struct trial *t = data;
    struct pr_buf b = {0};
    cli_clean(text, &b);
    if (t->transcript && !t->quiet)
        (void)printf("             %s %s\n", ours ? "C:" : "S:", pr_buf_cstr(&b));
    pr_buf_fini(&b);
}

static int refused(const struct smtp_result *r, int rc)
{
    if (rc == PR_ETIMEOUT)
        return cli_fail(CLI_TIMEOUT, "no answer from the ingress in time (%s)", r->stage);
    if (rc != PR_OK)
        return cli_fail(CLI_UNAVAILABLE, "the ingress cannot be reached (%s): %s", r->stage, r->why);
    struct pr_slice reply = pr_buf_slice(&r->reply);
    return cli_fail(r->code / 100 == 4 ? CLI_UNAVAILABLE : CLI_REFUSED, "refused at %s: %.*s", r->stage, PR_SLICE_ARG(reply));
}

int cli_trial_send(struct trial *t, bool patience)
{
    struct pr_buf content = {0};
    make_content(t, &content);
    int code = CLI_FAILED;
    for (bool again = true; again;) {
        struct smtp_result r;
        t->start_ms = cli_now_ms();
        t->start_wall_ms = cli_wall_ms();
        struct smtp_job job = {t->smtp, t->helo, t->sender, t->recipient, pr_buf_slice(&content), t->deadline_ms, on_line, t, NULL};
        int rc = cli_smtp_send(&job, &r);
        struct pr_slice id = cli_smtp_queue_id(pr_buf_slice(&r.reply));
        bool temporary = rc == PR_EUNAVAIL || rc == PR_ECLOSED || (rc == PR_OK && r.code / 100 == 4);
        again = false;
        if (r.accepted) {
            pr_buf_add(&t->id, id);
            uint64_t at = elapsed(t);
            cli_trial_step(t, at, "accepted", "%s", pr_buf_cstr(&r.reply));
            if (id.len > 0)
                cli_trial_step(t, at, "queued", "as %s", pr_buf_cstr(&t->id));
            code = CLI_OK;
        } else if (patience && temporary && cli_now_ms() < t->deadline_ms && t->idle(t->data, 50)) {
            again = true;
        } else {
            code = refused(&r, rc);
        }
        pr_buf_fini(&r.reply);
    }
    pr_buf_fini(&content);
    return code;
}

/* Converts wall time to time since the start. The sink runs on this machine, so it has the same clock. */
static uint64_t since_start(const struct trial *t, uint64_t wall_ms)
{
    return wall_ms > t->start_wall_ms ? wall_ms - t->start_wall_ms : 0;
}

static void look_into_sink(struct trial *t)
{
    struct pr_buf path = {0};
    unsigned status;
    pr_buf_str(&path, "/api/v1/inbox?message_id=");
    pr_percent_encode(pr_buf_slice(&t->message_id), &path);
    json_t *o = cli_api_peek(t->sink, NULL, "GET", pr_buf_cstr(&path), (struct pr_slice){NULL, 0}, &status);
    const json_t *m = json_array_get(json_object_get(o, "messages"), 0);
    if (m != NULL) {
        cli_trial_step(t, since_start(t, cli_api_num(m, "mail_ms")), "attempt",
                       "%s says %s to the sink, on a connection made at %llu ms", cli_api_str(m, "client"),
                       cli_api_str(m, "helo"), (unsigned long long)since_start(t, cli_api_num(m, "connected_ms")));
        cli_trial_step(t, since_start(t, cli_api_num(m, "received_ms")), "reply", "%s", cli_api_str(m, "reply"));
        cli_trial_step(t, elapsed(t), "in sink", "message %llu, %llu bytes, Message-ID %s",
                       (unsigned long long)cli_api_num(m, "n"), (unsigned long long)cli_api_num(m, "size"),
                       cli_api_str(m, "message_id"));
        t->in_sink = true;
    }
    json_decref(o);
    pr_buf_fini(&path);
}

enum { ENDS_NR = 3 };
static const char *const ends[ENDS_NR] = {"delivered", "bounced", "expired"};

/* Index into ends; ENDS_NR: unknown. */
static size_t how_it_ended(const json_t *error)
{
    return pr_name_index(pr_slice_str(cli_api_str(error, "code")), ends, ENDS_NR);
}

/* Adds the step for the end of the message, which the scheduler remembers for the latest ones. */
static void note_end(struct trial *t, const json_t *error)
{
    /* The message reached the sink before it left the queue, so add that step first. */
    if (t->sink != NULL && !t->in_sink)
        look_into_sink(t);
    const char *text = cli_api_str(error, "message");
    size_t i = how_it_ended(error);
    /* The step's name already says this part of the text. */
    const char *reply = i < PR_ARRAY_LEN(ends) ? strstr(text, ends[i]) : NULL;
    if (reply != NULL)
        reply += strlen(ends[i]) + (reply[strlen(ends[i])] == ':' ? 2 : 0);
    if (i < PR_ARRAY_LEN(ends))
        cli_trial_step(t, elapsed(t), ends[i], "%s", reply == NULL ? text : reply);
    else
        cli_trial_step(t, elapsed(t), "done", "the message has left the queue");
    t->gone = true;
    t->failed = i == 1 || i == 2;
}

/* Ranks the answers: best is the node that has the message, then one that saw its end, then the leader of its shard,
 * then the others. */
static unsigned weight_of(unsigned status, const json_t *answer)
{
    if (status == 200)
        return 4;
    if (status == 404)
        return how_it_ended(json_object_get(answer, "error")) < ENDS_NR ? 3 : 2;
    return status == 0 ? 0 : 1;
}

/* Asks the nodes about the message. *ret_status 0: no node that could know it answers. */
static json_t *ask_nodes(const struct trial *t, const char *path, unsigned *ret_status)
{
    struct api a = {.config = (struct pr_config *)(uintptr_t)t->config, .timeout_ms = UINT32_MAX};
    const struct cli_nodes *nodes = cli_api_nodes(&a);
    json_t *best = NULL;
    unsigned most = 0;
    *ret_status = 0;
    for (size_t i = 0; i < nodes->n && most < 3; i++) {
        unsigned status;
        json_t *o = cli_api_glance(&a, &nodes->items[i], path, &status);
        if (weight_of(status, o) > most) {
            most = weight_of(status, o);
            *ret_status = status;
            json_decref(best);
            best = json_incref(o);
        }
        json_decref(o);
    }
    return best;
}

static void look_into_queue(struct trial *t)
{
    struct pr_buf path = {0};
    unsigned status;
    pr_buf_str(&path, "/api/v1/messages/");
    pr_percent_encode(pr_buf_slice(&t->id), &path);
    json_t *o = ask_nodes(t, pr_buf_cstr(&path), &status);
    const json_t *r = json_array_get(json_object_get(o, "recipients"), 0);
    uint64_t attempts = cli_api_num(o, "attempts");
    t->unreachable = status == 0;
    if (status == 404) {
        note_end(t, json_object_get(o, "error"));
    } else if (strcmp(cli_api_str(o, "state"), "scheduled") == 0 && attempts > t->attempts_seen &&
               cli_api_str(r, "diagnostic")[0] != '\0') {
        cli_trial_step(t, elapsed(t), "deferred", "attempt %llu: %s", (unsigned long long)attempts,
                       cli_api_str(r, "diagnostic"));
        t->attempts_seen = (unsigned)attempts;
        t->deferred = true;
    }
    json_decref(o);
    pr_buf_fini(&path);
}

int cli_trial_follow(struct trial *t)
{
    uint64_t pause = 5;
    for (;;) {
        if (t->sink != NULL && !t->in_sink)
            look_into_sink(t);
        if (t->id.len > 0 && !t->gone)
            look_into_queue(t);
        if (t->failed)
            return cli_fail(CLI_FAILED, "the message was not delivered");
        bool arrived = t->sink == NULL || t->in_sink;
        if (arrived && (t->gone || t->id.len == 0))
            return CLI_OK;
        if (t->sink == NULL && t->deferred)
            return CLI_PARTIAL;
        if (t->sink == NULL && t->unreachable)
            return cli_fail(CLI_UNAVAILABLE, "the scheduler does not answer: whether the message is delivered is unknown");
        if (cli_now_ms() >= t->deadline_ms)
            return CLI_TIMEOUT;
        if (!t->idle(t->data, pause))
            return CLI_FAILED;
        pause = PR_MIN(pause * 2, (uint64_t)200);
    }
}

void cli_trial_fini(struct trial *t)
{
    json_decref(t->steps);
    t->steps = NULL;
    pr_buf_fini(&t->id);
    pr_buf_fini(&t->message_id);
}
