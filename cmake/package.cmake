# `cmake --build BUILD --target package`: a Debian package of what `cmake --install` installs. Needs dpkg-dev.
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME postrider)
set(CPACK_PACKAGE_CONTACT "Postrider <postmaster@localhost>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "mail transfer agent with a replicated queue")
set(CPACK_PACKAGE_DESCRIPTION "Accepts mail by SMTP and HTTP, keeps it in one queue on several machines, and delivers it by SMTP
and LMTP within limits per destination that hold for all machines together. One machine is enough to begin.")
# Files know where they will be (units name the programs), so they are installed as if there.
set(CPACK_SET_DESTDIR ON)
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION mail)
set(CPACK_DEBIAN_PACKAGE_PRIORITY optional)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
# Earlier versions of libraft can lose committed entries. libcurl is loaded at run time, for webhooks and backups, so dpkg-shlibdeps misses it.
set(CPACK_DEBIAN_PACKAGE_DEPENDS "libraft0 (>= 0.22.1), libcurl4 | libcurl4t64, ca-certificates, tzdata, systemd | systemd-standalone-sysusers, systemd | systemd-standalone-tmpfiles")
# Loaded only for tables in databases, on other hosts, or in a directory.
set(CPACK_DEBIAN_PACKAGE_SUGGESTS "libmariadb3, libpq5, libldap-2.5-0 | libldap2, libhiredis0.14 | libhiredis1.1.0, librdkafka1")
# It brings sendmail, mailq and the like.
set(CPACK_DEBIAN_PACKAGE_PROVIDES mail-transport-agent)
# Postfix's plug-ins cannot be removed after Postfix, whose files their scripts use. apt removes conflicts in this order.
set(CPACK_DEBIAN_PACKAGE_CONFLICTS "postfix-cdb, postfix-ldap, postfix-lmdb, postfix-mongodb, postfix-mysql, postfix-pcre, postfix-pgsql, postfix-sqlite, mail-transport-agent")
set(CPACK_DEBIAN_PACKAGE_REPLACES mail-transport-agent)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${CMAKE_SOURCE_DIR}/deploy/debian/postinst ${CMAKE_SOURCE_DIR}/deploy/debian/prerm
    ${CMAKE_SOURCE_DIR}/deploy/debian/postrm)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
include(CPack)
