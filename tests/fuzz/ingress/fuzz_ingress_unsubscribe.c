/* Any bytes as a connection to the public listener for unsubscribe links; each "$" stands for a valid token. Only a
 * POST with that token unsubscribes, and only whom the token names. No page shows the token or the address. */
#include "common/conf/feedback.h"
#include "common/conf/load.h"
#include "common/delivery/feedback/unsubscribe.h"
#include "common/mail/suppression.h"
#include "ingress/shell/customers/errands.h"
#include "ingress/shell/http/ask_scheduler.h"
#include "ingress/shell/http/unsubscribe.h"
#include "ingress/shell/readers/outbox.h"
#include "ingress/shell/spool/telling.h"
#include "ingress/shell/worker_internal.h"
#include "tests/fuzz/http/client.h"

#define ADDRESS "reader@dst.example"

enum { TOKENS_MAX = 8 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct unsubscribe_wish wish = {.shard = 1,
                                             .msg_id = 77,
                                             .tenant = {"acme", 4},
                                             .list = {"news", 4},
                                             .address = {ADDRESS, sizeof ADDRESS - 1},
                                             .tags = {"offers", 6}};
static struct pr_buf token;
static _Atomic unsigned unsubscribed;

/* ---- in place of the worker's thread, the queue and the metrics ---- */

static struct telling {
    void (*done)(void *data, enum ing_spool_status status);
    void *data;
} telling;

bool ing_worker_call(struct worker *w, void (*fn)(struct worker *w, void *data), void *data)
{
    fn(w, data);
    return true;
}

struct telling *ing_telling_new(struct spool *sp, void (*done)(void *data, enum ing_spool_status status), void *data)
{
    telling = (struct telling){done, data};
    return &telling;
}

bool ing_telling_add_listed(struct telling *t, uint32_t shard, const struct mail_heard *h)
{
    pr_assert(shard == wish.shard && h->msg_id == wish.msg_id && h->kind == MAIL_EVENT_UNSUBSCRIBED);
    pr_assert(pr_slice_eq(h->recipient, wish.address) && pr_slice_eq(h->tenant, wish.tenant));
    pr_assert(h->list.len == 0 || pr_slice_eq(h->list, wish.list) || pr_slice_iends(h->list, wish.tags));
    unsubscribed++;
    t->done(t->data, ING_SPOOL_OK);
    return true;
}

bool ing_telling_add(struct telling *t, uint32_t shard, const struct mail_heard *h)
{
    pr_assert(pr_mail_heard_is_undo(h) && pr_slice_eq(h->orcpt, wish.address) && pr_slice_eq(h->tenant, wish.tenant));
    t->done(t->data, ING_SPOOL_OK);
    return true;
}

enum cust_answer ing_errand_object(struct worker *w, enum cust_kind kind, struct pr_slice name, struct pr_arena *arena,
                                   struct cust_object *ret)
{
    ret->as_list = (struct cust_list){.others = PR_SLICE_LIT("news\t+\tNews\t<Weekly>\nsecret\t\tSecret\t\n")};
    return CUST_FOUND;
}

void ing_errand_ask_notes(struct worker *w, struct errand_note *notes, size_t n, struct pr_arena *arena) {}
void ing_errand_learn_note(struct worker *w, struct pr_slice key, struct pr_slice value, uint64_t lifetime_ms) {}
void ing_ask_scheduler(struct scheduler_call *a) {}
bool ing_outbox_add(struct outbox *o, uint8_t shard, const struct mail_heard *h) { return true; }
void ing_telling_name(struct telling *t, uint64_t name) {}
bool ing_telling_waits_for(const struct telling *t, uint32_t shard) { return false; }
void ing_telling_free(struct telling *t) {}
void pr_metric_add(struct pr_metrics *m, size_t id, unsigned l0, unsigned l1, unsigned l2, int64_t delta) {}
static void on_released(struct worker *w) {}

static void listen_at(const char *path)
{
    static struct shared shared;
    static struct worker worker = {.released = on_released}, *const workers[] = {&worker};
    static struct unsubscribe *listener;
    struct pr_config *config;
    struct pr_conf_errors *errors = NULL;
    struct pr_buf text = {0};
    struct verp_rules rules;
    pr_buf_printf(&text,
                  "hostname: mx.src.example\nfeedback:\n"
                  "  keys: [{secret: only-for-the-fuzzer-and-long-enough}]\n"
                  "  unsubscribe: {url: \"https://src.example/u\", address: \"unix:%s\"}\n",
                  path);
    int rc = pr_config_parse(pr_buf_slice(&text), "postrider.yaml", &config, &errors);
    pr_assert(rc == 0);
    pr_list_init(&worker.clicks);
    pr_config_verp_rules(config, &rules);
    bool made = pr_unsubscribe_token(&rules.keys, &wish, &token);
    rc = ing_unsubscribe_start(&shared, config, workers, 1, &listener);
    pr_assert(made && rc == 0 && listener != NULL);
    pr_config_unref(config);
    pr_conf_errors_free(errors);
    pr_buf_fini(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_buf request = {0}, said = {0};
    unsigned tokens = 0;
    if (token.len == 0)
        start_server(listen_at);
    for (size_t i = 0; i < size; i++) {
        bool stands_in = data[i] == '$' && tokens < TOKENS_MAX;
        pr_buf_add(&request, stands_in ? pr_buf_slice(&token) : pr_slice(data + i, 1));
        tokens += stands_in;
    }
    unsubscribed = 0;
    exchange(pr_buf_slice(&request), &said);
    pr_assert(unsubscribed <= tokens && (unsubscribed == 0 || has(&request, "POST")));
    pr_assert(unsubscribed > 0 || !has(&said, "You are unsubscribed"));
    pr_assert(!has(&said, ADDRESS) && !has(&said, "Secret") && !has(&said, "<Weekly>"));
    /* libmicrohttpd 1.0 ends the connection by redirecting a target with a space to its encoded form (RFC 9112). */
    const struct pr_slice all = pr_buf_slice(&said);
    size_t pages = pr_slice_find_slice(all, PR_SLICE_LIT(" 301 Moved Permanently\r\n"));
    pr_assert(pr_slice_find_slice(pr_slice_head(all, pages), pr_buf_slice(&token)) == SIZE_MAX);
    pr_buf_fini(&request);
    pr_buf_fini(&said);
    return 0;
}
