#include "common/conf/delivery/warmup.h"

#include "common/base/alloc.h"
#include "common/base/clock.h"
#include "common/conf/impl.h"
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
        if (c->sources[i].warmup.start != NULL || c->sources[i].daily_cap > 0)
            return true;
    return false;
}

/* "bigmail=careful", "small.example=10 20 40" */
bool pr_conf_parse_calendar(struct pr_slice text, struct pr_arena *arena, struct pr_conf_own_calendar *ret)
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
void pr_conf_calendar_name(const struct pr_config *c, struct pr_slice name, struct pr_buf *out)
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
    if (!pr_conf_parse_calendar(pr_slice_str(text), &conf_impl(c)->arena, own))
        return;
    pr_conf_calendar_name(c, own->name, &name);
    own->name = pr_slice_str(pr_arena_printf(&conf_impl(c)->arena, "%s", pr_buf_cstr(&name)));
    w->n_own_calendars++;
    pr_buf_fini(&name);
}

static void add_later(struct pr_config *c, struct pr_conf_source *s)
{
    struct pr_conf_source *later = pr_arena_zalloc(&conf_impl(c)->arena, sizeof *later);
    later->name = pr_arena_printf(&conf_impl(c)->arena, "%s:later", s->name);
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
        if (c->sources[i].name != NULL && c->sources[i].daily_cap > 0)
            add_later(c, &c->sources[i]);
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

static bool find_cap(const struct pr_config *c, struct pr_slice source, struct pr_warmup *ret)
{
    const struct pr_conf_source *s = pr_config_source_named(c, source);
    if (s == NULL || s->daily_cap == 0)
        return false;
    *ret = (struct pr_warmup){.budget = PR_SLICE_LIT("all"), .days = &s->daily_cap, .n_days = 1, .cap = true};
    return true;
}

bool pr_config_warmup_named(const struct pr_config *c, struct pr_slice source, struct pr_slice budget, struct pr_warmup *ret)
{
    const struct pr_conf_warmup *w = warmup_of(c, source);
    if (w != NULL)
        fill(w, budget, ret);
    return w != NULL || (find_cap(c, source, ret) && pr_slice_eq(ret->budget, budget));
}

bool pr_config_warmup(const struct pr_config *c, struct pr_slice source, struct pr_slice destination, struct pr_warmup *ret)
{
    const struct pr_conf_warmup *w = warmup_of(c, source);
    if (w == NULL)
        return find_cap(c, source, ret);
    const struct pr_conf_provider *p = pr_config_provider(c, destination);
    if (find_own(w, destination) != NULL)
        fill(w, destination, ret);
    else
        fill(w, p != NULL ? pr_slice_str(p->name) : PR_SLICE_LIT(PR_WARMUP_OTHER), ret);
    return true;
}
