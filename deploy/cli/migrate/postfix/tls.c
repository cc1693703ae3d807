/* tls.c - certificates, security levels, protocols and ciphers, for listeners and for delivery. */
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "common/sys/file.h"
#include "deploy/cli/migrate/postfix/convert.h"

enum { TLS12 = 1, TLS13 = 2 };

/* The prefix of a side's parameters: "smtpd_tls", "smtp_tls" or "lmtp_tls". */
#define OF(side, name) PF_FORMAT(v, "%s_%s", side, name)

static unsigned version_bit(const char *name)
{
    return cli_pf_among(name, "TLSv1.2 *303") ? TLS12 : cli_pf_among(name, "TLSv1.3 *304") ? TLS13 : 0;
}

/* max_path may be NULL. */
static void protocols(struct pf_view v, const char *name, const char *min_path, const char *max_path)
{
    unsigned allowed = TLS12 | TLS13, listed = 0;
    bool has_list = false;
    for (const char **w = cli_pf_split(&v.x->cf, cli_pf_take(v, name, min_path), ",: \t"); *w != NULL; w++) {
        unsigned bit = version_bit(*w + strspn(*w, "!<>="));
        if (**w == '!' || **w == '>') {
            allowed &= **w == '!' ? ~bit : ~(bit >> 1);
        } else if (**w == '<') {
            allowed &= bit | bit >> 1;
        } else {
            has_list = true;
            listed |= bit;
        }
    }
    allowed &= has_list ? listed : allowed;
    if (allowed == TLS13 || pf_overridden(v, name) || (max_path == NULL && pf_text(v.map, "tls_min_version") != NULL))
        cli_pf_set(v, name, min_path, json_string(allowed == TLS13 ? "TLSv1.3" : "TLSv1.2"));
    if (allowed == TLS12 && max_path != NULL)
        cli_pf_set(v, name, max_path, json_string("TLSv1.2"));
    if (allowed == 0)
        cli_pf_not_possible(
            v, name, "It allows only versions before TLS 1.2, which Postrider never uses: update the other side.");
}

static void ciphers(struct pf_view v, const char *side, bool mandatory, const char *path)
{
    const char *name = OF(side, mandatory ? "mandatory_ciphers" : "ciphers"), *grade = cli_pf_take(v, name, path);
    const char *source = pf_eq(grade, "high") ? "tls_high_cipherlist" : "tls_medium_cipherlist";
    const char *excluded = PF_FORMAT(v, "%s %s", cli_pf_take(v, OF(side, "exclude_ciphers"), path),
                                     mandatory ? cli_pf_take(v, OF(side, "mandatory_exclude_ciphers"), path) : "");
    const char **w = cli_pf_split(&v.x->cf, excluded, ",: \t");
    struct pr_buf list = {0};
    if (!pf_eq(grade, "high") && !pf_given(v, source) && *w == NULL)
        return;
    for (pr_buf_str(&list, cli_pf_take(v, source, path)); *w != NULL; w++)
        pr_buf_printf(&list, ":!%s", *w);
    cli_migration_set(v.map, path, cli_migration_string(pr_buf_cstr(&list)),
                      PF_FORMAT(v, "%s, *_exclude_ciphers", name));
    pr_buf_fini(&list);
}

static void curves(struct pf_view v, const char *path)
{
    struct pr_buf list = {0};
    for (const char **w = pf_words(v, cli_pf_peek(v, "tls_eecdh_auto_curves")); *w != NULL; w++)
        pr_buf_printf(&list, "%s%s", list.len > 0 ? ":" : "", *w);
    if (pf_given(v, "tls_eecdh_auto_curves") && list.len > 0)
        cli_pf_set(v, "tls_eecdh_auto_curves", path, cli_migration_string(pr_buf_cstr(&list)));
    pr_buf_fini(&list);
}

/* ---- certificates ---- */

static bool file_has(const char *path, const char *text, bool if_unreadable)
{
    struct pr_buf b = {0};
    bool has = pr_file_read(path, PF_FILE_MAX, &b) != 0 ? if_unreadable : strstr(pr_buf_cstr(&b), text) != NULL;
    pr_buf_wipe(&b);
    return has;
}

/* Each key is followed by its certificates, in the same file or the next. */
static void add_chains(struct pf_view v, const char *name, const char **files, json_t *pairs)
{
    for (; *files != NULL; files++) {
        const char *key = cli_pf_path(v, *files);
        bool apart = files[1] != NULL && !file_has(key, "BEGIN CERTIFICATE", strstr(basename(key), "key") == NULL);
        if (!file_has(key, "PRIVATE KEY", true))
            cli_pf_not_possible(
                v, name, PF_FORMAT(v, "A chain must be in one file: append %s to the certificate before it.", key));
        else
            json_array_append_new(
                pairs, json_pack("{ssss}", "certificate", apart ? cli_pf_path(v, *++files) : key, "key", key));
    }
}

/* A list of {certificate, key}. */
static json_t *certificates(struct pf_view v, const char *side, const char *path)
{
    static const char *const kinds[] = {"", "ec", "d"};
    json_t *pairs = json_array();
    add_chains(v, OF(side, "chain_files"), pf_words(v, cli_pf_take(v, OF(side, "chain_files"), path)), pairs);
    for (size_t i = 0, chains = json_array_size(pairs); chains == 0 && i < PR_ARRAY_LEN(kinds); i++) {
        const char *certificate = cli_pf_take(v, PF_FORMAT(v, "%s_%scert_file", side, kinds[i]), path);
        const char *key = cli_pf_take(v, PF_FORMAT(v, "%s_%skey_file", side, kinds[i]), path);
        if (certificate[0] != '\0' && !pf_eq(certificate, "none"))
            json_array_append_new(pairs, json_pack("{ssss}", "certificate", cli_pf_path(v, certificate), "key",
                                                   cli_pf_path(v, key[0] == '\0' ? certificate : key)));
    }
    cli_pf_not_needed(v, PF_FORMAT(v, "%s_*cert_file %s_*key_file", side, side), "The chain files replace it.");
    return pairs;
}

static X509 *next_certificate(BIO *file) { return file == NULL ? NULL : PEM_read_bio_X509(file, NULL, NULL, NULL); }

/* OpenSSL completes a lone certificate with intermediate ones from the file of authorities. */
static bool completes_chain(const char *ca_file, const char *certificate_file)
{
    BIO *own = BIO_new_file(certificate_file, "r"), *authorities = BIO_new_file(ca_file, "r");
    X509 *leaf = next_certificate(own), *second = next_certificate(own);
    bool completes = false;
    for (X509 *ca; leaf != NULL && second == NULL && (ca = next_certificate(authorities)) != NULL; X509_free(ca))
        completes = completes || (X509_check_issued(ca, leaf) == X509_V_OK && X509_self_signed(ca, 0) != 1);
    X509_free(leaf);
    X509_free(second);
    BIO_free(own);
    BIO_free(authorities);
    ERR_clear_error();
    return completes;
}

static bool server_certificates(struct pf_view v)
{
    static const char sni[] = "tls_server_sni_maps";
    json_t *pairs = certificates(pf_top(v), "smtpd_tls", "ingress.certificates"), *names = json_object(), *pair;
    const char *authorities = cli_pf_peek(v, "smtpd_tls_CAfile"), *name, *rest;
    size_t i;
    for (const char **w = pf_words(v, cli_pf_take(pf_top(v), sni, "ingress.certificates, chosen by the names in them"));
         *w != NULL; w++) {
        const char **lines = cli_pf_lines(v, *w);
        if (lines == NULL)
            cli_pf_not_possible(
                v, sni,
                "Its entries cannot be listed: add the certificates to ingress.certificates and to the listeners.");
        for (; lines != NULL && *lines != NULL; lines++)
            add_chains(v, sni, pf_words(v, *lines + strcspn(*lines, " \t")), pairs);
    }
    json_array_foreach (pairs, i, pair) {
        const char *file = pf_text(pair, "certificate");
        json_object_set_new(names,
                            cli_pf_add_named(v, "ingress.certificates", cli_pf_cut(v, basename(file), '.', &rest),
                                             json_incref(pair), NULL),
                            json_true());
        if (authorities[0] != '\0' && completes_chain(cli_pf_path(v, authorities), file))
            cli_pf_not_possible(
                v, "smtpd_tls_CAfile",
                PF_FORMAT(v, "Postfix sends intermediate certificates from it: append them to %s.", file));
        else if (authorities[0] != '\0' || cli_pf_peek(v, "smtpd_tls_CApath")[0] != '\0')
            PF_STEP(v,
                    "Make sure that %s contains its intermediate certificates: Postrider adds none from "
                    "smtpd_tls_CAfile or CApath.",
                    file);
    }
    json_object_foreach (names, name, pair) {
        cli_migration_append(v.map, "tls.certificates", json_string(name), NULL);
    }
    json_decref(names);
    json_decref(pairs);
    return i > 0;
}

/* ---- listeners ---- */

static const char *server_mode(struct pf_view v)
{
    const char *level = cli_pf_take(v, "smtpd_tls_security_level", "tls.mode");
    bool use = cli_pf_yes(v, "smtpd_use_tls", "tls.mode"), enforce = cli_pf_yes(v, "smtpd_enforce_tls", "tls.mode");
    if (cli_pf_yes(v, "smtpd_tls_wrappermode", "tls.mode"))
        return "implicit";
    if (level[0] == '\0')
        return enforce ? "required" : use ? "offered" : "none";
    return pf_eq(level, "none") ? "none" : pf_eq(level, "may") ? "offered" : "required";
}

static void client_certificates(struct pf_view v, bool mandatory)
{
    bool require = cli_pf_yes(v, "smtpd_tls_req_ccert", "tls.client_certificate") && mandatory;
    if (!cli_pf_yes(v, "smtpd_tls_ask_ccert", "tls.client_certificate") && !require) {
        cli_pf_not_needed(v, "smtpd_tls_CA* smtpd_tls_fingerprint_digest smtpd_tls_ccert_verifydepth",
                          "Clients are not asked for certificates.");
        return;
    }
    pf_put(v.map, "tls.client_certificate", require ? "require" : "ask");
    cli_pf_row(v, (struct pf_row){"smtpd_tls_CAfile", "tls.client_ca", PF_PATH, PF_IF_GIVEN});
    cli_pf_row(v, (struct pf_row){"smtpd_tls_CApath", "tls.client_ca_dir", PF_PATH, PF_IF_GIVEN});
    cli_pf_row(pf_as(pf_top(v), NULL),
               (struct pf_row){"smtpd_tls_fingerprint_digest", "ingress.fingerprint_digest", PF_TEXT, PF_ALWAYS});
}

static void server_options(struct pf_view v)
{
    cli_pf_set(v, "tls_preempt_cipherlist", "tls.cipher_order",
               cli_pf_yes(v, "tls_preempt_cipherlist", "tls.cipher_order") ? NULL : json_string("client"));
    cli_pf_row(v, (struct pf_row){"smtpd_tls_received_header", "received.tls", PF_BOOL, PF_ALWAYS});
    for (const char **w = pf_words(v, cli_pf_peek(v, "tls_ssl_options")); *w != NULL; w++)
        if (pf_eq(*w, "NO_TICKET"))
            cli_pf_set(v, "tls_ssl_options", "tls.tickets", json_false());
        else if (!cli_pf_among(*w, "NO_COMPRESSION NO_RENEGOTIATION 0x40000000"))
            cli_pf_not_possible(v, "tls_ssl_options", PF_FORMAT(v, "Set %s in /etc/ssl/openssl.cnf.", *w));
}

void cli_pf_server_tls(struct pf_view v)
{
    const char *mode = server_mode(v);
    bool mandatory = cli_pf_among(mode, "required implicit");
    cli_migration_set(v.map, "tls.mode", json_string(mode), "smtpd_tls_security_level, smtpd_tls_wrappermode");
    if (pf_eq(mode, "none") || !server_certificates(v)) {
        pf_put(v.map, "tls.mode", "none");
        cli_pf_not_needed(v, "smtpd_tls_* tls_preempt_cipherlist tls_server_sni_maps",
                          "It applies to a listener without TLS.");
        if (mandatory) {
            json_object_set_new(v.x->closed, pf_text(v.map, "name"), json_true());
            PF_STEP(v,
                    "The listener %s requires TLS and has no certificate, so it takes no mail, as in Postfix. Set one "
                    "and convert again.",
                    pf_text(v.map, "name"));
        }
        return;
    }
    protocols(v, mandatory ? "smtpd_tls_mandatory_protocols" : "smtpd_tls_protocols", "tls.min_version",
              "tls.max_version");
    ciphers(v, "smtpd_tls", mandatory, "tls.ciphers");
    curves(v, "tls.curves");
    server_options(v);
    client_certificates(v, mandatory);
    cli_pf_not_needed(v, "smtpd_tls_*ciphers smtpd_tls_*protocols",
                      "It applies to a security level that is not used here.");
}

/* ---- delivery ---- */

/* client: "smtp" or "lmtp". */
static const char *client_mode(struct pf_view v, const char *client, const char *hop, const char *path)
{
    const char *name = OF(client, "tls_security_level"), *level = cli_pf_take(v, name, path);
    bool use = cli_pf_yes(v, OF(client, "use_tls"), path), enforce = cli_pf_yes(v, OF(client, "enforce_tls"), path);
    /* Only an exception for one transport stays without TLS. */
    if (level[0] == '\0' ? !enforce && !use : pf_eq(level, "none"))
        return pf_overridden(v, name) || pf_overridden(v, OF(client, "use_tls")) ? "none" : "opportunistic";
    if (level[0] == '\0')
        return !enforce                                                  ? "opportunistic"
               : cli_pf_yes(v, OF(client, "tls_enforce_peername"), path) ? "verified"
                                                                         : "required";
    if (pf_eq(level, "may") || (pf_eq(level, "dane") && !pf_eq(cli_pf_peek(v, "smtp_dns_support_level"), "dnssec")))
        return "opportunistic";
    if (cli_pf_among(level, "dane dane-only"))
        return level;
    if (pf_eq(level, "encrypt"))
        return "required";
    if (!pf_eq(level, "verify") &&
        !(pf_eq(level, "secure") && strchr(hop, '[') != NULL)) /* only then is the host the next hop */
        cli_pf_hold(
            v, name,
            "There is no such level for all destinations: list them in delivery.tls_policies, with names or ca_file.");
    return "verified";
}

static void own_certificate(struct pf_view v, const char *side, const char *certificate_path, const char *key_path)
{
    json_t *pairs = certificates(v, side, certificate_path), *first = json_array_get(pairs, 0);
    if (first != NULL) {
        pf_put(v.map, certificate_path, pf_text(first, "certificate"));
        pf_put(v.map, key_path, pf_text(first, "key"));
    }
    if (json_array_size(pairs) > 1)
        PF_STEP(v, "Check %s%s: only the first of Postfix's client certificates is used.", v.prefix, certificate_path);
    json_decref(pairs);
}

void cli_pf_client_tls(struct pf_view v)
{
    cli_pf_set(v, "smtp_tls_security_level", "tls",
               json_string(client_mode(v, "smtp", cli_pf_peek(v, "relayhost"), "tls")));
    if (pf_eq(cli_pf_peek(v, "smtp_tls_security_level"), "none"))
        PF_STEP(v, "Mail now uses TLS where it is offered. List exceptions in delivery.tls_policies.");
    cli_pf_set(v, "smtp_tls_policy_maps", "tls_table", json_string(cli_pf_one_table(v, "smtp_tls_policy_maps")));
    if (cli_pf_peek(v, "smtp_tls_policy_maps")[0] != '\0' &&
        (cli_pf_peek(v, "relayhost")[0] != '\0' || cli_pf_peek(v, "transport_maps")[0] != '\0' ||
         cli_pf_peek(v, "sender_dependent_relayhost_maps")[0] != '\0' ||
         cli_pf_peek(v, "sender_dependent_default_transport_maps")[0] != '\0'))
        PF_STEP(v, "A domain that needs TLS by smtp_tls_policy_maps now needs it at a relay host too: make sure that "
                   "your relay hosts offer TLS.");
    cli_pf_row(v, (struct pf_row){"smtp_tls_CAfile", "tls_ca_file", PF_PATH, PF_IF_GIVEN});
    cli_pf_row(v, (struct pf_row){"smtp_tls_CApath", "tls_ca_dir", PF_PATH, PF_IF_GIVEN});
    protocols(v, "smtp_tls_protocols", "tls_min_version", "tls_max_version");
    protocols(v, "smtp_tls_mandatory_protocols", "tls_mandatory_min_version", NULL);
    ciphers(v, "smtp_tls", false, "tls_ciphers");
    ciphers(v, "smtp_tls", true, "tls_mandatory_ciphers");
    curves(v, "tls_curves");
    cli_pf_set(v, "tls_required_enable", "tls_required_header",
               json_boolean(cli_pf_yes(v, "tls_required_enable", "tls_required_header")));
    bool unsigned_mx =
        pf_eq(pf_text(v.map, "tls"), "dane") && !pf_eq(cli_pf_peek(v, "smtp_tls_dane_insecure_mx_policy"), "may");
    cli_pf_set(v, "smtp_tls_dane_insecure_mx_policy", "dane_unsigned_mx", unsigned_mx ? json_true() : NULL);
    own_certificate(v, "smtp_tls", "tls_certificate", "tls_key");
}

static bool has_tls_options(struct pf_view v)
{
    for (size_t i = 0; i < v.x->cf.n_entries; i++)
        if (v.x->cf.entries[i]->service == v.service && v.x->cf.entries[i]->value != NULL &&
            cli_pf_among(v.x->cf.entries[i]->name, "smtp_*tls* tls_*"))
            return true;
    return false;
}

void cli_pf_route_tls(struct pf_view v)
{
    const char *client = v.service->command, *side = OF(client, "tls"), *via = pf_text(v.map, "via");
    if (cli_pf_yes(v, OF(side, "wrappermode"), "tls.implicit"))
        cli_pf_set(v, OF(side, "wrappermode"), "tls.implicit", json_true());
    if (pf_eq(client, "smtp") && !has_tls_options(v))
        return;
    bool local = pf_after(via, "lmtp:unix:") != NULL;
    const char *mode = local ? "none" : client_mode(v, client, via, "tls.mode");
    bool mandatory = !cli_pf_among(mode, "opportunistic dane");
    if (!local)
        cli_pf_set(v, OF(side, "security_level"), "tls.mode", json_string(mode));
    if (pf_eq(mode, "none")) {
        cli_pf_not_needed(v, pf_eq(client, "lmtp") ? "lmtp_*tls*" : "", "LMTP is used without TLS.");
        return;
    }
    protocols(v, OF(side, mandatory ? "mandatory_protocols" : "protocols"), "tls.min_version", NULL);
    ciphers(v, side, mandatory, "tls.ciphers");
    cli_pf_row(v, (struct pf_row){OF(side, "CAfile"), "tls.ca_file", PF_PATH, PF_IF_GIVEN});
    own_certificate(v, side, "tls.certificate", "tls.key");
    cli_pf_not_needed(v, "[sl]mtp_tls_*ciphers [sl]mtp_tls_*protocols",
                      "It applies to a security level that is not used here.");
}
