/* What else a daemon learns of its machine must follow from the seed too. No socket is ever opened. */
#include <openssl/evp.h>
#include <zmq.h>

#include "common/conf/load.h"
#include "common/conf/schema/schema.h"
#include "common/net/descriptors.h"
#include "common/net/filewatch.h"
#include "common/sys/clock.h"
#include "common/sys/heap.h"
#include "common/sys/memory_limit.h"
#include "common/sys/thread.h"
#include "system.h"

enum { SOME_SOCKET = (1 << 24) - 1 };

WRAP(int, clock_gettime, clockid_t id, struct timespec *ret)
{
    if (the_world() == NULL)
        return REAL(clock_gettime)(id, ret);
    uint64_t ms = id == CLOCK_THREAD_CPUTIME_ID ? 0
                  : id == CLOCK_REALTIME        ? pr_clock_now().wall.ms
                                                : pr_clock_now().mono.ms;
    *ret = (struct timespec){(time_t)(ms / 1000), (long)(ms % 1000 * 1000000)};
    return 0;
}

WRAP(ssize_t, getrandom, void *out, size_t n, unsigned flags)
{
    pr_random_bytes(out, n);
    return (ssize_t)n;
}

WRAP(int, RAND_bytes, unsigned char *out, int n)
{
    pr_random_bytes(out, (size_t)n);
    return 1;
}

WRAP(int, RAND_priv_bytes, unsigned char *out, int n) { return wrap_RAND_bytes(out, n); }

/* An RSA key would take longer than the rest of the run. */
WRAP(EVP_PKEY *, EVP_PKEY_Q_keygen, OSSL_LIB_CTX *library, const char *properties, const char *type, ...)
{
    uint8_t bytes[32];
    pr_random_bytes(bytes, sizeof bytes);
    return EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, bytes, sizeof bytes);
}

WRAP(int, zmq_curve_keypair, char *public_key, char *secret_key)
{
    uint8_t bytes[32];
    pr_random_bytes(bytes, sizeof bytes);
    return zmq_curve_public(public_key, zmq_z85_encode(secret_key, bytes, sizeof bytes));
}

WRAP(time_t, time, time_t *unused) { return (time_t)(pr_clock_now().wall.ms / 1000); }

WRAP(int, getsockopt, int fd, int level, int name, void *value, socklen_t *n) { return -1; }

/* The command would give the files to another user if the tests ran as root. */
WRAP(int, cli_node_user, const char *name, void *ret) { return 0; }

WRAP(int, gethostname, char *out, size_t size) { return snprintf(out, size, "machine") < 0; }

WRAP(int, socket, int family, int type, int protocol) { return SOME_SOCKET; }

WRAP(int, setsockopt, int fd, int level, int name, const void *value, socklen_t n) { return 0; }

WRAP(int, bind, int fd, const struct sockaddr *address, socklen_t n) { return 0; }

WRAP(int, listen, int fd, int backlog) { return 0; }

/* No server offers TLS. */
WRAP(int, SSL_CTX_set_default_verify_paths, void *context) { return 1; }

/* Each background thread of each start reads the shipped rules, which would be a tenth of a run's time. */
WRAP(int, pr_config_parse, struct pr_slice text, const char *name, struct pr_config **ret,
     struct pr_conf_errors **reterr)
{
    static struct pr_config *shipped;
    if (name == NULL || strcmp(name, "providers.yaml") != 0)
        return REAL(pr_config_parse)(text, name, ret, reterr);
    if (shipped == NULL)
        PR_TRY(REAL(pr_config_parse)(text, name, &shipped, reterr));
    *ret = pr_config_ref(shipped);
    return 0;
}

/* Compiling their patterns would be another tenth. */
WRAP(void *, pcre2_compile_8, const char *pattern, size_t n, uint32_t options, int *error, size_t *at, void *context)
{
    static struct pr_map compiled;
    const uint64_t key = pr_hash(n == SIZE_MAX ? pr_slice_str(pattern) : pr_slice(pattern, n), options);
    void *code = pr_map_get(&compiled, key);
    if (code == NULL && (code = REAL(pcre2_compile_8)(pattern, n, options, error, at, context)) != NULL)
        (void)pr_map_put(&compiled, key, code);
    return code;
}

WRAP(void, pcre2_code_free_8, void *code) {}

/* Each start searches the table of settings for the same items. */
WRAP(const struct conf_item *, pr_conf_next_child, const struct pr_conf_schema *s, const struct conf_item *parent,
     const struct conf_item *last)
{
    static struct pr_map found;
    const void *const question[] = {s, parent, last};
    const uint64_t key = pr_hash(pr_slice(question, sizeof question), 0);
    const struct conf_item **next = pr_map_get(&found, key);
    if (next == NULL) {
        next = pr_new(const struct conf_item *);
        *next = REAL(pr_conf_next_child)(s, parent, last);
        (void)pr_map_put(&found, key, next);
    }
    return *next;
}

unsigned uv_available_parallelism(void) { return 2; }
void pr_thread_lower_priority(void) {}
uint64_t pr_thread_waited_us(void) { return 0; }
size_t pr_heap_used(void) { return 0; }
struct pr_memory_limit pr_memory_limit(const char *root) { return (struct pr_memory_limit){.bytes = 8ULL << 30}; }
uint64_t pr_descriptors_limit(void) { return 65536; }
bool pr_descriptors_used_up(void) { return the_world()->running->ill == ILL_NO_FILES; }

struct pr_filewatch *pr_filewatch_new(uv_loop_t *loop, uint64_t poll_ms, void (*on_change)(void *data), void *data)
{
    return NULL;
}
void pr_filewatch_set(struct pr_filewatch *w, const char *const *paths, size_t n) {}
