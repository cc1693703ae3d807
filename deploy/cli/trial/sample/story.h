/* story.h - the invented month of `postrider dev --sample-data`: who sends how much to whom, and what goes wrong.
 *
 *   - Since four days ago, the tenant dealblast mails an old list. Gmail holds most of it back; elsewhere, recipients
 * complain.
 *   - Two days ago, Outlook refused the source ip-2 for fourteen hours.
 *   - The source ip-new is warming up, and a campaign of bookshop is under way.
 *
 * Pure. Times are seconds since 1970. */
#ifndef PR_DEPLOY_CLI_TRIAL_SAMPLE_STORY_H
#define PR_DEPLOY_CLI_TRIAL_SAMPLE_STORY_H

#include "common/base/buf.h"
#include "ingress/core/session.h"

enum { STORY_HOUR_S = 3600, STORY_DAY_S = 86400, STORY_DAYS = 30, STORY_WARMUP_DAYS = 11 };
enum { STORY_STREAMS = 10, STORY_PROVIDERS = 5, STORY_RATE_UNIT = 10000 };

struct story_stream {
    const char *tenant, *campaign, *source, *class;
    unsigned per_hour;
    enum { STORY_STEADY, STORY_OLD_LIST, STORY_WARMING, STORY_UNDER_WAY } part;
};
extern const struct story_stream cli_story_streams[STORY_STREAMS];

struct story_refusal {
    const char *local_part; /* the sink gives this reply to recipients that begin with it */
    const char *failure;
    struct ing_verdict verdict;
};

struct story_provider {
    const char *name, *domain;
    unsigned percent; /* of all mail */
    const struct story_refusal *usual_deferral;
};
extern const struct story_provider cli_story_providers[STORY_PROVIDERS];

/* How one stream fares at one provider. */
struct story_scene {
    uint64_t per_day;
    unsigned deferred, bounced, complained, unsubscribed; /* for STORY_RATE_UNIT recipients */
    const struct story_refusal *deferral, *bounce;
    /* During back-offs only so many recipients an hour are refused and taken. The others wait. */
    unsigned refused_per_hour, taken_per_hour;
    uint64_t retry_ms; /* how long deferred mail takes */
};
struct story_scene cli_story_scene(const struct story_stream *s, const struct story_provider *p, uint64_t time_s,
                                   uint64_t now_s);

/* Appends the JSON field "backoffs". */
void cli_story_backoffs(uint64_t now_s, struct pr_buf *out);
/* The reply as one line, in `room`. */
const char *cli_story_reply(const struct story_refusal *r, struct pr_buf *room);
/* NULL: the story does not refuse this recipient. */
const struct ing_verdict *cli_story_verdict(struct pr_slice recipient);

#endif
