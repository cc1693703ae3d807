/* marks.c - the marks that listeners and logins give their mail, and the header fields that name them. */
#include "common/conf/receiving/marks.h"
#include "common/conf/receiving/principal.h"

#include "common/mail/mime/mime.h"
#include "common/mail/mime/signers.h"
#include "common/mail/options.h"
#include "common/mail/protections.h"

static struct principal with_marks(const struct pr_conf_marks *m)
{
    struct principal p = {.marks = {{[MAIL_MARK_TENANT] = pr_slice_str(m->tenant), [MAIL_MARK_CLASS] = pr_slice_str(m->class_),
                                     [MAIL_MARK_CAMPAIGN] = pr_slice_str(m->campaign), [MAIL_MARK_POOL] = pr_slice_str(m->pool)}},
                          .rules = m->may_set != NULL};
    for (size_t i = 0; i < m->n_may_set; i++)
        for (unsigned k = 0; k < MAIL_MARK_NR; k++)
            p.may |= strcmp(m->may_set[i], pr_mail_mark_names[k]) == 0 ? 1u << k : 0;
    return p;
}

struct principal pr_conf_listener_principal(const struct pr_conf_listener *l) { return with_marks(&l->marks); }

struct principal pr_config_user(const struct pr_config *c, struct pr_slice login)
{
    const struct pr_conf_login none = {0}, *found = login.len == 0 ? NULL : pr_config_login(c, login), *l = found == NULL ? &none : found;
    struct principal p = with_marks(&l->marks);
    p.source = PRINCIPAL_USER;
    p.name = login;
    p.patterns = l->senders;
    p.n_patterns = l->n_senders;
    return p;
}

enum pr_sender_login pr_config_sender_login(const struct pr_config *c, const struct principal *p)
{
    if (c->ingress.auth.sender_login != PR_SENDER_LOGIN_AUTO)
        return c->ingress.auth.sender_login;
    bool lists = p->source == PRINCIPAL_USER && p->n_patterns > 0, has_rule = pr_config_limits_senders(c);
    return lists && !has_rule ? PR_SENDER_LOGIN_REJECT : PR_SENDER_LOGIN_OFF;
}

void pr_conf_marks_header(const struct pr_config *c, const struct mail_envelope *e, bool any_tenant, struct pr_buf *out)
{
    /* Mail that comes back without a class would bypass opt-outs. */
    bool names_class = e->class_ != MAIL_CLASS_NORMAL || e->audience != MAIL_AUDIENCE_INDIVIDUAL;
    struct pr_buf options = {0};
    pr_mail_options_write(e->data.options, &options);
    const struct pr_slice said[MAIL_FIELD_NR] = {
        [MAIL_MARK_TENANT] = pr_slice_eq_str(e->tenant, "default") && !any_tenant ? pr_slice("", 0) : e->tenant,
        [MAIL_MARK_CLASS] = pr_slice_str(names_class ? pr_mail_class_names[e->class_] : ""),
        [MAIL_MARK_CAMPAIGN] = e->campaign,
        [MAIL_MARK_POOL] = pr_slice_eq_str(e->pool, "default") ? pr_slice("", 0) : e->pool,
        [MAIL_FIELD_METADATA] = e->data.metadata,
        [MAIL_FIELD_TAGS] = e->data.tags,
        [MAIL_FIELD_PLACEHOLDER] = e->placeholder,
        [MAIL_FIELD_OPTIONS] = pr_buf_slice(&options),
    };
    for (unsigned i = 0; i < MAIL_FIELD_NR && e->submitted; i++)
        if (said[i].len > 0 && c->ingress.mark_fields[i].n > 0)
            pr_mail_field_text(c->ingress.mark_fields[i].names[0], said[i], out);
    pr_buf_fini(&options);
    if (c->dkim.n_keys > 0 || pr_mail_signers_stored(e->signers).len > 0)
        pr_mail_signers_write(e->signers, out);
    pr_mail_protections_write(e->protections, out);
}
