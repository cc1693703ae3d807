#include "common/conf/tools/entry_hash.h"

#include "common/base/map.h"
#include "common/conf/parse/value.h"

static uint64_t value_hash(const struct conf_item *item, const void *field, uint64_t h)
{
    if (item->type == CONF_HOSTPORT || item->type == CONF_ROUTE) {
        struct pr_buf text = {0};
        h = pr_conf_value_text(item, field, &text) ? pr_hash(pr_buf_slice(&text), h) : h;
        pr_buf_fini(&text);
        return h;
    }
    if (item->type < CONF_SERVER || item->type == CONF_ENUM)
        return pr_hash(pr_slice(field, item->size), h);
    const char *text = *(char *const *)field;
    return text == NULL ? h : pr_hash(pr_slice(text, strlen(text) + 1), h);
}

uint64_t pr_conf_entry_hash(const struct conf_item *list, const void *element)
{
    const struct conf_item *end = pr_conf_schema.items + pr_conf_schema.n;
    size_t len = strlen(list->path);
    uint64_t h = 0;
    for (const struct conf_item *item = list + 1; item < end && strncmp(item->path, list->path, len) == 0; item++) {
        const char *field = (const char *)element + item->offset;
        size_t n = 1;
        if (item->path[len] != '[' || item->type == CONF_SECTION)
            continue;
        if (item->flags & CONF_F_LIST) {
            memcpy(&n, (const char *)element + item->offset_n, sizeof n);
            field = *(char *const *)(const void *)field;
        }
        h = pr_hash_u64(h + 2 * n + ((item->flags & CONF_F_LIST) && field == NULL));
        for (size_t i = 0; i < n; i++)
            h = value_hash(item, field + i * item->size, pr_hash_u64(h + 1));
    }
    return h;
}
