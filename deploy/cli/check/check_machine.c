/* check_machine.c - what the daemons need of this machine: keys, folders, addresses, room for the queue. One file may serve
 * several machines, so most of this is an error only where a queue is already. */
#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/conf/tools/changed.h"
#include "common/net/bus/keys.h"
#include "common/sys/file.h"
#include "deploy/cli/check/check_files.h"

struct check {
    const struct pr_config *c;
    struct pr_conf_errors *errors;
    enum pr_conf_severity severity; /* of what stops a daemon here */
};

#define say(k, setting, element, severity, ...) cli_finding_at((k)->c, setting, element, severity, (k)->errors, __VA_ARGS__)

/* ---- keys ---- */

/* A daemon without its key does not start. A machine may run only one of them. */
static void check_keys(const struct check *k)
{
    const struct pr_config *c = k->c;
    struct pr_buf why = {0}, first = {0};
    bool any = false;
    if (c->cluster.keys == NULL || c->cluster.joined != 0 || c->cluster.n_seeds > 0) /* or they are made elsewhere */
        return;
    for (unsigned role = PR_ROLE_SCHEDULER; role <= PR_ROLE_DELIVERER; role++) {
        struct pr_key_pair pair;
        pr_buf_clear(&why);
        if (pr_key_pair_read(c->cluster.keys, (enum pr_role)role, &pair, &why) != 0) {
            if (first.len == 0)
                pr_buf_add(&first, pr_buf_slice(&why));
            continue;
        }
        any = true;
        const struct pr_conf_node *self = c->cluster.self == SIZE_MAX ? NULL : &c->cluster.nodes[c->cluster.self];
        if (role == PR_ROLE_SCHEDULER && self != NULL && self->key != NULL && strcmp(self->key, pair.public_key) != 0)
            say(k, "cluster.keys", NULL, PR_CONF_ERROR, "the key of %s in cluster.nodes is not the one of its scheduler here, %s", self->name, pair.public_key);
        pr_key_pair_clear(&pair);
    }
    if (!any)
        say(k, "cluster.keys", NULL, k->severity, "no daemon starts without its key: %s (see postrider keys)", pr_buf_cstr(&first));
    pr_buf_fini(&why);
    pr_buf_fini(&first);
}

/* ---- folders ---- */

/* systemd makes those below /run. */
static void check_runtime_dir(const struct check *k)
{
    const char *dir = k->c->runtime_dir;
    char *path = pr_strdup(dir);
    if (pr_config_changes(k->c, "runtime_dir", NULL) && strncmp(dir, "/run/", 5) != 0 && strncmp(dir, "/var/run/", 9) != 0) {
        for (char *slash; access(path, F_OK) != 0 && (slash = strrchr(path, '/')) != NULL && slash != path;)
            *slash = '\0';
        if (access(path, W_OK | X_OK) != 0)
            say(k, "runtime_dir", NULL, k->severity, "no daemon starts: it cannot make %s, because it may not write into %s", dir, path);
    }
    pr_free(path);
}

/* Their number is fixed when the queue is made. */
static void check_shards(const struct check *k)
{
    struct pr_buf path = {0};
    unsigned n = 0;
    pr_buf_printf(&path, "%s/queue", k->c->data_dir);
    DIR *d = k->c->cluster.n_nodes == 1 && pr_config_changes(k->c, "queue.shards", NULL) ? opendir(pr_buf_cstr(&path)) : NULL;
    for (const struct dirent *e; d != NULL && (e = readdir(d)) != NULL;)
        n += strncmp(e->d_name, "shard-", 6) == 0;
    if (d != NULL)
        (void)closedir(d);
    if (n > 0 && n != k->c->queue.shards)
        say(k, "queue.shards", NULL, PR_CONF_WARNING, "this has no effect: the queue in data_dir was made with %u", n);
    pr_buf_fini(&path);
}

/* Below low new mail is refused. */
static void check_room(const struct check *k)
{
    const struct pr_config *c = k->c;
    struct statvfs v;
    if (c->cluster.self == SIZE_MAX || statvfs(c->data_dir, &v) != 0)
        return; /* no queue here */
    uint64_t all = (uint64_t)v.f_blocks * v.f_frsize, room = (uint64_t)v.f_bavail * v.f_frsize;
    if (room < c->queue.free_space_low)
        say(k, pr_config_changes(k->c, "queue.free_space.low", NULL) ? "queue.free_space.low" : "data_dir", NULL, PR_CONF_WARNING,
            "mail is refused%s: the volume of data_dir has %llu MiB%s, and queue.free_space.low is %llu MiB", all < c->queue.free_space_low ? "" : " now",
            (unsigned long long)((all < c->queue.free_space_low ? all : room) >> 20), all < c->queue.free_space_low ? "" : " left",
            (unsigned long long)(c->queue.free_space_low >> 20));
}

/* ---- addresses ---- */

static bool has_address(const char *text)
{
    struct sockaddr_storage a = {0};
    socklen_t len = sizeof(struct sockaddr_in);
    if (inet_pton(AF_INET, text, &((struct sockaddr_in *)&a)->sin_addr) == 1) {
        a.ss_family = AF_INET;
    } else if (inet_pton(AF_INET6, text, &((struct sockaddr_in6 *)&a)->sin6_addr) == 1) {
        a.ss_family = AF_INET6;
        len = sizeof(struct sockaddr_in6);
    } else {
        return true;
    }
    int fd = socket(a.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool lacks = fd >= 0 && bind(fd, (const struct sockaddr *)&a, len) != 0 && errno == EADDRNOTAVAIL;
    if (fd >= 0)
        (void)close(fd);
    return !lacks;
}

static void check_addresses(const struct check *k)
{
    const struct pr_config *c = k->c;
    for (size_t i = 0; i < c->ingress.n_listeners; i++) {
        const struct pr_conf_listener *l = &c->ingress.listeners[i];
        if (l->address.host != NULL && !has_address(l->address.host))
            say(k, "ingress.listeners[].address", l, PR_CONF_WARNING, "this machine does not have the address %s, so nobody can connect there", l->address.host);
    }
    for (size_t i = 0, translated = 0; i < c->n_sources; i++) {
        const struct pr_conf_source *s = &c->sources[i];
        bool elsewhere = s->gateway || s->proxy.address.host != NULL || s->n_deliverers > 0 || c->cluster.n_nodes > 1 ||
                         c->cluster.joined != 0;
        const char *ipv4 = s->bind_ipv4 != NULL ? s->bind_ipv4 : s->ipv4;
        if (s->gateway && ipv4 != NULL && s->n_deliverers == 0 && ++translated == 2)
            say(k, "sources[].gateway", s, PR_CONF_WARNING,
                "sources with gateway: true all leave from the same address: give each bind_ipv4 instead, or its deliverers");
        if (!elsewhere && pr_source_has_address(s) && (ipv4 == NULL || !has_address(ipv4)) && (s->ipv6 == NULL || !has_address(s->ipv6)))
            say(k, "sources[].name", s, PR_CONF_WARNING, "this machine does not have the address %s, so mail from there waits, or leaves from others of its pool",
                ipv4 != NULL ? ipv4 : s->ipv6);
    }
}

/* Is there a queue? The check before an upgrade on Kubernetes has an empty folder, and no daemon's key. */
static bool is_in_use(const char *data_dir)
{
    int err = pr_file_dir_empty(data_dir, true);
    return err != 0 && err != ENOENT; /* also a folder that only the daemons may read */
}

void cli_check_machine(const struct pr_config *c, bool offline, struct pr_conf_errors *e)
{
    const struct check k = {c, e, is_in_use(c->data_dir) ? PR_CONF_ERROR : PR_CONF_WARNING};
    check_keys(&k);
    check_runtime_dir(&k);
    check_shards(&k);
    check_room(&k);
    if (offline)
        return;
    check_addresses(&k);
    cli_check_consumers(c, e);
}
