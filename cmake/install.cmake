# `cmake --install BUILD [--prefix P]`: programs, documents and examples (links, manual pages and words for shells:
# deploy/CMakeLists.txt). Component `service`: systemd units, their user and folders. The units name the programs where they are
# installed, so they are written then, not at build time.
include(GNUInstallDirs)
install(TARGETS postrider postrider-ingress postrider-scheduler postrider-deliverer postrider-node postrider-local
        DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT programs)
# Pages, and the files that they link to, stand to each other as in the repository: so their links lead somewhere.
file(GLOB_RECURSE pages RELATIVE ${CMAKE_SOURCE_DIR} ${CMAKE_SOURCE_DIR}/*.md)
list(FILTER pages INCLUDE REGEX "^([A-Z]+|(docs|common|ingress|scheduler|deliverer|deploy/cli|tests)/.*)\\.md$")
list(FILTER pages EXCLUDE REGEX "/\\.") # caches that a run of the tests has left
list(REMOVE_ITEM pages tests/bench/README.md) # is about files beside it
foreach(page ${pages})
    get_filename_component(folder ${page} DIRECTORY)
    install(FILES ${CMAKE_SOURCE_DIR}/${page} DESTINATION ${CMAKE_INSTALL_DOCDIR}/${folder} COMPONENT docs)
endforeach()
install(FILES ${CMAKE_SOURCE_DIR}/LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT docs)
install(FILES /usr/share/doc/libjs-chart.js/copyright DESTINATION ${CMAKE_INSTALL_DOCDIR} RENAME LICENSE.chart.js COMPONENT docs OPTIONAL)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/docs DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT docs FILES_MATCHING PATTERN "*.png")
install(FILES ${CMAKE_SOURCE_DIR}/tests/bench/results.svg DESTINATION ${CMAKE_INSTALL_DOCDIR}/tests/bench COMPONENT docs OPTIONAL)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/deploy/helm ${CMAKE_SOURCE_DIR}/deploy/kustomize ${CMAKE_SOURCE_DIR}/deploy/prometheus
        ${CMAKE_SOURCE_DIR}/deploy/grafana DESTINATION ${CMAKE_INSTALL_DOCDIR}/deploy COMPONENT docs USE_SOURCE_PERMISSIONS
        PATTERN "generate.sh" EXCLUDE)
install(FILES ${CMAKE_SOURCE_DIR}/deploy/dependencies.txt DESTINATION ${CMAKE_INSTALL_DOCDIR}/deploy COMPONENT docs)
install(PROGRAMS ${CMAKE_SOURCE_DIR}/deploy/kubectl-postrider DESTINATION ${CMAKE_INSTALL_DOCDIR}/deploy COMPONENT docs)
# Examples are where distributions have them. dpkg makes no link of a folder that an earlier version had, so the other one is the link.
install(DIRECTORY ${CMAKE_SOURCE_DIR}/deploy/examples DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT docs)
install(CODE "file(CREATE_LINK ../examples \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_DATAROOTDIR}/doc/postrider/deploy/examples\" SYMBOLIC)"
        COMPONENT docs)
# Not CMAKE_INSTALL_LIBDIR: systemd looks into lib, whatever the machine's word for it.
install(FILES ${CMAKE_SOURCE_DIR}/deploy/systemd/postrider.sysusers.conf DESTINATION lib/sysusers.d RENAME postrider.conf
        COMPONENT service)
install(FILES ${CMAKE_SOURCE_DIR}/deploy/systemd/postrider.tmpfiles.conf DESTINATION lib/tmpfiles.d RENAME postrider.conf
        COMPONENT service)
set(units ${CMAKE_BINARY_DIR}/units)
install(CODE "
    get_filename_component(prefix \"\${CMAKE_INSTALL_PREFIX}\" ABSOLUTE)
    set(BINDIR \"\${prefix}/${CMAKE_INSTALL_BINDIR}\")
    set(DOCDIR \"\${prefix}/${CMAKE_INSTALL_DATAROOTDIR}/doc/postrider\")
    foreach(unit postrider postrider-scheduler postrider-ingress postrider-deliverer postrider-maildrop postrider-local)
        configure_file(\"${CMAKE_SOURCE_DIR}/deploy/systemd/\${unit}.service.in\" \"${units}/\${unit}.service\" @ONLY)
        file(INSTALL \"${units}/\${unit}.service\" DESTINATION \"\${CMAKE_INSTALL_PREFIX}/lib/systemd/system\")
    endforeach()
" COMPONENT service)
