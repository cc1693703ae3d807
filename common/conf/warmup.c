#include "common/conf/warmup.h"

#include "common/base/alloc.h"
#include "common/base/clock.h"
#include "common/conf/impl.h"
#include "common/conf/schema/schema.h"
#include "common/mail/address.h"
#include "common/mail/site.h"

static const uint64_t day_ms = 24ULL * 3600 * 1000;
enum { DAYS_MAX = 366, MESSAGES_MAX = 1000000000 };

/* Half more each day, and a quarter more. */
static const unsigned standard[] = {50,   75,   110,  170,   250,   380,   570,   850,   1300,  1900,
                                    2900, 4300, 6500, 9700, 15000, 22000, 33000, 49000, 74000, 110000};
static const unsigned careful[] = {50,   60,   80,   100,  120,  150,  190,  240,  300,   370,   460,   580,   730,   910,   1100,  1400,
                                   1800, 2200, 2800, 3500, 4300, 5400, 6800, 8500, 11000, 13000, 17000, 21000, 26000, 32000, 40000, 50000};
/* In the order of sources[].warmup.calendar. */
static const struct {
    const char *name;
    const unsigned *days;
    size_t n;
} calendars[] = {{"standard", standard, PR_ARRAY_LEN(standard)}, {"careful", careful, PR_ARRAY_LEN(careful)}};

bool pr_warmup_day(struct pr_slice date, uint64_t *ret_day)
{
    uint32_t year, month, day;
    if (date.len != 10 || date.ptr[4] != '-' || date.ptr[7] != '-' || pr_parse_u32(pr_slice_head(date, 4), 2199, &year) != 0 ||
        pr_parse_u32(pr_slice(date.ptr + 5, 2), 12, &month) != 0 || pr_parse_u32(pr_slice(date.ptr + 8, 2), 31, &day) != 0 || year < 2000)
        return false;
    uint64_t days = 30 * 365 + 7 + (year - 2000) * 365 + (year - 2000 + 3) / 4 - (year > 2100);
    for (uint64_t end = days + 366; days < end; days++) {
        struct pr_civil c = pr_civil_utc((pr_wall){days * day_ms});
        if (c.month == (int)month && c.day == (int)day) {
            *ret_day = days;
            return c.year == (int)year;
        }
    }
    return false;
}

bool pr_config_warms(const struct pr_config *c)
{
    for (size_t i = 0; i < c->n_sources; i++)
        if (c->sources[i].warmup.start != NULL)
            return true;
    return false;
}

/* "bigmail=careful", "small.example=10 20 40" */
static bool parse_own(struct pr_slice text, struct pr_arena *arena, struct pr_conf_own_calendar *ret)
{
    struct pr_slice rest;
    unsigned days[DAYS_MAX];
    size_t n = 0;
    ret->name = pr_slice_cut(text, '=', &rest);
    for (size_t i = 0; i < PR_ARRAY_LEN(calendars); i++)
        if (pr_slice_eq_str(rest, calendars[i].name)) {
            ret->days = calendars[i].days;
            ret->n = calendars[i].n;
            return ret->name.len > 0;
        }
    while (rest.len > 0) {
        struct pr_slice word = pr_slice_cut(rest, ' ', &rest);
        uint32_t messages;
        if (word.len == 0)
            continue;
        if (n == DAYS_MAX || pr_parse_u32(word, MESSAGES_MAX, &messages) != 0 || messages == 0)
            return false;
        days[n++] = messages;
    }
    if (ret->name.len == 0 || n == 0)
        return false;
    ret->days = memcpy(pr_arena_alloc(arena, n * sizeof days[0]), days, n * sizeof days[0]);
    ret->n = n;
    return true;
}

/* The name as destinations and budgets have it: partner.example for Partner.Example. */
static void own_name(const struct pr_config *c, struct pr_slice name, struct pr_buf *out)
{
    const struct pr_conf_provider *p = pr_config_provider_named(c, name);
    if (p != NULL)
        pr_buf_str(out, p->name);
    else if (pr_mail_is_site(name))
        pr_buf_add(out, name);
    else
        pr_mail_domain_normalize(name, out);
}

static void add_own(struct pr_config *c, struct pr_conf_warmup *w, const char *text)
{
    struct pr_conf_own_calendar *own = &w->own_calendars[w->n_own_calendars];
    struct pr_buf name = {0};
    if (!parse_own(pr_slice_str(text), &conf_impl(c)->arena, own))
        return;
    own_name(c, own->name, &name);
    own->name = pr_slice_str(pr_conf_arena_printf(&conf_impl(c)->arena, "%s", pr_buf_cstr(&name)));
    w->n_own_calendars++;
    pr_buf_fini(&name);
}

static void add_later(struct pr_config *c, struct pr_conf_source *s)
{
    struct pr_conf_source *later = pr_arena_zalloc(&conf_impl(c)->arena, sizeof *later);
    later->name = pr_conf_arena_printf(&conf_impl(c)->arena, "%s:later", s->name);
    later->pool = s->pool;
    later->nobody = true;
    later->spent = s;
    s->warmup.later = later;
    pr_map_put_str(&conf_impl(c)->sources, pr_slice_str(later->name), later);
}

void pr_conf_warmup_index(struct pr_config *c)
{
    for (size_t i = 0; i < c->n_sources; i++) {
        struct pr_conf_warmup *w = &c->sources[i].warmup;
        if (c->sources[i].name == NULL || w->start == NULL || !pr_warmup_day(pr_slice_str(w->start), &w->first_day))
            continue;
        if (w->n_days == 0) {
            w->in_force = calendars[w->calendar].days;
            w->n_in_force = calendars[w->calendar].n;
        } else {
            w->in_force = w->days;
            w->n_in_force = w->n_days;
        }
        add_later(c, &c->sources[i]);
        w->own_calendars = pr_arena_zalloc(&conf_impl(c)->arena, (w->n_own + 1) * sizeof *w->own_calendars);
        for (size_t k = 0; k < w->n_own; k++)
            add_own(c, w, w->own[k]);
    }
}

static const struct pr_conf_warmup *warmup_of(const struct pr_config *c, struct pr_slice source)
{
    const struct pr_conf_source *s = pr_config_source_named(c, source);
    return s == NULL || s->warmup.in_force == NULL ? NULL : &s->warmup;
}

static const struct pr_conf_own_calendar *find_own(const struct pr_conf_warmup *w, struct pr_slice name)
{
    for (size_t i = 0; i < w->n_own_calendars; i++)
        if (pr_slice_eq(w->own_calendars[i].name, name))
            return &w->own_calendars[i];
    return NULL;
}

static void fill(const struct pr_conf_warmup *w, struct pr_slice budget, struct pr_warmup *ret)
{
    const struct pr_conf_own_calendar *own = find_own(w, budget);
    *ret = (struct pr_warmup){.budget = own != NULL ? own->name : budget, .days = own != NULL ? own->days : w->in_force,
                              .n_days = own != NULL ? own->n : w->n_in_force, .first_day = w->first_day};
}

bool pr_config_warmup_named(const struct pr_config *c, struct pr_slice source, struct pr_slice budget, struct pr_warmup *ret)
{
    const struct pr_conf_warmup *w = warmup_of(c, source);
    if (w != NULL)
        fill(w, budget, ret);
    return w != NULL;
}

bool pr_config_warmup(const struct pr_config *c, struct pr_slice source, struct pr_slice destination, struct pr_warmup *ret)
{
    const struct pr_conf_warmup *w = warmup_of(c, source);
    if (w == NULL)
        return false;
    const struct pr_conf_provider *p = pr_config_provider(c, destination);
    if (find_own(w, destination) != NULL)
        fill(w, destination, ret);
    else
        fill(w, p != NULL ? pr_slice_str(p->name) : PR_SLICE_LIT(PR_WARMUP_OTHER), ret);
    return true;
}

/* ---- checks ---- */

struct check {
    const struct pr_config *c;
    struct pr_conf_report *report;
    const struct pr_conf_source *s;
};

static const struct conf_origin *origin(const struct check *k, const char *path)
{
    return pr_conf_origin_find(&conf_impl(k->c)->origins, pr_conf_schema_find(&pr_conf_schema, path), k->s);
}

static struct conf_mark place(const struct check *k, const char *path, size_t i)
{
    const struct conf_origin *o = origin(k, path);
    return o == NULL ? CONF_NO_MARK : o->member_marks != NULL && i != SIZE_MAX ? o->member_marks[i] : o->mark;
}

static void check_rising(const struct check *k, const char *path, size_t member, const unsigned *days, size_t n)
{
    for (size_t i = 1; i < n; i++)
        if (days[i] < days[i - 1]) {
            conf_warning(k->report, place(k, path, member == SIZE_MAX ? i : member), "a receiver trusts a source that grows slowly and steadily",
                         "the calendar of the source %s falls: %u messages on day %zu, %u on day %zu", k->s->name, days[i - 1], i, days[i], i + 1);
            return;
        }
}

static bool is_destination(const struct pr_config *c, struct pr_slice name)
{
    return pr_slice_eq_str(name, PR_WARMUP_OTHER) || pr_config_provider_named(c, name) != NULL || pr_mail_is_site(name) ||
           (pr_slice_find(name, '.') != SIZE_MAX && pr_mail_domain_valid(name, true));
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
static void check_use(const struct check *k, size_t i, struct pr_slice text)
{
    struct pr_buf name = {0}, other = {0};
    own_name(k->c, text, &name);
    for (size_t e = 0; e < i; e++) {
        struct pr_slice rest;
        pr_buf_clear(&other);
        own_name(k->c, pr_slice_cut(pr_slice_str(k->s->warmup.own[e]), '=', &rest), &other);
        if (pr_slice_eq(pr_buf_slice(&name), pr_buf_slice(&other)))
            conf_error(k->report, place(k, "sources[].warmup.own", i), "remove one of them", "%s has a calendar already", pr_buf_cstr(&name));
    }
    if (pr_slice_find(text, '.') != SIZE_MAX && !pr_mail_is_site(text) && pr_config_provider_named(k->c, text) == NULL &&
        is_of_a_site(k->c, pr_buf_slice(&name)))
        conf_warning(k->report, place(k, "sources[].warmup.own", i), "name the provider or site, or add the domain to limits",
                     "mail for %s counts with that of its mail exchangers: this calendar has no effect", pr_buf_cstr(&name));
    pr_buf_fini(&name);
    pr_buf_fini(&other);
}

static void check_own(const struct check *k, size_t i)
{
    struct pr_arena arena = {0};
    struct pr_conf_own_calendar own = {{0}, NULL, 0};
    const char *text = k->s->warmup.own[i];
    if (!parse_own(pr_slice_str(text), &arena, &own))
        conf_error(k->report, place(k, "sources[].warmup.own", i), "like bigmail=careful, or partner.example=20 40 80",
                   "\"%s\" is no destination with its calendar", text);
    else if (!is_destination(k->c, own.name))
        conf_error(k->report, place(k, "sources[].warmup.own", i), "name a provider, a domain, or other",
                   "there is no provider \"%.*s\"", PR_SLICE_ARG(own.name));
    else {
        check_use(k, i, own.name);
        check_rising(k, "sources[].warmup.own", i, own.days, own.n);
    }
    pr_arena_fini(&arena);
}

static void check_source(const struct check *k)
{
    const struct pr_conf_warmup *w = &k->s->warmup;
    const char *alone = origin(k, "sources[].warmup.days") != NULL ? "sources[].warmup.days" : "sources[].warmup.calendar";
    uint64_t day;
    if (w->start == NULL && (w->n_own > 0 || origin(k, alone) != NULL))
        conf_error(k->report, place(k, w->n_own > 0 ? "sources[].warmup.own" : alone, SIZE_MAX), "add start: 2027-01-04",
                   "the calendar of the source %s has no first day", k->s->name);
    if (w->start != NULL && !pr_warmup_day(pr_slice_str(w->start), &day))
        conf_error(k->report, place(k, "sources[].warmup.start", SIZE_MAX), "like 2027-01-04", "there is no day \"%s\"", w->start);
    if (w->n_days == 0 && origin(k, "sources[].warmup.days") != NULL && !pr_conf_was_refused(&conf_impl(k->c)->origins, pr_conf_schema_find(&pr_conf_schema, "sources[].warmup.days"), k->s))
        conf_error(k->report, place(k, "sources[].warmup.days", SIZE_MAX), "like [50, 100, 200], or remove the key to get the calendar",
                   "the calendar of the source %s has no day", k->s->name);
    check_rising(k, "sources[].warmup.days", SIZE_MAX, w->days, w->n_days);
    for (size_t i = 0; i < w->n_own; i++)
        check_own(k, i);
}

void pr_conf_warmup_check(const struct pr_config *c, struct pr_conf_report *report)
{
    for (size_t i = 0; i < c->n_sources; i++)
        if (c->sources[i].name != NULL && !pr_config_lacks(c, &c->sources[i]))
            check_source(&(struct check){c, report, &c->sources[i]});
}
