# The postrider command, with one file per noun. It also links the ingress core, because the trial sink uses its SMTP session, the
# deliverer, to show where mail would go, and net, to find out who owns a socket.
pr_layer(cli deploy/cli base customers master sys mail mime dkim auth rewrite dsn conf policy mailauth dns client net table access checks http bus join smtp daemon wire
         replies sender deliverer_nexthop deliverer_shell ingress_core dep_cdb dep_lmdb dep_jansson dep_pcre2 dep_openssl dep_uv)
target_compile_definitions(pr_cli PRIVATE POSTRIDER_VERSION="${PROJECT_VERSION}")
pr_names_commit(${CMAKE_SOURCE_DIR}/deploy/cli/help.c)
pr_program(postrider deploy/cli/main.c cli)

# cmake --install also creates the command names that other programs use to send mail (FHS: /usr/sbin/sendmail).
include(GNUInstallDirs)
install(CODE "set(bin \"${CMAKE_INSTALL_BINDIR}\")\nset(sbin \"${CMAKE_INSTALL_SBINDIR}\")\nset(lib \"lib\")" COMPONENT programs)
install(SCRIPT links.cmake COMPONENT programs)

install(CODE "set(postrider \"$<TARGET_FILE:postrider>\")\nset(man \"${CMAKE_INSTALL_MANDIR}\")\nset(share \"${CMAKE_INSTALL_DATAROOTDIR}\")"
        COMPONENT programs)
install(SCRIPT documents.cmake COMPONENT programs)
install(PROGRAMS kubectl-postrider DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT programs)
