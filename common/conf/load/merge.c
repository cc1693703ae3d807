/* merge.c - joins the trees of two files. What has the wrong form is not joined, but stays beside the rest, so that the
 * decoder reports it in its own file. The decoder also finds entries with the same name. */
#include "common/conf/impl.h"
#include "common/conf/load/parts.h"

static enum conf_node_kind kind_of(const struct conf_item *item)
{
    if (item->type == CONF_SECTION)
        return CONF_NODE_MAP;
    return item->type == CONF_ENTRIES || (item->flags & CONF_F_LIST) ? CONF_NODE_LIST : CONF_NODE_SCALAR;
}

static struct conf_node *twin_in(const struct conf_node *map, const struct conf_node *n)
{
    struct conf_node *twin = map->first;
    while (twin != NULL && (twin->kind != n->kind || !pr_slice_eq(twin->key, n->key)))
        twin = twin->next;
    return twin;
}

static void append(struct conf_node *to, struct conf_node *first, struct conf_node *last, size_t n)
{
    if (n == 0)
        return;
    *(to->first == NULL ? &to->first : &to->last->next) = first;
    to->last = last;
    to->n += n;
    last->next = NULL;
}

/* Neither value counts. */
static void contest(struct conf_node *first, const struct conf_node *second, const struct conf_item *item,
                    const struct pr_conf_report *report, struct pr_arena *arena)
{
    if (first->contested != NULL)
        return;
    first->contested = pr_arena_printf(arena, "%s is already given in %s:%u", item->path,
                                       pr_conf_mark_file(report, first->key_mark), first->key_mark.line);
    first->mark = first->key_mark = second->key_mark;
    first->from = first->lost = NULL;
}

static void merge_group(struct conf_node *to, struct conf_node *from, const struct conf_item *group,
                        const struct pr_conf_report *report, struct pr_arena *arena)
{
    for (struct conf_node *n = from->first, *next; n != NULL; n = next) {
        const struct conf_item *item = pr_conf_schema_child(&pr_conf_schema, group, n->key);
        struct conf_node *twin = item != NULL && kind_of(item) == n->kind ? twin_in(to, n) : NULL;
        next = n->next;
        if (twin == NULL)
            append(to, n, n, 1);
        else if (n->kind == CONF_NODE_MAP)
            merge_group(twin, n, item, report, arena);
        else if (n->kind == CONF_NODE_LIST)
            append(twin, n->first, n->last, n->n);
        else
            contest(twin, n, item, report, arena);
    }
}

void pr_conf_merge(struct conf_node *to, struct conf_node *from, const struct pr_conf_report *report,
                   struct pr_arena *arena)
{
    merge_group(to, from, NULL, report, arena);
}
