#include "deploy/cli/trial/sample/story.h"

#include <string.h>

#include "common/base/alloc.h"
#include "common/base/json.h"

enum { UNKNOWN, INACTIVE, FULL, GREYLISTED, UNSOLICITED, BLOCKED };
enum { GOOGLE, OUTLOOK, YAHOO, APPLE };
enum { BLOCK_S = 14 * STORY_HOUR_S, CAMPAIGN_S = 3 * STORY_HOUR_S, MINUTE_MS = 60000 };

#define REFUSAL(name, failure, code, status, text)                                                                     \
    {                                                                                                                  \
        "sample-" name "-", failure,                                                                                   \
        {                                                                                                              \
            .reply = &(const struct mail_reply){code, status, text " (sample)"}, .reason = ING_WHY_POLICY              \
        }                                                                                                              \
    }
static const struct story_refusal refusals[] = {
    [UNKNOWN] = REFUSAL("unknown", "bad_mailbox", 550, "5.1.1", "No such user here"),
    [INACTIVE] = REFUSAL("inactive", "inactive", 550, "5.2.1", "This account is disabled"),
    [FULL] = REFUSAL("full", "full", 452, "4.2.2", "The mailbox is full"),
    [GREYLISTED] = REFUSAL("greylisted", "greylisted", 450, "4.2.0", "Greylisted, try again later"),
    [UNSOLICITED] = REFUSAL("unsolicited", "rate", 450, "4.7.28",
                            "Gmail has detected an unusual rate of unsolicited mail with your URL domain"),
    [BLOCKED] = REFUSAL("blocked", "blocked", 451, "4.7.650",
                        "The server [192.0.2.12] is rate limited because of its IP reputation"),
};

const struct story_stream cli_story_streams[STORY_STREAMS] = {
    {"dealblast", "win-back", "ip-3", "bulk", 5200, STORY_OLD_LIST},
    {"dealblast", "daily-deals", "ip-3", "bulk", 1500, STORY_STEADY},
    {"morning-post", "briefing", "ip-1", "bulk", 14000, STORY_STEADY},
    {"bookshop", "receipts", "ip-1", "transactional", 3100, STORY_STEADY},
    {"bookshop", "big-sale", "ip-1", "bulk", 12000, STORY_UNDER_WAY},
    {"city-bank", "login-codes", "ip-1", "transactional", 6400, STORY_STEADY},
    {"travel-club", "offers", "ip-2", "bulk", 4300, STORY_STEADY},
    {"helpdesk", "tickets", "ip-2", "normal", 1900, STORY_STEADY},
    {"fit-app", "reminders", "ip-3", "normal", 2600, STORY_STEADY},
    {"fit-app", "welcome", "ip-new", "normal", 0, STORY_WARMING},
};

const struct story_provider cli_story_providers[STORY_PROVIDERS] = {
    [GOOGLE] = {"google", "gmail.com", 44, &refusals[FULL]},
    [OUTLOOK] = {"outlook", "outlook.com", 21, &refusals[FULL]},
    [YAHOO] = {"yahoo", "yahoo.com", 12, &refusals[FULL]},
    [APPLE] = {"apple", "icloud.com", 8, &refusals[FULL]},
    {"", "example.net", 15, &refusals[GREYLISTED]},
};

static uint64_t days_ago(uint64_t now_s, uint64_t days, uint64_t hour)
{
    return (now_s / STORY_DAY_S - days) * STORY_DAY_S + hour * STORY_HOUR_S;
}

static uint64_t old_list_begins(uint64_t now_s) { return days_ago(now_s, 4, 9); }
static uint64_t block_begins(uint64_t now_s) { return days_ago(now_s, 2, 6); }

/* The largest provider gets a little less than the standard calendar allows. */
static uint64_t warming_per_day(uint64_t time_s, uint64_t now_s)
{
    uint64_t n = 0;
    for (uint64_t day_s = days_ago(now_s, STORY_WARMUP_DAYS, 0); day_s <= time_s; day_s += STORY_DAY_S)
        n = n == 0 ? 100 : n * 3 / 2;
    return n;
}

static uint64_t per_day(const struct story_stream *s, uint64_t time_s, uint64_t now_s)
{
    bool weekend = (time_s / STORY_DAY_S + 3) % 7 >= 5;
    if (s->part == STORY_WARMING)
        return warming_per_day(time_s, now_s);
    if ((s->part == STORY_OLD_LIST && time_s < old_list_begins(now_s)) ||
        (s->part == STORY_UNDER_WAY && time_s + CAMPAIGN_S < now_s))
        return 0;
    return (uint64_t)s->per_hour * (weekend ? 18 : 24);
}

struct story_scene cli_story_scene(const struct story_stream *s, const struct story_provider *p, uint64_t time_s,
                                   uint64_t now_s)
{
    unsigned quirk = (unsigned)(pr_hash(pr_slice_str(s->campaign), p->percent) % 100);
    struct story_scene scene = {.per_day = per_day(s, time_s, now_s) * p->percent / 100,
                                .deferred = (p->usual_deferral == &refusals[GREYLISTED] ? 220 : 110) + quirk,
                                .bounced = 20 + quirk / 2,
                                .complained = strcmp(s->class, "bulk") == 0 ? 3 : 1,
                                .deferral = p->usual_deferral,
                                .bounce = &refusals[UNKNOWN],
                                .retry_ms = 5ULL * MINUTE_MS};
    if (s->part == STORY_OLD_LIST) {
        scene.bounced = 420 + quirk;
        scene.complained = 58;
        scene.bounce = &refusals[INACTIVE];
    }
    if (s->part == STORY_OLD_LIST && p == &cli_story_providers[GOOGLE]) {
        scene.refused_per_hour = 120; /* one on each of 20 connections, every ten minutes */
        scene.taken_per_hour = 240;
        scene.deferral = &refusals[UNSOLICITED];
        scene.retry_ms = 70ULL * MINUTE_MS;
    }
    if (strcmp(s->source, "ip-2") == 0 && p == &cli_story_providers[OUTLOOK] && time_s >= block_begins(now_s) &&
        time_s < block_begins(now_s) + BLOCK_S) {
        scene.refused_per_hour = 20;
        scene.deferral = &refusals[BLOCKED];
        scene.retry_ms = 120ULL * MINUTE_MS;
    }
    scene.unsubscribed = 4 * scene.complained;
    if (p == &cli_story_providers[GOOGLE] || p == &cli_story_providers[APPLE])
        scene.complained = 0; /* they have no feedback loop */
    return scene;
}

const char *cli_story_reply(const struct story_refusal *r, struct pr_buf *room)
{
    const struct mail_reply *reply = r->verdict.reply;
    pr_buf_clear(room);
    pr_buf_printf(room, "%u %s %s", (unsigned)reply->code, reply->enhanced, reply->text);
    return pr_buf_cstr(room);
}

void cli_story_backoffs(uint64_t now_s, struct pr_buf *out)
{
    struct pr_buf room = {0};
    pr_json(out, J_OPEN_ARRAY("backoffs"),
            J_OBJECT(NULL, J_UINT("from", block_begins(now_s)), J_UINT("to", block_begins(now_s) + BLOCK_S),
                     J_STR("provider", "outlook"), J_STR("source", "ip-2"),
                     J_STR("reason", cli_story_reply(&refusals[BLOCKED], &room))));
    pr_json(out, J_OBJECT(NULL, J_UINT("from", old_list_begins(now_s)), J_UINT("to", now_s),
                          J_STR("provider", "google"), J_STR("tenant", "dealblast"), J_STR("campaign", "win-back"),
                          J_STR("reason", cli_story_reply(&refusals[UNSOLICITED], &room))));
    pr_json(out, J_CLOSE_ARRAY);
    pr_buf_fini(&room);
}

const struct ing_verdict *cli_story_verdict(struct pr_slice recipient)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(refusals); i++)
        if (pr_slice_starts(recipient, pr_slice_str(refusals[i].local_part)))
            return &refusals[i].verdict;
    return NULL;
}
