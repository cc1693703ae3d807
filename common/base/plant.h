/* plant.h - lets a test crash the process at a chosen message: POSTRIDER_PLANT=PLACE:TEXT aborts the process when it reaches that place
 * with a text that contains TEXT. pr_test_asks tells whether a variable of the environment is "1".
 * Only builds with AddressSanitizer have them; in all others the calls do nothing. Thread: any. */
#ifndef PR_BASE_PLANT_H
#define PR_BASE_PLANT_H

#include "common/base/slice.h"

#if defined(__has_feature)
#if __has_feature(address_sanitizer)
#define PR_PLANTS
#endif
#endif

#ifdef PR_PLANTS
#include <stdlib.h>

static inline void pr_plant(const char *place, struct pr_slice text)
{
    const char *planted = getenv("POSTRIDER_PLANT");
    struct pr_slice what;
    if (planted != NULL && pr_slice_eq(pr_slice_cut(pr_slice_str(planted), ':', &what), pr_slice_str(place)) && what.len > 0 &&
        pr_slice_find_slice(text, what) != SIZE_MAX)
        abort();
}

static inline bool pr_test_asks(const char *variable) { return pr_slice_eq_str(pr_slice_str(getenv(variable)), "1"); }
#else
static inline bool pr_test_asks(const char *variable)
{
    (void)variable;
    return false;
}

static inline void pr_plant(const char *place, struct pr_slice text)
{
    (void)place;
    (void)text;
}
#endif

#endif
