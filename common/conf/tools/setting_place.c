/* setting_place.c - finds the line in the file that sets a value, to explain a decision. */
#include "common/conf/files.h"
#include "common/conf/impl.h"
#include "common/conf/load.h"
#include "common/conf/schema/schema.h"
#include "common/mail/site.h"

static const char *file_of(const struct pr_config *c, const struct conf_origin *o)
{
    const char *file = pr_conf_mark_file(&(struct pr_conf_report){.file = conf_impl(c)->file}, o->mark);
    return file == NULL ? "?" : file;
}

const char *pr_config_file_of(const struct pr_config *c, const char *setting, const void *element)
{
    const struct conf_origin *o = pr_conf_origin_find(&conf_impl(c)->origins, pr_conf_schema_find(&pr_conf_schema, setting), element);
    return o == NULL ? NULL : file_of(c, o);
}

const char *pr_config_main_file(const struct pr_config *c) { return conf_impl(c)->file; }

static bool write_place(const struct pr_config *c, const struct conf_item *item, const void *element, struct pr_buf *out)
{
    const struct conf_impl *impl = conf_impl(c);
    const struct conf_origin *o = pr_conf_origin_find(&impl->origins, item, element);
    if (o == NULL)
        return false;
    pr_buf_printf(out, "%s:%u", file_of(c, o), o->mark.line);
    return true;
}

bool pr_config_where(const struct pr_config *c, const char *path, const void *element, struct pr_buf *out)
{
    const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, path);
    return item != NULL && write_place(c, item, element, out);
}

bool pr_config_limit_where(const struct pr_config *c, const struct pr_conf_limit *limit, const char *path, struct pr_buf *out)
{
    const struct pr_map *limits = &conf_impl(c)->limits;
    const void *star = pr_map_get_str(limits, PR_SLICE_LIT("*")), *sites = pr_map_get_str(limits, PR_SLICE_LIT("mx:*"));
    bool of_site = sites != NULL && limit->destination != NULL && pr_mail_is_site(pr_slice_str(limit->destination));
    const struct pr_conf_limit *provider = limit->destination == NULL ? NULL : pr_conf_limit_of_provider(c, limit);
    return pr_config_where(c, path, limit, out) || (of_site && pr_config_where(c, path, sites, out)) ||
           (provider != NULL && pr_config_where(c, path, provider, out)) ||
           (star != NULL && pr_config_where(c, path, star, out)) ||
           (c->auto_connections && strcmp(path, "limits[].connections") == 0 && pr_config_where(c, "connections", NULL, out));
}
