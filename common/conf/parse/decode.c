#include "common/conf/impl.h"

#include "common/base/assert.h"
#include "common/base/suggest.h"
#include "common/conf/parse/value.h"
#include "common/conf/schema/retired.h"
#include "common/sys/broker.h"

#define SECRET_FILE PR_SLICE_LIT("file:")

static void *field_of(void *base, size_t offset) { return (char *)base + offset; }

struct origin_key {
    const void *item, *element;
};

static struct pr_slice key_slice(const struct origin_key *k) { return pr_slice(k, sizeof *k); }

static struct conf_origin *add_origin(struct conf_decoder *d, const struct conf_item *item, const void *element,
                                      struct conf_mark mark, const struct conf_mark *member_marks)
{
    struct conf_origin *o = pr_arena_zalloc(d->arena, sizeof *o);
    mark.item = item;
    mark.element = element;
    *o = (struct conf_origin){.mark = mark, .member_marks = member_marks};
    (void)pr_map_put_str(d->origins, key_slice(&(struct origin_key){item, element}), o);
    return o;
}

static const struct conf_origin *decode_find(const struct pr_map *origins, const struct conf_item *item, const void *element)
{
    return pr_map_get_str(origins, key_slice(&(struct origin_key){item, element}));
}

const struct conf_origin *pr_conf_origin_find(const struct pr_map *origins, const struct conf_item *item,
                                              const void *element)
{
    const struct conf_origin *o = decode_find(origins, item, element);
    return o == NULL || o->refused ? NULL : o;
}

void pr_conf_origin_copy(struct pr_map *to, const struct pr_map *from, const struct conf_item *item, struct pr_arena *arena)
{
    const struct conf_origin *o = pr_conf_origin_find(from, item, NULL);
    struct conf_decoder d = {.arena = arena, .origins = to};
    (void)pr_map_del_str(to, key_slice(&(struct origin_key){item, NULL}));
    if (o == NULL)
        return;
    struct conf_part *part = o->mark.part == NULL ? NULL : pr_arena_zalloc(arena, sizeof *part);
    if (part != NULL)
        part->name = pr_arena_cstr(arena, pr_slice_str(o->mark.part->name));
    (void)add_origin(&d, item, NULL, (struct conf_mark){.line = o->mark.line, .col = o->mark.col, .part = part}, NULL);
}

bool pr_conf_was_refused(const struct pr_map *origins, const struct conf_item *item, const void *element)
{
    const struct conf_origin *o = decode_find(origins, item, element);
    return o != NULL && o->refused;
}

/* Where relative names in the node begin. */
static const char *dir_of(const struct conf_decoder *d, const struct conf_node *n)
{
    return n->mark.part != NULL ? n->mark.part->dir : d->dir;
}

static const char *kind_name(enum conf_node_kind kind)
{
    switch (kind) {
    case CONF_NODE_SCALAR: return "a single value";
    case CONF_NODE_LIST: return "a list";
    case CONF_NODE_MAP: return "a group of keys";
    }
    pr_unreachable();
}

/* True for a key without a value, or with ~ or null. */
static bool is_null(const struct conf_node *n)
{
    return n->kind == CONF_NODE_SCALAR && n->plain && !n->substituted &&
           (n->text.len == 0 || pr_slice_eq_str(n->text, "~") || pr_slice_ieq_str(n->text, "null"));
}

static void parse_default(struct conf_decoder *d, const struct conf_item *item, struct pr_slice text, void *field)
{
    struct conf_fault f = {0};
    struct conf_input in = {.text = text, .plain = true, .substituted = true};
    int rc = pr_conf_value_parse(item, &in, d->arena, field, &f);
    pr_assert(rc == PR_OK);
    pr_conf_fault_fini(&f);
}

static void default_list(struct conf_decoder *d, const struct conf_item *item, const char *def, void *base)
{
    size_t n = def[0] == '\0' ? 0 : 1;
    for (const char *p = def; *p != '\0'; p++)
        n += *p == ',';
    char *array = pr_arena_zalloc(d->arena, n * item->size);
    struct pr_slice rest = pr_slice_str(def);
    for (size_t i = 0; i < n; i++)
        parse_default(d, item, pr_slice_trim(pr_slice_cut(rest, ',', &rest)), array + i * item->size);
    *(void **)field_of(base, item->offset) = array;
    *(size_t *)field_of(base, item->offset_n) = n;
}

void pr_conf_set_defaults(struct conf_decoder *d, const struct conf_item *parent, void *base)
{
    for (const struct conf_item *item = NULL; (item = pr_conf_next_child(d->schema, parent, item)) != NULL;) {
        if (item->type == CONF_SECTION)
            pr_conf_set_defaults(d, item, base);
        else if (item->def != NULL && (item->flags & CONF_F_LIST))
            default_list(d, item, item->def, base);
        else if (item->def != NULL)
            parse_default(d, item, pr_slice_str(item->def), field_of(base, item->offset));
    }
}

/* The mark of a mistake that concerns the item. */
static struct conf_mark mistake_at(struct conf_mark mark, const struct conf_item *item, const void *element)
{
    mark.item = item;
    mark.element = element;
    return mark;
}

/* The value is lost (lost.h). True if a path was stored instead. */
static bool lose(struct conf_decoder *d, const struct conf_item *item, const void *element, const struct conf_node *n,
                 const char *reason, const char *hint, void *field)
{
    bool named = item->type == CONF_SECRET && n->contested == NULL && pr_slice_starts(n->text, SECRET_FILE);
    const char *from = named ? pr_conf_path_in(dir_of(d, n), pr_slice_from(n->text, SECRET_FILE.len), d->arena)
                       : n->from != NULL ? n->from : pr_conf_mark_file(d->report, n->mark);
    const char *written = n->written != NULL ? n->written : n->text.ptr;
    const struct conf_lost_rule *rule = pr_conf_lost_rule(item->path);
    bool mistaken = !named && n->from == NULL && n->lost == NULL;
    if ((rule->needed_by & d->report->readers) || (mistaken && pr_conf_lost_is_vital(item))) {
        conf_error(d->report, n->mark, hint, "%s", reason);
        return false;
    }
    bool withheld = item->type == CONF_SECRET && (named || n->files != NULL) && pr_withheld(from);
    if (!withheld)
        conf_fault_at(d->report, n->mark, hint, "%s, so %s", reason, pr_conf_lost_effect(rule));
    struct pr_conf_lost l = {
        .written = item->type == CONF_SECRET ? NULL : written,
        .from = from,
        .reason = reason,
        .effect = pr_conf_lost_effect(rule),
        .by_variable = n->by_variable,
        .line = n->mark.line,
        .mistaken = mistaken,
        .withheld = withheld,
        .part = rule->as == CONF_LOST_PART,
        .element = element,
    };
    pr_conf_lost_add(d->report->config, &l, item);
    if (rule->as == CONF_LOST_FILE)
        *(char **)field = pr_arena_printf(d->arena, CONF_LOST_PATH "%s", written);
    return rule->as == CONF_LOST_FILE;
}

/* A value that was read, but does not fit its setting. If it comes from elsewhere, or a daemon starts, it counts as lost. */
static bool refuse(struct conf_decoder *d, const struct conf_item *item, const void *element, const struct conf_node *n,
                   struct conf_fault *f, void *field)
{
    const char *hint = f->hint.len > 0 ? pr_buf_cstr(&f->hint) : NULL;
    if (f->lost || n->from != NULL || (d->report->readers & PR_CONF_AT_START))
        return lose(d, item, element, n, pr_buf_cstr(&f->message), hint, field);
    conf_error(d->report, n->mark, hint, "%s", pr_buf_cstr(&f->message));
    return false;
}

/* True if a value was stored. element: the entry of a list of maps that the item belongs to, or NULL. */
static bool decode_scalar(struct conf_decoder *d, const struct conf_item *item, const void *element, const struct conf_node *n,
                          void *field)
{
    for (const struct conf_source *file = n->files; file != NULL; file = file->next)
        pr_conf_report_source(d->report, file->path, item, element);
    if (n->lost != NULL)
        return lose(d, item, element, n, n->lost, n->hint, field);
    if (n->failed && n->contested == NULL)
        return false;
    struct conf_fault f = {0};
    if (n->kind != CONF_NODE_SCALAR || is_null(n) || n->contested != NULL) {
        struct conf_node at = *n;
        at.mark = is_null(n) && n->key.len > 0 ? n->key_mark : n->mark;
        if (n->contested != NULL)
            (void)pr_conf_fail(&f, "keep one of the two", "%s", n->contested);
        else if (is_null(n))
            (void)pr_conf_fail(&f, "remove the key to get the default", "%s has no value", pr_conf_item_key(item));
        else
            (void)pr_conf_fail(&f, pr_conf_types[item->type].example, "%s is %s, not %s", pr_conf_item_key(item),
                               kind_name(CONF_NODE_SCALAR), kind_name(n->kind));
        bool replaced = refuse(d, item, element, &at, &f, field);
        pr_conf_fault_fini(&f);
        return replaced;
    }
    struct conf_input in = {n->text, n->plain, n->substituted, dir_of(d, n)};
    if (item->type == CONF_SECRET && pr_slice_starts(n->text, SECRET_FILE)) {
        const char *file = pr_conf_path_in(dir_of(d, n), pr_slice_from(n->text, SECRET_FILE.len), d->arena);
        pr_conf_report_file(d->report, NULL, pr_slice_str(file));
        pr_conf_report_source(d->report, file, item, element);
    }
    int rc = pr_conf_value_parse(item, &in, d->arena, field, &f);
    bool stored = rc == PR_OK || refuse(d, item, element, n, &f, field);
    pr_conf_fault_fini(&f);
    return stored;
}

/* The first key of an entry, as an example for messages. */
static const struct conf_item *first_key(const struct conf_decoder *d, const struct conf_item *list)
{
    for (size_t i = 0; i < d->schema->n; i++)
        if (pr_conf_item_is_child(&d->schema->items[i], list))
            return &d->schema->items[i];
    return NULL;
}

/* Returns the node if it is a list, otherwise reports an error. */
static bool expect_list(struct conf_decoder *d, const struct conf_item *item, const void *element, const struct conf_node *n)
{
    if (n->kind == CONF_NODE_LIST)
        return true;
    if (n->lost != NULL)
        conf_error(d->report, n->mark, n->hint, "%s", n->lost);
    if (n->failed)
        return false;
    struct pr_buf hint = {0};
    const struct conf_item *first = item->type == CONF_ENTRIES ? first_key(d, item) : NULL;
    if (first != NULL && n->kind == CONF_NODE_MAP && n->first != NULL &&
        pr_slice_eq_str(n->first->key, pr_conf_item_key(first)))
        pr_buf_printf(&hint, "put \"- \" in front of the first key: each entry of %s begins so",
                      pr_conf_item_key(item));
    else if (first != NULL && n->kind == CONF_NODE_MAP)
        pr_buf_printf(&hint, "one entry for each: - %s: ...", pr_conf_item_key(first));
    else if (item->type != CONF_ENTRIES && n->kind == CONF_NODE_SCALAR && !is_null(n) && strpbrk(n->text.ptr, ":#{}[]\"") == NULL)
        pr_buf_printf(&hint, "write %s: [%.*s]", pr_conf_item_key(item), PR_SLICE_ARG(n->text));
    else
        pr_buf_str(&hint, "write [a, b], or one \"- item\" per line; [] for none");
    conf_error(d->report, mistake_at(n->key_mark, item, element), pr_buf_cstr(&hint), "%s is a list, not %s", pr_conf_item_key(item),
               is_null(n) ? "empty" : kind_name(n->kind));
    pr_buf_fini(&hint);
    return false;
}

static void decode_list(struct conf_decoder *d, const struct conf_item *item, const struct conf_node *n, void *base,
                        const void *element)
{
    if (!expect_list(d, item, element, n))
        return;
    char *array = pr_arena_zalloc(d->arena, n->n * item->size);
    struct conf_mark *marks = pr_arena_zalloc(d->arena, n->n * sizeof *marks);
    const struct pr_conf_lost *lost = pr_config_lost(d->report->config);
    size_t count = 0;
    for (const struct conf_node *child = n->first; child != NULL; child = child->next) {
        marks[count] = mistake_at(child->mark, item, element);
        if (decode_scalar(d, item, element, child, array + count * item->size))
            count++;
    }
    if (lost != pr_config_lost(d->report->config) && pr_conf_lost_rule(item->path)->as == CONF_LOST_DEFAULT) {
        add_origin(d, item, element, n->key_mark, NULL)->refused = true;
        return;
    }
    *(void **)field_of(base, item->offset) = array;
    *(size_t *)field_of(base, item->offset_n) = count;
    add_origin(d, item, element, n->key_mark, marks);
}

static void unknown_key(struct conf_decoder *d, const struct conf_item *parent, const void *element, const struct conf_node *n)
{
    struct pr_suggest near, far;
    pr_suggest_init(&near, n->key);
    pr_suggest_init(&far, n->key);
    const struct conf_item *elsewhere = NULL;
    for (size_t i = 0; i < d->schema->n; i++) {
        const struct conf_item *item = &d->schema->items[i];
        if (pr_conf_item_is_child(item, parent))
            pr_suggest_try(&near, pr_conf_item_key(item));
        else if (elsewhere == NULL && pr_slice_eq_str(n->key, pr_conf_item_key(item)))
            elsewhere = item;
    }
    struct pr_buf hint = {0};
    if (near.best != NULL && (near.best_distance <= 2 || pr_slice_starts(pr_slice_str(near.best), n->key)))
        pr_buf_printf(&hint, "did you mean %s?", near.best);
    else if (elsewhere != NULL)
        pr_buf_printf(&hint, "there is %s", elsewhere->path);
    else if (!pr_conf_postfix_hint(n->key, &hint) && near.best != NULL)
        pr_buf_printf(&hint, "did you mean %s?", near.best);
    if (hint.len == 0) {
        pr_buf_str(&hint, "known here: ");
        bool first = true;
        for (size_t i = 0; i < d->schema->n; i++)
            if (pr_conf_item_is_child(&d->schema->items[i], parent)) {
                pr_buf_printf(&hint, "%s%s", first ? "" : ", ", pr_conf_item_key(&d->schema->items[i]));
                first = false;
            }
    }
    conf_error(d->report, mistake_at(n->key_mark, parent, element), pr_buf_cstr(&hint), "unknown key \"%.*s\"%s%s", PR_SLICE_ARG(n->key),
               parent == NULL ? "" : " in ", parent == NULL ? "" : parent->path);
    pr_buf_fini(&hint);
}

/* Warns of the key if it is retired, or of each key in it if it is a retired section. within: NULL at the top. */
static bool skip_retired(struct conf_decoder *d, const char *within, const struct conf_node *n)
{
    struct pr_buf room = {0};
    pr_buf_printf(&room, "%s%s%.*s", within == NULL ? "" : within, within == NULL ? "" : ".", PR_SLICE_ARG(n->key));
    const char *path = pr_buf_cstr(&room);
    bool retired = pr_conf_is_retired(path);
    if (strcmp(path, "written_for") == 0 && d->report->config != NULL)
        conf_impl(d->report->config)->may_meet_old = true;
    if (retired && n->kind != CONF_NODE_MAP)
        conf_warning(d->report, n->key_mark, PR_CONF_RETIRED_HINT, "%s " PR_CONF_RETIRED_TEXT, path);
    for (const struct conf_node *child = n->first; retired && n->kind == CONF_NODE_MAP && child != NULL; child = child->next)
        retired = skip_retired(d, path, child);
    pr_buf_fini(&room);
    return retired;
}

static void decode_map(struct conf_decoder *d, const struct conf_item *parent, const struct conf_node *n, void *base,
                       const void *element);

static void require_keys(struct conf_decoder *d, const struct conf_item *list, const void *element, const struct conf_node *n)
{
    for (const struct conf_item *item = NULL; (item = pr_conf_next_child(d->schema, list, item)) != NULL;) {
        if (!conf_item_is_required(item))
            continue;
        bool given = false;
        for (const struct conf_node *child = n->first; child != NULL; child = child->next)
            given = given || pr_slice_eq_str(child->key, pr_conf_item_key(item));
        if (!given)
            conf_error(d->report, mistake_at(n->mark, item, element), pr_conf_types[item->type].example, "this entry of %s has no %s", list->path,
                       pr_conf_item_key(item));
    }
}

/* The texts that name the element, or an empty buffer if one is missing. */
static void element_key(const struct conf_decoder *d, const struct conf_item *list, const void *element,
                        struct pr_buf *out)
{
    for (const struct conf_item *item = NULL; (item = pr_conf_next_child(d->schema, list, item)) != NULL;) {
        if (!(item->flags & CONF_F_KEY))
            continue;
        if (out->len > 0)
            pr_buf_char(out, ' ');
        if (!pr_conf_value_text(item, field_of((void *)(uintptr_t)element, item->offset), out)) {
            pr_buf_clear(out);
            return;
        }
    }
}

static void say_twice(struct conf_decoder *d, struct conf_mark at, struct pr_slice name, struct conf_mark first)
{
    struct pr_buf where = {0};
    pr_conf_mark_text(d->report, first, at, &where);
    conf_error(d->report, at, "each only once", "%s already has an entry \"%.*s\" in %s", at.item->path, PR_SLICE_ARG(name), pr_buf_cstr(&where));
    pr_buf_fini(&where);
}

static void decode_entries(struct conf_decoder *d, const struct conf_item *item, const struct conf_node *n, void *base)
{
    if (!expect_list(d, item, NULL, n))
        return;
    if (n->n < item->min || (item->max != 0 && n->n > item->max)) {
        conf_error(d->report, n->key_mark, n->n == 0 ? "remove the key to get the default" : NULL,
                   "%s has %zu entries; it takes %llu to %llu", item->path, n->n, (unsigned long long)item->min,
                   (unsigned long long)item->max);
        return;
    }
    char *array = pr_arena_zalloc(d->arena, n->n * item->size);
    struct pr_map seen;
    struct pr_buf name = {0};
    pr_map_init(&seen, 0);
    size_t count = 0;
    void *defaults = pr_arena_zalloc(d->arena, item->size);
    pr_conf_set_defaults(d, item, defaults);
    for (const struct conf_node *child = n->first; child != NULL; child = child->next) {
        void *element = memcpy(array + count++ * item->size, defaults, item->size);
        if (child->kind != CONF_NODE_MAP) {
            if (!child->failed)
                conf_error(d->report, mistake_at(child->mark, first_key(d, item), element), NULL, "an entry of %s is %s, not %s", item->path,
                           kind_name(CONF_NODE_MAP), kind_name(child->kind));
            continue;
        }
        decode_map(d, item, child, element, element);
        require_keys(d, item, element, child);
        pr_buf_clear(&name);
        element_key(d, item, element, &name);
        struct pr_slice key = pr_buf_slice(&name);
        const struct conf_node *first = key.len == 0 ? NULL : pr_map_get_str(&seen, key);
        if (first != NULL)
            say_twice(d, mistake_at(child->mark, item, element), key, first->mark);
        else if (key.len > 0)
            pr_map_put_str(&seen, key, (void *)(uintptr_t)child);
        add_origin(d, item, element, child->mark, NULL);
    }
    pr_map_fini(&seen);
    pr_buf_fini(&name);
    *(void **)field_of(base, item->offset) = array;
    *(size_t *)field_of(base, item->offset_n) = count;
    add_origin(d, item, NULL, n->key_mark, NULL);
}

static void decode_item(struct conf_decoder *d, const struct conf_item *item, const struct conf_node *n, void *base,
                        const void *element)
{
    if (item->type == CONF_SECTION && is_null(n))
        return; /* all of its entries are commented out */
    if ((item->flags & CONF_F_UNSET) && n->substituted && !n->failed && n->by_variable && n->text.len == 0 && n->contested == NULL)
        return;
    if (item->type == CONF_SECTION && n->kind != CONF_NODE_MAP) {
        bool glued = n->kind == CONF_NODE_SCALAR && pr_slice_find(n->text, ':') != SIZE_MAX;
        conf_error(d->report, n->key_mark, glued ? "write a colon and a space after a key" : NULL, "%s is %s, not %s", item->path,
                   kind_name(CONF_NODE_MAP), kind_name(n->kind));
    } else if (item->type == CONF_SECTION) {
        decode_map(d, item, n, base, element);
    } else if (item->type == CONF_ENTRIES) {
        decode_entries(d, item, n, base);
    } else if (item->flags & CONF_F_LIST) {
        decode_list(d, item, n, base, element);
    } else {
        bool stored = decode_scalar(d, item, element, n, field_of(base, item->offset));
        add_origin(d, item, element, n->mark, NULL)->refused = !stored;
    }
}

static void decode_map(struct conf_decoder *d, const struct conf_item *parent, const struct conf_node *n, void *base,
                       const void *element)
{
    for (const struct conf_node *child = n->first; child != NULL; child = child->next) {
        const struct conf_item *item = pr_conf_schema_child(d->schema, parent, child->key);
        if (item != NULL)
            decode_item(d, item, child, base, element);
        else if (!skip_retired(d, parent == NULL ? NULL : parent->path, child))
            unknown_key(d, parent, element, child);
    }
}

struct conf_node *pr_conf_root_or_empty(struct conf_node *root, struct pr_arena *arena)
{
    if (root != NULL && !is_null(root))
        return root;
    root = pr_arena_zalloc(arena, sizeof *root);
    root->kind = CONF_NODE_MAP;
    return root;
}

void pr_conf_decode(struct conf_decoder *d, const struct conf_node *root, void *dest)
{
    pr_conf_set_defaults(d, NULL, dest);
    if (root->kind != CONF_NODE_MAP) {
        conf_error(d->report, root->mark, "like hostname: mail.example.com", "the file is %s, not %s",
                   kind_name(root->kind), kind_name(CONF_NODE_MAP));
        return;
    }
    decode_map(d, NULL, root, dest, NULL);
}
