/* upload_proxy.h - a message that a content filter judges before the client is answered, as the last part of its upload. */
#ifndef PR_INGRESS_SHELL_UPLOAD_PROXY_H
#define PR_INGRESS_SHELL_UPLOAD_PROXY_H

#include "common/conf/config.h"

/* How much longer a client of the listener may have to wait for that at the end of a message. */
uint64_t ing_proxy_filter_ms(const struct pr_config *c, const struct pr_conf_listener *l);

#endif
