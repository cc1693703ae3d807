/* marks.c - checks the marks of listeners and logins, and the header fields that name them. */
#include <stdio.h>

#include "common/conf/validate/check.h"
#include "common/mail/mime/compose.h"
#include "common/mail/mime/mime.h"

static const struct conf_origin *key_origin(const struct conf_check *k, const char *list, const char *key,
                                            const void *element)
{
    char path[64];
    (void)snprintf(path, sizeof path, "%s.%s", list, key);
    return origin(k, path, element);
}

static struct conf_mark key_place(const struct conf_check *k, const char *list, const char *key, const void *element)
{
    const struct conf_origin *o = key_origin(k, list, key, element);
    return o == NULL ? CONF_NO_MARK : o->mark;
}

static struct conf_mark key_member_place(const struct conf_check *k, const char *list, const char *key,
                                         const void *element, size_t i)
{
    const struct conf_origin *o = key_origin(k, list, key, element);
    return o == NULL || o->member_marks == NULL ? CONF_NO_MARK : o->member_marks[i];
}

/* What may be named, but in no field. */
static void check_may(const struct conf_check *k, const char *list, const void *element, const struct pr_conf_marks *m)
{
    for (size_t i = 0; i < m->n_may_set; i++)
        for (unsigned mark = 0; mark < MAIL_MARK_NR; mark++)
            if (strcmp(m->may_set[i], pr_mail_mark_names[mark]) == 0 && k->c->ingress.mark_fields[mark].n == 0)
                warn_at(k, key_member_place(k, list, "may_set", element, i), "name a field in ingress.header_fields",
                        "no header field names a %s", m->may_set[i]);
}

/* The maps of the configuration do not exist yet. */
static bool has_pool(const struct pr_config *c, const char *name)
{
    bool has = strcmp(name, "default") == 0;
    for (size_t i = 0; i < c->n_pools && !has; i++)
        has = c->pools[i].name != NULL && strcmp(c->pools[i].name, name) == 0;
    return has;
}

static void check_marks(const struct conf_check *k, const char *list, const void *element,
                        const struct pr_conf_marks *m)
{
    if (m->pool != NULL && !has_pool(k->c, m->pool))
        error_at(k, key_place(k, list, "pool", element), "name it in pools", "there is no pool \"%s\"", m->pool);
    check_may(k, list, element, m);
}

static void check_listener(const struct conf_check *k, const struct pr_conf_listener *l)
{
    size_t trusted = l->trusted_networks != NULL ? l->n_trusted_networks : k->c->ingress.n_trusted_networks;
    bool submission = l->kind == PR_LISTENER_SUBMISSION || l->kind == PR_LISTENER_SUBMISSIONS;
    check_marks(k, "ingress.listeners[]", l, &l->marks);
    if (l->marks.n_may_set > 0 && pr_conf_listener_auth(l) == PR_LISTENER_AUTH_OFF &&
        (trusted == 0 || (submission && l->trusted_networks == NULL)))
        warn_at(k, key_place(k, "ingress.listeners[]", "may_set", l), "trusted_networks, or auth",
                "nobody may send to any domain on the listener %s, so nobody is believed",
                l->name == NULL ? "" : l->name);
}

/* The mark that the same field names already; NULL: none. */
static const char *named_before(const struct conf_check *k, unsigned mark, size_t i)
{
    struct pr_slice name = pr_slice_str(k->c->ingress.mark_fields[mark].names[i]);
    for (unsigned m = 0; m <= mark; m++)
        for (size_t j = 0; j < (m == mark ? i : k->c->ingress.mark_fields[m].n); j++)
            if (pr_slice_ieq_str(name, k->c->ingress.mark_fields[m].names[j]))
                return pr_mail_mark_names[m];
    return NULL;
}

/* Of our own fields, only the default may carry each kind of data. */
static bool is_for_data(unsigned mark, const char *name)
{
    static const char *const ours[MAIL_FIELD_NR] = {[MAIL_FIELD_METADATA] = "X-Postrider-Metadata",
                                                    [MAIL_FIELD_TAGS] = "X-Postrider-Tags",
                                                    [MAIL_FIELD_OPTIONS] = "X-Postrider-Options",
                                                    [MAIL_FIELD_PLACEHOLDER] = "X-Postrider-Unsubscribe"};
    return ours[mark] != NULL && pr_slice_ieq_str(pr_slice_str(name), ours[mark]);
}

static void check_field(const struct conf_check *k, unsigned mark, size_t i)
{
    const char *name = k->c->ingress.mark_fields[mark].names[i], *other = named_before(k, mark, i);
    struct conf_mark at = key_member_place(k, "ingress.header_fields", pr_mail_mark_names[mark], NULL, i);
    if (!pr_mail_field_name_valid(pr_slice_str(name)))
        error_at(k, at, "a name alone, like X-Tenant", "\"%s\" is not a field name", name);
    else if (mark != MAIL_FIELD_COPIED && !is_for_data(mark, name) &&
             (!pr_mail_field_free(pr_slice_str(name)) || pr_mail_field_structured(pr_slice_str(name))))
        error_at(k, at, "a field of your own, like X-Tenant",
                 "%s would be removed from the mail, and its readers need it", name);
    else if (other != NULL)
        error_at(k, at, "another name", "%s names the %s already", name, other);
}

static void check_fields(const struct conf_check *k)
{
    size_t n = 0;
    for (unsigned mark = 0; mark < MAIL_FIELD_NR; mark++)
        for (size_t i = 0; i < k->c->ingress.mark_fields[mark].n; i++) {
            check_field(k, mark, i);
            if (++n == MAIL_MARK_FIELDS_MAX + 1)
                error_at(k, key_member_place(k, "ingress.header_fields", pr_mail_mark_names[mark], NULL, i), NULL,
                         "more than %d names", MAIL_MARK_FIELDS_MAX);
        }
}

void pr_conf_marks_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    check_fields(k);
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        check_listener(k, &c->ingress.listeners[i]);
    for (size_t i = 0; i < c->ingress.auth.n_logins; i++)
        check_marks(k, "ingress.auth.logins[]", &c->ingress.auth.logins[i], &c->ingress.auth.logins[i].marks);
    check_may(k, "sendmail", NULL, &c->sendmail.marks);
}
