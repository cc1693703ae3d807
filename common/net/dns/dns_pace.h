/* dns_pace.h - finds the rate of questions above which the name servers drop them, as those of clouds do.
 *
 * A missing answer proves nothing, because the name's own servers may be slow or dead. A question counts as lost only
 * if its repetition is answered at once. Pure; all zero is no limit. */
#ifndef PR_NET_DNS_PACE_H
#define PR_NET_DNS_PACE_H

#include <stdbool.h>
#include <stdint.h>

struct dns_pace {
    unsigned per_s; /* 0: no limit */
    uint64_t next_us, cut_ms, lossy_ms;
    struct dns_second {
        uint64_t began_ms;
        unsigned sent, answered, lost, lost_since_cut;
    } second;
};

/* True: a question may be sent now, and is counted. It may take a turn that is up to ahead_ms away. */
bool pr_dns_pace_take(struct dns_pace *p, uint64_t now_ms, uint64_t ahead_ms);
/* lost_ms: when a copy of the question was sent that is now known to be lost; 0: none is. */
void pr_dns_pace_answered(struct dns_pace *p, uint64_t now_ms, uint64_t lost_ms);

#endif
