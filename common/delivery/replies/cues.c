#include "common/delivery/replies/cues.h"

#include "common/base/alloc.h"
#include "common/mail/smtp/cue_words.h"

#define PHRASES(...) ((const char *const[]){__VA_ARGS__, NULL})

/* A phrase matches where a word begins, and may end inside one unless it ends in a space. Texts are in lower case, without
 * punctuation and accents, and CamelCase is taken apart; "@" stands for an address, "#" for an IPv4 address. A phrase that does not
 * begin in ASCII matches anywhere. */
static const char *const *const phrases[CUE_NR] = {
    [CUE_MAILBOX] = PHRASES("user", "mailbox", "mail box", "inbox", "maildir", "mailfolder", "recipient", "rcpt ", "account",
        "addressee", "alias ", "local part", "benutzer", "empfaenger", "empfanger", "postfach", "konto", "utilisateur", "destinata",
        "compte ", "boite", "usuario", "buzon", "cuenta", "caixa", "utente", "casella", "gebruiker", "ontvanger", "postbus",
        "odbiorc", "skrzynk", "polzovatel", "atesaki", "akaunto", "meerubokkusu", "ящик", "ユーザ", "メールボックス", "用户", "邮箱", "recip ",
        "mbox", "mail folder", "maildrop", "subscriber", "local address", "boite aux", "cassetta", "caselle", "conta ", "correo ",
        "mottagar", "modtager", "mottaker", "anvandar", "bruger", "bruker", "postlad", "postkass", "kayttaj", "vastaanottaj",
        "postilaatik", "uzytkowni", "adresat", "uzivatel", "prijemc", "schrank", "felhasznal", "cimzett", "postafiok", "kullanici",
        "alici", "posta kutusu", "utilizator", "пользовател", "получател", "адресат", "учетная запись", "аккаунт", "宛先", "アカウント",
        "收件人", "帐号", "账号", "帐户", "账户", "使用者", "信箱", "사용자", "수신자", "메일함", "postvak", "geadresseerd", "casilla", "kutusu", "brevlad",
        "bal ", "lutilisateur", "lutente"),
    [CUE_ADDRESS] = PHRASES("address ", "addresses ", "adres", "email ", "e mail ", "direccion", "indirizzo", "endereco", "@ ",
        "addr ", "адрес", "アドレス", "地址", "주소", "ladresse", "lindirizzo"),
    [CUE_DOMAIN] = PHRASES("domain", "host ", "hostname", "domaine", "dominio", "domein", "domen", "домен", "ドメイン", "域名"),
    [CUE_SENDER] = PHRASES("sender", "mail from @", "mailfrom", "return path", "from address", "envelope from", "absender",
        "expediteur", "remitente", "mittente", "remetente", "afzender", "nadawc", "emetteur", "originator", "отправител", "发件人",
        "your envelope", "your domain", "envelope address", "reverse path", "your from", "your email address",
        "your e mail address", "sending address", "sending domain", "sending user", "bounce address", "reply to address",
        "header from", "author "),
    [CUE_CLIENT] = PHRASES("ip ", "ips ", "client ", WORDS_OUR_HOST, "your mail server", "your network",
        "sending server", "sending mta", "netblock", "helo ", "ehlo ", "sending host", "sending mail server", "sender ip",
        "your mta", "your isp", "your provider", "your internet", "connecting host", "originating server", "your email server",
        "your smtp", "sending system", "sending machine", "your machine", "your system", "your subnet",
        "your range", "connecting server", "from mail server", "relay host name", "source address", "asn ", "subnet", "ihre ip",
        "ihr server", "votre serveur", "su servidor"),
    [CUE_NUMBER] = PHRASES("# "),
    [CUE_LINK] = PHRASES("url", "link ", "links ", "uri ", "uribl", "surbl"),
    [CUE_RELAY] = PHRASES("relay ", "relaying", "relais"),
    [CUE_MESSAGE] = PHRASES("message", "mail ", "email ", "nachricht", "mensaje", "messaggio"),
    [CUE_UNKNOWN] = PHRASES("unknown", "not found", "notfound", "not be found", "wasnt found", "couldnt be found", "not find",
        "couldnt find", "cant find", "cannot find", "not exist", "doesnt exist", "no longer exist", "nonexist", "non exist",
        "no such", "invalid", "not valid", "no valid", "not a valid", "not known", "not recogni", "unrecogni", "not listed",
        "not registered", "not a registered", "illegal", "unbekannt", "existiert nicht", "nicht gefunden", "gibt es hier nicht",
        "nicht vorhanden", "inconnu", "nexiste pas", "introuvable", "no existe", "desconoc", "desconhec", "inexist", "nao existe",
        "nessun ", "sconosciut", "non esiste", "onbekend", "bestaat niet", "nieznan", "nie istnieje", "ne nayden", "fumei",
        "sonzai shimasen", "не найден", "не существует", "存在しません", "見つかりません", "不存在", "not a known", "not an existing",
        "not existing", "not exsist", "never existed", "not in our", "not in the directory", "not in recipient", "not in list",
        "not in address", "not in directory", "not here", "not present", "not defined", "unallocated", "not provisioned",
        "unregistered", "not configured here", "not locate", "unable to find", "unable to locate", "failed to find",
        "failed to locate", "not be located", "not be resolved", "not resolve", "no match", "not match any", "not exactly match",
        "isnt valid", "isnt a valid", "isnt known", "isnt recogni", "isnt listed", "misspel", "ungultig", "nicht bekannt",
        "nicht existent", "nicht existier", "existe pas", "non valid", "non trovat", "no es valid", "no se encontr",
        "no se ha encontr", "no encontrad", "nao encontrad", "nao foi encontr", "niet gevonden", "ongeldig", "finns inte", "okand",
        "findes ikke", "finnes ikke", "ukendt", "ukjent", "tuntematon", "ei loyd", "nie znalez", "neexistuj", "neznam", "nem letez",
        "ismeretlen", "bulunamad", "bilinmeyen", "nu exista", "неизвест", "нет такого", "не зарегистрирован", "不明", "找不到", "존재하지",
        "없는", "nao cadastrad", "no registrad", "non registrat", "nicht registriert", "no record of", "know of no", "dont know",
        "do not know", "never heard of", "not a user", "not one of our", "does not appear to exist", "not a recogni",
        "not appear to be", "not seem to exist", "not been set up", "not set up", "dosnt exist", "does not exit"),
    [CUE_CLOSED] = PHRASES("disabled", "inactive", "not active", "no longer active", "no longer in use", "no longer on ",
        "no longer valid", "no longer available", "deactivated", "suspended", "closed", "frozen", "locked", "discontinued",
        "terminated", "cancel", "deleted", "expired", "dormant", "archived", "has moved", "deaktiviert", "stillgelegt", "desactiv",
        "inactiv", "inativ", "disattiv", "disabilit", "teishi", "отключ", "inactivity", "not been used", "not in use",
        "no longer used", "no longer with", "no longer employed", "no longer work", "has left", "retired", "decommission",
        "out of service", "abandoned", "disactiv", "inaktiv", "geloscht", "suspend", "sospes", "supprim", "ferme", "deshabilit",
        "desativ", "desabilit", "dado de baja", "uitgeschakeld", "opgeheven", "nieaktyw", "wylaczon", "удален", "неактив", "停止",
        "無効", "停用", "冻结", "禁用", "휴면", "expirad", "expire ", "caducad", "scadut", "abgelaufen", "verlopen", "wygas", "not an active",
        "geschlossen", "gesloten", "chius", "cerrad", "encerrad", "zamkni", "archivee"),
    [CUE_FILLED] = PHRASES("exceed", "over its", "over the", "its limit", "no space", "no room", "out of space", "storage", "voll ",
        "plein", "llen", "cheia", "piena", "vol ", "pelna", "ippai", "переполнен", "一杯", "いっぱい", "已满", "over limit",
        "over capacity", "at capacity", "not enough space", "insufficient space", "not enough room", "reached its", "uberfullt",
        "cheio", "pieno", "przepelnion", "plna ", "megtelt", "dolu", "taynna", "заполнен", "満杯", "容量", "空间不足", "已滿", "가득", "full ",
        "sature", "satura"),
    [CUE_BARRED] = PHRASES("block", "banned", "ban ", "barred", "listed", "gesperrt", "bloq", "bloc", "zablok", "geblok", "kyohi",
        "заблок", "blacklist", "black list", "blocklist", "拒否"),
    [CUE_REFUSED] = PHRASES("refus", "reject", "denied", "deny", "forbid", "prohibit", "not allow", "disallow", "not permit",
        "not authori", "unauthori", "not accept", "not currently accept", "not taken", "unable to", "dont", "do not", "not support",
        "kein ", "abgelehnt", "interdit", "rechaz", "verweigert", "nicht erlaubt", "nicht gestattet", "rejet", "rifiut", "negad",
        "denegad", "no permit", "non consentit", "geweigerd", "odrzuc", "not been configured", "not enabled", "запрещ", "отклон"),
    [CUE_BIG] = PHRASES("too large", "too big", "too long", "larger than", "bigger than", "zu gross", "zu gros", "trop volumineu",
        "trop gros", "demasiado grande", "troppo grande", "too heavy", "oversize", "te groot", "muito grande", "za duz", "for stor",
        "слишком больш", "大きすぎ", "过大", "太大"),
    [CUE_LATER] = PHRASES("not found try again", "temporar", "try again later", "try later", "for now", "currently",
        "vorubergehend", "временно", "一時的", "暂时", "in progress"),
    [CUE_MAYBE] = PHRASES("may not", "might ", "possibly", "perhaps", "moglicherweise", "可能", "probably", "may be ", "may have",
        "might be", "il se peut", "peut etre", "quiza", "puede que", "возможно"),
    [CUE_BY_OPERATOR] = PHRASES("returned by the postmaster"),
    [CUE_GREYLIST] = PHRASES(WORDS_GREYLIST, "postgrey", "liste grise", "grey listed",
        "gray listed", "grey listing", "sqlgrey"),
    [CUE_VIRUS] = PHRASES("virus", "malware", "infected", "trojan", "вирус", "malicious code", "malicious attach", "worm ",
        "ransomware", "eicar", "viren", "schadsoftware", "ウイルス", "病毒", "malicious program", "malicious software", "malicious file",
        "win32"),
    [CUE_MALFORMED] = PHRASES("from header is missing", "valid from header", "duplicate header", "rfc 5322", "rfc5322", "rfc 2822",
        "rfc2822", "headers too", "header too", "line limit", "line too long", "lines too long", "bare lf", "bare line",
        "multiple from", "multiple addresses in from", "header error", "invalid header", "malformed header", "not rfc compliant",
        "rfc compliance", "without to ", "without a from", "missing from", "no from header", "missing message id",
        "message id header", "missing date", "date header", "header syntax", "malformed mime", "invalid mime", "nul char",
        "null char", "bare cr", "8 bit header", "non ascii char"),
    [CUE_PROOF] = PHRASES("spf", "dkim", "dmarc", "sender policy framework", "unauthenticated", "not authenticated",
        "authentication", "authenticate ", "smtp auth", "domainkeys", "purported responsible", "domain keys",
        "not allowed to send mail from", "not a permitted sender", "spoof", "sender id ", "not designate", "permitted sender",
        "password", "credentials"),
    [CUE_QUOTA] = PHRASES("mailbox full", "mailbox is full", "quota", "overquota", "mailboxfull", "mailbox size limit",
        "storage allocation", "storage limit", "out of storage", "insufficient disk space for", "speicherplatz",
        "too many messages in the mailbox", "too many messages in this mailbox", "mail box full", "disk quota", "diskquota",
        "quotas", "kontingent", "cuota", "cota ", "quotum", "квот", "mailbox has exceeded", "mailbox exceeds", "over the storage",
        "storage space", "storage is full", "mailbox capacity", "mailbox limit"),
    [CUE_RATE] = PHRASES(WORDS_RATE, "ratelimit", "rate exceed", "rate of ", "at a rate", "sending rate", "receiving rate",
        "connection rate", "too quickly", "too fast", "too rapid", "frequency", "too many conn",
        "too many simult", "too many sess", "too many mess", "too many mail", "too many email", "too many recip",
        "number of recipients", "recipient limit", "thread limit", "too much mail", "connection limit", "sending limit",
        "relay quota", "daily limit", "hourly limit", "per hour", "per minute", "per day", "slow down", "volume ",
        "wants less mail", "zu viele", "trop de ", "demasiados", "demasiadas", "oosugi", "too many recent", "too frequent",
        "too often", "max message per", "messages per", "emails per", "mails per", "recipients per", "connections per",
        "concurrent conn", "concurrency", "number of connections", "number of messages", "flood", "limit of messages",
        "message limit", "send limit", "receiving limit", "hourly quota", "daily quota", "too many requests", "troppi ", "troppe ",
        "te veel", "слишком много", "频率", "rate that", "outbound quota", "outgoing quota", "submission rate", "message rate",
        "mail rate", "delivery rate", "too many deliveries", "too many transactions", "session limit", "hourly", "burst", "slower",
        "numerous attempts", "unusual sending", "unusual activity", "sending activity"),
    [CUE_SIZE] = PHRASES("message size", "size limit", "size exceed", "maximum size", "max size", "maximum allowed size",
        "message length", "exceeds the size", "maximum message", "max message size", "maximum incoming", "maximum permitted size",
        "size of the message", "size of your message", "size restriction", "size of message", "exceeds the maximum length",
        "nachrichtengros", "taille du message", "taille maximale", "tamano", "tamanho", "dimensione", "размер", "サイズ", "大小"),
    [CUE_LIST] = PHRASES("dnsbl", "rbl ", "xbl ", "pbl ", "sbl ", "blacklist", "blocklist", "black list", "block list", "denylist",
        "deny list", "stop list", "spamhaus", "spamcop", "sorbs", "ivmsip", "reputation", "ptr ", "rdns", "reverse dns",
        "reverse hostname", "reverse lookup", "reverse name", "find your hostname", "client host rejected", "mismatches client",
        "dynamic ip", "open proxy", "block for spam", "banned send", "for abuse", "ip name lookup", "server of your isp",
        "your isps ", "wants no mail", "sperrliste", "liste noire", "lista negra", "lista nera", "burakkurisuto", "spam cop",
        "spam haus", "blackhole", "black hole", "spam source", "source of spam", "known spammer", "dial up", "dialup",
        "dynamic address", "dynamic range", "residential", "geoip", "geo ip", "geograph", "your country", "fcrdns",
        "reverse record", "reverse mapping", "not allowed to connect", "bad ip", "delist", "listed at", "listed by", "schwarze",
        "zwarte lijst", "czarn", "черном списке", "черный список", "ブラックリスト", "黑名单", "suppression list", "rbls ", "dul ", "cbl ",
        "dnsrbl", "banlist", "ban list", "bad list", "abusix", "spamrats", "senderbase", "sbrs ", "forward dns",
        "forward confirmed", "user complain", "spam complain", "abuse complain", "complaint rate", "spam sender", "sender is spam",
        "sends spam", "sending spam", "spammer", "spam abuse", "abuse detected", "harvest", "dictionary attack", "namespace mining",
        "bounce attack", "dynamic pool", "dynamically assigned", "permanently deferred", "before greeting", "pregreet",
        "early talker", "tarpit", "snowshoe", "botnet", "zombie", "nameserver query", "unresolvable relay", "unresolvable client",
        "unresolvable host", "no valid recipients from", "regulariser", "bad hosts", "bad senders", "listed on"),
    [CUE_SPAM] = PHRASES("spam", "phishing", "message filtered", "junk", "unsolicited", "ube ", "uce ", "bulk mail", "bulk email",
        "supamu", "спам", "垃圾", "antispam", "dspam", "mcspam", "mass mail", "suspicious", "scam", "fraud", "courrier indesirable",
        "posta indesiderata", "correo no deseado", "unerwunscht", "迷惑メール", "스팸", "gtube", "spm "),
    [CUE_NO_RELAY] = PHRASES("not configured to relay", "rcpthosts", "no relay", "not a gateway", "open relay", "not local host",
        "as a relay", "not relay", "wont relay", "not hosted here", "not handled here", "not a local domain",
        "not one of our domains", "not responsible for", "not an mx for", "not our domain"),
    [CUE_BAD_SENDER] = PHRASES("your account", "your mailbox", "sending account", "unroutable sender", "unrouteable sender",
        "sender verif", "verify sender", "verify the sender", "sender address rejected", "sender rejected", "sender refused",
        "sender denied", "sender callout", "domain of sender", "address is not verified", "from domain", "valid from",
        "senders domain", "sender domain", "invalid return path", "sender callback", "sender address verif", "badmailfrom",
        "backscatter", "batv", "bogus mail from", "to send as"),
    [CUE_TLS] = PHRASES("tls", "starttls", "ssl", "certificate", "handshake", "encryption", "requiretls", "mta sts", "dane ",
        "tlsa", "unencrypted", "encrypted connection", "secure connection", "cipher"),
    [CUE_LOOP] = PHRASES("loop", "too many hops", "hop count", "too many received", "no route to domain", "unable to route",
        "find a gateway", "no route found", "maximum hop", "hop limit", "too many forward", "forwarded too many", "points back to",
        "mail schleife", "schleife", "boucle", "bucle", "no routing", "routing error", "no transport", "no route has",
        "no route for", "no matching route"),
    [CUE_EXPIRED] = PHRASES("retry timeout", "retry time not reached", "queue too long", "message expired", "queue expired",
        "delivery time expired", "message timed out", "message is too old", "envelope expired", "could not be delivered for",
        "cannot send message for", "could not deliver for", "could not send message for", "could not be delivered within",
        "after multiple retries", "failing for a long time", "maximum queue time", "too long in the queue", "maximum time expired",
        "time expired", "retry time exceeded", "retry limit", "retries exceeded", "too many retries", "maximum retr", "max retr",
        "maximum number of retr", "maximum number of attempts", "maximum number of delivery attempts", "maximum delivery attempts",
        "too many attempts", "retry period", "queue lifetime", "queue time", "maximum age", "max age", "message has expired",
        "expired in the queue", "expired in queue", "within the time limit", "time limit exceeded", "undeliverable for too long"),
    [CUE_NO_USER] = PHRASES("no mailbox", "no account", "no user", "no recipient was", "not our customer", "not our user",
        "unrouteable address", "unroutable address", "validrcptto", "user not local", "bad destination mailbox", "bad recipient",
        "doesnt have a", "does not have a", "cannot deliver mail for", "nobody by that name", "no one at this", "no mail box",
        "no such person", "no such name", "nobody here", "no one here", "no one by that", "no local user", "bad mailbox",
        "bad user", "badrcptto", "bad destination address", "bad destination email", "нет такого", "wasnt found at",
        "was not found at", "dicha persona", "not a local address", "not a local user", "not a local recipient",
        "recipient is not local", "address is wrong", "userunknown", "no matches to user", "no matches to recip"),
    [CUE_NO_DOMAIN] = PHRASES("nxdomain", "null mx", "nullmx", "no mx ", "unrouteable mail domain", "unroutable domain",
        "unrouteable domain", "domain accepts no mail", "domain does not accept mail", "host does not accept mail",
        "indicated no smtp", "find a mail exchanger", "host named", "domain name not found", "neither a mail exchange",
        "name or service not known", "no dns record", "no mail exchanger", "no mail server", "no mail host",
        "bad destination system", "bad destination host", "has no mx", "mx or a", "illegal host", "domain does not accept email",
        "domain doesnt accept"),
    [CUE_POLICY] = PHRASES("policy", "policies", "prohibit", "not allowed", "not permitted", "not authori", "unauthori",
        "permission", "access denied", "restrict", "only members", "members only", "not a member", "moderat", "preferences",
        "allowed senders", "security", "administrativ", "rules ", "richtlinie", "not accepting mail from", "not accept mail from",
        "not accept messages from", "not accepting messages from", "only accepts", "accepts only", "accepts mail only",
        "not subscribed", "subscribers only", "non member", "not member", "pre approved", "approved sender", "whitelist",
        "white list", "allow list", "allowlist", "rejected by recipient", "rejected by the recipient", "rejected by user",
        "rejected by this user", "refused by recipient", "refused by the recipient", "transport rule", "mail flow rule", "sieve",
        "politique", "politica", "beleid", "политик", "by administrator", "by the administrator", "by an administrator", "by admin",
        "by the operator", "by operator", "group member", "arent permitted", "isnt permitted", "isnt allowed", "arent allowed",
        "or access", "opted out", "unsubscribed", "does not want", "doesnt want", "refuses to"),
    [CUE_NETWORK] = PHRASES("timed out", "timeout", "time out", "connection refused", "connection died", "no route to host",
        "unreachable", "not reachable", "establish an smtp connection", "did not accept our requests to connect",
        "name service error", "dns error", "dns failure", "dns lookup", "lookup failure", "servfail", "network error",
        "not responding", "did not respond", "didnt respond", "does not respond", "no response", "no answer",
        "connection was refused", "broken pipe", "network is down", "host is down", "not be reached", "not reach the server",
        "unable to reach", "cant connect", "unable to establish", "could not establish", "failed to establish", "not be contacted",
        "unable to contact", "name resolution", "name server", "dns query", "dns problem", "dns temp", "econnre", "etimedout",
        "ehostunreach", "zeituberschreitung", "nicht erreichbar", "keine verbindung", "never answered", "not answer",
        "didnt answer", "never responded", "no reply from", "host down", "server down", "server is down", "is offline"),
    [CUE_SYSTEM] = PHRASES("local error", "local problem", "internal error", "internal server", "internal resource",
        "system error", "configuration", "misconfigur", "insufficient system", "disk full", "disk is full", "no space left",
        "system load", WORDS_SERVER_TROUBLE, "resources", "service not available", "service is currently",
        "service currently", "service temporarily", "shutting down", "not accepting connections", "not accepting network",
        "database", "cannot be written", "command died", "permission denied", "disk space", "pipe to ", "could not load",
        "mailer error", "internal failure", "system failure", "processing error", "error in processing", "while being processed",
        "out of memory", "io error", "i o error", "input output error", "read only file", "maintenance", "storage error", "backend",
        "ldap", "temporary failure command output", "exit status", "exited with", "exit code", "segmentation", "too many open",
        "exception", "license", "system full", "file system", "filesystem", "write error", "interner fehler"),
    [CUE_PROTOCOL] = PHRASES("syntax error", "protocol", "bad sequence", "out of sequence", "command unrecogni",
        "unrecognized command", "command not", "not implemented", "pipelining", "need mail", "need rcpt", "helo ", "ehlo "),
    [CUE_CONTENT] = PHRASES("content", "attachment", "anhang", "file type", "header", "mime ", "subject", "8 bit", "8bit",
        "encoding", "malformed message", "executable", "file name", "filename", "file extension", "banned file", "macro", "keyword",
        "profan", "offensive", "piece jointe", "allegat", "adjunto", "anexo", "bijlage", "inhalt", "contenu", "contenido",
        "conteudo", "вложени", "添付", "附件", "内容", "exe ", "zip ", "docm ", "archive ", "body ", "phrase", "word ", "charset",
        "character set"),
    [CUE_UNAVAILABLE] = PHRASES("mailbox unavailable", "mailbox is unavailable", "mailbox not available", "recipient rejected",
        "recipient unavailable", "undeliverable address", "no longer accepts mail", "not accepting mail for",
        "no longer accepting mail", "no longer receives"),
    [CUE_FOR_SPAM] = PHRASES("due to spam", "because of spam"),
    [CUE_NULL_MX] = PHRASES("null mx", "nullmx"),
    [CUE_NOT_STORED] = PHRASES("couldnt create", "could not create", "cannot create", "cant create", "unable to create",
        "error while writing", "error writing", "lock failure", "unable to lock", "no such file", "cannot update mailbox",
        "cannot append", "cannot write", "cant write", "unable to write", "failed to write", "failed to save", "failed to store",
        "cannot open file", "cant open file", "unable to open file", "command not found", "maildir permission denied",
        "another process", "lock file", "lockfile"),
    [CUE_USING] = PHRASES("blocked using", "rejected using"),
    [CUE_STOCK] = PHRASES("has too many mess", "has too many mail", "has too much mail", "holds too many", "contains too many",
        "hat zuviele", "hat zu viele"),
    [CUE_OWN_LIST] = PHRASES("personal", "recipients block", "recipients black", "users block", "users black", "by recipient",
        "by the recipient", "by user", "suppression", "by this user", "by this recipient"),
    [CUE_SPACE] = PHRASES("space ", "storage", "disk ", "capacity", "speicher", "espace", "espacio", "espaco", "spazio", "ruimte",
        "miejsc", "utrymme", "место", "места"),
    [CUE_OCTETS] = PHRASES("mb ", "kb ", "mib ", "megabyte", "kilobyte", "bytes ", "octets ", "size "),
    [CUE_PERIOD] = PHRASES("this hour", "an hour", "one hour", "last hour", "a day", "one day", "today", "a minute", "24 hours",
        "hourly", "daily", "short time", "short period", "at once", "at a time"),
    [CUE_DURATION] = PHRASES("days ", "day s ", "hours ", "hour s ", "attempts ", "tries ", "retries ", "tagen ", "stunden ",
        "jours ", "heures ", "dias ", "giorni "),
    [CUE_EXCHANGE] = PHRASES("mx ", "mail exchange"),
    [CUE_EXCESS] = PHRASES("exceed", "more than", "more mail", "more mess", "too many", "too much", "over the", "over its",
        "above the", "limit", "maximum", "used up", "exhausted", "not enough", "insufficient", "no more", "run out", "ran out",
        "uberschr", "ausgeschopft", "erschopft", "depass", "insuffis", "superat", "esaurit", "exced", "agotad", "esgotad",
        "insuficiente", "overschr", "przekrocz", "превыш", "недостаточно"),
    [CUE_ILL_FAMED] = PHRASES("poor ", "bad ", "abus", "not welcome", "untrusted", "not trusted", "compromised", "history",
        "complain", "unverif", "suspect", "suspicious"),
    [CUE_GIVEN_UP] = PHRASES("unable to deliver", "not be delivered", "not deliver", "undeliver", "delivery failed", "gave up",
        "given up", "giving up", "nicht zugestellt", "not been collected", "aborted after"),
    [CUE_POINTS] = PHRASES("point to", "points to"),
    [CUE_HERE] = PHRASES("at this ", "on this ", "in this ", "at our ", "on our ", "in our "),
    [CUE_CONNECTION] = PHRASES("connect", "socket", "verbindung", "connexion", "conexion", "connessione", "conexao", "verbinding",
        "соединени"),
    [CUE_CONCURRENCY] = PHRASES("concurren", "simultaneous", "parallel", "connections", "sessions", "connection limit",
        "connection count"),
    [CUE_BROKEN] = PHRASES("dropped", "closed", "lost", "reset", "fail", "abort", "broken", "interrupt", "terminated", "error",
        "could not", "couldnt", "cannot", "unable", "fehlgeschlagen", "abgebrochen", "echou", "perdu", "не удалось"),
    [CUE_COUNTED] = PHRASES("too many", "too much", "excessive", "high number", "high rate", "high ratio", "high percentage",
        "large number", "number of", "a lot of", "lots of", "repeated", "zu viele", "trop de ", "demasiad", "troppi ", "troppe ",
        "te veel"),
    [CUE_MISTAKES] = PHRASES("error", "failed", "failure", "bounce", "reject", "attempts", "wrong", "bad ", "complain", "violation",
        "unbekannt", "erreur", "fehler"),
    [CUE_LIMITED] = PHRASES("limit exceed", "limits exceed", "limit reached", "limit has been", "limit was ", "exceeded the limit",
        "exceeded limit", "exceeded your", "exceeded permitted", "reached the limit", "reached your", "threshold", "over limit",
        "over the limit"),
    [CUE_OUR_IP] = PHRASES("ip # ", "ips ", "from # ", "client # ", "ip address # ", "your ip", "this ip", "sending ip",
        "sender ip", "source ip", "client ip", "connecting ip", "originating ip", "ip based", "ip range"),
    [CUE_HELO] = PHRASES("helo ", "ehlo "),
    [CUE_TURNED_AWAY] = PHRASES("no access", "not accepting connections", "service refus", "not welcome", "no smtp service",
        "closing transmission channel", "requires confirmation", "confirm this mail server", "refused see", "to submit messages",
        "not wanted"),
    [CUE_CONTAINS] = PHRASES("contain", "in the message", "in your message", "in message", "enthalt", "contient"),
    [CUE_HELD] = PHRASES("quarantin", "quarantan", "quarantaine", "cuarentena", "content filter", "mail filter", "message filter",
        "held for", "moderat", "карантин"),
    [CUE_STORE] = PHRASES("database", "datenbank", "ldap", "sql", "mysql", "backend", "back end", "db ", "directory server",
        "directory service", "lookup table", "userdb", "base de d"),
    [CUE_FAULT] = PHRASES("internal error", "internal server error", "local error", "system error", "configuration error",
        "config error", "misconfigur", "internal failure", "system failure", "lookup error", "out of memory"),
    [CUE_UNSOUND] = PHRASES("invalid", "corrupt", "timeout", "timed out", "unavailable", "not available", "unreachable", "down ",
        "offline", "problem", "locked", "inconsisten"),
    [CUE_THING] = PHRASES("error", "data ", "response", "reply", "answer", "result", "information", "piece", "state ", "status",
        "reason", "command", "parameter", "argument", "signature", "token", "dns ", "record", "session", "request ", "mx "),
    [CUE_DNSSEC] = PHRASES("dnssec", "servfail", "rrsig"),
    [CUE_NOBODY_LEFT] = PHRASES("no valid recip", "no valid rcpt"),
    [CUE_DESTINATION] = PHRASES("destination", "target"),
    [CUE_NOT] = PHRASES("not ", "isnt ", "nicht ", "longer "),
    [CUE_IN] = PHRASES("in ", "from "),
    [CUE_BARE_UNKNOWN] = PHRASES("unknown user", "user unknown"),
    [CUE_AT_CONTENT] = PHRASES("in reply to end of data", "in reply to data"),
    [CUE_ABSENT] = PHRASES("not exist", "doesnt exist", "nexiste", "existiert nicht", "no existe", "non esiste", "nao existe",
        "bestaat niet"),
    [CUE_OWN_QUOTA] = PHRASES("submission quota", "send quota", "sender quota", "senders quota", "sending quota"),
    [CUE_FORWARD] = PHRASES("forwarding target", "forwarding address", "forward address", "forwarding destination", "forwarded to",
        "list member", "members of"),
    [CUE_AT_HELO] = PHRASES("in reply to helo", "in reply to ehlo", "in reply to the connection", "after initial connection"),
    [CUE_AT_MAIL] = PHRASES("in reply to mail from"),
};

enum { WORDS_MAX = 255, LAST_BIT = 63, SLOTS = 1024, TERSE_WORDS = 4 };

/* The text as phrases see it. Words are chained by their first two octets, so most phrases cost one look at `first`. */
struct words {
    char text[2 * PR_CUES_TEXT_MAX + 16];
    size_t len, n;
    bool foreign;
    uint16_t start[WORDS_MAX + 1]; /* words count from 1 */
    uint8_t first[SLOTS], next[WORDS_MAX + 1];
};

static unsigned slot_of(const char *p) { return ((unsigned)p[0] & 31) << 5 | ((unsigned)p[1] & 31); }

static bool is_letter(char c) { return pr_is_alnum(c) || (unsigned char)c >= 0x80; }

/* Takes one character from *s, and adds it in lower case and without its accent. */
static void add_plain(struct words *w, struct pr_slice *s)
{
    static const char latin[] = /* U+00C0 to U+017F */
        "aaaaaaaceeeeiiiidnoooooxouuuuytsaaaaaaaceeeeiiiidnoooooxouuuuytyaaaaaaccccccccddddeeeeeeeeeegggg"
        "gggghhhhiiiiiiiiiiiijjkkkllllllllllnnnnnnnnnoooooooorrrrrrssssssssttttttuuuuuuuuuuuuwwyyyzzzzzzs";
    _Static_assert(sizeof latin == 0x180 - 0xc0 + 1, "one for each");
    const unsigned char *p = (const unsigned char *)s->ptr;
    unsigned c = s->len > 1 && (p[0] & 0xe0) == 0xc0 && (p[1] & 0xc0) == 0x80 ? (p[0] & 0x1fu) << 6 | (p[1] & 0x3fu) : 0;
    size_t n = 2;
    if (c >= 0xc0 && c < 0x180) {
        w->text[w->len++] = latin[c - 0xc0];
    } else if (c >= 0x410 && c < 0x430) { /* Cyrillic capitals */
        w->text[w->len++] = (char)(0xc0 | (c + 0x20) >> 6);
        w->text[w->len++] = (char)(0x80 | ((c + 0x20) & 0x3f));
    } else if (pr_slice_starts(*s, PR_SLICE_LIT("\u2019"))) {
        n = 3;
    } else {
        n = 1;
        if (p[0] != '\'')
            w->text[w->len++] = pr_lower(s->ptr[0]);
    }
    *s = pr_slice_from(*s, n);
}

static void add_word(struct words *w, struct pr_slice word)
{
    if (word.len == 0 || w->n == WORDS_MAX || w->len + word.len + 1 > sizeof w->text)
        return;
    size_t start = w->len;
    w->foreign |= !pr_is_ascii(word);
    while (word.len > 0)
        add_plain(w, &word);
    if (w->len == start)
        return;
    w->text[w->len++] = ' ';
    w->start[++w->n] = (uint16_t)start;
    uint8_t *first = &w->first[slot_of(w->text + start)];
    w->next[w->n] = *first;
    *first = (uint8_t)w->n;
}

static bool names_a_list(struct pr_slice name)
{
    static const char *const lists[] = {"spamhaus", "spamcop", "barracudacentral", "sorbs.", "dnsbl", "uceprotect", "abuseat",
                                        "surriel",  "ipcheck", "senderscore",      "rbl.",   "cloudmark", "invaluement",
                                        "abusix",   "spamrats", "mailspike",       "mail-abuse", "blacklist", "blocklist", "/reputation"};
    for (size_t i = 0; i < PR_ARRAY_LEN(lists); i++)
        if (pr_slice_find_slice(name, pr_slice_str(lists[i])) != SIZE_MAX)
            return true;
    return false;
}

/* token: letters, digits and ".-_@+='", with a letter or digit at both ends. */
static void add_token(struct words *w, struct pr_slice token)
{
    size_t dots = 0, digits = 0, lower = 0, upper = 0; /* the cases in the last label: RESOLVER.ADR.RecipNotFound is no host */
    for (size_t i = 0; i < token.len; i++) {
        char c = token.ptr[i];
        if (c == '@') {
            add_word(w, PR_SLICE_LIT("@"));
            return;
        }
        dots += c == '.';
        digits += pr_is_digit(c);
        lower = c == '.' ? 0 : lower + (c >= 'a' && c <= 'z');
        upper = c == '.' ? 0 : upper + (c >= 'A' && c <= 'Z');
    }
    if (dots > 0 && (lower == 0 || upper == 0) && pr_is_ascii(token)) {
        if (dots == 3 && dots + digits == token.len)
            add_word(w, PR_SLICE_LIT("#"));
        else if (names_a_list(token))
            add_word(w, PR_SLICE_LIT("dnsbl"));
        return;
    }
    for (size_t i = 0, start = 0; i <= token.len; i++)
        if (i == token.len || !(is_letter(token.ptr[i]) || token.ptr[i] == '\'')) {
            add_word(w, pr_slice(token.ptr + start, i - start));
            start = i + 1;
        } else if (i > start + 2 && token.ptr[i - 1] >= 'a' && token.ptr[i - 1] <= 'z' && token.ptr[i] >= 'A' && token.ptr[i] <= 'Z' &&
                   digits <= dots) {
            add_word(w, pr_slice(token.ptr + start, i - start)); /* not in a queue id, whose pieces could spell anything */
            start = i;
        }
}

static bool joins(char c) { return c == '.' || c == '-' || c == '_' || c == '@' || c == '+' || c == '=' || c == '\''; }

/* Chinese and Japanese have no spaces: U+3000 to U+303F and U+FF00 to U+FF1F end their words. */
static bool is_wide_mark(struct pr_slice s)
{
    return s.len >= 3 && (memcmp(s.ptr, "\xe3\x80", 2) == 0 || (memcmp(s.ptr, "\xef\xbc", 2) == 0 && (unsigned char)s.ptr[2] < 0xa0));
}

static void split(struct pr_slice s, struct words *w)
{
    /* Postfix puts this before any reason, also before those that are not about the recipient. */
    const struct pr_slice filler = PR_SLICE_LIT("recipient address rejected:");
    while (s.len > 0) {
        size_t n = 0;
        if (!is_letter(s.ptr[0])) {
            n = 1;
        } else if (is_wide_mark(s)) {
            n = 3;
        } else if (pr_lower(s.ptr[0]) == 'r' && pr_slice_istarts(s, filler)) {
            n = filler.len;
        } else if (s.ptr[0] == 'h' && (pr_slice_starts(s, PR_SLICE_LIT("http://")) || pr_slice_starts(s, PR_SLICE_LIT("https://")))) {
            while (n < s.len && (unsigned char)s.ptr[n] > ' ')
                n++;
            if (names_a_list(pr_slice_head(s, n)))
                add_word(w, PR_SLICE_LIT("dnsbl"));
        } else {
            while (n < s.len && (is_letter(s.ptr[n]) || joins(s.ptr[n])) && !is_wide_mark(pr_slice_from(s, n)))
                n++;
            size_t end = n;
            while (!is_letter(s.ptr[end - 1]))
                end--;
            add_token(w, pr_slice_head(s, end));
        }
        s = pr_slice_from(s, n);
    }
}

static uint64_t bit_of(size_t word) { return (uint64_t)1 << PR_MIN(word - 1, (size_t)LAST_BIT); }

static uint64_t places_of(const struct words *w, const char *phrase)
{
    struct pr_slice text = pr_slice(w->text, w->len);
    uint64_t places = 0;
    if ((unsigned char)phrase[0] >= 0x80) {
        size_t at = w->foreign ? pr_slice_find_slice(text, pr_slice_str(phrase)) : SIZE_MAX, word = w->n;
        if (at == SIZE_MAX)
            return 0;
        while (w->start[word] > at)
            word--;
        return bit_of(word);
    }
    for (size_t word = w->first[slot_of(phrase)]; word != 0; word = w->next[word])
        if (pr_slice_starts(pr_slice_from(text, w->start[word]), pr_slice_str(phrase)))
            places |= bit_of(word);
    return places;
}

void pr_cues_find(struct pr_slice text, struct pr_cues *ret)
{
    struct words w = {.len = 0};
    split(pr_slice_head(text, PR_CUES_TEXT_MAX), &w);
    *ret = (struct pr_cues){.at[CUE_ANY] = UINT64_MAX};
    for (size_t cue = CUE_ANY + 1; cue < CUE_NO_SUBJECT; cue++)
        for (const char *const *p = phrases[cue]; *p != NULL; p++)
            ret->at[cue] |= places_of(&w, *p);
    ret->at[CUE_DOMAIN] &= ~(ret->at[CUE_HERE] << 2); /* "unknown at this host" is not said of the host */
    uint64_t *at = ret->at;
    at[CUE_LIST] &= ~(at[CUE_NOT] << 1); /* "not listed at this site" */
    at[CUE_BARRED] &= ~(at[CUE_NOT] << 1);
    at[CUE_UNKNOWN] &= ~(at[CUE_THING] >> 1);                 /* "unknown error" */
    at[CUE_STORE] &= ~(at[CUE_IN] << 1 | at[CUE_IN] << 2);    /* "could not find it in our database" */
    if (w.n <= TERSE_WORDS && (at[CUE_MAILBOX] | at[CUE_ADDRESS] | at[CUE_SENDER] | at[CUE_MESSAGE] | at[CUE_CONTENT] | at[CUE_POLICY]) == 0)
        at[CUE_NO_SUBJECT] = UINT64_MAX;
}

bool pr_cues_near(const struct pr_cues *c, enum pr_cue a, enum pr_cue b, unsigned words)
{
    if (words == 0 || c->at[a] == 0 || c->at[b] == 0)
        return c->at[a] != 0 && c->at[b] != 0;
    uint64_t reach = c->at[a] & ~((uint64_t)1 << LAST_BIT);
    for (unsigned i = 0; i < words; i++)
        reach |= reach << 1 | reach >> 1;
    return (reach & c->at[b] & ~((uint64_t)1 << LAST_BIT)) != 0;
}
