/* Listening sockets of a loop thread. Every thread listens on every TCP address (SO_REUSEPORT). A unix socket, or a
 * port picked by the kernel, is opened by thread 0 only. A reload keeps unchanged sockets open, so no connection is
 * refused meanwhile. A socket that cannot be opened is tried again, and the others are served. */
#include <errno.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/conf/parse/lost.h"
#include "common/net/failures.h"
#include "common/sys/clock.h"
#include "common/net/descriptors.h"
#include "ingress/shell/sendmail_folder.h"
#include "ingress/shell/worker_internal.h"

enum { AGAIN_MS = 5000 };

static char *address_text(const struct pr_hostport *a)
{
    struct pr_buf b = {NULL, 0, 0};
    if (a->unix_path != NULL)
        pr_buf_printf(&b, "unix:%s", a->unix_path);
    else
        pr_buf_printf(&b, "%s:%u", a->host == NULL ? "" : a->host, a->port);
    return pr_buf_steal(&b, NULL);
}

static void on_accept(void *data, uv_stream_t *server)
{
    ing_connection_accept(data, server);
}

static struct pr_slice on_full(void *data)
{
    const struct door *d = data;
    const struct worker *w = d->worker;
    const struct policy_listener *l = ing_policy_find(w->policy, d->name);
    pr_metric_inc2(w->shared->metrics, IM_CONNECTIONS_TOTAL, l->label, IM_CONN_LIMIT);
    pr_descriptors_complain(w->shared->log);
    if (pr_conf_listener_tls(w->policy->config, l->conf) == PR_LISTENER_TLS_IMPLICIT)
        return PR_SLICE_LIT("");
    return PR_SLICE_LIT("421 4.7.0 Too many connections, try again later\r\n");
}

static void on_door_closed(void *data)
{
    struct door *d = data;
    struct worker *w = d->worker;
    pr_free(d->name);
    pr_free(d->address);
    pr_free(d);
    w->n_doors--;
    w->released(w);
}

static void close_door(struct door *d)
{
    pr_list_remove(&d->link);
    pr_listener_close(d->listener, on_door_closed, d);
}

static void report_closed(const struct worker *w, const char *name, const char *error)
{
    pr_failure(w->shared->log, (struct pr_failure){PR_PROBLEM_LISTEN_FAILED, pr_slice_str(name), .scope = "listeners"},
               "The listener %s is closed: %s. Free or change the address.", name, error);
}

/* Without its socket only the sendmail command does not work; the server runs on. */
static void without_local(struct worker *w, struct door *d, const char *error)
{
    struct pr_buf where = {0};
    if (pr_config_where(w->policy->config, "sendmail.spool", NULL, &where)) { /* only the package makes the default one */
        pr_buf_printf(&where, ": %s: %s", w->policy->config->sendmail.spool, error);
        report_closed(w, d->name, pr_buf_cstr(&where));
    }
    pr_buf_fini(&where);
    pr_info(w->shared->log, "sendmail_off", PR_S("spool", w->policy->config->sendmail.spool), PR_S("error", error));
    pr_free(d->name);
    pr_free(d->address);
    pr_free(d);
}

/* Logged once, not at each attempt. */
static void note_closed(struct worker *w, const struct pr_conf_listener *l, const char *error)
{
    if (w->try_at.ms == 0)
        pr_error(w->shared->log, "listen_failed", PR_S("listener", l->name), PR_S("error", error));
    report_closed(w, l->name, error);
    w->n_closed++;
}

static void open_door(struct worker *w, const struct pr_conf_listener *l, char *address)
{
    struct door *d = pr_new(struct door);
    char *text = NULL;
    d->worker = w;
    d->name = pr_strdup(l->name);
    d->address = address;
    pr_list_init(&d->link);
    bool local = l == w->policy->config->ingress.local;
    if (local && !ing_local_make_spool(w->policy->config->sendmail.spool)) {
        without_local(w, d, strerrordesc_np(errno));
        return;
    }
    if (l == w->policy->config->ingress.forward)
        (void)ing_local_make_spool(w->policy->config->sendmail.spool);
    if (pr_listener_open(w->loop, &l->address, on_accept, d, &d->listener, &text) != 0) {
        if (local) {
            without_local(w, d, text == NULL ? "" : text);
            pr_free(text);
            return;
        }
        note_closed(w, l, text == NULL ? "" : text);
        pr_free(text);
        pr_free(d->name);
        pr_free(d->address);
        pr_free(d);
        return;
    }
    if (local)
        (void)chmod(l->address.unix_path, 0666);
    pr_listener_on_full(d->listener, on_full);
    pr_list_push_back(&w->listeners, &d->link);
    w->n_doors++;
    pr_problem_end(w->shared->log, PR_PROBLEM_LISTEN_FAILED, pr_slice_str(l->name));
    if (w->index == 0)
        pr_info(w->shared->log, "listening", PR_S("listener", l->name), PR_S("address", d->address),
                PR_U("port", pr_listener_port(d->listener)));
}

static struct door *find_door(struct worker *w, const char *name, const char *address)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &w->listeners) {
        struct door *d = pr_list_entry(it, struct door, link);
        if (strcmp(d->name, name) == 0 && strcmp(d->address, address) == 0)
            return d;
    }
    return NULL;
}

static bool is_mine(const struct worker *w, const struct pr_hostport *a)
{
    return w->index == 0 || (a->unix_path == NULL && a->port != 0);
}

/* NULL: the configuration has no such listener, or lacks one of its values. */
static const struct pr_conf_listener *wanted(const struct policy *p, const char *name)
{
    const struct policy_listener *l = ing_policy_find(p, name);
    return l == NULL || pr_config_lacks(p->config, l->conf) ? NULL : l->conf;
}

/* Closes what is gone before it opens anything, because a renamed listener has the same address. One that moves listens at its old address
 * until it does at the new one. */
static void update(struct worker *w)
{
    struct pr_list *it, *tmp;
    size_t n_wanted = 0;
    w->n_closed = 0;
    pr_list_foreach(it, tmp, &w->listeners) {
        struct door *d = pr_list_entry(it, struct door, link);
        if (wanted(w->policy, d->name) == NULL)
            close_door(d);
    }
    for (size_t i = 0; i < w->policy->n_listeners; i++) {
        const struct pr_conf_listener *l = w->policy->listeners[i].conf;
        if (pr_config_lacks(w->policy->config, l))
            continue;
        char *address = address_text(&l->address);
        n_wanted += l != w->policy->config->ingress.local && l != w->policy->config->ingress.forward;
        if (is_mine(w, &l->address) && find_door(w, l->name, address) == NULL)
            open_door(w, l, address);
        else
            pr_free(address);
    }
    pr_list_foreach(it, tmp, &w->listeners) {
        struct door *d = pr_list_entry(it, struct door, link);
        const struct pr_conf_listener *l = wanted(w->policy, d->name);
        char *address = address_text(&l->address);
        if (strcmp(address, d->address) != 0 && (!is_mine(w, &l->address) || find_door(w, d->name, address) != NULL))
            close_door(d);
        pr_free(address);
    }
    atomic_store(&w->state.listening, w->n_closed == 0 || w->n_closed < n_wanted);
    w->try_at = pr_mono_add(pr_clock_now().mono, AGAIN_MS);
}

void ing_doors_update(struct worker *w)
{
    w->try_at.ms = 0;
    update(w);
}

void ing_doors_tick(struct worker *w)
{
    if (w->n_closed > 0 && !w->draining && pr_clock_now().mono.ms >= w->try_at.ms)
        update(w);
}

static bool listens_on(const struct pr_config *c, const char *address)
{
    bool found = false;
    for (size_t i = 0; i < c->ingress.n_listeners && !found; i++) {
        char *other = address_text(&c->ingress.listeners[i].address);
        found = strcmp(other, address) == 0;
        pr_free(other);
    }
    return found;
}

static void on_tried(void *data) { (void)data; }

bool ing_doors_can_open(uv_loop_t *loop, const struct pr_config *now, const struct pr_config *next, struct pr_log *log)
{
    bool ok = true;
    for (size_t i = 0; i < next->ingress.n_listeners; i++) {
        const struct pr_conf_listener *l = &next->ingress.listeners[i];
        struct pr_listener *tried;
        char *address = address_text(&l->address), *text = NULL;
        if (!pr_config_lacks(next, l) && !listens_on(now, address)) {
            if (pr_listener_open(loop, &l->address, on_accept, NULL, &tried, &text) == 0) {
                pr_listener_close(tried, on_tried, NULL);
            } else {
                pr_error(log, "listen_failed", PR_S("listener", l->name), PR_S("error", text == NULL ? "" : text));
                ok = false;
            }
        }
        pr_free(text);
        pr_free(address);
    }
    return ok;
}

void ing_doors_close(struct worker *w)
{
    for (struct pr_list *n; (n = pr_list_first(&w->listeners)) != NULL;)
        close_door(pr_list_entry(n, struct door, link));
    atomic_store(&w->state.listening, false);
}
