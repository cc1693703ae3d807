/* The conditions of restriction rules. Schema, validation, metrics and `explain` follow from these rows; the function
 * pr_condition_NAME in common/filter/access evaluates the condition.
 *
 * CONDITION(ID, name, first stage that knows it, default action, default reply: code, status, text,
 *           other members of struct pr_condition) */
CONDITION(ANY, any, CONNECT, REJECT, 554, "5.7.1", "Access denied", .forged = "everybody is meant")
CONDITION(TRUSTED_NETWORK, trusted_network, CONNECT, PERMIT, 554, "5.7.1", "Access denied", .postfix = "permit_mynetworks")
CONDITION(AUTHENTICATED, authenticated, MAIL, PERMIT, 554, "5.7.1", "Access denied", .postfix = "permit_sasl_authenticated")
CONDITION(UNAUTH_DESTINATION, unauth_destination, RCPT, REJECT, 550, "5.7.1", "Relaying denied", .only_there = true,
          .forged = "everybody is meant")
CONDITION(NO_REVERSE_CLIENT, no_reverse_client, CONNECT, REJECT, 550, "5.7.25", "Your address has no reverse DNS",
          .forged = "anybody can have such an address", .postfix = "reject_unknown_reverse_client_hostname", .postfix_code = 450)
CONDITION(UNKNOWN_CLIENT, unknown_client, CONNECT, REJECT, 550, "5.7.25", "Your address has no forward-confirmed reverse DNS",
          .forged = "anybody can have such an address",
          .postfix = "reject_unknown_client_hostname|reject_unknown_forward_client_hostname|reject_unknown_client", .postfix_code = 450)
CONDITION(NON_FQDN_HELO, non_fqdn_helo, HELO, REJECT, 504, "5.5.2", "EHLO needs a fully qualified host name",
          .forged = "a client says what it likes in EHLO",
          .postfix = "reject_non_fqdn_helo_hostname|reject_non_fqdn_hostname")
CONDITION(UNKNOWN_HELO, unknown_helo, HELO, REJECT, 550, "5.7.1", "The host name in your EHLO does not exist",
          .forged = "a client says what it likes in EHLO", .postfix = "reject_unknown_helo_hostname|reject_unknown_hostname", .postfix_code = 450)
CONDITION(NON_FQDN_SENDER, non_fqdn_sender, MAIL, REJECT, 504, "5.5.2", "The sender needs a fully qualified domain",
          .forged = "anybody can write any sender", .postfix = "reject_non_fqdn_sender")
CONDITION(UNKNOWN_SENDER_DOMAIN, unknown_sender_domain, MAIL, REJECT, 550, "5.1.8", "The sender's domain takes no mail",
          .forged = "anybody can write any sender", .postfix = "reject_unknown_sender_domain", .postfix_code = 450)
CONDITION(SENDER_LOGIN_MISMATCH, sender_login_mismatch, MAIL, REJECT, 553, "5.7.1", "Your login may not use this sender address",
          .forged = "anybody can write any sender")
CONDITION(NON_FQDN_RECIPIENT, non_fqdn_recipient, RCPT, REJECT, 504, "5.5.2", "The recipient needs a fully qualified domain",
          .only_there = true, .forged = "everybody is meant", .postfix = "reject_non_fqdn_recipient")
CONDITION(UNKNOWN_RECIPIENT_DOMAIN, unknown_recipient_domain, RCPT, REJECT, 550, "5.1.2", "The recipient's domain takes no mail",
          .only_there = true, .forged = "everybody is meant", .postfix = "reject_unknown_recipient_domain", .postfix_code = 450)
CONDITION(MULTI_RECIPIENT_BOUNCE, multi_recipient_bounce, DATA, REJECT, 550, "5.5.3", "A bounce must have only one recipient",
          .forged = "everybody is meant", .postfix = "reject_multi_recipient_bounce", .postfix_note = "In the list data.")
CONDITION(CLIENT_TABLE, client_table, CONNECT, AUTO, 554, "5.7.1", "Client refused: access denied", .table = true,
          .postfix = "check_client_access", .lookup = true)
CONDITION(HELO_TABLE, helo_table, HELO, AUTO, 554, "5.7.1", "Host name refused: access denied", .table = true,
          .forged = "a client says what it likes in EHLO", .postfix = "check_helo_access", .lookup = true)
CONDITION(SENDER_TABLE, sender_table, MAIL, AUTO, 554, "5.7.1", "Sender refused: access denied", .table = true,
          .forged = "anybody can write any sender", .postfix = "check_sender_access", .lookup = true)
CONDITION(RECIPIENT_TABLE, recipient_table, RCPT, AUTO, 554, "5.7.1", "Recipient refused: access denied", .only_there = true, .table = true,
          .postfix = "check_recipient_access", .lookup = true)
CONDITION(DNSBL, dnsbl, CONNECT, REJECT, 554, "5.7.1", "Your address is listed by", .score = true,
          .forged = "it matches untrusted clients", .postfix = "reject_rbl_client|reject_rbl", .zone = true)
CONDITION(DNSWL, dnswl, CONNECT, PERMIT, 554, "5.7.1", "Access denied", .score = true,
          .forged = "a client with a good reputation is still untrusted", .postfix = "permit_dnswl_client", .zone = true)
/* The status codes of the next four: RFC 7372. */
CONDITION(SPF, spf, MAIL, REJECT, 550, "5.7.23", "The sender's domain does not allow your address (SPF)",
          .results = "none|neutral|pass|fail|softfail|temperror|permerror", .forged = "anybody can pass SPF for their own domain")
CONDITION(DKIM, dkim, END, REJECT, 550, "5.7.20", "No signature of the message is valid (DKIM)",
          .results = "none|pass|fail|policy|temperror|permerror", .forged = "anybody can sign")
CONDITION(ARC, arc, END, REJECT, 550, "5.7.29", "The seals of the message are not valid (ARC)",
          .results = "none|pass|fail|temperror", .forged = "anybody can seal")
CONDITION(DMARC, dmarc, END, REJECT, 550, "5.7.26", "The domain in From has not authenticated the message (DMARC)",
          .results = "none|pass|fail|temperror|permerror", .forged = "anybody can pass DMARC for their own domain")
CONDITION(POLICY_SERVICE, policy_service, CONNECT, AUTO, 554, "5.7.1", "Access denied", .postfix = "check_policy_service",
          .postfix_note = "With the server in ingress.policy_services.")
CONDITION(CLASS, class, CONNECT, REJECT, 554, "5.7.1", "Access denied", .table = false)
CONDITION(UNVERIFIED_SENDER, unverified_sender, MAIL, AUTO, 550, "5.1.7", "Undeliverable address",
          .forged = "untrusted clients have addresses too", .postfix = "reject_unverified_sender", .postfix_code = 450)
CONDITION(UNVERIFIED_RECIPIENT, unverified_recipient, RCPT, AUTO, 550, "5.1.1", "Undeliverable address", .only_there = true,
          .forged = "everybody is meant", .postfix = "reject_unverified_recipient", .postfix_code = 450,
          .postfix_note = "Recipients of our own domains are asked about without a rule: see ingress.callouts.")
CONDITION(GREYLIST, greylist, RCPT, AUTO, 450, "4.2.0", "Greylisted, try again later", .only_there = true, .forged = "it matches untrusted clients",
          .postfix = "postgrey", .postfix_note = "With the settings in ingress.greylist.")
CONDITION(LIST, list, CONNECT, REJECT, 554, "5.7.1", "Access denied", .table = false)
CONDITION(AUTH_DESTINATION, auth_destination, RCPT, PERMIT, 554, "5.7.1", "Access denied", .only_there = true,
          .postfix = "permit_auth_destination")
CONDITION(FOREIGN_DESTINATION, foreign_destination, RCPT, REJECT, 554, "5.7.1", "Relay access denied", .only_there = true,
          .forged = "everybody is meant", .postfix = "reject_unauth_destination",
          .postfix_note = "Postrider always refuses such mail from clients that may not relay.")
CONDITION(INVALID_HELO, invalid_helo, HELO, REJECT, 501, "5.5.2", "The host name in your EHLO is invalid",
          .forged = "a client says what it likes in EHLO", .postfix = "reject_invalid_helo_hostname|reject_invalid_hostname")
CONDITION(PLAINTEXT_SESSION, plaintext_session, CONNECT, DEFER, 450, "4.7.1", "Session encryption is required",
          .forged = "everybody is meant", .postfix = "reject_plaintext_session")
CONDITION(UNLISTED_SENDER, unlisted_sender, MAIL, REJECT, 550, "5.1.0", "Sender refused: user unknown",
          .forged = "anybody can write any sender", .postfix = "reject_unlisted_sender",
          .postfix_note = "A sender whose transport is error: passes; refuse it in an access table.")
CONDITION(UNLISTED_RECIPIENT, unlisted_recipient, RCPT, REJECT, 550, "5.1.1", "Recipient refused: user unknown", .only_there = true,
          .postfix = "reject_unlisted_recipient", .postfix_note = "Without the rule they are refused after the list.")
CONDITION(OWNER_MISMATCH, owner_mismatch, MAIL, REJECT, 553, "5.7.1",
          "You are not logged in as an owner of this sender address", .forged = "anybody can write any sender",
          .postfix = "reject_sender_login_mismatch", .postfix_note = "With the tables in ingress.auth.sender_owners.")
CONDITION(AUTHENTICATED_OWNER_MISMATCH, authenticated_owner_mismatch, MAIL, REJECT, 553, "5.7.1",
          "Your login may not use this sender address", .forged = "anybody can write any sender",
          .postfix = "reject_authenticated_sender_login_mismatch", .postfix_note = "With the tables in ingress.auth.sender_owners.")
CONDITION(UNAUTHENTICATED_OWNER_MISMATCH, unauthenticated_owner_mismatch, MAIL, REJECT, 553, "5.7.1",
          "Log in to use this sender address", .forged = "anybody can write any sender",
          .postfix = "reject_unauthenticated_sender_login_mismatch", .postfix_note = "With the tables in ingress.auth.sender_owners.")
CONDITION(KNOWN_OWNER_MISMATCH, known_owner_mismatch, MAIL, REJECT, 553, "5.7.1",
          "You are not logged in as an owner of this sender address", .forged = "anybody can write any sender",
          .postfix = "reject_known_sender_login_mismatch", .postfix_note = "With the tables in ingress.auth.sender_owners.")
CONDITION(RHSBL_CLIENT, rhsbl_client, CONNECT, REJECT, 554, "5.7.1", "Your host name is listed by", .zone = true,
          .forged = "anybody can use a listed name", .postfix = "reject_rhsbl_client")
CONDITION(RHSBL_REVERSE_CLIENT, rhsbl_reverse_client, CONNECT, REJECT, 554, "5.7.1", "Your host name is listed by", .zone = true,
          .forged = "anybody can use a listed name", .postfix = "reject_rhsbl_reverse_client")
CONDITION(RHSBL_HELO, rhsbl_helo, HELO, REJECT, 554, "5.7.1", "The name in your EHLO is listed by", .zone = true,
          .forged = "anybody can use a listed name", .postfix = "reject_rhsbl_helo")
CONDITION(RHSBL_SENDER, rhsbl_sender, MAIL, REJECT, 554, "5.7.1", "The sender's domain is listed by", .zone = true,
          .forged = "anybody can use a listed name", .postfix = "reject_rhsbl_sender")
CONDITION(RHSBL_RECIPIENT, rhsbl_recipient, RCPT, REJECT, 554, "5.7.1", "The recipient's domain is listed by", .zone = true,
          .only_there = true, .forged = "anybody can use a listed name", .postfix = "reject_rhsbl_recipient")
CONDITION(RHSWL_CLIENT, rhswl_client, CONNECT, PERMIT, 554, "5.7.1", "Access denied", .zone = true,
          .forged = "a client with a good reputation is still untrusted", .postfix = "permit_rhswl_client")
CONDITION(REVERSE_CLIENT_TABLE, reverse_client_table, CONNECT, AUTO, 554, "5.7.1", "Client refused: access denied", .table = true,
          .forged = "a PTR record can have any name", .postfix = "check_reverse_client_hostname_access", .lookup = true)
CONDITION(LOGIN_TABLE, login_table, MAIL, AUTO, 554, "5.7.1", "Login refused: access denied", .table = true,
          .postfix = "check_sasl_access")
CONDITION(CERTIFICATE_TABLE, certificate_table, CONNECT, AUTO, 554, "5.7.1", "Client certificate refused: access denied", .table = true,
          .postfix = "check_ccert_access", .postfix_note = "With tls.client_certificate: ask in the listener.")
CONDITION(TRUSTED_CERTIFICATE, trusted_certificate, CONNECT, PERMIT, 554, "5.7.1", "Access denied", .postfix = "permit_tls_clientcerts",
          .postfix_note = "With the tables in ingress.trusted_certificates. Add `then: relay` to allow relaying.")
CONDITION(VERIFIED_CERTIFICATE, verified_certificate, CONNECT, PERMIT, 554, "5.7.1", "Access denied",
          .postfix = "permit_tls_all_clientcerts", .postfix_note = "With tls.client_ca in the listener. Add `then: relay` to allow relaying.")
