/* Any bytes as the value of a routing table: what is read fits a routing key, and never leads to a file, a program or a URL. */
#include <stdint.h>

#include "common/base/assert.h"
#include "common/conf/delivery/transport.h"
#include "common/conf/load.h"
#include "common/mail/routing_key.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_config *c = NULL;
    struct pr_buf transport = {0}, key = {0};
    int rc = pr_config_parse(PR_SLICE_LIT("hostname: mx.example\nroutes: [{domain: \"transport:slow\", via: mx}]\n"), "t.yaml", &c, NULL);
    pr_assert(rc == 0);
    if (pr_config_transport_read(c, pr_slice(data, size), &transport) == 0) {
        pr_assert(pr_mail_key_make(PR_SLICE_LIT("a.example"), pr_buf_slice(&transport), &key));
        const struct pr_conf_route *r = pr_config_route(c, pr_buf_slice(&key));
        pr_assert(!pr_route_kind(r)->agent || strncmp(r->text, "discard:", 8) == 0 || strncmp(r->text, "error:", 6) == 0);
        pr_assert(strstr(r->text, "no-route-for-this") == NULL || pr_slice_find_slice(pr_slice(data, size), PR_SLICE_LIT("no-route")) != SIZE_MAX);
    }
    pr_buf_fini(&transport);
    pr_buf_fini(&key);
    pr_config_unref(c);
    return 0;
}
