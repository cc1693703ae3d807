/* upload_filter.c - mail that has to pass a content filter before it is delivered: the queue gets it under the filter's name
 * instead of the domains of its recipients. The filter returns it to a listener of ours that does not send it there again. */
#include "common/base/alloc.h"
#include "common/mail/gather.h"
#include "ingress/shell/spool/spool_internal.h"

struct upload_filter {
    const char *route; /* filter:NAME, of the configuration */
    struct pr_arena arena;
};

void ing_upload_filter(struct upload *u, const char *route)
{
    if (u->filter == NULL && route != NULL)
        u->filter = pr_new(struct upload_filter);
    if (u->filter != NULL)
        u->filter->route = route;
}

void ing_upload_filter_free(struct upload *u)
{
    if (u->filter != NULL)
        pr_arena_fini(&u->filter->arena);
    pr_free(u->filter);
    u->filter = NULL;
}

void ing_upload_filter_route(struct upload *u, struct mail_envelope *e)
{
    if (u->filter != NULL && u->filter->route != NULL)
        pr_mail_envelope_gather(e, pr_slice_str(u->filter->route), &u->filter->arena);
}
