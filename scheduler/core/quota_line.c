/* quota_line.c - keeps a tenant's connections busy where a commit takes longer than a delivery.
 *
 * A ticket that is only a connection may carry a *line* of jobs to one lane, which runs them one after the other. The
 * keeper counts the line as one message on its way. It is as long as it takes to commit the next job, and takes none
 * after a few seconds or when transactional mail waits, so that the ticket goes round. */
#include "scheduler/core/quota_purse.h"

enum {
    SLOW_COMMIT_MS = 15,
    COMMITS_AHEAD = 3, /* the result's way back, the commit, and the job's way out */
    LENGTH_MAX = 16,
    OPEN_MS = 5000,
    LOOK_MAX = 32, /* lines */
};

struct line {
    struct pr_list link; /* of its purse, while it takes jobs; those with room come first */
    struct purse *purse;
    struct wallet *wallet; /* of its jobs alone */
    const struct dest *dest;
    uint64_t id;
    uint32_t connection, jobs;
    pr_mono until, since; /* since: its first job has been that */
};

void sched_commit_took(struct sched *s, uint64_t ms)
{
    enum { WEIGHT = 8 };
    uint64_t *sum = &s->quotas->commits_ms;
    *sum += PR_MIN(ms, (uint64_t)OPEN_MS) - *sum / WEIGHT;
    s->quotas->commit_ms = *sum / WEIGHT;
}

static bool has_room(const struct sched *s, const struct line *l)
{
    uint64_t each_ms = PR_MAX(l->purse->message_ms, (uint64_t)1);
    uint64_t length = 1 + (COMMITS_AHEAD * s->quotas->commit_ms + each_ms / 2) / each_ms;
    return s->now.mono.ms < l->until.ms && l->purse->message_ms != 0 && l->jobs < PR_MIN(length, (uint64_t)LENGTH_MAX);
}

struct line *sched_line_with_room(const struct sched *s, const struct purse *p, struct dest *d, bool with_credit)
{
    const struct pr_list *it = p->lines.next;
    for (unsigned n = 0; it != &p->lines && n < LOOK_MAX; it = it->next, n++) {
        struct line *l = pr_list_entry(it, struct line, link);
        if (l->dest == d && has_room(s, l) && (!with_credit || sched_pick_credit(d, l->connection) != NULL))
            return l;
    }
    return NULL;
}

bool sched_lines_are_useful(const struct sched *s) { return s->quotas->commit_ms >= SLOW_COMMIT_MS; }

struct line *sched_line_new(struct sched *s, struct purse *p, struct wallet *w, const struct job *j)
{
    struct line *l = pr_new(struct line);
    *l = (struct line){.purse = p,
                       .wallet = w,
                       .dest = j->dest,
                       .id = j->attempt_id,
                       .connection = j->connection,
                       .until = pr_mono_add(s->now.mono, OPEN_MS),
                       .since = s->now.mono};
    pr_list_init(&l->link);
    pr_list_push_front(&p->lines, &l->link);
    return l;
}

void sched_line_free(struct line *l)
{
    if (l != NULL)
        pr_list_remove(&l->link);
    pr_free(l);
}

struct wallet *sched_line_wallet(const struct line *l) { return l->wallet; }
uint32_t sched_line_connection(const struct line *l) { return l->connection; }
uint64_t sched_line_id(const struct line *l) { return l == NULL ? 0 : l->id; }

static void note_end(struct sched *s, struct line *l)
{
    struct purse *p = l->purse;
    uint64_t ms = PR_MAX(pr_mono_since(s->now.mono, l->since), (uint64_t)1);
    p->message_ms = p->message_ms == 0 ? ms : (7 * p->message_ms + ms) / 8;
    l->since = s->now.mono;
}

int sched_line_count(struct sched *s, struct line *l, const struct purse *p, int by)
{
    if (l == NULL || l->purse != p)
        return by;
    l->jobs += (uint32_t)by;
    if (by < 0)
        note_end(s, l);
    if (pr_list_linked(&l->link)) {
        pr_list_remove(&l->link);
        (has_room(s, l) ? pr_list_push_front : pr_list_push_back)(&l->purse->lines, &l->link);
    }
    return l->jobs == (by > 0 ? 1 : 0) ? by : 0;
}

void sched_lines_close(struct purse *p)
{
    while (pr_list_pop_front(&p->lines) != NULL)
        continue;
}
