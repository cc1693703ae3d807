# pr_embed(TARGET PREFIX FILES...): compiles files into a target, each as `const struct pr_embedded PREFIX_name_ext`, and all in
# PREFIX_files, which NULL ends. Run with -DOUT=... it writes the C file itself.
if(CMAKE_SCRIPT_MODE_FILE)
    set(text "/* Made by cmake/embed.cmake. */\n#include \"common/base/embedded.h\"\n")
    separate_arguments(FILES)
    foreach(file ${FILES})
        get_filename_component(base ${file} NAME)
        string(REGEX REPLACE "[^a-z]" "_" name "${PREFIX}_${base}")
        file(READ ${file} hex HEX)
        string(REGEX REPLACE "([0-9a-f][0-9a-f])" "0x\\1," hex "${hex}")
        string(APPEND text "static const unsigned char ${name}_bytes[] = {${hex}};\n"
               "const struct pr_embedded ${name} = {${name}_bytes, sizeof ${name}_bytes, \"${base}\"};\n")
        string(APPEND all "&${name}, ")
    endforeach()
    file(WRITE ${OUT} "${text}const struct pr_embedded *const ${PREFIX}_files[] = {${all}NULL};\n")
    return()
endif()

function(pr_embed target prefix)
    set(out ${CMAKE_BINARY_DIR}/embed/${prefix}.c)
    string(REPLACE ";" " " files "${ARGN}")
    add_custom_command(OUTPUT ${out} DEPENDS ${ARGN} ${CMAKE_SOURCE_DIR}/cmake/embed.cmake
        COMMAND ${CMAKE_COMMAND} -DOUT=${out} -DPREFIX=${prefix} "-DFILES=${files}" -P ${CMAKE_SOURCE_DIR}/cmake/embed.cmake VERBATIM)
    target_sources(${target} PRIVATE ${out})
endfunction()
