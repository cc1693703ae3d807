/* Any bytes as TOML, as PowerMTA's configuration and as a pattern: the tree is whole and shallow, and a sample is a
 * refusal. */
#include "common/base/assert.h"
#include "deploy/cli/migrate/bulk/powermta.h"

static void check_tree(const struct directive *block)
{
    for (const struct directive *d = block->first; d != NULL; d = d->next) {
        pr_assert(d->parent == block && d->depth <= DIRECTIVE_DEPTH_MAX + 1 && (d->next == NULL) == (block->last == d));
        check_tree(d);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct advice none;
    const struct cli c = {0};
    struct pr_buf sample = {0};
    for (unsigned toml = 0; toml < 2; toml++) {
        struct sending s;
        cli_sending_init(&s, &c, "product", "file");
        (toml ? cli_toml_parse : cli_powermta_parse)(&s.m, &s.root, "file", pr_slice(data, size));
        check_tree(&s.root);
        (toml ? cli_kumomta_shaping : cli_powermta_domains)(&s);
        cli_directives_report(&s.m, &s.root, &none);
        if (toml && cli_sample_reply(TEXT_OF(&s, pr_slice(data, size)), &sample))
            pr_assert(sample.ptr[0] == '4' || sample.ptr[0] == '5');
        cli_sending_fini(&s);
    }
    pr_buf_fini(&sample);
    return 0;
}
