#include "scheduler/api/audit.h"

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/shares/fair.h"
#include "common/base/json.h"
#include "common/mail/mentions.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "scheduler/erasure/match.h"

enum { WHO, ACT, TARGET, REASON, TEXTS };
static const char *const names[TEXTS] = {"who", "act", "target", "reason"};

struct entry {
    struct pr_list link;
    char *tenant;
    uint64_t at_ms;
    unsigned status;
    uint16_t len[TEXTS];
    char text[TEXTS][AUDIT_TEXT_MAX];
};

struct audit {
    pthread_mutex_t lock;
    struct pr_log *log;
    struct pr_list entries; /* oldest first */
    struct pr_fair counts;
    char *dir, *path; /* of its file, which has each RowAudit behind its length; NULL: none */
    size_t appended;  /* SIZE_MAX: the file must be written anew */
};

struct audit *sched_audit_new(struct pr_log *log)
{
    struct audit *a = pr_new(struct audit);
    (void)pthread_mutex_init(&a->lock, NULL);
    a->log = log;
    pr_list_init(&a->entries);
    pr_fair_init(&a->counts, 0);
    return a;
}

static void drop_entry(struct audit *a, struct entry *e)
{
    pr_list_remove(&e->link);
    pr_fair_return(&a->counts, pr_slice_str(e->tenant), 1);
    pr_free(e->tenant);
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
    while (!pr_slice_eq_str(tenant, pr_list_entry(at, struct entry, link)->tenant))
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
    pr_fair_fini(&a->counts);
    pr_free(a->dir);
    pr_free(a->path);
    (void)pthread_mutex_destroy(&a->lock);
    pr_free(a);
}

static const struct entry *insert(struct audit *a, const struct wire_audit *w)
{
    const struct pr_slice texts[TEXTS] = {w->who, w->act, w->target, w->reason};
    struct entry *e = pr_new(struct entry);
    e->tenant = w->tenant.len == 0 ? pr_strdup("") : pr_strndup(w->tenant.ptr, w->tenant.len);
    make_room(a, pr_slice_str(e->tenant));
    pr_list_push_back(&a->entries, &e->link);
    pr_fair_take(&a->counts, pr_slice_str(e->tenant), 1);
    e->at_ms = w->at_ms;
    e->status = (unsigned)w->status;
    for (size_t i = 0; i < TEXTS; i++) {
        struct pr_slice t = pr_slice_head(texts[i], AUDIT_TEXT_MAX);
        e->len[i] = (uint16_t)t.len;
        if (t.len > 0)
            memcpy(e->text[i], t.ptr, t.len);
    }
    return e;
}

/* The file has no recipients, so that erasures and deletions need not reach it. */
static struct pr_slice masked(const struct entry *e, size_t which, struct pr_arena *arena)
{
    struct pr_slice copy = pr_arena_dup(arena, pr_slice(e->text[which], e->len[which]));
    (void)pr_mail_mask(&(struct mail_mentions){.verp = true}, copy);
    return copy;
}


static void encode(const struct entry *e, struct pr_buf *out)
{
    struct pr_arena arena = {0};
    const struct wire_audit w = {e->at_ms, e->status, pr_slice_str(e->tenant),
                                 {e->text[WHO], e->len[WHO]}, {e->text[ACT], e->len[ACT]},
                                 masked(e, TARGET, &arena), masked(e, REASON, &arena)};
    pr_buf_len32(out, pr_wire_row_encode(&pr_wire_row_audit, &w, &arena));
    pr_arena_fini(&arena);
}

static void rewrite(struct audit *a)
{
    struct pr_buf all = {0};
    for (struct pr_list *at = a->entries.next; at != &a->entries; at = at->next)
        encode(pr_list_entry(at, struct entry, link), &all);
    a->appended = pr_file_replace(a->dir, "audit", 0600, pr_buf_slice(&all)) == 0 ? 0 : SIZE_MAX;
    pr_buf_fini(&all);
}

static void append(struct audit *a, const struct entry *e)
{
    struct pr_buf record = {0};
    int fd = open(a->path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    encode(e, &record);
    if (fd < 0 || a->appended++ >= AUDIT_MAX || pr_file_write(fd, pr_buf_slice(&record)) != 0)
        rewrite(a);
    if (fd >= 0)
        (void)close(fd);
    pr_buf_fini(&record);
}

void sched_audit_keep_in(struct audit *a, const char *dir)
{
    struct pr_buf file = {0};
    struct pr_arena arena = {0};
    struct wire_audit w;
    a->dir = pr_strdup(dir);
    a->path = pr_strdup_printf("%s/audit", dir);
    if (pr_file_read(a->path, 64 << 20, &file) == 0)
        a->appended = SIZE_MAX; /* its end may be torn */
    for (struct pr_slice rest = pr_buf_slice(&file), record; pr_get_len32(&rest, &record) == 0;)
        if (pr_wire_row_decode(&pr_wire_row_audit, record, &arena, &w) == 0 && w.act.len > 0)
            (void)insert(a, &w);
    pr_arena_fini(&arena);
    pr_buf_fini(&file);
}

void sched_audit_add(struct audit *a, struct pr_slice tenant, struct pr_slice who, const char *act,
                     struct pr_slice target, struct pr_slice reason, unsigned status)
{
    pr_info(a->log, "audit", PR_SL("who", who), PR_S("act", act), PR_SL("target", target), PR_SL("reason", reason),
            PR_U("status", status));
    (void)pthread_mutex_lock(&a->lock);
    const struct wire_audit w = {pr_clock_now().wall.ms, status, tenant, who, pr_slice_str(act), target, reason};
    const struct entry *e = insert(a, &w);
    if (a->dir != NULL)
        append(a, e);
    (void)pthread_mutex_unlock(&a->lock);
}

void sched_audit_mask(struct audit *a, struct match *m)
{
    (void)pthread_mutex_lock(&a->lock);
    for (struct pr_list *at = a->entries.next; at != &a->entries; at = at->next) {
        struct entry *e = pr_list_entry(at, struct entry, link);
        (void)sched_match_begin(m, (struct match_record){e->tenant[0] == '\0' ? OF_OPERATOR : OF_TENANT, pr_slice_str(e->tenant), .at_ms = e->at_ms});
        for (size_t i = TARGET; i <= REASON; i++)
            (void)sched_match_mask(m, pr_slice(e->text[i], e->len[i]));
    }
    (void)pthread_mutex_unlock(&a->lock);
}

void sched_audit_write(struct audit *a, struct pr_buf *out)
{
    pr_json(out, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("audit"));
    (void)pthread_mutex_lock(&a->lock);
    for (struct pr_list *at = a->entries.prev; at != &a->entries; at = at->prev) {
        const struct entry *e = pr_list_entry(at, struct entry, link);
        pr_json(out, J_OPEN_OBJECT(NULL), J_UINT("at_ms", e->at_ms), J_UINT("status", e->status));
        for (size_t k = 0; k < TEXTS; k++)
            pr_json(out, J_SLICE(names[k], pr_slice(e->text[k], e->len[k])));
        pr_json(out, J_CLOSE_OBJECT);
    }
    (void)pthread_mutex_unlock(&a->lock);
    pr_json(out, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
}
