/* pool_relays.c - checks the sources that are relays. */
#include "common/conf/delivery/pool_relay.h"
#include "common/conf/validate/check.h"

static void check_relay(const struct conf_check *k, const struct pr_conf_source *s)
{
    struct pr_slice hop;
    if (s->via.kind != PR_ROUTE_HOST) {
        error_at(k, place(k, "sources[].via", s), "like \"[smtp.example.com]:587\"", "\"%s\" is not a valid relay",
                 s->via.text);
        return;
    }
    if (s->warmup.start != NULL)
        error_at(k, place(k, "sources[].warmup.start", s), "limit it with daily_cap",
                 "the source %s is a relay, which has no warm-up", s->name);
    if (!pr_source_has_address(s) && (s->ehlo != NULL || s->gateway || s->proxy.address.host != NULL))
        error_at(k, place(k, "sources[].via", s), "add the ipv4 or ipv6 from which to connect to the relay",
                 "the source %s needs an address for its ehlo, gateway or proxy", s->name);
    if (!pr_route_uses_pool_relays(pr_config_route(k->c, PR_SLICE_LIT("elsewhere.invalid"))))
        warn_at(k, place(k, "sources[].via", s), "remove the route for \"*\", or leave only via: mx in it",
                "mail of the default route does not use the source %s: that route has its own next hop or options",
                s->name);
    else if (s->daily_cap != 0 && pr_config_next_hop(k->c, pr_slice_str(s->via.text), &hop) == 0 &&
             hop.ptr != s->via.text)
        warn_at(k, place(k, "sources[].daily_cap", s), "to count that mail, give it a pool that has only this source",
                "%s is also named elsewhere, and this cap counts only the mail of the source %s", s->via.text, s->name);
}

static void check_webhook(const struct conf_check *k, const struct pr_conf_feedback_relay *r)
{
    if (pr_config_pool_relay(k->c, pr_slice_str(r->source)) == NULL)
        conf_fault_at(k->report, place(k, "feedback.relays[].source", r),
                      "name a source that has via, or remove this entry", "there is no relay %s in sources", r->source);
    else if (k->c->feedback.unsubscribe.url == NULL)
        conf_fault_at(k->report, place(k, "feedback.relays[].source", r), "set feedback.unsubscribe.url and address",
                      "the events of %s arrive at the listener for unsubscribe links, which is off", r->source);
}

void pr_conf_pool_relays_check(const struct conf_check *k)
{
    for (size_t i = 0; i < k->c->feedback.n_relays; i++)
        if (k->c->feedback.relays[i].source != NULL)
            check_webhook(k, &k->c->feedback.relays[i]);
    for (size_t i = 0; i < k->c->n_sources; i++) {
        const struct pr_conf_source *s = &k->c->sources[i];
        if (s->name == NULL || pr_config_lacks(k->c, s))
            continue;
        if (pr_source_is_relay(s))
            check_relay(k, s);
        else if (s->daily_cap != 0)
            error_at(k, place(k, "sources[].daily_cap", s), "limit an address with warmup or limits[].rate_per_source",
                     "the source %s has a daily cap, but is not a relay", s->name);
    }
}
