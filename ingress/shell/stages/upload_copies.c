/* upload_copies.c - adds recipients that nobody named, when the content is complete. ingress/core/envelope/copies.c decides. */
#include "common/base/alloc.h"
#include "ingress/core/envelope/copies.h"
#include "ingress/shell/stages/asker.h"

struct upload_copies {
    struct asker asker;
    struct ing_copies core;
};

static struct upload_copies *of(struct stage *s) { return pr_container_of(s, struct upload_copies, asker.stage); }

static void go_on(struct asker *a)
{
    enum ing_progress progress;
    while ((progress = ing_copies_next(&of(&a->stage)->core, &a->query)) == ING_PROGRESS_ASK)
        if (!ing_asker_ask(a))
            return;
    if (progress == ING_PROGRESS_FAILED) {
        ing_asker_fail(a, "copies", ING_SPOOL_LOOKUP);
        return;
    }
    struct pr_buf last = ing_asker_take(a);
    ing_hosted_route(&a->hosted, a->lookups->config, a->envelope.groups, a->envelope.n_groups);
    ing_stage_pass_last(&a->stage, &a->envelope, &last);
}

static struct ing_copies *copies_of(struct upload *u, struct lookups *lookups)
{
    struct stage *s = ing_stage_find(u, STAGE_COPIES);
    if (s != NULL)
        return &of(s)->core;
    struct upload_copies *c = pr_new(struct upload_copies);
    ing_asker_join(&c->asker, u, &ing_stage_copies, lookups, go_on);
    ing_lookups_rules(lookups, &c->core.rules);
    c->core.hosts = lookups->config->ingress.hosted.route != NULL;
    return &c->core;
}

void ing_upload_add_rcpt(struct upload *u, struct lookups *lookups, struct pr_slice address, unsigned notify)
{
    ing_copies_add(copies_of(u, lookups), address, notify);
}

/* Whoever sent the message hears nothing of copies. */
void ing_upload_copy_to(struct upload *u, struct lookups *lookups, struct pr_slice address)
{
    ing_upload_add_rcpt(u, lookups, address, MAIL_NOTIFY_NEVER);
}

void ing_upload_redirect(struct upload *u, struct lookups *lookups, struct pr_slice address)
{
    ing_copies_redirect(copies_of(u, lookups), address);
}

static bool on_open(struct upload *u, const struct stage_origin *origin)
{
    const struct pr_config *c = origin->lookups->config;
    if (origin->filtered && c->ingress.hosted.route != NULL)
        copies_of(u, origin->lookups)->returned = true;
    else if (!origin->filtered && c->rewrite.always_bcc != NULL)
        ing_upload_copy_to(u, origin->lookups, pr_slice_str(c->rewrite.always_bcc));
    else if (!origin->filtered && c->rewrite.maps[MAIL_MAP_SENDER_BCC].n + c->rewrite.maps[MAIL_MAP_RECIPIENT_BCC].n > 0)
        (void)copies_of(u, origin->lookups);
    return true;
}

static void on_finish(struct stage *s, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct upload_copies *c = of(s);
    ing_asker_keep(&c->asker, envelope, last);
    ing_copies_begin(&c->core, &c->asker.envelope);
    go_on(&c->asker);
}

static void on_free(struct stage *s)
{
    struct upload_copies *c = of(s);
    ing_copies_fini(&c->core);
    ing_asker_fini(&c->asker);
    pr_free(c);
}

const struct stage_type ing_stage_copies = {STAGE_COPIES, on_open, NULL, on_finish, on_free};
