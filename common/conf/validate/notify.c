#include "common/conf/validate/check.h"

void pr_conf_notify_check(const struct conf_check *k)
{
    const char *url = k->c->admin.notify_url;
    struct conf_url parts;
    bool hidden = pr_slice_starts(pr_slice_str(url), PR_SLICE_LIT("(redacted")); /* as `config diff` reads it */
    if (url != NULL && !hidden && !pr_conf_parse_url(url, &parts))
        error_at(k, place(k, "admin.notify_url", NULL), "like https://chat.example.com/hooks/SECRET",
                 "this is not a URL");
}
