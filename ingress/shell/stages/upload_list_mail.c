/* Finds list mail whose signs appear late: fields from rules, milters or one recipient of a batch, and placeholders in
 * the body. It comes before the stage that chooses the tenant's pool by the class. */
#include <pthread.h>

#include "common/base/alloc.h"
#include "common/mail/mime/header.h"
#include "common/sys/clock.h"
#include "ingress/core/list_mail.h"
#include "ingress/shell/stages/stage.h"

struct upload_list_mail {
    struct stage stage;
    struct pr_mail_header_scan header;
    struct list_senders *senders;
    uint64_t author; /* a hash of the field From; 0 before the first piece */
};

struct list_senders {
    pthread_mutex_t lock;
    struct pr_lru rushes;
};

struct list_senders *ing_list_senders_new(uint64_t seed)
{
    struct list_senders *s = pr_new(struct list_senders);
    pthread_mutex_init(&s->lock, NULL);
    pr_lru_init(&s->rushes, seed, NULL);
    return s;
}

void ing_list_senders_free(struct list_senders *s)
{
    if (s == NULL)
        return;
    pr_lru_clear(&s->rushes);
    pthread_mutex_destroy(&s->lock);
    pr_free(s);
}

static struct upload_list_mail *of(struct stage *s) { return pr_container_of(s, struct upload_list_mail, stage); }

static bool on_open(struct upload *u, const struct stage_origin *origin)
{
    if (!origin->submitted)
        return true;
    struct upload_list_mail *l = pr_new(struct upload_list_mail);
    pr_mail_header_scan_init(&l->header);
    l->senders = origin->list_senders;
    ing_stage_join(&l->stage, u, &ing_stage_list_mail);
    return true;
}

static void look(struct upload_list_mail *l, struct pr_slice piece)
{
    pr_mail_header_scan(&l->header, piece);
    if (l->author == 0 && (l->header.seen & MAIL_HEADER_UNSUBSCRIBE) != 0)
        l->author = pr_hash(pr_mail_header_value(piece, "From"), 0) | 1;
}

static bool is_in_rush(const struct upload_list_mail *l, const struct mail_envelope *e)
{
    const uint64_t sender[] = {pr_hash(e->tenant, 0), l->author};
    size_t recipients = 0;
    if (l->author == 0 || l->senders == NULL)
        return false;
    for (size_t i = 0; i < e->n_groups; i++)
        recipients += e->groups[i].n_rcpts;
    pthread_mutex_lock(&l->senders->lock);
    bool many =
        ing_list_rush_count(&l->senders->rushes, pr_slice(sender, sizeof sender), recipients, pr_clock_now().mono);
    pthread_mutex_unlock(&l->senders->lock);
    return many;
}

static bool on_take(struct stage *s, struct pr_buf *chunk)
{
    look(of(s), pr_buf_slice(chunk));
    return ing_stage_pass(s, chunk);
}

static void on_finish(struct stage *s, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct mail_envelope e = *envelope;
    if (e.audience == MAIL_AUDIENCE_INDIVIDUAL || e.audience == MAIL_AUDIENCE_UNKNOWN) {
        look(of(s), pr_buf_slice(last));
        const struct ing_list_signs signs = {
            .header = of(s)->header.seen, .wants_link = e.placeholder.len > 0, .in_rush = is_in_rush(of(s), &e)};
        if (ing_is_list_mail(e.class_, &signs)) {
            e.audience = MAIL_AUDIENCE_LIST;
            e.class_ = MAIL_CLASS_BULK;
        }
    }
    ing_stage_pass_last(s, &e, last);
}

static void on_free(struct stage *s) { pr_free(of(s)); }

const struct stage_type ing_stage_list_mail = {STAGE_LIST, on_open, on_take, on_finish, on_free};
