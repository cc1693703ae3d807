/* host.h - a model of a receiver with limits that it does not publish. */
#ifndef TESTS_SIM_RECEIVERS_HOST_H
#define TESTS_SIM_RECEIVERS_HOST_H

#include "common/base/rng.h"
#include "deliverer/core/pushback.h"

enum { BUSY_MAILBOXES = 3, SMALL_PER_MINUTE_MAX = 600 };
enum { SOURCES_MAX = 1000, MINUTE_MS = 60 * 1000, HOUR_MS = 60 * MINUTE_MS, OUR_PER_CONNECTION = 100 };

enum host_kind {
    HOST_PLAIN,
    HOST_CHANGING,
    HOST_NETWORK,
    HOST_RATE,
    HOST_QUOTA,
    HOST_PUNISHING,
    HOST_SLOWING,
    HOST_STRAY,
    HOST_KIND_NR
};
extern const char *const host_kind_names[HOST_KIND_NR];

/* How it refuses a connection. */
enum host_manner { AT_GREETING, BY_SILENCE, CLOSES_AT_MAIL, DEFERS_IN_WORDS, DEFERS_PLAINLY, MANNER_NR };

/* How HOST_RATE counts: a token bucket, by the minute as Postfix does, or Exim's two moving averages. Only a small
 * server counts the last 60 seconds. */
enum host_counting { BY_BUCKET, BY_MINUTE, BY_LEAKY_MEAN, BY_STRICT_MEAN, BY_LAST_MINUTE, COUNTING_NR };

struct host_mail {
    uint64_t recipient;
    uint32_t tenant;
};
struct host_reply {
    const char *text;
    enum mail_stage stage;
    uint64_t ms;
};

struct host {
    struct pr_rng rng;
    enum host_kind kind;
    bool outage;              /* it takes no new connection; those that are open go on */
    bool down;                /* it ends those too */
    uint32_t failing_percent; /* of the mail is deferred, whatever its rate */
    enum host_manner manner;
    uint32_t sources, per_source, network, per_connection, per_hour, burst;
    uint32_t connects_per_minute; /* from each source, refused ones too; 0: any number */
    enum host_counting counting;
    uint32_t wording;
    uint32_t background_permille, busy_permille; /* deferrals at random; mail for mailboxes that always defer it */
    uint32_t tenants;
    bool limits_tenant; /* per_hour applies to tenant 0 alone */
    uint32_t later[2];  /* values of per_source, drawn first so that they do not depend on the sender */
    uint32_t rtt_ms, message_ms, punish_ms;
    uint32_t open, load_percent; /* other senders make its replies so much slower */
    uint64_t delivered, refusals;
    uint64_t taken_ms[SMALL_PER_MINUTE_MAX]; /* a ring, for BY_LAST_MINUTE */
    struct {
        uint32_t open;
        double tokens;
        uint64_t delivered, counted_ms, punished_until_ms;
    } of[SOURCES_MAX];
};

void host_init(struct host *h, uint64_t seed, uint32_t sources);
/* A quick server that takes 60 to 600 messages a minute from one source. */
void host_init_small(struct host *h, uint64_t seed);
/* A Postfix that allows each source four connections, but only three new ones a minute. Its capacity counts as three
 * connections, which a sender gets that never probes. */
void host_init_connection_rate(struct host *h, uint64_t seed, uint32_t sources);
/* A quick server for one source. has_rate: it takes 8 to 20 messages a second, with a burst of one or two seconds. */
void host_init_relay(struct host *h, uint64_t seed, bool has_rate);
/* HOST_CHANGING gets another limit. */
void host_change(struct host *h);
/* Once a second: the load of HOST_STRAY changes now and then. */
void host_tick(struct host *h);
/* Messages in a millisecond, for a sender that knows all limits. */
double host_capacity(const struct host *h);
/* Its reply to too much mail could be greylisting as well. */
bool host_gives_no_reason(const struct host *h);
uint64_t host_setup_ms(const struct host *h);
/* True: the connection is accepted, and counts until host_close. */
bool host_connect(struct host *h, uint32_t source, uint64_t now_ms);
void host_close(struct host *h, uint32_t source);
struct host_reply host_message(struct host *h, uint32_t source, const struct host_mail *m, bool accepted,
                               uint32_t carried, uint64_t now_ms);

#endif
