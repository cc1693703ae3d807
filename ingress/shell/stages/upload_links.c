/* Finds Mailgun's placeholders for the unsubscribe link in a complete message, and names the one that it has in the
 * envelope. The search is the deliverer's own, so it finds exactly what will be replaced. */
#include "common/base/alloc.h"
#include "common/conf/feedback.h"
#include "common/mail/mime/header.h"
#include "common/mail/mime/transcode.h"
#include "ingress/dialects/mailgun/batch.h"
#include "ingress/inject/marks.h"
#include "ingress/shell/stages/stage.h"

struct upload_links {
    struct stage stage;
    struct mail_transcoder *searches[ING_MAILGUN_LINK_NR]; /* NULL before the first piece */
    const char *in_header;
    bool makes_links;
};

static struct upload_links *of(struct stage *s) { return pr_container_of(s, struct upload_links, stage); }

static bool on_open(struct upload *u, const struct stage_origin *origin)
{
    const struct pr_config *c = origin->lookups->config;
    bool is_new = origin->submitted && !origin->imported && !origin->own_report && !origin->filtered;
    if (!is_new || origin->composed || !ing_speaks(c, ING_MAILGUN))
        return true;
    struct upload_links *l = pr_new(struct upload_links);
    l->makes_links = pr_config_makes_links(c);
    ing_stage_join(&l->stage, u, &ing_stage_links);
    return true;
}

static struct mail_transcoder *search_for(const char *text)
{
    struct mail_transcoder *search = pr_mail_transcoder_new(MAIL_TO_FILLED);
    pr_mail_transcoder_fill(search, pr_slice_str(text), PR_SLICE_LIT(""));
    return search;
}

/* Most mail is one piece without a placeholder, and one pass shows that. */
static bool may_have_one(struct pr_slice message)
{
    struct mail_transcoder *search = search_for("unsubscribe_url%");
    pr_mail_transcoder_look(search, message);
    bool found = pr_mail_transcoder_begin(search);
    pr_mail_transcoder_free(search);
    return found;
}

static void look(struct upload_links *l, struct pr_slice piece, bool last)
{
    if (l->searches[0] == NULL) {
        struct pr_slice field = pr_mail_header_value(piece, "List-Unsubscribe");
        bool needed = !last || may_have_one(piece);
        for (size_t i = 0; i < ING_MAILGUN_LINK_NR; i++) {
            l->searches[i] = needed ? search_for(ing_mailgun_links[i]) : NULL;
            if (pr_slice_find_slice(field, pr_slice_str(ing_mailgun_links[i])) != SIZE_MAX)
                l->in_header = ing_mailgun_links[i];
        }
    }
    for (size_t i = 0; i < ING_MAILGUN_LINK_NR && l->searches[i] != NULL; i++)
        pr_mail_transcoder_look(l->searches[i], piece);
}

static bool on_take(struct stage *s, struct pr_buf *chunk)
{
    look(of(s), pr_buf_slice(chunk), false);
    return ing_stage_pass(s, chunk);
}

static void tell_refusal(struct upload *u)
{
    const char *text = of(ing_stage_find(u, STAGE_LINKS))->makes_links
                           ? "Message has different unsubscribe placeholders: use only one of them"
                           : "Message has an unsubscribe placeholder, but feedback.unsubscribe.url is not set";
    ing_upload_refuse_with(u, "placeholder", 550, PR_SLICE_LIT("5.6.0"), pr_slice_str(text));
}

static void on_finish(struct stage *s, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct upload_links *l = of(s);
    struct mail_envelope e = *envelope;
    bool stays = false;
    look(l, pr_buf_slice(last), true);
    for (size_t i = 0; i < ING_MAILGUN_LINK_NR; i++) {
        const char *link = ing_mailgun_links[i];
        if (l->in_header != link && (l->searches[i] == NULL || !pr_mail_transcoder_begin(l->searches[i])))
            continue;
        if (e.placeholder.len == 0 && l->makes_links)
            e.placeholder = pr_slice_str(link);
        stays |= !pr_slice_eq_str(e.placeholder, link);
    }
    if (stays) {
        pr_buf_fini(last);
        ing_upload_later(s->upload, tell_refusal);
    } else {
        ing_stage_pass_last(s, &e, last);
    }
}

static void on_free(struct stage *s)
{
    for (size_t i = 0; i < ING_MAILGUN_LINK_NR; i++)
        pr_mail_transcoder_free(of(s)->searches[i]);
    pr_free(of(s));
}

const struct stage_type ing_stage_links = {STAGE_LINKS, on_open, on_take, on_finish, on_free};
