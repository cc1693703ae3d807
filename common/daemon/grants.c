#include "common/daemon/grants.h"

#include "common/base/alloc.h"
#include "common/conf/load/role_files.h"
#include "common/conf/parse/lost.h"
#include "common/net/bus/bus_roles.h"

void pr_grants_init(struct pr_grants *g, unsigned reader)
{
    *g = (struct pr_grants){.reader = reader};
    g->role = reader == PR_CONF_BY_INGRESS ? PR_ROLE_INGRESS : PR_ROLE_DELIVERER;
    pr_map_init(&g->by_path, 0);
    pr_map_init(&g->dkim_records, 0);
    pthread_mutex_init(&g->lock, NULL);
}

static void grant(struct pr_grants *g, enum pr_grant what, const char *path)
{
    if (path != NULL)
        pr_buf_printf(&g->collected, "%c%s%c", '0' + (int)what, path, '\0');
}

static void grant_in(struct pr_grants *g, enum pr_grant what, const char *dir, const char *name, const char *suffix)
{
    char *path = pr_strdup_printf("%s/%s%s", dir, name, suffix);
    grant(g, what, path);
    pr_free(path);
}

static void grant_bus(struct pr_grants *g, const char *address)
{
    char *dir = pr_bus_role_directory(address);
    grant(g, PR_GRANT_BUS, dir);
    pr_free(dir);
}

static void grant_membership(struct pr_grants *g, const struct pr_config *c)
{
    const char *role = pr_role_names[g->role];
    grant_bus(g, c->bus.address);
    grant_bus(g, c->bus.bulk_address);
    grant_in(g, PR_GRANT_READ, c->cluster.dir, "joined", "");
    grant_in(g, PR_GRANT_READ, c->cluster.dir, role, ".key");
    grant_in(g, PR_GRANT_COPY, c->cluster.dir, "roster", "");
    if (c->cluster.keys != NULL)
        grant_in(g, PR_GRANT_READ, c->cluster.keys, role, ".key");
}

static void grant_ingress(struct pr_grants *g, const struct pr_config *c)
{
    char *roles = pr_bus_role_directory_in(c->runtime_dir);
    grant(g, PR_GRANT_BUS, roles);
    pr_free(roles);
    grant_in(g, PR_GRANT_WRITE, c->runtime_dir, "ingress.in-hand", "");
    grant_in(g, PR_GRANT_SOCKET, c->runtime_dir, "inject.http", "");
    grant(g, PR_GRANT_SOCKET, c->admin.ingress_socket);
    grant(g, PR_GRANT_SOCKET, c->ingress.http.address.unix_path);
    grant(g, PR_GRANT_SOCKET, c->feedback.unsubscribe.address.unix_path);
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        grant(g, PR_GRANT_SOCKET, c->ingress.listeners[i].address.unix_path);
    if (c->ingress.forward != NULL)
        grant(g, PR_GRANT_SOCKET, c->ingress.forward->address.unix_path);
    if (c->ingress.local != NULL)
        grant(g, PR_GRANT_PUBLIC_SOCKET, c->ingress.local->address.unix_path);
    for (size_t i = 0; i < c->dkim.n_keys; i++) /* for ingress.sender_faults */
        grant(g, PR_GRANT_DKIM_RECORD, c->dkim.keys[i].key_file);
}

static void grant_deliverer(struct pr_grants *g, const struct pr_config *c)
{
    grant(g, PR_GRANT_SOCKET, c->admin.deliverer_socket);
    grant_in(g, PR_GRANT_READ, c->data_dir, "deliverer", "");
    grant_in(g, PR_GRANT_WRITE, c->data_dir, "deliverer", "/");
}

static void on_file(void *data, const char *path, bool needed)
{
    grant(data, needed ? PR_GRANT_READ : PR_GRANT_NONE, path);
}

static int collect(struct pr_grants *g, const char *config_path, struct pr_config **ret)
{
    grant(g, PR_GRANT_READ, config_path);
    PR_TRY(pr_config_load_files(config_path, &(struct pr_role_files){g->reader, on_file, g}, ret));
    const struct pr_config *c = *ret;
    grant_in(g, PR_GRANT_WRITE, c->runtime_dir, pr_role_names[g->role], ".failed");
    grant_membership(g, c);
    if (g->role == PR_ROLE_INGRESS)
        grant_ingress(g, c);
    else
        grant_deliverer(g, c);
    return 0;
}

/* The files are read outside of the lock, because one may hang. */
int pr_grants_load(struct pr_grants *g, const char *config_path, struct pr_config **ret)
{
    int rc = collect(g, config_path, ret);
    pthread_mutex_lock(&g->lock);
    for (struct pr_slice rest = pr_buf_slice(&g->collected); rest.len > 0;) {
        const struct pr_slice entry = pr_slice_cut(rest, '\0', &rest);
        const enum pr_grant what = (enum pr_grant)(entry.ptr[0] - '0');
        struct pr_map *into = what == PR_GRANT_DKIM_RECORD ? &g->dkim_records : &g->by_path;
        pr_free(pr_map_put_str(into, pr_slice_from(entry, 1), pr_memdup(&what, sizeof what)));
    }
    pthread_mutex_unlock(&g->lock);
    pr_buf_clear(&g->collected);
    return rc;
}

static enum pr_grant find(const struct pr_grants *g, const char *path)
{
    const struct pr_slice whole = pr_slice_str(path);
    const size_t name_at = pr_slice_rfind(whole, '/') + 1;
    const enum pr_grant *found = pr_map_get_str(&g->by_path, whole);
    if (found != NULL)
        return path[name_at] == '\0' && *found == PR_GRANT_WRITE ? PR_GRANT_NONE : *found;
    found = path[name_at] == '.' ? NULL : pr_map_get_str(&g->by_path, pr_slice_head(whole, name_at));
    return found != NULL && *found == PR_GRANT_WRITE ? PR_GRANT_WRITE : PR_GRANT_NONE;
}

enum pr_grant pr_grants_find(struct pr_grants *g, const char *path)
{
    pthread_mutex_lock(&g->lock);
    enum pr_grant found = find(g, path);
    pthread_mutex_unlock(&g->lock);
    return found;
}

bool pr_grants_has_dkim_record(struct pr_grants *g, const char *path)
{
    pthread_mutex_lock(&g->lock);
    bool has = pr_map_get_str(&g->dkim_records, pr_slice_str(path)) != NULL;
    pthread_mutex_unlock(&g->lock);
    return has;
}
