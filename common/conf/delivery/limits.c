/* limits.c - parses single settings of limits[], for limits that are set outside the file. */
#include "common/base/text.h"
#include "common/conf/load.h"
#include "common/conf/parse/value.h"

static const struct conf_item *item_of(const char *key)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "limits[].%s", key);
    const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, pr_buf_cstr(&path));
    pr_buf_fini(&path);
    return item != NULL && (item->type == CONF_UINT || item->type == CONF_RATE) ? item : NULL;
}

int pr_config_limit_set(struct pr_conf_limit *l, const char *key, struct pr_slice value, struct pr_buf *reterr)
{
    const struct conf_item *item = item_of(key);
    const struct conf_input in = {.text = value, .plain = true};
    struct conf_fault f = {0};
    int rc = item == NULL ? PR_EINVAL : pr_conf_value_parse(item, &in, NULL, (char *)l + item->offset, &f);
    if (rc == 0 && pr_slice_eq_str(pr_text_trim(value), "auto")) /* older members of a cluster would ignore it */
        rc = pr_conf_fail(&f, "give a number", "auto can be set only in the configuration");
    if (item == NULL)
        pr_buf_printf(reterr, "limits have no number or rate \"%s\"", key);
    else if (rc != 0)
        pr_buf_printf(reterr, "%s: %s%s%s", key, pr_buf_cstr(&f.message), f.hint.len > 0 ? ": " : "", pr_buf_cstr(&f.hint));
    pr_conf_fault_fini(&f);
    return rc;
}

void pr_config_limit_text(const struct pr_conf_limit *l, const char *key, struct pr_buf *out)
{
    const struct conf_item *item = item_of(key);
    if (item != NULL)
        (void)pr_conf_value_text(item, (const char *)l + item->offset, out);
}
