# Warnings and hardening for our own code; generated code and libraries are SYSTEM.
add_compile_definitions(_GNU_SOURCE POSTRIDER_VERSION="${PROJECT_VERSION}")
add_compile_options(
    -Wall -Wextra -Wconversion -Wsign-conversion -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wformat=2 -Wvla
    -Wundef -Wcast-align -Wpointer-arith -Wwrite-strings -Wimplicit-fallthrough -Wswitch-enum
    -fno-common -fstack-protector-strong -fno-omit-frame-pointer)
if(POSTRIDER_WERROR)
    add_compile_options(-Werror)
else()
    list(PREPEND CMAKE_C_COMPILER_LAUNCHER sh ${CMAKE_CURRENT_LIST_DIR}/keep_warnings.sh)
endif()
if(CMAKE_BUILD_TYPE STREQUAL "Release")
    add_compile_options(-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2 -fstack-clash-protection -g1)
    if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
        add_compile_options(-fcf-protection)
    elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
        add_compile_options(-mbranch-protection=standard)
    endif()
    add_link_options(-Wl,-z,relro,-z,now)
endif()
if(POSTRIDER_SANITIZE)
    add_compile_options(-fsanitize=${POSTRIDER_SANITIZE} -fno-sanitize-recover=all)
    add_link_options(-fsanitize=${POSTRIDER_SANITIZE})
endif()
if(POSTRIDER_SANITIZE MATCHES address)
    add_link_options(-no-pie) # or else each start relocates 200,000 addresses in the sanitizers' tables
endif()
if(POSTRIDER_FUZZ)
    add_compile_options(-fsanitize=fuzzer-no-link)
endif()
# ar writes the index itself. Where LLVM is installed, ranlib would spend a quarter of a second loading its plug-in.
set(CMAKE_C_ARCHIVE_CREATE "<CMAKE_AR> qcs <TARGET> <LINK_FLAGS> <OBJECTS>")
set(CMAKE_C_ARCHIVE_FINISH "")
