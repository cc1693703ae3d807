/* kinds.inc - KIND(name, dialect, the lines to paste). Without a dialect the application sends by SMTP. */
KIND("ghost", "mailgun",
     "In config.production.json:\n"
     "  \"mail\": {\"transport\": \"mailgun\", \"from\": \"noreply@{{domain}}\", \"options\": {\"url\": \"{{url}}\",\n"
     "    \"auth\": {\"domain\": \"{{domain}}\", \"api_key\": \"{{transactional}}\"}}},\n"
     "  \"bulkEmail\": {\"mailgun\": {\"baseUrl\": \"{{url}}/v3\",\n"
     "    \"domain\": \"{{domain}}\", \"apiKey\": \"{{bulk}}\"}}\n")
KIND("listmonk", NULL,
     "In Settings, SMTP:\n"
     "  Host: {{host}}\n  Port: {{port}}\n  TLS: STARTTLS\n  Auth protocol: PLAIN\n"
     "  Username: {{tenant}}\n  Password: {{transactional}}\n")
KIND("discourse", NULL,
     "In containers/app.yml, below env:\n"
     "  DISCOURSE_SMTP_ADDRESS: {{host}}\n  DISCOURSE_SMTP_PORT: {{port}}\n"
     "  DISCOURSE_SMTP_USER_NAME: {{tenant}}\n  DISCOURSE_SMTP_PASSWORD: {{transactional}}\n"
     "  DISCOURSE_NOTIFICATION_EMAIL: noreply@{{domain}}\n")
KIND("django", "mailgun",
     "In settings.py:\n"
     "  EMAIL_BACKEND = \"anymail.backends.mailgun.EmailBackend\"\n"
     "  ANYMAIL = {\"MAILGUN_API_URL\": \"{{url}}/v3/\", \"MAILGUN_API_KEY\": \"{{transactional}}\"}\n")
KIND("symfony", "mailgun",
     "In .env.local:\n  MAILER_DSN=mailgun+api://{{transactional}}:{{domain}}@{{host}}:{{port}}\n")
KIND("laravel", "mailgun",
     "In .env:\n  MAIL_MAILER=mailgun\n  MAILGUN_DOMAIN={{domain}}\n"
     "  MAILGUN_ENDPOINT={{host}}:{{port}}\n  MAILGUN_SECRET={{transactional}}\n")
KIND("rails", "mailgun",
     "In config/environments/production.rb:\n"
     "  config.action_mailer.delivery_method = :mailgun\n"
     "  config.action_mailer.mailgun_settings = {api_host: \"{{host}}:{{port}}\", domain: \"{{domain}}\",\n"
     "    api_key: \"{{transactional}}\"}\n")
KIND("mailgun", "mailgun",
     "With mailgun.js:\n  mailgun.client({username: \"api\", url: \"{{url}}\", key: \"{{transactional}}\"})\n")
KIND("sendgrid", "sendgrid",
     "With @sendgrid/mail, in this order:\n"
     "  mail.setApiKey(\"{{transactional}}\");\n  mail.client.setDefaultRequest(\"baseUrl\", \"{{url}}\");\n")
