#include "common/conf/roster.h"

#include <inttypes.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"

#define MAGIC "postrider-roster"

enum { NAME, ADDRESS, BULK, PEER, ADMIN, KEY, FIELDS };
enum { NAME_LEN = 63, KEY_LEN = 40, FIELD_LEN = 255 };

struct head {
    uint64_t cluster_id, revision, hash;
};

const struct pr_conf_node *pr_conf_node_named(const struct pr_conf_node *nodes, size_t n, const char *name)
{
    for (size_t i = 0; i < n; i++)
        if (pr_slice_eq_str(pr_slice_str(nodes[i].name), name))
            return &nodes[i];
    return NULL;
}

static char *text_or_null(struct pr_arena *arena, struct pr_slice s)
{
    return s.len == 0 ? NULL : pr_arena_cstr(arena, s);
}

struct pr_conf_node pr_conf_node_copy(struct pr_arena *arena, const struct pr_conf_node *n)
{
    struct pr_conf_node c = *n;
    char **texts[] = {&c.name, &c.address, &c.bulk_address, &c.peer_address,
                      &c.key,  &c.zone,    &c.admin.host,   &c.admin.unix_path};
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        *texts[i] = text_or_null(arena, pr_slice_str(*texts[i]));
    return c;
}

void pr_conf_admin_print(const struct pr_hostport *at, struct pr_buf *out)
{
    if (at->unix_path != NULL)
        pr_buf_printf(out, "unix:%s", at->unix_path);
    else if (at->host != NULL)
        pr_buf_printf(out, strchr(at->host, ':') != NULL ? "[%s]:%u" : "%s:%u", at->host, at->port);
}

struct pr_hostport pr_conf_admin_parse(struct pr_arena *arena, struct pr_slice text)
{
    const struct pr_slice local = PR_SLICE_LIT("unix:");
    size_t colon = pr_slice_rfind(text, ':');
    uint32_t port;
    if (pr_slice_starts(text, local))
        return (struct pr_hostport){.unix_path = text_or_null(arena, pr_slice_from(text, local.len))};
    if (colon == SIZE_MAX || pr_parse_u32(pr_slice_from(text, colon + 1), UINT16_MAX, &port) != 0)
        return (struct pr_hostport){.host = NULL};
    struct pr_slice host = pr_slice_head(text, colon);
    if (host.len > 2 && host.ptr[0] == '[')
        host = pr_slice(host.ptr + 1, host.len - 2);
    return (struct pr_hostport){.host = text_or_null(arena, host), .port = (uint16_t)port};
}

static bool fields_fit(const struct pr_slice f[FIELDS])
{
    for (size_t i = 0; i < FIELDS; i++) {
        if (f[i].len > FIELD_LEN || (f[i].len == 0 && i <= PEER))
            return false;
        for (size_t k = 0; k < f[i].len; k++)
            if (pr_is_ctl(f[i].ptr[k]))
                return false;
    }
    return f[NAME].len <= NAME_LEN && (f[KEY].len == 0 || f[KEY].len == KEY_LEN);
}

static void print_node(const struct pr_conf_node *n, struct pr_buf *out)
{
    struct pr_buf admin = {0};
    pr_conf_admin_print(&n->admin, &admin);
    const struct pr_slice f[FIELDS] = {pr_slice_str(n->name),         pr_slice_str(n->address),
                                       pr_slice_str(n->bulk_address), pr_slice_str(n->peer_address),
                                       pr_buf_slice(&admin),          pr_slice_str(n->key)};
    size_t count = fields_fit(f) ? FIELDS : 0;
    for (size_t i = 0; i < count; i++) {
        pr_buf_add(out, f[i]);
        pr_buf_char(out, i + 1 < FIELDS ? '\t' : '\n');
    }
    pr_buf_fini(&admin);
}

static int parse_head(struct pr_slice line, struct head *ret)
{
    if (!pr_slice_eq_str(pr_slice_cut(line, ' ', &line), MAGIC))
        return PR_EPARSE;
    PR_TRY(pr_parse_hex64(pr_slice_cut(line, ' ', &line), &ret->cluster_id));
    PR_TRY(pr_parse_u64(pr_slice_cut(line, ' ', &line), UINT64_MAX, &ret->revision));
    return pr_parse_hex64(line, &ret->hash);
}

/* Further fields are those of a later version. */
static int parse_node(struct pr_roster *r, struct pr_slice line)
{
    struct pr_slice f[FIELDS];
    for (size_t i = 0; i < FIELDS; i++)
        f[i] = pr_slice_cut(line, '\t', &line);
    if (!fields_fit(f) || r->n == PR_ROSTER_MAX)
        return PR_EPARSE;
    const struct pr_conf_node n = {.name = text_or_null(&r->arena, f[NAME]),
                                   .address = text_or_null(&r->arena, f[ADDRESS]),
                                   .bulk_address = text_or_null(&r->arena, f[BULK]),
                                   .peer_address = text_or_null(&r->arena, f[PEER]),
                                   .admin = pr_conf_admin_parse(&r->arena, f[ADMIN]),
                                   .key = text_or_null(&r->arena, f[KEY]),
                                   .unlisted = true};
    if (pr_conf_node_named(r->nodes, r->n, n.name) != NULL)
        return PR_EPARSE;
    r->nodes[r->n++] = n;
    return 0;
}

int pr_roster_parse(struct pr_slice text, struct pr_roster **ret)
{
    struct pr_slice rest;
    struct head h;
    if (text.len > PR_ROSTER_TEXT_MAX || parse_head(pr_slice_cut(text, '\n', &rest), &h) != 0 ||
        pr_hash(rest, 0) != h.hash)
        return PR_EPARSE;
    struct pr_roster *r = pr_new(struct pr_roster);
    atomic_init(&r->refs, 1);
    r->cluster_id = h.cluster_id;
    r->revision = h.revision;
    r->hash = h.hash;
    r->text = pr_arena_dup(&r->arena, text);
    r->head = pr_slice_cut(r->text, '\n', &rest);
    r->nodes = pr_arena_alloc(&r->arena, PR_ROSTER_MAX * sizeof *r->nodes);
    int rc = 0;
    while (rc == 0 && rest.len > 0)
        rc = parse_node(r, pr_slice_cut(rest, '\n', &rest));
    if (rc == 0)
        *ret = r;
    else
        pr_roster_unref(r);
    return rc;
}

struct pr_roster *pr_roster_new(uint64_t cluster_id, uint64_t revision, const struct pr_conf_node *nodes, size_t n)
{
    struct pr_buf body = {0}, text = {0};
    struct pr_roster *r = NULL;
    for (size_t i = 0; i < n && i < PR_ROSTER_MAX; i++)
        if (nodes[i].name != NULL && pr_conf_node_named(nodes, i, nodes[i].name) == NULL)
            print_node(&nodes[i], &body);
    pr_buf_printf(&text, MAGIC " %016" PRIx64 " %" PRIu64 " %016" PRIx64 "\n", cluster_id, revision,
                  pr_hash(pr_buf_slice(&body), 0));
    pr_buf_add(&text, pr_buf_slice(&body));
    int rc = pr_roster_parse(pr_buf_slice(&text), &r);
    pr_assert(rc == 0);
    pr_buf_fini(&body);
    pr_buf_fini(&text);
    return r;
}

struct pr_roster *pr_roster_ref(struct pr_roster *r)
{
    atomic_fetch_add_explicit(&r->refs, 1, memory_order_relaxed);
    return r;
}

void pr_roster_unref(struct pr_roster *r)
{
    if (r == NULL || atomic_fetch_sub_explicit(&r->refs, 1, memory_order_acq_rel) != 1)
        return;
    pr_arena_fini(&r->arena);
    pr_free(r);
}

bool pr_roster_is_news(const struct pr_roster *r, struct pr_slice head)
{
    struct head h;
    if (r->cluster_id == 0 || r->n == 0)
        return false;
    return parse_head(head, &h) != 0 || h.cluster_id != r->cluster_id ||
           (r->revision > h.revision && r->hash != h.hash);
}

size_t pr_roster_merge(const struct pr_conf_node *nodes, size_t n, const struct pr_roster *r,
                       struct pr_conf_node out[PR_SCHEDULERS_MAX])
{
    size_t listed = 0;
    for (size_t i = 0; i < n && listed < PR_ROSTER_MAX; i++)
        if (!nodes[i].unlisted)
            out[listed++] = nodes[i];
    size_t count = listed;
    for (size_t i = 0; r != NULL && i < r->n; i++)
        if (pr_conf_node_named(out, listed, r->nodes[i].name) == NULL)
            out[count++] = r->nodes[i];
    return count;
}
