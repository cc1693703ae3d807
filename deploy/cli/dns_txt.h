/* dns_txt.h - blocking DNS look-ups: a TXT record, the name of an address, the addresses of a name, any records. Owns:
 * nothing. Thread: main. */
#ifndef PR_DEPLOY_CLI_DNS_TXT_H
#define PR_DEPLOY_CLI_DNS_TXT_H

#include "common/base/buf.h"
#include "common/net/dns/resolver.h"

/* The only TXT record at name, its strings joined. servers: "address" or "address:port", separated by commas; NULL: the
 * name servers of this machine. PR_ENOTFOUND: there is none; PR_ECONFLICT: there are several; PR_EUNAVAIL:
 * no answer. *reterr_text gives details (static). */
PR_MUST_USE int cli_dns_txt(const char *servers, const char *name, uint64_t timeout_ms, struct pr_buf *out,
                            const char **reterr_text);
/* The first name in the reverse DNS for an address (text of either family). Returns the same errors. */
PR_MUST_USE int cli_dns_name_of(const char *servers, const char *address, uint64_t timeout_ms, struct pr_buf *out,
                                const char **reterr_text);
/* The addresses of the name, in the family of `like`, separated by blanks. */
PR_MUST_USE int cli_dns_addresses_of(const char *servers, const char *name, const char *like, uint64_t timeout_ms,
                                     struct pr_buf *out, const char **reterr_text);
/* Any records, by the resolver of the daemons. take is called if there are some. */
typedef void (*cli_dns_take_fn)(void *data, const struct pr_dns_answer *answer);
enum pr_dns_status cli_dns_ask(const char *servers, enum pr_dns_type type, const char *name, uint64_t timeout_ms, cli_dns_take_fn take,
                               void *data, const char **reterr_text);

#endif
