#include "common/sys/choices.h"

#include <stdlib.h>

#include "common/base/slice.h"
#include "common/sys/clock.h"

uint64_t pr_choices_seed(const char *owner, uint64_t number)
{
    struct pr_slice fixed = pr_slice_str(getenv("POSTRIDER_TEST_SEED"));
    return fixed.len == 0 ? pr_random_seed() : pr_hash(fixed, pr_hash(pr_slice_str(owner), number));
}
