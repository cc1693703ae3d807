/* import.c - on a listener of kind import: gives a message the shard of its key, and the filter that it still needs. */
#include "ingress/core/import.h"
#include "ingress/shell/worker_internal.h"

static unsigned stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)config;
    return listener->kind == PR_LISTENER_IMPORT ? 1u << ING_AT_DATA : 0;
}

static bool ask(struct check_context *x)
{
    static const struct mail_reply unknown = {554, "5.3.5", "No route has the content filter of this message"};
    struct pr_slice filter = ing_session_import(x->session)->texts[MAIL_IMPORT_FILTER];
    if (filter.len > 0 && pr_config_filter(x->policy->config, filter) == NULL)
        x->verdict = (struct ing_verdict){.reply = &unknown, .reason = ING_WHY_POLICY, .rule = PR_SLICE_LIT("import")};
    return true;
}

static bool open_content(struct check_context *x, bool own_report)
{
    const struct mail_import *m = ing_session_import(x->session);
    (void)own_report;
    if (m == NULL)
        return true;
    if (m->key.len > 0) /* a home, because those never retire and their number never changes */
        ing_upload_place(x->upload, m->key);
    if (m->texts[MAIL_IMPORT_FILTER].len > 0)
        ing_upload_filter(x->upload, pr_config_filter(x->policy->config, m->texts[MAIL_IMPORT_FILTER]));
    else if (m->is[MAIL_IMPORT_NEW])
        ing_upload_filter(x->upload, pr_config_content_filter(x->policy->config));
    return true;
}

const struct check ing_check_import = {.imported_too = true, .stages = stages, .ask = ask, .open = open_content};
