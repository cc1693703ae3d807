#include "common/net/client/library.h"

#include <dlfcn.h>
#include <pthread.h>

static pthread_mutex_t library_lock = PTHREAD_MUTEX_INITIALIZER;

int pr_library_load(const struct library *l, void *functions, struct pr_buf *reterr_why)
{
    int rc = 0;
    (void)pthread_mutex_lock(&library_lock);
    void *handle = dlopen(l->file, RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
    if (handle == NULL) {
        pr_buf_printf(reterr_why, "the library %s is missing: install the package %s", l->file, l->package);
        rc = PR_EIO;
    }
    for (size_t i = 0; i < l->n_symbols && rc == 0; i++) {
        void *symbol = dlsym(handle, l->symbols[i].name);
        memcpy((char *)functions + l->symbols[i].offset, &symbol, sizeof symbol);
        if (symbol == NULL) {
            pr_buf_printf(reterr_why, "the library %s has no %s: upgrade the package %s", l->file, l->symbols[i].name, l->package);
            rc = PR_EIO;
        }
    }
    if (rc == 0 && l->start != NULL)
        l->start(functions);
    if (handle != NULL)
        (void)dlclose(handle); /* it stays: RTLD_NODELETE */
    (void)pthread_mutex_unlock(&library_lock);
    return rc;
}
