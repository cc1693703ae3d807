/* event_traits.h - what follows from an event. JSON, filters and statistics all ask here, so they agree. Thread: any.
 */
#ifndef PR_SCHEDULER_EVENTS_EVENT_TRAITS_H
#define PR_SCHEDULER_EVENTS_EVENT_TRAITS_H

#include "common/delivery/replies/provider.h"
#include "scheduler/storage/queue/event.h"

/* Empty: none, or rules is NULL. */
struct pr_slice sched_event_provider(const struct pr_replies *rules, const struct event *e);
/* The tenant's stored domain that the mail is signed for, or else that of the envelope sender; normalised, in `room`.
 */
struct pr_slice sched_event_sending_domain(const struct event *e, struct pr_buf *room);
/* The content filter that the mail is routed to; empty: none. */
struct pr_slice sched_event_content_filter(const struct event *e);

/* False for the DSNs and TLS reports that we write, and for `accepted` and `delivered` on the way into a content
 * filter: the mail has both again when it is back. */
bool sched_event_counts(const struct event *e);
/* True once for each recipient. One that fails on the way into a content filter is counted when it does. */
bool sched_event_counts_as_accepted(const struct event *e);
/* As its tenant sees it: without an operator's reason. */
struct event sched_event_for_tenant(const struct event *e);
/* Replaces `room` by the pattern of its reply, which lacks the recipient's name too. */
struct pr_slice sched_event_pattern(const struct event *e, struct pr_buf *room);
/* Its campaign, with the recipient's address masked. The statistics outlast an erasure. */
struct pr_slice sched_event_campaign(const struct event *e, struct pr_buf *room);
/* Such as a bounce message. */
bool sched_is_our_own_mail(const struct mail_envelope *v);

#endif
