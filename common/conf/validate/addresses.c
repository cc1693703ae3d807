/* addresses.c - checks of the addresses we listen on: only one program for each address and port, and valid paths for
 * unix sockets.
 *
 * A listener may have a special address beside another one's wildcard address, because the kernel prefers the special
 * one. HTTP servers may not. */
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/validate/check.h"
#include "common/conf/parse/value.h"
#include "common/sys/broker.h"

enum { SUN_PATH_MAX = 107 };

enum role { SCHEDULER, INGRESS, DELIVERER };

/* An address in use by one of the daemons. */
struct place_taken {
    enum role role;
    bool smtp;
    const char *path; /* path of the setting */
    const void *element;
    struct pr_hostport at;
};

struct places {
    struct place_taken *taken;
    size_t n;
};

/* ---- addresses used twice ---- */

static bool is_any(const struct in6_addr *a)
{
    static const struct in6_addr any_v4 = {.s6_addr = {[10] = 0xff, 0xff}};
    return IN6_IS_ADDR_UNSPECIFIED(a) || memcmp(a, &any_v4, sizeof any_v4) == 0;
}

static bool collide(const struct place_taken *a, const struct place_taken *b)
{
    struct in6_addr x, y;
    if (a->at.unix_path != NULL || b->at.unix_path != NULL)
        return a->at.unix_path != NULL && b->at.unix_path != NULL && strcmp(a->at.unix_path, b->at.unix_path) == 0;
    if (a->at.host == NULL || b->at.host == NULL || a->at.port != b->at.port ||
        !pr_conf_parse_address(pr_slice_str(a->at.host), &x) || !pr_conf_parse_address(pr_slice_str(b->at.host), &y))
        return false;
    if (a->smtp && b->smtp)
        return false; /* listeners.c reports the same address */
    if (memcmp(&x, &y, sizeof x) == 0)
        return true;
    /* [::] includes all of IPv4. */
    bool same_family = IN6_IS_ADDR_V4MAPPED(&x) == IN6_IS_ADDR_V4MAPPED(&y);
    return (is_any(&x) && (same_family || IN6_IS_ADDR_UNSPECIFIED(&x))) || (is_any(&y) && (same_family || IN6_IS_ADDR_UNSPECIFIED(&y)));
}

static bool several_machines(const struct pr_config *c)
{
    return c->cluster.n_nodes > 1 || c->cluster.n_seeds > 0 || (strncmp(c->bus.address, "tcp://", 6) == 0 && strncmp(c->bus.address, "tcp://127.", 10) != 0);
}

enum pr_conf_severity pr_conf_missing_file(const struct pr_config *c, const char *path)
{
    struct stat st;
    if (pr_withheld(path))
        return PR_CONF_UNSAID;
    bool locked = access(path, R_OK) != 0 && errno == EACCES;
    bool strangers = geteuid() != 0 && stat(c->data_dir, &st) == 0 && st.st_uid != geteuid();
    return several_machines(c) || (locked && strangers) ? PR_CONF_WARNING : PR_CONF_FAULT;
}

static void say_collision(const struct conf_check *k, const struct place_taken *a, const struct place_taken *b)
{
    struct conf_mark at = place(k, b->path, b->element), other = place(k, a->path, a->element);
    bool later = at.line < other.line || (at.line == other.line && at.col < other.col);
    const struct place_taken *first = later ? b : a, *second = later ? a : b;
    struct pr_buf address = {0}, line = {0};
    pr_conf_hostport_text(&second->at, &address);
    unsigned n = later ? at.line : other.line;
    pr_buf_str(&line, n != 0 ? " in " : ", by default");
    if (n != 0)
        pr_conf_mark_text(k->report, later ? at : other, later ? other : at, &line);
    /* If the daemons run on different machines, the port is free. */
    enum pr_conf_severity severity = a->role == b->role || !several_machines(k->c) ? PR_CONF_FAULT : PR_CONF_WARNING;
    pr_conf_report(k->report, severity, later ? other : at, "an address or port of its own for each",
                   "%s: nobody else can listen where %s does%s", pr_buf_cstr(&address), first->path,
                   pr_buf_cstr(&line));
    pr_buf_fini(&address);
    pr_buf_fini(&line);
}

static void addresses_take(const struct conf_check *k, struct places *all, enum role role, const char *path, const void *element, const struct pr_hostport *at)
{
    struct place_taken *t = &all->taken[all->n];
    *t = (struct place_taken){role, element != NULL, path, element, *at};
    if (at->host == NULL && at->unix_path == NULL)
        return;
    for (size_t i = 0; i < all->n; i++)
        if (collide(&all->taken[i], t)) {
            say_collision(k, &all->taken[i], t);
            break;
        }
    all->n++;
}

static void check_collisions(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    enum { OTHERS = 8 };
    struct places all = {.taken = pr_calloc(c->ingress.n_listeners + OTHERS, sizeof *all.taken)};
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        addresses_take(k, &all, INGRESS, "ingress.listeners[].address", &c->ingress.listeners[i], &c->ingress.listeners[i].address);
    addresses_take(k, &all, INGRESS, "ingress.http.address", NULL, &c->ingress.http.address);
    addresses_take(k, &all, INGRESS, "feedback.unsubscribe.address", NULL, &c->feedback.unsubscribe.address);
    addresses_take(k, &all, INGRESS, "admin.ingress", NULL, &c->admin.ingress);
    addresses_take(k, &all, DELIVERER, "admin.deliverer", NULL, &c->admin.deliverer);
    addresses_take(k, &all, SCHEDULER, "admin.scheduler", NULL, &c->admin.scheduler);
    addresses_take(k, &all, SCHEDULER, "admin.dashboard", NULL, &c->admin.dashboard);
    pr_free(all.taken);
}

/* ---- paths made from folders; paths in settings are checked when they are read ---- */

static void check_length(const struct conf_check *k, const char *item, const char *hint, const char *path)
{
    if (path != NULL && strlen(path) > SUN_PATH_MAX)
        conf_error(k->report, place(k, item, NULL), hint, "the path of a unix socket has at most %d bytes: %s", SUN_PATH_MAX, path);
}

static void check_endpoint(const struct conf_check *k, const char *item, const char *endpoint)
{
    if (strncmp(endpoint, "ipc://", 6) == 0)
        check_length(k, item, "choose a shorter runtime_dir", endpoint + 6);
}

/* Without its socket mail of the sendmail command would wait for ever. If the folder was not configured, that is no
 * reason to stop the server. */
static void check_spool(const struct conf_check *k)
{
    const struct pr_conf_listener *l = k->c->ingress.local;
    struct conf_mark at = place(k, "sendmail.spool", NULL);
    if (at.line != 0 && l != NULL)
        check_length(k, "sendmail.spool", "choose a shorter sendmail.spool", l->address.unix_path);
    else if (l != NULL && strlen(l->address.unix_path) > SUN_PATH_MAX)
        conf_warning(k->report, at, "set sendmail.spool, or sendmail: {enabled: false}",
                     "the sendmail command will not work: the path of a unix socket has at most %d bytes: %s", SUN_PATH_MAX,
                     l->address.unix_path);
}

static void check_paths(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    check_endpoint(k, "bus.address", c->bus.address);
    check_endpoint(k, "bus.bulk_address", c->bus.bulk_address);
    check_spool(k);
    check_length(k, "admin.scheduler", "choose a shorter runtime_dir", c->admin.scheduler.unix_path);
    check_length(k, "admin.ingress", "choose a shorter runtime_dir", c->admin.ingress.unix_path);
    check_length(k, "admin.deliverer", "choose a shorter runtime_dir", c->admin.deliverer.unix_path);
    if (strcmp(c->bus.address, c->bus.bulk_address) == 0)
        conf_error(k->report, place(k, "bus.bulk_address", NULL), NULL, "address and bulk_address are the same");
}

void pr_conf_addresses_check(const struct conf_check *k)
{
    check_paths(k);
    check_collisions(k);
}
