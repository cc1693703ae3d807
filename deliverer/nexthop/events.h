/* events.h - the events a deliverer logs and their keys. Names are stable: people search for them.
 *
 *   delivery           info   an attempt for a recipient group (or one of its recipients, when their fates differ):
 *                             id rcpt nrcpts dest remote source status code enh stage delay_ms attempt_ms attempt tls
 *                             cipher cert reply
 *                             status: delivered deferred bounced aborted unknown
 *                             cipher, cert (verified, unverified): with TLS
 *                             tls_policy (dane, mta-sts): the domain or host has published one
 *                             proxy, local (the address it connected from): through a proxy
 *   callout            info   rcpt dest remote status code enh reply   a next hop was asked whether the address exists
 *                             status: exists deferred bounced aborted
 *   connection_failed  info   dest remote stage code reply         no mail was sent over it
 *   tls_fallback       warn   dest remote reason                   STARTTLS failed, again in clear
 *   tls_policy_failed  warn   domain remote policy result reason   a host does not meet what DANE or MTA-STS demands
 *   mta_sts_policy     info   domain id mode max_age               a policy was fetched
 *   mta_sts_failed     warn   domain id reason mail                a policy cannot be fetched
 *   dnssec_off         error  error                                the trusted name servers do not validate
 *   notes_dropped      warn   lane waiting                         the queue does not take policies and counts for TLS reports; further ones are lost
 *   mx_is_address      warn   domain                           an MX record contains an address: used, though other servers may reject it
 *   login_failed       error  dest remote login reason             a next hop refused the login: its mail waits
 *   login_unreadable   error  dest file reason                     a login cannot be read: its mail waits for a corrected file and a reload
 *   table_failed       error  table reason                         the table of logins cannot be read or queried
 *   source_lost        warn   source                               the machine lost the address
 *   proxy_failed       warn   source proxy reason                  a proxy cannot be used, nor its source until it works again
 *   proxy_back         info   source proxy                         the proxy works again
 *   proxy_address      warn   source proxy local                   the proxy connects from an address that the source does not have
 *   proxy_hangs_up     warn   source proxy                         several hosts in a row end the connection before the greeting
 *   not_tried          info   id rcpt dest source reason           the mail waits, and the host was not asked
 *   trying_again       info   id nrcpts dest remote stage reply    a deferral, after which the deliverer tries again at once
 *   lane_up            info   lane session                         the scheduler has registered the lane
 *   lane_lost          warn   lane                                 the scheduler is silent, or messages were lost: a new session begins
 *   goodbye_unanswered warn   lane                                 it stops without the answer of a shard, whose mail may wait for queue.hold_time
 *   job_malformed      error  lane shard                           a job that does not decode
 *   decompression_failed  warn  id what                          a content or dictionary arrived damaged: the scheduler decompresses the message
 *   journal_recovered  warn   records                              transactions of a process that died, reported now
 *   journal_damaged    error  path records
 *   dkim_key           error  domain selector file reason          a key that cannot be used
 *   dkim_failed        warn   id reason sent                       a message that could not be signed
 *   content_check      info   id action where line text            a rule of delivery.checks
 *   checks_failed      error  error                                a file or line of delivery.checks or of a status filter
 *   generic_table_failed  error  table reason                    a table of rewrite.generic
 *   deliverer_ready, deliverer_stopping, deliverer_failed */
#ifndef PR_DELIVERER_SHELL_EVENTS_H
#define PR_DELIVERER_SHELL_EVENTS_H

#define EV_DELIVERY "delivery"
#define EV_NOT_TRIED "not_tried"
#define EV_TRYING_AGAIN "trying_again"
#define EV_CALLOUT "callout"
#define EV_CONNECTION_FAILED "connection_failed"
#define EV_TLS_FALLBACK "tls_fallback"
#define EV_TLS_POLICY_FAILED "tls_policy_failed"
#define EV_STS_POLICY "mta_sts_policy"
#define EV_STS_FAILED "mta_sts_failed"
#define EV_DNSSEC_OFF "dnssec_off"
#define EV_NOTES_DROPPED "notes_dropped"
#define EV_MX_IS_ADDRESS "mx_is_address"
#define EV_LOGIN_FAILED "login_failed"
#define EV_LOGIN_UNREADABLE "login_unreadable"
#define EV_TABLE_FAILED "table_failed"
#define EV_SOURCE_LOST "source_lost"
#define EV_PROXY_FAILED "proxy_failed"
#define EV_PROXY_BACK "proxy_back"
#define EV_PROXY_ADDRESS "proxy_address"
#define EV_PROXY_HANGS_UP "proxy_hangs_up"
#define EV_LANE_UP "lane_up"
#define EV_LANE_LOST "lane_lost"
#define EV_GOODBYE_UNANSWERED "goodbye_unanswered"
#define EV_VERSION_REFUSED "node_version_refused"
#define EV_JOB_MALFORMED "job_malformed"
#define EV_DECOMPRESSION_FAILED "decompression_failed"
#define EV_JOURNAL_RECOVERED "journal_recovered"
#define EV_JOURNAL_DAMAGED "journal_damaged"
#define EV_DKIM_KEY "dkim_key"
#define EV_DKIM_FAILED "dkim_failed"
#define EV_CONTENT_CHECK "content_check"
#define EV_STATUS_FILTER_SLOW "status_filter_slow"
#define EV_CHECKS_FAILED "checks_failed"
#define EV_GENERIC_FAILED "generic_table_failed"
#define EV_REPLY_RULE "reply_rule_wrong"
#define EV_READY "deliverer_ready"
#define EV_STOPPING "deliverer_stopping"
#define EV_FAILED "deliverer_failed"

#endif
