# The postrider command; cli/README.md describes its layers.
pr_layer(cli_base deploy/cli/base charset client conf daemon dns join mail sys table dep_jansson dep_yajl)
pr_layer(cli_client deploy/cli/client cli_base client conf http join json scheduler_merge dep_jansson)
pr_layer(cli_check deploy/cli/check cli_base access auth bus checks client conf mail net replies rewrite sys table)
pr_layer(cli_init deploy/cli/init cli_base cli_check conf dkim mail sender sys)
pr_layer(cli_sendmail deploy/cli/sendmail cli_base cli_client client conf dsn ingress_core json mail mime rewrite smtp sys table wire dep_cdb dep_lmdb)
pr_layer(cli_migrate deploy/cli/migrate cli_base json cli_client cli_check cli_sendmail auth conf dkim mail mime replies rewrite smtp sys dep_jansson
         dep_openssl dep_pcre2 dep_uv)
pr_layer(cli_trial deploy/cli/trial cli_base json cli_client cli_init client conf dkim http ingress_core mail mime sys dep_jansson)
pr_layer(cli_customers deploy/cli/customers cli_base json cli_client conf customers mail sys dep_jansson)
pr_layer(cli_lists deploy/cli/lists cli_base json handlebars mail replies dep_jansson)
pr_layer(cli_commands deploy/cli/commands cli_base cli_lists cli_client cli_check cli_customers cli_init cli_sendmail cli_trial feedback formats handlebars access auth backup bus client conf customers deliverer_nexthop deliverer_shell
         dkim dns domain ingress_core join mail mailauth master mime net replies sender smtp sys table wire json dep_curl dep_jansson dep_openssl dep_pcre2 dep_uv)
pr_layer(cli deploy/cli cli_base cli_client cli_init cli_sendmail cli_migrate cli_trial cli_customers cli_commands net sys wire)
foreach(layer cli cli_commands cli_trial)
    target_compile_definitions(pr_${layer} PRIVATE POSTRIDER_VERSION="${PROJECT_VERSION}")
endforeach()
pr_names_commit(${CMAKE_SOURCE_DIR}/deploy/cli/help.c)
pr_program(postrider deploy/cli/main.c cli)

# cmake --install also creates the command names that other programs use to send mail (FHS: /usr/sbin/sendmail).
include(GNUInstallDirs)
install(CODE "set(bin \"${CMAKE_INSTALL_BINDIR}\")\nset(sbin \"${CMAKE_INSTALL_SBINDIR}\")\nset(lib \"lib\")" COMPONENT programs)
install(SCRIPT links.cmake COMPONENT programs)

install(CODE "set(postrider \"$<TARGET_FILE:postrider>\")\nset(man \"${CMAKE_INSTALL_MANDIR}\")\nset(share \"${CMAKE_INSTALL_DATAROOTDIR}\")"
        COMPONENT programs)
install(SCRIPT documents.cmake COMPONENT programs)
install(PROGRAMS kubectl-postrider postrider-certbot-hook DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT programs)
