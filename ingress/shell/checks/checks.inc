/* All checks, in the order in which they are asked. CHECK(name) is `const struct check ing_check_name`. */
CHECK(harmful)
CHECK(import)
CHECK(screen)
CHECK(rates)
CHECK(client_name)
CHECK(hosted) /* before all that treat strangers' domains differently */
CHECK(verify) /* before the restriction lists, which may ask for its results */
CHECK(restrictions)
CHECK(sender_login)
CHECK(rewriting) /* after the ones above, which must see the address that the client gave */
CHECK(own_domains)
CHECK(hosted_aliases)
CHECK(dead_end)
CHECK(recipients)
CHECK(sender_faults)
CHECK(suppressed)
CHECK(recipient_rates) /* after these, so that refused recipients do not count */
CHECK(admission)
CHECK(milters)         /* they hear only of what all others accept */
