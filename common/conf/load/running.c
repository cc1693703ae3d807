#include "common/conf/running.h"

#include "common/base/assert.h"
#include "common/conf/impl.h"
#include "common/conf/schema/schema.h"

static char *copy_text(struct pr_arena *arena, const char *text)
{
    return text == NULL ? NULL : pr_arena_cstr(arena, pr_slice_str(text));
}

static void copy_value(struct pr_arena *arena, const struct conf_item *item, void *to, const void *from)
{
    enum conf_type type = item->type;
    memcpy(to, from, item->size);
    if (type == CONF_HOSTPORT) {
        struct pr_hostport *at = to;
        at->host = copy_text(arena, at->host);
        at->unix_path = copy_text(arena, at->unix_path);
    } else if (type >= CONF_SERVER && type != CONF_ENUM) {
        pr_assert(type != CONF_ROUTE);
        *(char **)to = copy_text(arena, *(char **)to);
    }
}

static void copy_item(struct pr_arena *arena, const struct conf_item *item, void *to, const void *from);

static void copy_entry(struct pr_arena *arena, const struct conf_item *list, void *to, const void *from)
{
    for (size_t i = 0; i < pr_conf_schema.n; i++)
        if (pr_conf_item_is_child(&pr_conf_schema.items[i], list))
            copy_item(arena, &pr_conf_schema.items[i], to, from);
}

/* to, from: the configurations, or entries of a list. */
static void copy_item(struct pr_arena *arena, const struct conf_item *item, void *to, const void *from)
{
    void *field = (char *)to + item->offset;
    const void *old = (const char *)from + item->offset;
    if (item->type != CONF_ENTRIES && !(item->flags & CONF_F_LIST)) {
        copy_value(arena, item, field, old);
        return;
    }
    size_t n;
    memcpy(&n, (const char *)from + item->offset_n, sizeof n);
    memcpy((char *)to + item->offset_n, &n, sizeof n);
    char *array = *(char *const *)old == NULL ? NULL : pr_arena_zalloc(arena, n * item->size);
    *(char **)field = array;
    for (size_t i = 0; i < n; i++) {
        const char *element = *(char *const *)old + i * item->size;
        if (item->type == CONF_ENTRIES)
            copy_entry(arena, item, array + i * item->size, element);
        else
            copy_value(arena, item, array + i * item->size, element);
    }
}

static void keep(struct pr_config *c, const struct pr_config *old, const struct conf_item *item)
{
    struct conf_impl *impl = conf_impl(c);
    copy_item(&impl->arena, item, c, old);
    pr_conf_origin_copy(&impl->origins, &conf_impl(old)->origins, item, &impl->arena);
}

/* Our own scheduler goes on listening where it does. Its key may change: it is stopped for that. */
static void keep_own_addresses(struct pr_config *c, const struct pr_conf_node *own)
{
    struct pr_arena *arena = &conf_impl(c)->arena;
    for (size_t i = 0; i < c->cluster.n_listed; i++) {
        struct pr_conf_node *n = &c->cluster.listed[i];
        if (!pr_slice_ieq_str(pr_slice_str(n->name), own->name))
            continue;
        n->address = copy_text(arena, own->address);
        n->bulk_address = copy_text(arena, own->bulk_address);
        n->peer_address = copy_text(arena, own->peer_address);
    }
}

/* Other daemons have no half-changed state to fear from the ingress' ports, and must not refuse a reload for them. */
static bool is_foreign(const struct conf_item *item, unsigned readers)
{
    struct pr_slice path = pr_slice_str(item->path);
    return (readers & PR_CONF_BY_INGRESS) == 0 && (pr_slice_starts(path, PR_SLICE_LIT("ingress.http.")) ||
                                                   pr_slice_starts(path, PR_SLICE_LIT("feedback.unsubscribe.")));
}

void pr_conf_keep_running(struct pr_config *c, unsigned readers, const struct pr_conf_running *running)
{
    const struct pr_config *old = running->config;
    bool clustered = old->cluster.on, by_list = old->cluster.joined == 0 && old->cluster.n_seeds == 0;
    if (by_list && clustered != (c->cluster.n_listed > 0))
        keep(c, old, pr_conf_schema_find(&pr_conf_schema, "cluster.nodes"));
    else if (clustered && old->cluster.self != SIZE_MAX)
        keep_own_addresses(c, &old->cluster.nodes[old->cluster.self]);
    for (size_t i = 0; i < pr_conf_schema.n; i++) {
        const struct conf_item *item = &pr_conf_schema.items[i];
        if (item->reload == PR_CONF_RESTART && !is_foreign(item, readers) &&
            (running->unused == NULL || !running->unused(running->data, item->path)))
            keep(c, old, item);
    }
    if (clustered) /* they follow from the list */
        c->bus.address = c->bus.bulk_address = NULL;
}

int pr_config_until_restart(struct pr_config *written, unsigned readers, const struct pr_conf_running *running,
                            struct pr_config **ret)
{
    struct pr_conf_diff *diff = pr_config_diff(running->config, written);
    size_t waiting = diff->n_restart;
    struct pr_config *c = NULL;
    pr_conf_diff_free(diff);
    if (waiting == 0) {
        *ret = pr_config_ref(written);
        return 0;
    }
    int rc = pr_conf_load_running(readers, conf_impl(written)->file, running, &c, NULL);
    if (rc != 0)
        return rc;
    if (c->text_hash != written->text_hash) {
        pr_config_unref(c);
        return PR_EAGAIN;
    }
    conf_impl(c)->written = pr_config_ref(written);
    *ret = c;
    return 0;
}
