#include "common/net/tls_thread.h"

#include <openssl/crypto.h>

void pr_tls_threads_may_outlast_main(void) { (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL); }

void pr_tls_thread_end(void) { OPENSSL_thread_stop(); }
