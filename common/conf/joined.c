#include "common/conf/joined.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/conf/impl.h"
#include "common/conf/parse/value.h"
#include "common/sys/broker.h"
#include "common/sys/file.h"

enum { ALL_ROLES = 7, HOST_MAX = 200 };

int pr_joined_save_file(const char *dir, const char *name, struct pr_slice text)
{
    struct stat st;
    if (pr_brokered())
        return pr_file_replace(dir, name, 0600, text);
    if (mkdir(dir, 0700) != 0 && errno != EEXIST)
        return errno;
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return errno;
    /* The daemons of a machine would write the same temporary file. */
    int err = flock(fd, LOCK_EX) != 0 ? errno : pr_file_replace(dir, name, 0600, text);
    if (err == 0 && geteuid() == 0 &&
        (fstat(fd, &st) != 0 || fchownat(fd, name, st.st_uid, st.st_gid, AT_SYMLINK_NOFOLLOW) != 0))
        err = errno;
    (void)close(fd);
    return err;
}

int pr_joined_save_roster(const char *dir, const struct pr_roster *r)
{
    return pr_joined_save_file(dir, "roster", r->text);
}

int pr_joined_save(const char *dir, const struct pr_joined *j)
{
    struct pr_buf text = {0};
    pr_buf_printf(&text, "roles %u\nname %s\n", j->roles, j->name);
    if (j->address != NULL)
        pr_buf_printf(&text, "address %s\n", j->address);
    if (j->zone != NULL)
        pr_buf_printf(&text, "zone %s\n", j->zone);
    int err = pr_joined_save_file(dir, "joined", pr_buf_slice(&text));
    pr_buf_fini(&text);
    return err;
}

static int read_in(const char *dir, const char *name, struct pr_arena *arena, char **ret)
{
    struct pr_buf text = {0};
    struct stat st;
    const char *path = pr_arena_printf(arena, "%s/%s", dir, name);
    /* Ordinary users cannot look into the directory, and run commands all the same. */
    int err = pr_stat(path, &st) != 0 ? ENOENT : pr_file_read(path, PR_ROSTER_TEXT_MAX, &text);
    *ret = err == 0 ? pr_arena_cstr(arena, pr_buf_slice(&text)) : NULL;
    pr_buf_wipe(&text);
    return err;
}

char *pr_joined_load_file(const char *dir, const char *name, struct pr_arena *arena)
{
    char *text;
    (void)read_in(dir, name, arena, &text);
    return text == NULL || text[0] == '\0' ? NULL : text;
}

int pr_joined_load(const char *dir, struct pr_arena *arena, struct pr_joined *ret)
{
    struct pr_joined j = {.roles = 0};
    char *text;
    int err = read_in(dir, "joined", arena, &text);
    if (err != 0)
        return err;
    for (struct pr_slice rest = pr_slice_str(text); rest.len > 0;) {
        struct pr_slice value, key = pr_slice_cut(pr_slice_cut(rest, '\n', &rest), ' ', &value);
        if (pr_slice_eq_str(key, "roles") && pr_parse_u32(value, ALL_ROLES, &j.roles) != 0)
            return EILSEQ;
        if (pr_slice_eq_str(key, "name"))
            j.name = pr_arena_cstr(arena, value);
        else if (pr_slice_eq_str(key, "address"))
            j.address = pr_joined_address(arena, value);
        else if (pr_slice_eq_str(key, "zone"))
            j.zone = pr_arena_cstr(arena, value);
    }
    if (j.roles == 0 || j.name == NULL || (j.roles & 1U) != (j.address != NULL))
        return EILSEQ;
    *ret = j;
    return 0;
}

char *pr_joined_copy_dir(const struct pr_config *c, struct pr_arena *arena)
{
    struct pr_slice file = pr_slice_str(conf_impl(c)->file);
    while (file.len > 1 && file.ptr[file.len - 1] == '/')
        file.len--;
    return file.len == 0 ? NULL : pr_arena_printf(arena, "%.*s.cluster", PR_SLICE_ARG(file));
}

static int copy_file(const char *from, const char *to, const char *name, struct pr_arena *arena)
{
    struct pr_buf text = {0}, old = {0};
    const char *path = pr_arena_printf(arena, "%s/%s", to, name);
    int err = pr_file_read(pr_arena_printf(arena, "%s/%s", from, name), PR_ROSTER_TEXT_MAX, &text);
    int old_err = pr_file_read(path, PR_ROSTER_TEXT_MAX, &old);
    if (err == 0 && (old_err != 0 || !pr_slice_eq(pr_buf_slice(&text), pr_buf_slice(&old))))
        err = pr_joined_save_file(to, name, pr_buf_slice(&text));
    else if (err == ENOENT)
        err = old_err == ENOENT || unlink(path) == 0 || errno == ENOENT ? 0 : errno;
    pr_buf_wipe(&old);
    pr_buf_wipe(&text);
    return err;
}

/* Does nothing unless `from` is that of a machine that has joined. A daemon with a broker leaves it to that. */
static int copy_files(const char *from, const char *to, struct pr_arena *arena)
{
    /* `joined` is last, because with it the others count. */
    static const char *const names[] = {"scheduler.key", "ingress.key", "deliverer.key", "allowed",
                                        "admin-token",   "roster",      "joined"};
    struct pr_joined j;
    int err = 0;
    if (from == NULL || to == NULL || pr_brokered() || pr_joined_load(from, arena, &j) != 0)
        return 0;
    for (size_t i = 0; i < PR_ARRAY_LEN(names) && err == 0; i++)
        err = copy_file(from, to, names[i], arena);
    return err;
}

int pr_joined_mirror(const struct pr_config *c)
{
    struct pr_arena arena = {0};
    int err = copy_files(c->cluster.dir, pr_joined_copy_dir(c, &arena), &arena);
    pr_arena_fini(&arena);
    return err;
}

int pr_joined_recover(const struct pr_config *c)
{
    struct pr_arena arena = {0};
    struct pr_joined j;
    bool lost = c->cluster.joined != 0 && pr_joined_load(c->cluster.dir, &arena, &j) == ENOENT;
    int err = lost ? copy_files(pr_joined_copy_dir(c, &arena), c->cluster.dir, &arena) : 0;
    pr_arena_fini(&arena);
    return err;
}

char *pr_joined_address(struct pr_arena *arena, struct pr_slice text)
{
    const struct pr_slice tcp = PR_SLICE_LIT("tcp://");
    uint32_t port = PR_PORT_USUAL;
    struct in6_addr ip;
    struct pr_slice host = pr_slice_starts(text, tcp) ? pr_slice_from(text, tcp.len) : text;
    size_t colon = pr_slice_rfind(host, ':');
    if (colon != SIZE_MAX && host.ptr[host.len - 1] != ']' && !pr_conf_parse_address(host, &ip)) {
        if (pr_parse_u32(pr_slice_from(host, colon + 1), UINT16_MAX - PR_PORT_JOIN, &port) != 0 || port == 0)
            return NULL;
        host = pr_slice_head(host, colon);
    }
    if (host.len > 2 && host.ptr[0] == '[' && host.ptr[host.len - 1] == ']')
        host = pr_slice(host.ptr + 1, host.len - 2);
    bool v6 = pr_slice_find(host, ':') != SIZE_MAX;
    if (host.len == 0 || host.len > HOST_MAX || !(v6 ? pr_conf_parse_address(host, &ip) : pr_all_alnum(host, "-.")))
        return NULL;
    return pr_arena_printf(arena, v6 ? "tcp://[%.*s]:%u" : "tcp://%.*s:%u", PR_SLICE_ARG(host), port);
}

bool pr_joined_port(struct pr_arena *arena, const char *address, unsigned step, struct pr_hostport *ret)
{
    struct pr_slice host;
    uint32_t port;
    if (!pr_conf_split_tcp(pr_slice_str(address), &host, &port) || port + step > UINT16_MAX)
        return false;
    *ret = (struct pr_hostport){.host = pr_arena_cstr(arena, host), .port = (uint16_t)(port + step)};
    return true;
}

struct pr_conf_node pr_joined_node(const struct pr_config *c, struct pr_arena *arena, const char *name,
                                   const char *address)
{
    const struct pr_hostport *admin = &c->admin.scheduler;
    struct pr_conf_node n = {.name = pr_arena_cstr(arena, pr_slice_str(name)),
                             .address = pr_arena_cstr(arena, pr_slice_str(address)),
                             .bulk_address = pr_conf_address_beside(arena, address, PR_PORT_BULK, "-bulk"),
                             .peer_address = pr_conf_address_beside(arena, address, PR_PORT_PEER, "-peer"),
                             .unlisted = true};
    if (pr_joined_port(arena, address, PR_PORT_ADMIN, &n.admin) && admin->host != NULL &&
        !pr_conf_host_is_loopback(pr_slice_str(admin->host)))
        n.admin.port = admin->port;
    return n;
}

const struct pr_conf_join_secret *pr_config_join_secret(const struct pr_config *c, unsigned role)
{
    for (size_t i = 0; i < c->cluster.n_secrets; i++)
        if (c->cluster.secrets[i].role == role && !pr_config_lacks(c, &c->cluster.secrets[i]))
            return &c->cluster.secrets[i];
    return NULL;
}
