#include "scheduler/api/audit.h"

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/shares/fair.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "scheduler/api/merge/audit_lines.h"
#include "scheduler/erasure/audit_texts.h"

enum { NEXT_STEP_MS = 10 * 60 * 1000 /* a later step begins a new part */ };

struct entry {
    struct pr_list link;
    struct pr_arena arena;
    struct wire_audit row;
    uint64_t counts[AUDIT_COUNTS];
    pr_mono changed;
    bool waits;
    bool late; /* an erasure may have passed shard 0 meanwhile, so it is stored without addresses */
};

struct audit {
    pthread_mutex_t lock;
    struct pr_log *log;
    struct pr_list entries; /* oldest first */
    struct pr_map lines;    /* the entries again */
    struct pr_fair counts;
    char *dir, *path; /* of its file, which has each RowAudit behind its length; NULL: none */
    size_t appended;
    bool unsettled; /* the file has parts that are stored, or is not synced */
};

struct audit *sched_audit_new(struct pr_log *log)
{
    struct audit *a = pr_new(struct audit);
    (void)pthread_mutex_init(&a->lock, NULL);
    a->log = log;
    pr_list_init(&a->entries);
    pr_map_init(&a->lines, 0);
    pr_fair_init(&a->counts, 0);
    return a;
}

static void drop_entry(struct audit *a, struct entry *e)
{
    pr_list_remove(&e->link);
    (void)pr_map_del(&a->lines, e->row.line);
    pr_fair_return(&a->counts, e->row.tenant, 1);
    pr_arena_fini(&e->arena);
    pr_free(e);
}

static void make_room(struct audit *a, struct pr_slice tenant)
{
    uint64_t of_operators = pr_fair_used(&a->counts, PR_SLICE_LIT(""));
    if (tenant.len == 0 ? of_operators < AUDIT_MAX : pr_fair_total(&a->counts) - of_operators < AUDIT_OF_TENANTS_MAX)
        return;
    struct pr_slice largest = pr_fair_largest(&a->counts);
    if (tenant.len > 0 && pr_fair_used(&a->counts, largest) > pr_fair_used(&a->counts, tenant))
        tenant = largest;
    struct pr_list *at = a->entries.next;
    while (!pr_slice_eq(tenant, pr_list_entry(at, struct entry, link)->row.tenant))
        at = at->next;
    drop_entry(a, pr_list_entry(at, struct entry, link));
}

void sched_audit_free(struct audit *a)
{
    if (a == NULL)
        return;
    struct pr_list *at, *next;
    pr_list_foreach(at, next, &a->entries)
        drop_entry(a, pr_list_entry(at, struct entry, link));
    pr_map_fini(&a->lines);
    pr_fair_fini(&a->counts);
    pr_free(a->dir);
    pr_free(a->path);
    (void)pthread_mutex_destroy(&a->lock);
    pr_free(a);
}

static struct wire_audit copy_of(const struct wire_audit *w, struct pr_arena *arena)
{
    struct wire_audit copy = *w;
    struct pr_slice *const texts[] = {&copy.tenant, &copy.who, &copy.act, &copy.target, &copy.reason, &copy.sample, &copy.about};
    uint64_t *counts = pr_arena_alloc(arena, AUDIT_COUNTS * sizeof *counts);
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        *texts[i] = pr_arena_dup(arena, pr_slice_head(*texts[i], AUDIT_TEXT_MAX));
    copy.counts = (struct wire_numbers){PR_MIN(w->counts.n, (size_t)AUDIT_COUNTS), counts};
    for (size_t i = 0; i < copy.counts.n; i++)
        counts[i] = w->counts.of[i];
    return copy;
}

static struct entry *insert(struct audit *a, const struct wire_audit *w)
{
    struct entry *e = pr_new(struct entry);
    e->row = copy_of(w, &e->arena);
    memcpy(e->counts, e->row.counts.of, e->row.counts.n * sizeof *e->counts);
    e->row.counts.of = e->counts;
    e->waits = true;
    make_room(a, e->row.tenant);
    pr_list_push_back(&a->entries, &e->link);
    (void)pr_map_put(&a->lines, w->line, e);
    pr_fair_take(&a->counts, e->row.tenant, 1);
    return e;
}

/* ---- the file ---- */

/* It has no recipients, so that erasures and deletions need not reach it. */
static void encode(const struct entry *e, struct pr_buf *out)
{
    struct pr_arena arena = {0};
    const struct wire_audit w = copy_of(&e->row, &arena);
    (void)sched_erase_audit_addresses(&w);
    pr_buf_len32(out, pr_wire_row_encode(&pr_wire_row_audit, &w, &arena));
    pr_arena_fini(&arena);
}

static void rewrite(struct audit *a)
{
    struct pr_buf all = {0};
    for (struct pr_list *at = a->entries.next; at != &a->entries; at = at->next)
        if (pr_list_entry(at, struct entry, link)->waits)
            encode(pr_list_entry(at, struct entry, link), &all);
    if (all.len == 0)
        (void)unlink(a->path);
    a->unsettled = all.len > 0 && pr_file_replace(a->dir, "audit", 0600, pr_buf_slice(&all)) != 0;
    a->appended = a->unsettled ? SIZE_MAX : 0;
    pr_buf_fini(&all);
}

static void append(struct audit *a, const struct entry *e)
{
    struct pr_buf record = {0};
    int fd = open(a->path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    encode(e, &record);
    a->unsettled = true;
    if (fd < 0 || a->appended++ >= AUDIT_MAX || pr_file_write(fd, pr_buf_slice(&record)) != 0)
        rewrite(a);
    if (fd >= 0)
        (void)close(fd);
    pr_buf_fini(&record);
}

/* Parts that 0.6.0 wrote have no number. Theirs keeps their order, and is the same at each start, because shard 0 may
 * have them already. */
static void load(struct audit *a, struct wire_audit w, struct pr_slice record, uint64_t offset)
{
    if (w.part == 0)
        w.part = w.line = offset << 38 | pr_hash(record, 0) >> 26;
    struct entry *earlier = pr_map_get(&a->lines, w.line);
    if (earlier != NULL)
        drop_entry(a, earlier);
    (void)insert(a, &w);
}

void sched_audit_keep_in(struct audit *a, const char *dir)
{
    struct pr_buf file = {0};
    struct pr_arena arena = {0};
    struct wire_audit w;
    a->dir = pr_strdup(dir);
    a->path = pr_strdup_printf("%s/audit", dir);
    a->unsettled = pr_file_read(a->path, 64 << 20, &file) == 0;
    a->appended = a->unsettled ? SIZE_MAX : 0; /* its end may be torn */
    for (struct pr_slice rest = pr_buf_slice(&file), record; pr_get_len32(&rest, &record) == 0;)
        if (pr_wire_row_decode(&pr_wire_row_audit, record, &arena, &w) == 0 && w.act.len > 0)
            load(a, w, record, (uint64_t)(record.ptr - file.ptr));
    pr_arena_fini(&arena);
    pr_buf_fini(&file);
}

/* ---- adding ---- */

/* A caller who repeats an action's id for something else gets another line, and so hides nothing. */
static uint64_t line_of(uint64_t action, const struct wire_audit *w)
{
    const struct pr_slice texts[] = {w->tenant, w->act, w->target, w->reason};
    uint64_t line = action != 0 ? action : pr_random_seed();
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        line = pr_hash(texts[i], line + texts[i].len);
    return line;
}

static void add_step(struct entry *e, const struct wire_audit *w)
{
    for (size_t i = 0; i < PR_MIN(e->row.counts.n, w->counts.n); i++)
        e->counts[i] += w->counts.of[i];
    e->row.status = PR_MIN(e->row.status, w->status);
    e->row.steps++;
    e->waits = true;
}

void sched_audit_log(struct audit *a, const struct wire_audit *w)
{
    struct pr_buf target = {0};
    uint64_t counts[AUDIT_COUNTS] = {0};
    for (size_t i = 0; i < PR_MIN(w->counts.n, (size_t)AUDIT_COUNTS); i++)
        counts[i] = w->counts.of[i];
    /* The other objects have events of their own. */
    sched_audit_describe(w->form == AUDIT_OBJECTS ? AUDIT_PLAIN : (enum audit_form)w->form, counts, w->target, w->sample, &target);
    pr_info(a->log, "audit", PR_SL("who", w->who), PR_SL("act", w->act), PR_SL("target", pr_buf_slice(&target)),
            PR_SL("reason", w->reason), PR_U("status", w->status));
    pr_buf_fini(&target);
}

void sched_audit_add(struct audit *a, uint64_t action, struct wire_audit w)
{
    sched_audit_log(a, &w);
    w.part = pr_random_seed() | 1;
    w.line = line_of(action, &w);
    w.steps = 1;
    (void)pthread_mutex_lock(&a->lock);
    w.at_ms = pr_clock_now().wall.ms;
    struct entry *e = pr_map_get(&a->lines, w.line);
    if (e != NULL)
        add_step(e, &w);
    else
        e = insert(a, &w);
    e->changed = pr_clock_now().mono;
    if (a->dir != NULL)
        append(a, e);
    (void)pthread_mutex_unlock(&a->lock);
}

void sched_audit_mask(struct audit *a, struct match *m)
{
    (void)pthread_mutex_lock(&a->lock);
    for (struct pr_list *at = a->entries.next; at != &a->entries; at = at->next)
        (void)sched_erase_audit(m, &pr_list_entry(at, struct entry, link)->row, 0);
    (void)pthread_mutex_unlock(&a->lock);
}

/* ---- the way to shard 0 ---- */

size_t sched_audit_waiting(struct audit *a, bool to_store, struct pr_arena *arena, struct wire_audit **ret)
{
    size_t n = 0;
    (void)pthread_mutex_lock(&a->lock);
    *ret = pr_arena_alloc(arena, (pr_map_count(&a->lines) + 1) * sizeof **ret);
    for (struct pr_list *at = a->entries.next; at != &a->entries; at = at->next) {
        const struct entry *e = pr_list_entry(at, struct entry, link);
        if (e->waits && e->late && to_store)
            (void)sched_erase_audit_addresses(&e->row);
        if (e->waits)
            (*ret)[n++] = copy_of(&e->row, arena);
    }
    (void)pthread_mutex_unlock(&a->lock);
    return n;
}

void sched_audit_stored(struct audit *a, const struct wire_audit *w)
{
    (void)pthread_mutex_lock(&a->lock);
    struct entry *e = pr_map_get(&a->lines, w->line);
    if (e != NULL && e->row.part == w->part && e->row.steps == w->steps)
        e->waits = false;
    a->unsettled = true;
    (void)pthread_mutex_unlock(&a->lock);
}

void sched_audit_settle(struct audit *a, const struct wire_audit *tried, size_t n)
{
    const pr_mono now = pr_clock_now().mono;
    struct pr_list *at, *next;
    (void)pthread_mutex_lock(&a->lock);
    for (size_t i = 0; i < n; i++) {
        struct entry *e = pr_map_get(&a->lines, tried[i].line);
        if (e != NULL && e->waits && e->row.steps == tried[i].steps)
            e->late = true;
    }
    pr_list_foreach(at, next, &a->entries) {
        struct entry *e = pr_list_entry(at, struct entry, link);
        if (!e->waits && pr_mono_since(now, e->changed) > NEXT_STEP_MS)
            drop_entry(a, e);
    }
    if (a->dir != NULL && a->unsettled)
        rewrite(a);
    (void)pthread_mutex_unlock(&a->lock);
}
