#include "scheduler/stats/core/cubes.h"

const char *const sched_stats_dimension_names[STATS_PUBLIC_DIMENSIONS] = {"tenant", "provider", "campaign",
                                                                          "source", "domain",   "class"};

/* Small ones come first. */
const struct stats_cube sched_stats_cubes[STATS_CUBES] = {
    {STATS_OF_MAIL, 0, 2, {STATS_PROVIDER, STATS_CLASS}},
    {STATS_OF_MAIL, 16, 3, {STATS_SOURCE, STATS_PROVIDER, STATS_CLASS}},
    {STATS_OF_MAIL, 16, 1, {STATS_TENANT}},
    {STATS_OF_MAIL, 2, 2, {STATS_SOURCE, STATS_TENANT}},
    {STATS_OF_MAIL, 16, 3, {STATS_TENANT, STATS_PROVIDER, STATS_CLASS}},
    {STATS_OF_MAIL, 2, 3, {STATS_TENANT, STATS_PROVIDER, STATS_SOURCE}},
    {STATS_OF_MAIL, 4, 3, {STATS_TENANT, STATS_CAMPAIGN, STATS_PROVIDER}},
    {STATS_OF_MAIL, 2, 3, {STATS_TENANT, STATS_DOMAIN, STATS_PROVIDER}},
    {STATS_OF_REFUSALS, 1, 2, {STATS_PROVIDER, STATS_REFUSAL}},
    {STATS_OF_REFUSALS, 1, 3, {STATS_SOURCE, STATS_PROVIDER, STATS_REFUSAL}},
    {STATS_OF_REFUSALS, 1, 4, {STATS_TENANT, STATS_CAMPAIGN, STATS_PROVIDER, STATS_REFUSAL}},
    {STATS_OF_REFUSALS, 1, 4, {STATS_TENANT, STATS_PROVIDER, STATS_REFUSAL, STATS_SOURCE}},
    {STATS_OF_REFUSALS, 4, 2, {STATS_REFUSAL, STATS_TEXT}},
    {STATS_OF_BACKOFFS, 1, 6, {STATS_PROVIDER, STATS_TEXT, STATS_SOURCE, STATS_TENANT, STATS_CAMPAIGN, STATS_DOMAIN}},
    {STATS_OF_TAGS, 2, 3, {STATS_TENANT, STATS_CAMPAIGN, STATS_TEXT}},
    {STATS_OF_LINKS, 2, 3, {STATS_TENANT, STATS_CAMPAIGN, STATS_TEXT}},
};

unsigned sched_stats_cube_for(enum stats_subject subject, unsigned filtered, unsigned grouped)
{
    for (unsigned i = 0; i < STATS_CUBES; i++) {
        const struct stats_cube *c = &sched_stats_cubes[i];
        unsigned missing = filtered | grouped;
        for (unsigned k = 0; k < c->n; k++)
            missing &= ~(1U << c->dimensions[k]);
        bool reads_other_tenants = (filtered >> STATS_TENANT & 1) != 0 && (filtered >> c->dimensions[0] & 1) == 0;
        if (c->subject == subject && missing == 0 && !reads_other_tenants)
            return i;
    }
    return STATS_CUBES;
}

static void put_name(struct pr_slice name, struct pr_buf *out)
{
    name = pr_slice_head(name, STATS_NAME_MAX);
    char *to = pr_buf_reserve(out, name.len + 1);
    for (size_t i = 0; i < name.len; i++)
        to[i] = (char)(name.ptr[i] == '\0' ? ' ' : name.ptr[i]);
    to[name.len] = '\0';
    out->len += name.len + 1;
}

static inline bool get_name(struct pr_slice *key, struct pr_slice *ret)
{
    const char *end = memchr(key->ptr, '\0', key->len);
    if (end == NULL)
        return false;
    *ret = pr_slice(key->ptr, (size_t)(end - key->ptr));
    *key = pr_slice_from(*key, ret->len + 1);
    return true;
}

void sched_stats_key(unsigned cube, const struct stats_names *names, unsigned n, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_u8(out, cube);
    for (unsigned i = 0; i < n; i++)
        put_name(names->of[sched_stats_cubes[cube].dimensions[i]], out);
}

bool sched_stats_key_read(struct pr_slice key, struct stats_names *ret)
{
    if (key.len == 0 || (uint8_t)key.ptr[0] >= STATS_CUBES)
        return false;
    const struct stats_cube *c = &sched_stats_cubes[(uint8_t)key.ptr[0]];
    key = pr_slice_from(key, 1);
    for (unsigned i = 0; i < c->n; i++)
        if (!get_name(&key, &ret->of[c->dimensions[i]]))
            return false;
    return true;
}

void sched_stats_fact_key(const struct stats_fact *fact, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_be32(out, (uint32_t)(fact->time_s / 60));
    pr_buf_u8(out, fact->subject);
    for (unsigned i = 0; i < STATS_DIMENSIONS; i++)
        put_name(fact->names.of[i], out);
}

bool sched_stats_fact_read(struct pr_slice key, struct stats_fact *ret)
{
    uint32_t minute;
    uint8_t subject;
    if (pr_get_be32(&key, &minute) != 0 || pr_get_u8(&key, &subject) != 0 || subject > STATS_OF_LINKS)
        return false;
    ret->time_s = (uint64_t)minute * 60;
    ret->subject = (enum stats_subject)subject;
    for (unsigned i = 0; i < STATS_DIMENSIONS; i++)
        if (!get_name(&key, &ret->names.of[i]))
            return false;
    return true;
}

bool sched_stats_fact_is_of(struct pr_slice key, struct pr_slice tenant)
{
    const size_t at = sizeof(uint32_t) + sizeof(uint8_t);
    return key.len > at + tenant.len && key.ptr[at + tenant.len] == '\0' &&
           pr_slice_starts(pr_slice_from(key, at), tenant);
}
