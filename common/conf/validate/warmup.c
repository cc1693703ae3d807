/* warmup.c - checks the warm-up calendars of sources. */
#include "common/conf/delivery/warmup.h"
#include "common/conf/validate/check.h"
#include "common/mail/address.h"
#include "common/mail/site.h"

static void check_rising(const struct conf_check *k, const struct pr_conf_source *s, const char *path, size_t member,
                         const unsigned *days, size_t n)
{
    for (size_t i = 1; i < n; i++)
        if (days[i] < days[i - 1]) {
            warn_at(k, member_or_place(k, path, s, member == SIZE_MAX ? i : member),
                    "a receiver trusts a source that grows slowly and steadily",
                    "the calendar of the source %s falls: %u messages on day %zu, %u on day %zu", s->name, days[i - 1],
                    i, days[i], i + 1);
            return;
        }
}

static bool is_destination(const struct pr_config *c, struct pr_slice name)
{
    return pr_slice_eq_str(name, PR_WARMUP_OTHER) || pr_config_provider_named(c, name) != NULL ||
           pr_mail_is_site(name) || (pr_slice_find(name, '.') != SIZE_MAX && pr_mail_domain_valid(name, true));
}

/* With sites, only a domain that limits names is a destination of its own. */
static bool is_of_a_site(const struct pr_config *c, struct pr_slice domain)
{
    for (size_t i = 0; i < c->n_limits; i++)
        if (c->limits[i].destination != NULL && pr_mail_domain_match(domain, pr_slice_str(c->limits[i].destination)))
            return false;
    return pr_conf_names_sites(c);
}

/* What would have no effect. */
static void check_use(const struct conf_check *k, const struct pr_conf_source *s, size_t i, struct pr_slice text)
{
    struct pr_buf name = {0}, other = {0};
    pr_conf_calendar_name(k->c, text, &name);
    for (size_t e = 0; e < i; e++) {
        struct pr_slice rest;
        pr_buf_clear(&other);
        pr_conf_calendar_name(k->c, pr_slice_cut(pr_slice_str(s->warmup.own[e]), '=', &rest), &other);
        if (pr_slice_eq(pr_buf_slice(&name), pr_buf_slice(&other)))
            error_at(k, member_or_place(k, "sources[].warmup.own", s, i), "remove one of them",
                     "%s has a calendar already", pr_buf_cstr(&name));
    }
    if (pr_slice_find(text, '.') != SIZE_MAX && !pr_mail_is_site(text) &&
        pr_config_provider_named(k->c, text) == NULL && is_of_a_site(k->c, pr_buf_slice(&name)))
        warn_at(k, member_or_place(k, "sources[].warmup.own", s, i),
                "name the provider or site, or add the domain to limits",
                "mail for %s counts with that of its mail exchangers: this calendar has no effect", pr_buf_cstr(&name));
    pr_buf_fini(&name);
    pr_buf_fini(&other);
}

static void check_own(const struct conf_check *k, const struct pr_conf_source *s, size_t i)
{
    struct pr_arena arena = {0};
    struct pr_conf_own_calendar own = {{0}, NULL, 0};
    const char *text = s->warmup.own[i];
    if (!pr_conf_parse_calendar(pr_slice_str(text), &arena, &own))
        error_at(k, member_or_place(k, "sources[].warmup.own", s, i),
                 "like bigmail=careful, or partner.example=20 40 80", "\"%s\" is not a destination with its calendar",
                 text);
    else if (!is_destination(k->c, own.name))
        error_at(k, member_or_place(k, "sources[].warmup.own", s, i), "name a provider, a domain, or other",
                 "there is no provider \"%.*s\"", PR_SLICE_ARG(own.name));
    else {
        check_use(k, s, i, own.name);
        check_rising(k, s, "sources[].warmup.own", i, own.days, own.n);
    }
    pr_arena_fini(&arena);
}

static void check_source(const struct conf_check *k, const struct pr_conf_source *s)
{
    const struct pr_conf_warmup *w = &s->warmup;
    const char *alone =
        origin(k, "sources[].warmup.days", s) != NULL ? "sources[].warmup.days" : "sources[].warmup.calendar";
    uint64_t day;
    if (w->start == NULL && (w->n_own > 0 || origin(k, alone, s) != NULL))
        error_at(k, place(k, w->n_own > 0 ? "sources[].warmup.own" : alone, s), "add start: 2027-01-04",
                 "the calendar of the source %s has no first day", s->name);
    if (w->start != NULL && !pr_warmup_day(pr_slice_str(w->start), &day))
        error_at(k, place(k, "sources[].warmup.start", s), "like 2027-01-04", "there is no day \"%s\"", w->start);
    if (w->n_days == 0 && origin(k, "sources[].warmup.days", s) != NULL &&
        !pr_conf_was_refused(&conf_impl(k->c)->origins, pr_conf_schema_find(&pr_conf_schema, "sources[].warmup.days"),
                             s))
        error_at(k, place(k, "sources[].warmup.days", s), "like [50, 100, 200], or remove the key to get the calendar",
                 "the calendar of the source %s has no day", s->name);
    check_rising(k, s, "sources[].warmup.days", SIZE_MAX, w->days, w->n_days);
    for (size_t i = 0; i < w->n_own; i++)
        check_own(k, s, i);
}

void pr_conf_warmup_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    for (size_t i = 0; i < c->n_sources; i++)
        if (c->sources[i].name != NULL && !pr_config_lacks(c, &c->sources[i]))
            check_source(k, &c->sources[i]);
}
