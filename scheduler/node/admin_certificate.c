#include "scheduler/node/admin_certificate.h"

#include "common/base/alloc.h"
#include "common/conf/joined.h"
#include "common/conf/member_admin.h"
#include "common/http/certificate.h"
#include "common/join/admin_psk.h"
#include "common/net/bus/bus_roster.h"
#include "common/net/failures.h"
#include "common/net/filewatch.h"
#include "common/net/tls_expiry.h"
#include "scheduler/node/joining.h"

enum { POLL_MS = 10000, EXPIRED_FOR_MS = 5000 };
enum { CHAIN, KEY, FILES };

struct admin_certificate {
    struct pr_log *log;
    const char *files[FILES]; /* of the first configuration */
    struct pr_http_certificate *certificate;
    struct pr_filewatch *watch;
};

void sched_admin_certificate_load(struct admin_certificate *a)
{
    if (a->watch == NULL)
        return;
    struct pr_loading loading;
    struct pr_log *log = pr_loading_begin(&loading, a->log, "admin.tls");
    const char *file = NULL, *why = pr_http_certificate_load(a->certificate, &file);
    if (why == NULL)
        pr_info(a->log, "admin_certificate_loaded", PR_S("file", a->files[CHAIN]));
    else
        pr_error(log, "certificate_failed", PR_S("listener", "admin"), PR_S("file", file), PR_S("error", why));
    pr_loading_end(&loading);
}

static void on_files_changed(void *data) { sched_admin_certificate_load(data); }

/* A key gives no rights: the caller still needs a token. */
static bool find_psk(void *data, const char *identity, uint8_t ret[PR_HTTP_PSK_BYTES])
{
    struct node *n = data;
    struct pr_key_pair own = {0};
    bool found = pr_bus_own_pair(n->bus_ctx, &own) && pr_admin_psk_accept(&own, pr_slice_str(identity), ret);
    pr_key_pair_clear(&own);
    uint64_t id = 0;
    if (found || n->join == NULL || pr_parse_hex64(pr_slice_str(identity), &id) != 0)
        return found;
    struct join_visit visit = {.node = n};
    struct pr_join_hash hash = {0};
    found = sched_join_find(&visit, id, &hash);
    memcpy(ret, hash.bytes, PR_HTTP_PSK_BYTES);
    pr_arena_fini(&visit.arena);
    return found;
}

struct admin_certificate *sched_admin_certificate_new(struct node *n)
{
    const struct pr_config *c = n->first_config;
    struct admin_certificate *a = pr_new(struct admin_certificate);
    a->log = n->log;
    if (!pr_config_admin_has_tls(c)) {
        a->certificate = pr_http_certificate_new_psk(find_psk, n);
        return a;
    }
    a->certificate = pr_http_certificate_new(c->admin.tls.certificate, c->admin.tls.key);
    if (c->admin.tls.certificate == NULL || c->admin.tls.key == NULL)
        return a; /* the configuration's faults are logged already */
    a->files[CHAIN] = c->admin.tls.certificate;
    a->files[KEY] = c->admin.tls.key;
    a->watch = pr_filewatch_new(pr_daemon_loop(n->daemon), POLL_MS, on_files_changed, a);
    pr_filewatch_set(a->watch, a->files, FILES);
    sched_admin_certificate_load(a);
    return a;
}

void sched_admin_certificate_free(struct admin_certificate *a)
{
    if (a == NULL)
        return;
    pr_filewatch_stop(a->watch);
    pr_http_certificate_free(a->certificate);
    pr_free(a);
}

struct pr_http_certificate *sched_admin_certificate_for(struct node *n, const struct pr_hostport *at)
{
    const struct pr_config *c = n->first_config;
    bool tls = pr_config_admin_has_tls(c), for_browsers = at == &c->admin.dashboard;
    bool for_cluster = !for_browsers && (pr_config_has_bus_keys(c) || at != &c->admin.scheduler);
    if (!tls && !for_cluster && pr_hostport_is_on_network(at))
        pr_warn(n->log, "admin_without_tls", PR_S("address", at->host), PR_U("port", at->port),
                PR_S("hint", "tokens and credentials cross the network in clear: set admin.tls"));
    /* A single machine may become a cluster while it runs, and cluster.nodes may name the dashboard's address. */
    return at->unix_path == NULL && (tls || !for_browsers || c->cluster.on) ? n->admin_certificate->certificate : NULL;
}

void sched_admin_certificate_second(const struct admin_certificate *a)
{
    if (a->watch != NULL)
        pr_tls_expiry_look(a->log, a->files[CHAIN], pr_http_certificate_not_after(a->certificate), EXPIRED_FOR_MS,
                           "Replace the files of admin.tls; they are read again by themselves.");
}
