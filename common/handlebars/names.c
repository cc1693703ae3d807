/* Which names a template uses, and how. */
#include "common/base/scan.h"
#include "common/handlebars/tree.h"

struct walk {
    void (*on_name)(void *data, const struct hb_name *name);
    void *data;
};

/* depth: the #each and #with around it. */
static void report_path(const struct walk *w, const struct hb_node *path, size_t depth, struct hb_name found)
{
    const struct hb_node *first = path->args;
    bool at_root = path->origin == HB_AT_ROOT || (path->origin == HB_THIS && path->number == depth);
    if (first == NULL && (depth > path->number || path->block != NULL))
        return;
    found.at = path->text.ptr;
    found.name = first != NULL && path->number <= depth ? first->text : path->text;
    found.is_nested = first == NULL || path->block != NULL || (!at_root && path->number < depth);
    if (first != NULL && first->next != NULL)
        found.use = pr_slice_eq_str(first->next->text, "length") ? HB_PRINTED : HB_ENTERED;
    w->on_name(w->data, &found);
}

/* outer: how the helper's own result is used. */
static struct hb_name use_of(const struct hb_node *helper, const struct hb_node *arg, struct hb_name outer)
{
    static const enum hb_use uses[HB_PATH] = {
        [HB_IF] = HB_TESTED,         [HB_UNLESS] = HB_TESTED,  [HB_EACH] = HB_ENTERED, [HB_WITH] = HB_TESTED,
        [HB_GREATER] = HB_AS_NUMBER, [HB_LESS] = HB_AS_NUMBER, [HB_AND] = HB_TESTED,   [HB_OR] = HB_TESTED,
        [HB_LENGTH] = HB_PRINTED,    [HB_DATE] = HB_AS_DATE};
    if (helper->kind == HB_INSERT)
        return outer;
    if (helper->kind != HB_EQUALS && helper->kind != HB_NOT_EQUALS)
        return (struct hb_name){.use =
                                    helper->kind == HB_DATE && arg != helper->args ? HB_PRINTED : uses[helper->kind]};
    const struct hb_value *other = &(arg == helper->args ? arg->next : helper->args)->literal;
    return (struct hb_name){.use = other->type == HB_BOOLEAN ? HB_TESTED : HB_COMPARED, .other = other->text};
}

static void walk_expression(const struct walk *w, const struct hb_node *n, size_t depth, struct hb_name use)
{
    if (n->kind == HB_PATH)
        report_path(w, n, depth, use);
    for (const struct hb_node *arg = n->args; n->kind < HB_PATH && arg != NULL; arg = arg->next)
        walk_expression(w, arg, depth, use_of(n, arg, use));
}

static void walk_nodes(const struct walk *w, const struct hb_node *n, size_t depth)
{
    for (; n != NULL; n = n->next) {
        walk_expression(w, n, depth, (struct hb_name){.use = HB_PRINTED});
        walk_nodes(w, n->then, depth + (n->kind == HB_EACH || n->kind == HB_WITH));
        walk_nodes(w, n->otherwise, depth);
    }
}

void pr_handlebars_names(const struct hb_template *t, void (*on_name)(void *data, const struct hb_name *name),
                         void *data)
{
    walk_nodes(&(struct walk){on_name, data}, t->first, 0);
}
