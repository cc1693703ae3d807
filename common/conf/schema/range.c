/* range.c - the bounds of a setting, for those who write configurations. */
#include "common/conf/schema/schema.h"

void pr_conf_range(const char *path, uint64_t *ret_min, uint64_t *ret_max)
{
    const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, path);
    uint64_t per_unit = item != NULL && item->type == CONF_DURATION ? 1000000 / item->scale : 1;
    *ret_min = item == NULL ? 0 : (item->min + per_unit - 1) / per_unit;
    *ret_max = item == NULL || item->max == 0 ? UINT64_MAX : item->max / per_unit;
}
