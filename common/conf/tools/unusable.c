#include "common/conf/tools/unusable.h"

#include <errno.h>

#include "common/base/alloc.h"
#include "common/conf/impl.h"
#include "common/conf/load/role_files.h"
#include "common/conf/schema/schema.h"
#include "common/sys/broker.h"

static void check_path(void *data, const struct conf_item *item, const void *element, const char *path)
{
    const struct pr_unusable_search *s = data;
    (void)element;
    if (pr_conf_user_of(item->path) == s->reader && !pr_readable(path))
        s->found(s->data, item->path, path, strerrordesc_np(errno));
}

/* The load itself reads these files, and goes on without a wrong one. */
static void find_ignored(const struct pr_config *c, const struct pr_unusable_search *s)
{
    static const char reason[] = "it is ignored, and `postrider config check` says why";
    const struct pr_conf_template *templates = c->queue.reports.templates;
    for (size_t i = 0; i < c->queue.reports.n_templates; i++)
        if (templates[i].texts == NULL && conf_is_path(templates[i].file))
            s->found(s->data, "reports.templates[].file", templates[i].file, reason);
    if (c->provider_file != NULL && conf_impl(c)->provider_file == NULL && strcmp(c->provider_file, "none") != 0 &&
        strcmp(c->provider_file, CONF_SHIPPED) != 0)
        s->found(s->data, "provider_file", c->provider_file, reason);
}

void pr_config_find_unusable(const struct pr_config *c, const struct pr_unusable_search *s)
{
    for (const struct pr_conf_lost *l = pr_config_lost(c); l != NULL; l = l->next) {
        char *subject = l->mistaken ? pr_strdup_printf("%s:%u", l->from, l->line) : pr_strdup(l->from);
        if (pr_conf_user_of(l->setting) == s->reader && !l->withheld)
            s->found(s->data, l->setting, subject, l->reason);
        pr_free(subject);
    }
    pr_conf_each_input(c, check_path, &(struct pr_unusable_search){s->reader, s->found, s->data});
    if (s->reader == PR_CONF_BY_SCHEDULER)
        find_ignored(c, s);
}
