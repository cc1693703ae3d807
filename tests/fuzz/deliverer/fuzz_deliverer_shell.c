/* Remote servers against a whole lane of the deliverer, with the settings that `postrider init` writes. Each job ends
 * in a result that the scheduler can read, no recipient counts as delivered whose content was not sent, and the lane
 * stops without a leak.
 *
 * The first byte is an enum plan. The rest are the servers' turns, with "|" between them:
 *   empty                           the usual reply, as after the end of the input
 *   text                            that reply; CRLF is added unless it ends in a backslash
 *   !silent, !close, !reset, !lost  no reply, and what happens to the connection
 *   !refuse, !drop                  the next connection fails; the first also fails a TLS handshake */
#include <stdio.h>
#include <stdlib.h>

#include "common/conf/load.h"
#include "common/daemon/dialogue.h"
#include "common/delivery/replies/replies.h"
#include "common/net/tls.h"
#include "common/sys/file.h"
#include "deliverer/core/quiet.h"
#include "deliverer/core/results/record.h"
#include "deliverer/shell/connect/access_tokens.h"
#include "deliverer/shell/link/dead_sources.h"
#include "deliverer/shell/link/outages.h"
#include "deliverer/shell/message/rules.h"
#include "deliverer/shell/metrics.h"
#include "deliverer/shell/worker.h"
#include "deliverer/shell/worker_state.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/init/safe_start.h"
#include "shell/world.h"
#include "tests/fuzz/virtual_clock.h"
#include "tests/support/wrap.h"

enum {
    QUIET_TURNS = 2,
    STEP_MS = 100,
    IDLE_STEPS = 5,
    RESULTS_WITHIN_MS = 24 * 3600 * 1000,
    STOP_STEP_MS = 400,
    STOP_WITHIN_MS = 20000, /* nobody answers its goodbye */
    SCRIPT_MAX = 4096,
    JOURNAL_SLOTS = 16
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct dlv_node node;

/* ---- in place of the lane's thread and its journal's file ---- */

static struct pr_worker {
    uv_loop_t loop;
    const struct pr_worker_ops *ops;
    void *data;
} thread;

int pr_worker_start(const struct pr_worker_ops *ops, void *data, const char *name, struct pr_worker **ret)
{
    thread = (struct pr_worker){.ops = ops, .data = data};
    *ret = &thread;
    return uv_loop_init(&thread.loop) == 0 ? ops->start(&thread, &thread.loop, data) : PR_EIO;
}

void pr_worker_stop(struct pr_worker *w) { w->ops->stop(w, w->data); }

void pr_worker_join(struct pr_worker *w)
{
    int rc = uv_loop_close(&w->loop);
    pr_assert(rc == 0);
}

int dlv_journal_file_open(const struct dlv_journal_dir *d, uint64_t boot_id, unsigned lane, uint32_t slots,
                          struct dlv_journal_file *ret)
{
    static uint8_t map[JOURNAL_SLOTS * DLV_JOURNAL_RECORD];
    static uint32_t free_slots[JOURNAL_SLOTS];
    for (uint32_t i = 0; i < JOURNAL_SLOTS; i++)
        free_slots[i] = i;
    *ret = (struct dlv_journal_file){map, JOURNAL_SLOTS, free_slots, JOURNAL_SLOTS, NULL};
    return 0;
}

void dlv_journal_file_close(struct dlv_journal_file *f) { pr_assert(f->n_free == f->slots); }

/* ---- what would take longer than the rest of an input ---- */

WRAP(struct pr_replies *, pr_replies_new, struct pr_config *c, pr_replies_fault_fn fn, void *data)
{
    static struct pr_replies *kept;
    if (kept == NULL)
        kept = REAL(pr_replies_new)(c, fn, data);
    return pr_replies_ref(kept);
}

WRAP(int, pr_tls_client_make, const struct pr_tls_client_options *o, struct pr_tls_ctx **ret, char **reterr_text)
{
    static struct pr_tls_ctx *kept;
    if (kept == NULL)
        PR_TRY(REAL(pr_tls_client_make)(o, &kept, reterr_text));
    *ret = pr_tls_ref(kept);
    return 0;
}

/* The lane's table is zeroed already. */
void dlv_dead_init(struct dlv_deadlist *d) { pr_list_init(&d->woken); }

/* ---- the process ---- */

/* Only a relay has a password, and the real function would link the whole command. */
int cli_read_password(bool twice, struct pr_buf *out) { abort(); }

static void write_secret(const struct safe_start *s, enum safe_start_file file, struct pr_slice content)
{
    struct pr_buf path = {0};
    cli_safe_start_path(s, file, &path);
    int rc = pr_file_replace(s->dir, strrchr(pr_buf_cstr(&path), '/') + 1, 0600, content);
    pr_assert(rc == 0);
    pr_buf_fini(&path);
}

/* The key is Ed25519 only because that is faster than RSA. */
static void configure(void)
{
    char dir[] = "/tmp/postrider-fuzz-XXXXXX";
    const struct safe_start s = {.domain = SENDER_DOMAIN, .selector = "one", .dir = mkdtemp(dir)};
    struct pr_buf text = {0}, key = {0};
    struct pr_conf_errors *errors = NULL;
    int rc = pr_dkim_key_generate(DKIM_ED25519_SHA256, 0, &key);
    pr_assert(rc == 0 && s.dir != NULL);
    write_secret(&s, SAFE_START_KEY, pr_buf_slice(&key));
    write_secret(&s, SAFE_START_SECRET, PR_SLICE_LIT("only-for-the-fuzzer-and-long-enough\n"));
    pr_buf_str(&text, "hostname: mx." SENDER_DOMAIN "\n");
    cli_safe_start_settings(&s, &text);
    rc = pr_config_parse(pr_buf_slice(&text), "postrider.yaml", &node.config, &errors);
    pr_assert(rc == 0);
    node.signing = dlv_signing_new(node.config, NULL, NULL);
    node.rules = dlv_rules_read(node.config, NULL, NULL);
    (void)pr_file_remove_tree(dir);
    pr_conf_errors_free(errors);
    pr_buf_fini(&text);
    pr_buf_fini(&key);
}

static void on_log(struct pr_log *log, enum pr_log_level level, const char *event, struct pr_slice fields)
{
    pr_assert(pr_no_controls(fields));
    if (getenv("POSTRIDER_TRACE") != NULL)
        (void)fprintf(stderr, "%s%.*s\n", event, PR_SLICE_ARG(fields));
}

static void on_worker_event(struct dlv_node *n) {}

static void start_node(void)
{
    static struct pr_log log = {.level = PR_LOG_DEBUG, .emit = on_log};
    static char name[] = "deliverer";
    configure();
    node.log = &log;
    node.metrics = dlv_dm_metrics_new();
    node.dialogues = pr_dialogues_new();
    node.tokens = dlv_tokens_new("/nonexistent");
    node.node_id = node.http_address = name;
    node.on_worker_event = on_worker_event;
    (void)pthread_mutex_init(&node.quiet_lock, NULL);
}

static void begin_memory(void)
{
    node.quiet = pr_new(struct dlv_quiet);
    node.quiet_until_ms = node.withdrawn_until_ms = 0;
    dlv_records_init(&node.records);
    node.outages = dlv_outages_new();
    node.dead_sources = dlv_dead_sources_new();
}

static void end_memory(void)
{
    pr_free(node.quiet);
    pr_lru_clear(&node.records);
    dlv_outages_free(node.outages);
    dlv_dead_sources_free(node.dead_sources);
}

/* ---- one input ---- */

static pr_mono servers_acted;

static void settle(bool with_scheduler)
{
    for (unsigned quiet = 0; quiet < QUIET_TURNS; quiet++) {
        if (dns_step() || (with_scheduler && scheduler_step())) {
            quiet = 0;
        } else if (servers_step()) {
            quiet = 0;
            servers_acted = virtual_now.mono;
        }
        (void)uv_run(&thread.loop, UV_RUN_NOWAIT);
    }
}

/* Steps grow while the servers are silent. The lane must not count that as its own delay, or it takes the blame. */
static void pass_time(const struct dlv_worker *w)
{
    struct dlv_lag *lag = dlv_lane_lag(w->lane);
    clock_advance(PR_MAX(pr_mono_since(virtual_now.mono, servers_acted), (uint64_t)STEP_MS));
    dlv_lag_sleep(lag, virtual_now.mono, virtual_now.mono);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dlv_worker *w;
    if (size == 0 || size > SCRIPT_MAX)
        return 0;
    clock_reset();
    if (node.config == NULL)
        start_node();
    clock_reset();
    begin_memory();
    scheduler_begin(data[0]);
    servers_begin(data[0], pr_slice(data + 1, size - 1));
    int rc = dlv_worker_start(&node, 0, 1, &w);
    pr_assert(rc == 0);
    const pr_mono began = servers_acted = virtual_now.mono;
    for (unsigned idle = 0; idle < IDLE_STEPS; pass_time(w)) {
        pr_assert(pr_mono_since(virtual_now.mono, began) < RESULTS_WITHIN_MS);
        settle(true);
        idle = scheduler_awaits_result() ? 0 : idle + 1;
    }
    pr_assert(size > 1 || scheduler_has_delivered_all());
    dlv_worker_stop(w);
    for (const pr_mono stopped = virtual_now.mono; !dlv_worker_ended(w); clock_advance(STOP_STEP_MS)) {
        pr_assert(pr_mono_since(virtual_now.mono, stopped) <= STOP_WITHIN_MS);
        settle(false);
    }
    dlv_worker_join(w);
    servers_end();
    scheduler_end();
    end_memory();
    return 0;
}
