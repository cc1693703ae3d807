#include "counts.h"

#include "common/json/tree.h"
#include "common/mail/silence.h"
#include "operator.h"

enum { CLASSES = 6, STATISTICS_S = 30 };

static uint64_t given[CLASSES]; /* by the first digit */

/* Reports are in no statistics. */
static bool is_reader(struct pr_slice address) { return pr_slice_starts(address, PR_SLICE_LIT("r")); }

void counts_note_reply(struct pr_slice address, const char *reply) { given[reply[0] - '0'] += is_reader(address); }

struct logged {
    uint64_t replies[CLASSES], delivered, deferred, bounced;
};

static void add_event(struct logged *l, const json_t *e)
{
    const char *kind = pr_tree_text(e, "event");
    if (!is_reader(pr_slice_str(pr_tree_text(e, "recipient"))))
        return;
    if (strstr(pr_tree_text(e, "reply"), MAIL_NOT_TRIED) != NULL)
        broken("an event %s says: %s", kind, pr_tree_text(e, "reply"));
    /* A deliverer's crash journal has no codes. */
    l->replies[strcmp(kind, "delivered") == 0 ? 2 : pr_tree_number(e, "code") / 100 % CLASSES]++;
    l->delivered += strcmp(kind, "delivered") == 0;
    l->deferred += strcmp(kind, "deferred") == 0;
    l->bounced += strcmp(kind, "bounced") == 0;
}

static struct logged read_events(struct world *w)
{
    struct logged l = {0};
    for (const char *position = "oldest";;) {
        struct answer a = api_insist(w, format("GET log?limit=1000&position=%s", position), "");
        json_t *events = json_object_get(a.json, "events"), *e;
        size_t i;
        json_array_foreach (events, i, e)
            add_event(&l, e);
        position = format("%s", pr_tree_text(a.json, "position"));
        if (json_array_size(events) == 0)
            return l;
    }
}

static bool statistics_agree(struct world *w, const struct logged *l)
{
    const json_t *total = json_object_get(api_insist(w, "GET stats", "").json, "total");
    return (uint64_t)pr_tree_number(total, "delivered") == l->delivered &&
           (uint64_t)pr_tree_number(total, "deferred") == l->deferred &&
           (uint64_t)pr_tree_number(total, "bounced") == l->bounced;
}

void counts_check(struct world *w)
{
    const struct logged l = read_events(w);
    const bool may_lose = w->n.crashes > 0; /* a process takes with it what it has not reported yet */
    for (unsigned c = 2; c < CLASSES; c++) {
        trace("%uxx replies: %" PRIu64 " given, %" PRIu64 " events", c, given[c], l.replies[c]);
        if (l.replies[c] > given[c] || (l.replies[c] < given[c] && !may_lose))
            broken("the receivers have given %" PRIu64 " %uxx replies, and %" PRIu64 " are events", given[c], c,
                   l.replies[c]);
    }
    if ((w->named >> PR_PROBLEM_CLOCK_WRONG & 1) != 0) /* that leader has counted its events in another period */
        return;
    for (unsigned s = 0; !statistics_agree(w, &l); s++) {
        if (s == STATISTICS_S)
            broken("the statistics do not count the %" PRIu64 " deliveries, %" PRIu64 " deferrals and %" PRIu64
                   " bounces of the events",
                   l.delivered, l.deferred, l.bounced);
        pass_ms(1000);
    }
}
