# Checks what deploy/dependencies.txt lists. Each library becomes an interface target dep_NAME.
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)

function(pr_dependency kind name minimum package)
    set(target ${ARGN})
    if(name STREQUAL "gcc" AND CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_C_COMPILER_VERSION VERSION_LESS minimum)
        message(FATAL_ERROR "gcc ${minimum} or later is needed")
    elseif(NOT target)
        return()
    endif()
    # From its cache CMake 3.25 puts libzmq's -isystem in another place than the first time, and everything would be compiled again.
    unset(__pkg_config_checked_${target} CACHE)
    pkg_check_modules(${target} IMPORTED_TARGET "${name}>=${minimum}")
    if(NOT ${target}_FOUND)
        message(FATAL_ERROR "${name} ${minimum} or later is needed (Debian: ${package}): run deploy/install-deps.sh")
    endif()
    add_library(dep_${target} INTERFACE)
    if(kind STREQUAL "linked")
        target_link_libraries(dep_${target} INTERFACE PkgConfig::${target} Threads::Threads)
    else()
        target_include_directories(dep_${target} SYSTEM INTERFACE ${${target}_INCLUDE_DIRS})
        target_link_libraries(dep_${target} INTERFACE ${CMAKE_DL_LIBS})
    endif()
endfunction()

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS deploy/dependencies.txt)
file(STRINGS deploy/dependencies.txt rows REGEX "^[a-z]")
foreach(row ${rows})
    separate_arguments(row UNIX_COMMAND "${row}")
    pr_dependency(${row})
endforeach()
# yajl.pc names the headers' own folder, but they include each other as <yajl/NAME.h>.
set_target_properties(PkgConfig::yajl PROPERTIES INTERFACE_INCLUDE_DIRECTORIES ${yajl_PREFIX}/include)

# Without it, the tests are not built.
pkg_check_modules(cmocka IMPORTED_TARGET cmocka>=1.1.5)

# The dashboard's chart library is compiled into the scheduler.
if(DEFINED ENV{POSTRIDER_CHART_JS})
    set(POSTRIDER_CHART_JS $ENV{POSTRIDER_CHART_JS} CACHE FILEPATH "" FORCE)
endif()
find_file(POSTRIDER_CHART_JS chart.min.js PATHS /usr/share/javascript/chart.js NO_DEFAULT_PATH DOC "chart.min.js of Chart.js 3.9")
if(NOT POSTRIDER_CHART_JS)
    message(FATAL_ERROR "Chart.js is missing: run deploy/install-deps.sh (Debian: libjs-chart.js), or give the browser build of "
                        "Chart.js 3.9 with -DPOSTRIDER_CHART_JS=/path/chart.min.js")
endif()
