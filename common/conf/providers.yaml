# The large mailbox providers: which mail exchangers are theirs, their limits, and what their refusals mean. This file is compiled in. Its
# rules always apply, its providers and limits with `provider_file: shipped`. A copy that is named in provider_file takes its place.
providers:
  - {name: google, domains: ["mx:.google.com", "mx:.googlemail.com"]}
  - {name: outlook, domains: ["mx:.olc.protection.outlook.com"]}
  - {name: microsoft365, domains: ["mx:.mail.protection.outlook.com", "mx:.mx.microsoft"]}
  - {name: yahoo, domains: ["mx:.yahoodns.net"]}
  - {name: apple, domains: ["mx:.mail.icloud.com"]}
  - {name: orange, domains: ["mx:.orange.fr"]}

# Only numbers that a provider has published. Google, Microsoft 365 and Apple publish none, so "*" applies to each of them as a whole; so it
# does to Outlook.com, which allows up to 500 connections. `connections: auto` stays within that.
limits:
  # All other domains with the same exchangers share their limits, too.
  - {destination: "mx:*"}
  # Yahoo closes the connection after that, without a reply. help.yahoo.com/kb/SLN3433.html, 2026-12
  - {destination: yahoo, messages_per_connection: 20}
  # Orange's postmaster page, as KumoMTA's shaping.toml quotes it, 2026-12. Senders report that it counts for each address.
  - {destination: orange, connections: auto, connections_per_source: 3}

# The first rule that matches decides; those of the configuration come before these. Each is tried on its sample when it is loaded.
# Samples are whole replies, because later sentences can change which rule matches. `threshold` marks replies that good mail gets now
# and then: so many messages in a row must get them. `domains: 1` marks replies that only the provider
# itself gives, never one of its customers. `adaptive` marks replies about volume for which no waiting time is published.
replies:
  # Google: "Gmail SMTP errors and codes", support.google.com/a/answer/3726730
  - name: gmail-recipient-rate
    match: '^(450 4|550 5)\.2\.1 .*receiving e?mail (too quickly|at a rate)'
    about: recipient
    then: retry
    sample: "550 5.2.1 The user you are trying to contact is receiving email at a rate that prevents additional messages from being delivered. For more information, go to https://support.google.com/mail/?p=ReceivingRatePerm - gsmtp"
    seen: "2026-02-15, Google"
  - name: gmail-domain-rate
    match: '^421 4\.7\.28 .*your (DKIM|SPF) domain( \[(?<domain>[\w.-]+\.[\w-]+))?'
    about: sender
    then: wait
    for: 10m
    sample: "421 4.7.28 Gmail has detected an unusual rate of unsolicited email originating from your DKIM domain [example.com 35]. To protect our users from spam, email sent from your domain has been temporarily rate limited. To review our bulk email senders guidelines, go to https://support.google.com/mail/?p=UnsolicitedRateLimitError - gsmtp"
    seen: "2026-02-15, Google"
  - name: gmail-content-rate
    match: '^421 4\.7\.28 .*URL domain'
    about: campaign
    then: wait
    for: 10m
    sample: "421 4.7.28 Gmail has detected an unusual rate of unsolicited email containing one of your URL domains. To protect our users from spam, email with the URL has been temporarily rate limited. To review our bulk email senders guidelines, go to https://support.google.com/mail/?p=UnsolicitedRateLimitError - gsmtp"
    seen: "2026-02-15, Google"
  - name: gmail-message-rate
    match: '^421 4\.7\.28 .*same Message-ID'
    about: message
    then: retry
    sample: "421 4.7.28 Gmail has detected this sender exceeded the quota for sending messages that have the same Message-ID:. To best protect our users, the message has been temporarily rejected. For more information, go to https://support.google.com/mail/answer/188131 - gsmtp"
    seen: "2026-02-15, Google"
  - name: gmail-rate
    match: '^421 4\.7\.28 '
    about: source
    then: wait
    for: 10m
    domains: 1
    sample: "421 4.7.28 Gmail has detected an unusual rate of email originating from your IP address [192.0.2.1 15]. To protect our users from spam, email sent from your IP address has been temporarily rate limited. To review our bulk email senders guidelines, go to https://support.google.com/mail/?p=UnsolicitedRateLimitError - gsmtp"
    seen: "2026-02-15, Google"
  - name: gmail-ptr
    match: '^(451 4\.7\.23|550 5\.7\.25|421 4\.7\.0) .*PTR record'
    about: source
    then: wait
    for: 1h
    domains: 1
    sample: "421 4.7.0 The IP address sending this message does not have a PTR record, or the corresponding forward DNS entry does not point to the sending IP. To protect our users from spam, email sent from your IP address has been temporarily rate limited. For more information, go to https://support.google.com/mail/answer/81126 - gsmtp"
    seen: "2026-02-15, Google"
  - name: gmail-authentication
    match: '^(4\d\d 4|421 5|550 5)\.7\.(24|26|27|30|32|40) '
    about: sender
    then: wait
    for: 1h
    threshold: 3
    sample: "421 4.7.26 This email has been rate limited because it is unauthenticated. Gmail requires all senders to authenticate with either SPF or DKIM. Authentication results: DKIM = did not pass SPF [example.com] with ip: [192.0.2.1] = did not pass. To resolve this issue, go to https://support.google.com/mail/answer/81126 - gsmtp"
    seen: "2026-02-15, Google"
  - name: gmail-source-reputation
    match: '^(421 4\.7\.0|550 5\.7\.1) .*(low reputation of the sending IP|IP you\S+re using to send e?mail is not authorized)'
    about: source
    then: wait
    for: 1h
    domains: 1
    sample: "550 5.7.1 [192.0.2.1] The IP you're using to send mail is not authorized to send email directly to our servers. Please use the SMTP relay at your service provider instead. For more information, go to https://support.google.com/mail/?p=NotAuthorizedError - gsmtp"
    seen: "2026-02-15, Google"
  - name: gmail-domain-reputation
    match: '^(421 4\.7\.0|550 5\.7\.1) .*low reputation of the sending domain'
    about: sender
    then: wait
    for: 1h
    threshold: 3
    sample: "550 5.7.1 This message is likely suspicious due to the very low reputation of the sending domain. To best protect our users from spam, the message has been blocked. For more information, go to https://support.google.com/mail/answer/188131 - gsmtp"
    seen: "2026-02-15, Google"

  # Microsoft: "Troubleshooting", Outlook.com Postmaster; replies of Exchange Online
  - name: microsoft-rate
    match: '^421 .*\bRP-00[1-3]\b'
    about: source
    then: wait
    for: 10m
    domains: 1
    adaptive: true
    sample: "421 RP-001 (BAY004-MC1F59) Unfortunately, some messages from 192.0.2.1 weren't sent. Please try again. We have limits for how many messages can be sent per hour and per day. You can also refer to http://mail.live.com/mail/troubleshooting.aspx#errors."
    seen: "2025-12-03, Microsoft"
  - name: microsoft-throttled
    match: '^451 4\.7\.(500|65[0-9]) '
    about: source
    then: wait
    for: 10m
    adaptive: true
    sample: "451 4.7.650 The mail server [192.0.2.1] has been temporarily rate limited due to IP reputation. For e-mail delivery information, see https://postmaster.live.com (S775)"
    seen: "2025-12-03, in logs"
  - name: microsoft-customer-list
    match: '^550 5\.7\.513 '
    about: source
    then: wait
    for: 2h
    domains: 20
    sample: "550 5.7.513 Service unavailable, Client host [192.0.2.1] blocked by firm.example using Customer Block list (AS16012607)"
    seen: "2025-12-03, Microsoft"
  - name: microsoft-blocked
    match: '^550 (5\.7\.1 .*\(S(?!8002)\d{4}\)|(5\.\d\.\d+ )?.*\b(SC|DY|OU)-00\d\b|5\.7\.(511|60[6-9]|6[1-4]\d) )'
    about: source
    then: wait
    for: 2h
    sample: "550 5.7.1 Unfortunately, messages from [192.0.2.1] weren't sent. Please contact your Internet service provider since part of their network is on our block list (S3150). You can also refer your provider to http://mail.live.com/mail/troubleshooting.aspx#errors."
    seen: "2025-12-03, Microsoft"
  - name: microsoft-recipient-rate
    match: '^554 5\.2\.12[12] '
    about: recipient
    then: retry
    sample: "554 5.2.122 The recipient has exceeded their limit for the number of messages they can receive per hour."
    seen: "2025-02-10, smtp-field-manual"
  - name: microsoft-authentication
    match: '^550 5\.7\.(509|515) '
    about: sender
    then: wait
    for: 1h
    threshold: 3
    sample: "550 5.7.515 Access denied, sending domain EXAMPLE.COM doesn't meet the required authentication level. The sender's domain in the 5322.From address doesn't meet the authentication requirements defined for the sender. To learn how to fix this see: https://go.microsoft.com/fwlink/p/?linkid=2319303 Spf= Pass , Dkim= Fail , DMARC= Pass"
    seen: "2025-12-03, Microsoft"

  # Yahoo, AOL and the domains they host: "SMTP Error Codes", senders.yahooinc.com
  - name: yahoo-deferred
    match: '^421 (4\.7\.\d )?\[((IP)?TSS?|GL)\d\d\]'
    about: source
    then: wait
    for: 2h
    domains: 1
    sample: "421 4.7.0 [TSS04] Messages from 192.0.2.1 temporarily deferred due to unexpected volume or user complaints - 4.16.55.1; see https://postmaster.yahooinc.com/error-codes"
    seen: "2026-02-15, Yahoo"
  - name: yahoo-blocked
    match: '^55[34] .*\[(BL|TSS?)\d\d\]'
    about: source
    then: wait
    for: 4h
    domains: 1
    sample: "553 5.7.1 [BL21] Connections will not be accepted from 192.0.2.1, because the ip is in Spamhaus's list; see https://postmaster.yahooinc.com/error-codes"
    seen: "2026-02-15, Yahoo"
  - name: yahoo-busy
    match: '^451 .*Resources temporarily (not available|unavailable)'
    about: site
    then: wait
    for: 1m
    adaptive: true
    sample: "451 Resources temporarily unavailable. Please try again later [#4.16.1]."
    seen: "2026-02-15, Yahoo"

  # Apple: "Postmaster information for iCloud Mail" names no codes; these are from logs.
  - name: apple-recipient-rate
    match: '^421 4\.7\.1 Messages to \S+ deferred due to excessive volume'
    about: recipient
    then: retry
    sample: "421 4.7.1 Messages to someone@icloud.com deferred due to excessive volume. Try again later - https://support.apple.com/en-us/HT204137"
    seen: "2025, in logs"
  - name: apple-busy # Postfix says the same when a filter of its own defers one message
    host: .icloud.com
    match: '^451 4\.7\.1 Service unavailable'
    about: site
    then: wait
    for: 2m
    adaptive: true
    sample: "451 4.7.1 Service unavailable - try again later"
    seen: "2025, in logs"
  - name: apple-policy
    match: '^55[04] 5\.7\.1 \[(CS|HM)\d\d\]'
    about: source
    then: wait
    for: 2h
    threshold: 2 # it may be about one message's content
    sample: "554 5.7.1 [CS01] Message rejected due to local policy. Please visit https://support.apple.com/en-us/HT204137"
    seen: "2025, in logs"

  # T-Online: each refusal of an address begins with it.
  - name: t-online-refused
    match: '^554 IP=[\d.]+ - '
    about: source
    then: wait
    for: 2h
    domains: 1
    sample: "554 IP=192.0.2.1 - A problem occurred. (Ask your postmaster for help or to contact tosa@rx.t-online.de to clarify.) (BL)"
    seen: "2025-12-10, sisimai/set-of-emails"

  # Anybody: common servers, and providers that say the same. Each rule leaves out what is about the recipient (a status 5.1.1, or
  # words for an unknown user), relaying, and greylisting, which may name an address or a list as well.
  - name: authentication
    match: '^[45]\d\d (?!.*(gr[ae]y.?list|unknown user|user unknown|no such|relay))([45]\.7\.2[0-3] |.*((?<![\w<.@-])(SPF|DKIM|DMARC)\b(?!-signature|[\w.+-]*@)|Sender Policy Framework|unauthenticated e?mail|authentication (information|checks)))'
    about: sender
    then: retry
    sample: "550 5.7.1 Rejected by the DMARC policy of example.com"
    seen: "2025-12-10, sisimai/set-of-emails"
  - name: sender-reputation
    match: '^[45]\d\d .*(reputation of (a|the|your) ((sending|sender) )?domain|(mailfrom|sender|sending) domain is (black|block)?listed|sender frequency limited)'
    about: sender
    then: retry
    sample: "550 5.7.1 MailFrom domain is listed (S8002)"
    seen: "2025-02-10, smtp-field-manual"
  - name: sender-listed # a block list of senders, not of IP addresses: other senders go on
    match: '^5\d\d (?!5\.1\.1 )(?!.*(\bIPs?\b|(\d+\.){3}\d|[0-9a-f]{4}:[0-9a-f]*:|client|\b(host|server|network|recipient|user)\b|(sender|e?mail|from an) address))(?=.*\b(sender|domain|mail ?from)\b).*(\b(black|block) ?list|blocked using|listed (at|by|in|on) \S+\.\S)'
    about: sender
    then: retry
    sample: "550 5.7.1 Sender domain is on our block list"
  - name: no-ptr
    match: '^5\d\d (?!.*(gr[ae]y.?list|relay)).*(\b(PTR|rDNS)\b|reverse (DNS|hostname|lookup)|find your hostname|name lookup failed|mismatches client ip)'
    about: source
    then: wait
    for: 1h
    sample: "550 5.7.25 Client host rejected: cannot find your reverse hostname, [192.0.2.1]"
    seen: "2026, Postfix"
  - name: source-rate
    match: '^[45]\d\d (?!.*(gr[ae]y.?list|connections)).*((too (many|much)|zu viele|trop de|demasiad[oa]s) .*(\b(from|of|von|de|desde) .*\bIP\b|from \[?\d+\.\d+\.)|\b(IP|connection) frequency limit|\d\.\d+\]? has sent (to )?too many|\bIP\b.*oosugi)'
    about: source
    then: wait
    for: 1m # the span that Postfix counts in
    adaptive: true
    sample: "450 4.7.1 Error: too much mail from 192.0.2.1"
    seen: "2026, Postfix"
  - name: connection-rate # a temporary one only means fewer connections
    match: '^5\d\d .*(too many (concurrent |simultaneous )?(SMTP )?(connections|sessions)|connection (rate )?limit|(sending|connection) rate exceeded|max(imum)? (e?mails|messages) per hour)'
    about: source
    then: wait
    for: 5m
    adaptive: true
    sample: "550 5.7.1 Too many connections from your host"
    seen: "2024-10-09, sisimai/p5-sisimai"
  # Lists of domains in links are about the message.
  - name: blocklist
    match: '^5\d\d (?!5\.1\.1 (?!.*\d(\.\d+){3}))(?!.*(gr[ae]y.?list|\b(DBL|SURBL|URIBL|URLs?|links?)\b|(sender|e?mail|from an) address|unknown user|user unknown)).*(blocked (using|for spam)|block for spam|blocked - see|\b(is|are|been) (black|block) ?listed|\b(on|in) (an?|the|our|your|its)( \w+)? (black|block) ?list|\b(IP|in) (black|block)list|\b(RBL|DNSBL|XBL)\b|blocked by \S+\.\S|listed (at|by|in|on) \S+\.\S|spamhaus|spamcop\.net|barracudacentral\.org|ivmSIP|DNS blocklist|sperrliste|liste noire|lista ne(g|r)|burakkurisuto)'
    about: source
    then: wait
    for: 2h
    sample: "554 5.7.1 Service unavailable; Client host [192.0.2.1] blocked using zen.spamhaus.org; https://www.spamhaus.org/query/ip/192.0.2.1"
    seen: "2026, in logs"
  - name: source-blocked
    match: '^5\d\d (?!5\.1\.1 (?!.*\d(\.\d+){3}))(?!.*(gr[ae]y.?list|\b(URLs?|links?)\b|unknown user|user unknown|relay)).*(client host (rejected|blocked)|host network not allowed|(poor|bad|low) (e?mail )?reputation|reputation of (your (IP )?address|\[?(\d+\.){3}\d)|reputation problem|dynamic IP|bad (sender )?IP|open proxy|remote ?host looks|you are sending spam|\bIP( address)? (has |is )?(sent|sends|sending) spam|from your network|not allowed to connect|your network is|(server|host) (at )?\S+ (is )?(blocked|listed as)|\bIPs?\b(?!=)([^.;]|\.\d){0,50}(block|black|bann|refus|reject|denied|forbid|not (currently )?a(llowed|uthori|ccept)|gesperrt|blo[cq]|zablok|geblok|kyohi|interdit|rechaz)|(block|bann|refus|reject|denied|forbidden|not (currently )?a(llowed|uthori|ccept))([^.;]|\.\d){0,40}\bIPs?\b(?!=)|\[?\b(\d+\.){3}\d+\]? (is |are |was |has been )?(block|bann|refus|reject|denied|not a(llowed|ccept)))'
    about: source
    then: wait
    for: 2h
    sample: "554 5.7.1 <mail.example.org[192.0.2.1]>: Client host rejected: Access denied"
    seen: "2026, Postfix"
  - name: source-deferred # the host may take the next message, so there is no silence
    match: '^4\d\d (?!.*gr[ae]y.?list).*(client host (rejected|blocked|\S+ blocked)|blocked using|(black|block) ?list|name lookup failed|\bIP\b.*(block|bann|refus|reject|denied))'
    about: source
    then: retry
    sample: "450 4.7.25 Client host rejected: cannot find your reverse hostname, [192.0.2.1]"
    seen: "2026, Postfix"
  # A code for good, but words for now.
  - name: says-later
    match: '^5\d\d (?!.*\b(spam|virus)\b).*(try (again )?later|temporar(il)?y |currently unavailable|reessayer plus tard)'
    about: message
    then: retry
    sample: "550 5.5.0 Refused, please try later"
    seen: "2025-12-10, sisimai/set-of-emails"
