/* What a newcomer and a scheduler send each other: requests, rosters, and addresses. */
#include <inttypes.h>

#include "common/base/assert.h"
#include "common/conf/joined.h"
#include "common/join/exchange.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_roster(struct pr_slice nodes)
{
    struct pr_buf text = {0};
    struct pr_roster *r = NULL;
    pr_buf_printf(&text, "postrider-roster 7 5 %" PRIx64 "\n", pr_hash(nodes, 0));
    pr_buf_add(&text, nodes);
    if (pr_roster_parse(pr_buf_slice(&text), &r) == 0) {
        struct pr_roster *newer = pr_roster_new(7, 6, r->nodes, r->n);
        struct pr_roster *same = pr_roster_new(7, 9, newer->nodes, newer->n);
        pr_assert(same->n == newer->n && !pr_roster_is_news(r, newer->head));
        pr_assert(pr_roster_is_news(same, newer->head) == (same->n > 0 && same->hash != newer->hash));
        pr_assert(pr_roster_is_news(r, PR_SLICE_LIT("none")) == (r->n > 0));
        pr_roster_unref(newer);
        pr_roster_unref(same);
    }
    pr_roster_unref(r);
    pr_buf_fini(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice text = pr_slice(data, size);
    struct pr_arena arena = {0};
    struct pr_join_request request;
    struct pr_hostport at;
    if (pr_join_request_parse(text, &arena, &request) == 0)
        pr_assert(pr_key_node_valid(pr_slice_str(request.node)) && pr_join_request_roles(&request) != 0);
    const char *address = pr_joined_address(&arena, text);
    pr_assert(address == NULL || pr_joined_port(&arena, address, PR_PORT_JOIN, &at));
    pr_assert(pr_join_token_roles(text) <= PR_JOIN_ROLES);
    try_roster(text);
    pr_arena_fini(&arena);
    return 0;
}
