/* client_name.c - finds the client's name at its first MAIL, for the Received field and for content filters. It refuses
 * nothing: if the DNS is slow, the mail goes on without the name. */
#include "common/base/alloc.h"
#include "ingress/shell/checks/check.h"
#include "ingress/shell/worker_internal.h"

enum { NAME_WAIT_MS = 3000 };

struct client_name {
    struct check_context *x;
    struct pr_access_run *run; /* NULL: not begun */
    uv_timer_t *timer;         /* NULL: no command waits */
    bool answered;
};

static unsigned stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)config;
    return listener->client_name == PR_CLIENT_NAME_NEVER || listener->address.unix_path != NULL ? 0 : 1U << ING_AT_MAIL;
}

static bool is_localhost(const struct client *c)
{
    return strcmp(c->addr_text, "127.0.0.1") == 0 || strcmp(c->addr_text, "::1") == 0;
}

static bool is_wanted(const struct check_context *x)
{
    const struct policy_listener *l = x->listener;
    if (!x->client->has_addr || x->client->name_given || ing_session_client_name(x->session).len > 0)
        return false;
    if (l->conf->client_name == PR_CLIENT_NAME_ALWAYS || l->content_filter != NULL || l->proxy_filter != NULL)
        return true;
    return !l->conf->filtered && !ing_session_submits(x->session) && !is_localhost(x->client);
}

static void free_timer(uv_handle_t *timer) { pr_free(timer); }

static void stop(struct check_context *x)
{
    struct client_name *n = x->state;
    if (n->timer != NULL)
        uv_close((uv_handle_t *)n->timer, free_timer);
    n->timer = NULL;
}

static void give_name(const struct client_name *n)
{
    if (n->answered)
        n->x->verdict.client_name = pr_slice_str(pr_access_client_found(n->run).name);
}

static void end_wait(uv_timer_t *timer)
{
    struct client_name *n = timer->data;
    stop(n->x);
    give_name(n);
    n->x->resume(n->x);
}

static void on_named(void *data)
{
    struct client_name *n = data;
    n->answered = true;
    if (n->timer != NULL)
        end_wait(n->timer);
}

static bool ask(struct check_context *x)
{
    static const struct pr_access_ops ops = {.done = on_named};
    struct client_name *n = x->state;
    bool first = n->run == NULL;
    if (!is_wanted(x))
        return true;
    if (is_localhost(x->client)) { /* only /etc/hosts has that name */
        x->verdict.client_name = PR_SLICE_LIT("localhost");
        return true;
    }
    if (first) {
        n->x = x;
        n->run = pr_access_client_new(x->lookups->access, &x->client->addr, &ops, n);
        n->answered = pr_access_client_start(n->run);
    }
    give_name(n);
    if (n->answered || !first)
        return true;
    n->timer = pr_new(uv_timer_t);
    uv_timer_init(x->worker->loop, n->timer);
    n->timer->data = n;
    uv_timer_start(n->timer, end_wait, NAME_WAIT_MS, 0);
    return false;
}

static void fini(struct check_context *x)
{
    stop(x);
    pr_access_run_free(((struct client_name *)x->state)->run);
}

const struct check ing_check_client_name = {.state_size = sizeof(struct client_name),
                                            .filtered_too = true,
                                            .stages = stages,
                                            .ask = ask,
                                            .abort = stop,
                                            .fini = fini};
