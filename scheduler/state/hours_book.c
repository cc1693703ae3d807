/* The C library knows only one time zone for the whole process, so GLib reads the zones. */
#include "scheduler/state/hours_book.h"

#include <glib.h>

#include "common/base/scan.h"

enum { ZONE_NAME_MAX = 64 };

static int32_t offset_s(void *zone, uint64_t at_ms)
{
    return g_time_zone_get_offset(zone, g_time_zone_find_interval(zone, G_TIME_TYPE_UNIVERSAL, (gint64)(at_ms / 1000)));
}

/* Only the names of zones begin with a capital. By its path, because GLib would also take "UTC+2", for two hours
 * behind UTC. */
static GTimeZone *zone_named(struct hours_book *b, struct pr_slice name)
{
    GTimeZone *zone = pr_map_get_str(&b->zones, name);
    if (zone != NULL || name.len == 0 || name.len > ZONE_NAME_MAX || !g_ascii_isupper(name.ptr[0]) ||
        !pr_all_alnum(name, "/_+-"))
        return zone;
    zone = g_time_zone_new_identifier(pr_arena_printf(&b->arena, "/usr/share/zoneinfo/%.*s", PR_SLICE_ARG(name)));
    if (zone != NULL)
        (void)pr_map_put_str(&b->zones, name, zone);
    return zone;
}

static void add(struct hours_book *b, struct pr_slice name, const struct wire_hours *stored)
{
    struct campaign_hours *h = pr_arena_alloc(&b->arena, sizeof *h);
    *h = (struct campaign_hours){
        {(uint32_t)stored->from_minute, (uint32_t)stored->to_minute, zone_named(b, stored->time_zone), offset_s},
        pr_arena_dup(&b->arena, name),
        pr_arena_dup(&b->arena, stored->time_zone),
        stored->set_ms};
    (void)pr_map_put_str(&b->campaigns, name, h);
}

static bool on_row(void *book, const struct pr_row *row)
{
    add(book, row->name, &row->hours);
    return true;
}

int sched_hours_book_read(struct hours_book *b, struct stage *stage)
{
    return pr_rows_each(stage, ROW_HOURS, "", on_row, b);
}

const char *sched_hours_book_set(struct hours_book *b, struct pr_slice name, struct pr_slice hours,
                                 struct pr_slice time_zone)
{
    struct sched_hours h;
    if (pr_slice_ieq_str(hours, HOURS_ANY)) {
        (void)pr_map_del_str(&b->campaigns, name);
        return NULL;
    }
    const char *wrong = sched_hours_parse(hours, &h);
    if (wrong != NULL)
        return wrong;
    if (zone_named(b, time_zone) == NULL)
        return "the time zone must be a name in the scheduler's /usr/share/zoneinfo, like Europe/Berlin or UTC";
    add(b, name, &(struct wire_hours){h.from, h.to, .time_zone = time_zone});
    return NULL;
}

const struct campaign_hours *sched_hours_book_find(const struct hours_book *b, struct pr_slice name)
{
    return pr_map_get_str(&b->campaigns, name);
}

void sched_hours_book_fini(struct hours_book *b)
{
    size_t it = 0;
    for (GTimeZone *zone; (zone = pr_map_next(&b->zones, &it, NULL)) != NULL;)
        g_time_zone_unref(zone);
    pr_map_fini(&b->zones);
    pr_map_fini(&b->campaigns);
    pr_arena_fini(&b->arena);
    *b = (struct hours_book){0};
}
