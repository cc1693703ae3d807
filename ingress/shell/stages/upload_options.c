/* What the sender's options need of the configuration. It runs when tenant and class are final. */
#include "common/base/alloc.h"
#include "common/conf/delivery/keep.h"
#include "common/conf/feedback.h"
#include "common/mail/options.h"
#include "common/sys/clock.h"
#include "ingress/shell/stages/stage.h"

struct upload_options {
    struct stage stage;
    struct lookups *lookups;
    char view_key[MAIL_VIEW_KEY_LEN];
};

static struct upload_options *of(struct stage *s) { return pr_container_of(s, struct upload_options, stage); }

static bool on_open(struct upload *u, const struct stage_origin *origin)
{
    if (!origin->submitted)
        return true;
    struct upload_options *o = pr_new(struct upload_options);
    o->lookups = ing_lookups_ref(origin->lookups);
    ing_stage_join(&o->stage, u, &ing_stage_options);
    return true;
}

static void refuse_view(struct upload *u)
{
    const char *text = pr_config_makes_links(of(ing_stage_find(u, STAGE_OPTIONS))->lookups->config)
                           ? "Message has " MAIL_VIEW_PLACEHOLDER ", but such mail is not kept: see keep.mail"
                           : "Message has " MAIL_VIEW_PLACEHOLDER ", but feedback.unsubscribe.url is not set";
    ing_upload_refuse_with(u, "placeholder", 550, PR_SLICE_LIT("5.6.0"), pr_slice_str(text));
}

static bool can_be_viewed(const struct pr_config *c, const struct mail_envelope *e)
{
    return pr_config_makes_links(c) && (e->data.options & MAIL_NEVER_KEEP) == 0 &&
           pr_config_keep_ms(c, e->tenant, e->class_) > 0;
}

static void on_finish(struct stage *s, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct upload_options *o = of(s);
    struct mail_envelope e = *envelope;
    if ((e.data.options & MAIL_VIEW_LINK) != 0) {
        if (!can_be_viewed(o->lookups->config, &e)) {
            pr_buf_fini(last);
            ing_upload_later(s->upload, refuse_view);
            return;
        }
        pr_random_bytes(o->view_key, sizeof o->view_key);
        e.view_key = pr_slice(o->view_key, sizeof o->view_key);
    }
    ing_stage_pass_last(s, &e, last);
}

static void on_free(struct stage *s)
{
    ing_lookups_unref(of(s)->lookups);
    pr_free(of(s));
}

const struct stage_type ing_stage_options = {STAGE_OPTIONS, on_open, NULL, on_finish, on_free};
