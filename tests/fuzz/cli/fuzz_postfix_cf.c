/* Any bytes as main.cf and as master.cf: entries come in order, and every expansion ends, with the same result each
 * time. */
#include "common/base/assert.h"
#include "deploy/cli/migrate/postfix/cf.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pf_config cf = {.directory = "/etc/postfix", .machine = "host"};
    cli_pf_parse_main(&cf, pr_slice(data, size));
    size_t in_main = cf.n_entries;
    cli_pf_parse_master(&cf, pr_slice(data, size));
    for (size_t i = 0; i < cf.n_entries && i < 100; i++) {
        const struct pf_entry *e = cf.entries[i];
        pr_assert(e->line > 0 && e->line <= size && (i == 0 || i == in_main || e->line >= cf.entries[i - 1]->line));
        const char *first = cli_pf_expand(&cf, e->service, e->name, true),
                   *again = cli_pf_expand(&cf, e->service, e->name, false);
        pr_assert(first == NULL ? again == NULL : strcmp(first, again) == 0 && strchr(first, '\n') == NULL);
    }
    cli_pf_config_fini(&cf);
    return 0;
}
