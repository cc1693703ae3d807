# Debian packages only; deploy/install-deps.sh installs them. Each becomes an interface target dep_NAME.
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)

function(pr_dependency name spec)
    # From its cache CMake 3.25 puts libzmq's -isystem in another place than the first time, and everything would be compiled again.
    unset(__pkg_config_checked_${name} CACHE)
    pkg_check_modules(${name} REQUIRED IMPORTED_TARGET "${spec}")
    add_library(dep_${name} INTERFACE)
    target_link_libraries(dep_${name} INTERFACE PkgConfig::${name} Threads::Threads)
endfunction()

pr_dependency(uv libuv)
pr_dependency(zmq libzmq)
pr_dependency(protobufc libprotobuf-c)
pr_dependency(rocksdb rocksdb)
# 0.15 (Debian 12 main) can lose committed entries: bookworm-backports has 0.22.
pr_dependency(raft "raft >= 0.22.0")
pr_dependency(openssl openssl)
pr_dependency(cares libcares)
pr_dependency(yaml yaml-0.1)
pr_dependency(microhttpd libmicrohttpd)
pr_dependency(gnutls gnutls) # that of libmicrohttpd
pr_dependency(jansson jansson)
pr_dependency(pcre2 libpcre2-8)
pr_dependency(sqlite sqlite3)
pr_dependency(cdb libcdb)
pr_dependency(lmdb lmdb)
pr_dependency(idn2 libidn2)
pr_dependency(crypt libcrypt)
pr_dependency(xxhash libxxhash)
pr_dependency(zstd libzstd)
pr_dependency(zlib zlib)
pr_dependency(cmocka cmocka)

# Only the headers: a table that needs the library loads it (common/net/client/library.h).
function(pr_headers name spec)
    pkg_check_modules(${name} REQUIRED "${spec}")
    add_library(dep_${name} INTERFACE)
    target_include_directories(dep_${name} SYSTEM INTERFACE ${${name}_INCLUDE_DIRS})
    target_link_libraries(dep_${name} INTERFACE ${CMAKE_DL_LIBS})
endfunction()

pr_headers(mariadb libmariadb)
pr_headers(pq libpq)
pr_headers(ldap ldap)
pr_headers(hiredis hiredis)
pr_headers(curl libcurl)
pr_headers(rdkafka rdkafka)

# The dashboard's chart library is compiled into the scheduler.
find_file(POSTRIDER_CHART_JS chart.min.js PATHS /usr/share/javascript/chart.js NO_DEFAULT_PATH DOC "chart.min.js of Chart.js 3.9")
if(NOT POSTRIDER_CHART_JS)
    message(FATAL_ERROR "Chart.js is missing: run deploy/install-deps.sh (Debian: libjs-chart.js), or give the browser build of "
                        "Chart.js 3.9 with -DPOSTRIDER_CHART_JS=/path/chart.min.js")
endif()
