/* url.h - URLs for HTTP and HTTPS. Owns: nothing; the parts borrow from the text. Thread: any. */
#ifndef PR_CONF_URL_H
#define PR_CONF_URL_H

#include "common/base/slice.h"

struct conf_url {
    struct pr_slice scheme, server; /* host:port */
    struct pr_slice host;
};
bool pr_conf_parse_url(const char *text, struct conf_url *ret);
/* Nobody on the network can read or change a request: the URL has https, or a loopback address. */
bool pr_conf_url_is_secure(const char *text);

#endif
