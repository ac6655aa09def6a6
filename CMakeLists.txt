# chronikd: a Kafka-compatible broker. See docs/develop/architecture.md for the map.
# The project's tools are GCC 16 and CMake 4.4. The README's commands must also work with those of
# Debian 12, so neither is required, and the source uses the part of C23 that GCC 12 has.
cmake_minimum_required(VERSION 3.25...4.4)
project(chronik VERSION 1.3.0 LANGUAGES C)

set(CHRONIK_SANITIZE "" CACHE STRING "sanitizers for every target, e.g. address,undefined")
option(CHRONIK_WERROR "treat warnings as errors, as continuous integration does" OFF)
option(CHRONIK_LTO "optimise across files in release builds" ON)
option(CHRONIK_FUZZ "build the fuzz targets (clang only)" OFF)
option(CHRONIK_UNITY "compile many files of a layer at once: a fifth of the time, for tests" OFF)

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "" FORCE)
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
# Packages are stripped, and a trace needs lines: variables cost a sixth of the compiler's time.
# Builds for daily work, without LTO, have them.
set(CMAKE_C_FLAGS_RELWITHDEBINFO "-O2 -g1")
if(NOT CHRONIK_LTO)
  set(CMAKE_C_FLAGS_RELWITHDEBINFO "-O2 -g")
endif()

add_compile_definitions(_GNU_SOURCE CHRONIK_VERSION="${PROJECT_VERSION}")
add_compile_options(-Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes
                    -Wformat=2 -Wundef -Wno-format-nonliteral)
if(CHRONIK_WERROR)
  add_compile_options(-Werror)
  add_link_options(-Werror) # link-time optimisation has warnings of its own
endif()
add_compile_options(-fsigned-char) # on every processor
# Hardening: docs/develop/hardening.md says why each one.
add_compile_options(-fstack-protector-strong -fno-omit-frame-pointer)
# Compilers support these for some processors only, and otherwise fail or warn.
include(CheckCCompilerFlag)
foreach(flag -fstack-clash-protection -fcf-protection -mbranch-protection=standard)
  string(MAKE_C_IDENTIFIER "HAS${flag}" supported)
  check_c_compiler_flag("-Werror ${flag}" ${supported})
  if(${supported})
    add_compile_options(${flag})
  endif()
endforeach()
add_compile_options(-fno-plt) # all symbols are bound at the start anyway
add_link_options(-Wl,-z,relro,-z,now,-z,noexecstack)
# A kernel with 32 bits of address randomisation, such as Ubuntu 24.04's, often loads a
# position-independent program into the addresses that the sanitizers of clang 14 reserve.
set(position -pie)
if(CHRONIK_SANITIZE)
  set(position -no-pie)
endif()
add_link_options($<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:${position}>)
if(CHRONIK_SANITIZE)
  # Without -O1 some tests take ten times as long under the sanitizers; with it the compiler takes
  # four times as long, which does not pay for what runs little.
  add_compile_options(-O1 -fsanitize=${CHRONIK_SANITIZE} -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${CHRONIK_SANITIZE})
  set(chronik_quickly -O0)
  set(chronik_quick_layers sasl bucket client coord mirror api server options broker
      client_calls admin shell ctl kafka console)
elseif(NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_compile_options(-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3)
  # Only the daemon is optimised across files, and of it the way of every request. These layers
  # carry both forms of code, so that the tests link in no time.
  if(CHRONIK_LTO AND CMAKE_C_COMPILER_ID STREQUAL "GNU")
    set(chronik_lto -flto=auto --param=max-inline-insns-auto=30 --param=inline-unit-growth=150)
    set(chronik_lto_layers base io wire storage replica api server)
    add_link_options($<$<NOT:$<STREQUAL:$<TARGET_PROPERTY:NAME>,chronikd>>:-fno-lto>)
  endif()
endif()

include_directories(include src ${CMAKE_BINARY_DIR}/generated/include)

include(src/dependencies.cmake)

# Compiles the files of each folder as one.
function(chronik_unity target)
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  target_compile_options(${target} PRIVATE -Wno-shadow) # they seem to hide each other's names
  foreach(source ${ARGN})
    get_filename_component(folder ${source} DIRECTORY)
    string(MAKE_C_IDENTIFIER "in_${folder}" group)
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${group})
  endforeach()
endfunction()

# One static library per layer, in the order of docs/develop/architecture.md: each may use those
# before it.
#   chronik_layer(wire SOURCES codec.c … USES chronik_base … LIBRARIES …)
function(chronik_layer layer)
  cmake_parse_arguments(ARG "" "" "SOURCES;USES;LIBRARIES" ${ARGN})
  add_library(chronik_${layer} STATIC ${ARG_SOURCES})
  if(layer IN_LIST chronik_lto_layers)
    target_compile_options(chronik_${layer} PRIVATE ${chronik_lto} -ffat-lto-objects)
  elseif(layer IN_LIST chronik_quick_layers)
    target_compile_options(chronik_${layer} PRIVATE ${chronik_quickly})
  endif()
  # The tools add up any offsets, sizes and timestamps that brokers send: docs/develop/hardening.md.
  if(layer MATCHES "^(admin|shell|ctl|kafka|console)$")
    target_compile_options(chronik_${layer} PRIVATE -fwrapv)
  endif()
  if(CHRONIK_UNITY AND NOT layer STREQUAL io) # the simulator replaces single files of io
    chronik_unity(chronik_${layer} ${ARG_SOURCES})
  endif()
  target_link_libraries(chronik_${layer} PUBLIC ${ARG_USES} PRIVATE ${ARG_LIBRARIES})
endfunction()

# Tests. A test with the label `sanitized` runs in that build, and in the quick pass of
# scripts/test. Other tests, and those that also have the label `release`, run in the release build
# with --ci. tests/selection.txt lists the exceptions. A time limit ends what hangs, not what is
# slow because the machine is busy.

# `ninja check` builds and runs what a change reaches: that a test has passed is a file, which
# depends on what its programs are: many are linked anew and come out the same.
#   chronik_check(NAME COMMAND… DEPENDS PROGRAM…)
add_custom_target(check)
function(chronik_check name)
  cmake_parse_arguments(ARG "" "" "DEPENDS" ${ARGN})
  set(passed ${CMAKE_CURRENT_BINARY_DIR}/${name}.passed)
  set(programs ${CMAKE_CURRENT_BINARY_DIR}/${name}.programs)
  list(TRANSFORM ARG_DEPENDS REPLACE "(.+)" "$<TARGET_FILE:\\1>" OUTPUT_VARIABLE files)
  add_custom_command(OUTPUT ${programs} DEPENDS ${ARG_DEPENDS} VERBATIM
                     COMMAND ${CMAKE_SOURCE_DIR}/tests/support/note_programs ${programs} ${files}
                     COMMENT "Looking at ${name}")
  add_custom_command(OUTPUT ${passed} DEPENDS ${programs} VERBATIM
                     COMMAND ${CMAKE_SOURCE_DIR}/tests/support/quietly ${ARG_UNPARSED_ARGUMENTS}
                     COMMAND ${CMAKE_COMMAND} -E touch ${passed}
                     COMMENT "Running ${name}")
  add_custom_target(${name}.check DEPENDS ${passed})
  add_dependencies(check ${name}.check)
endfunction()

# Programs of another processor, and scripts that start them, run in an emulator: that and its
# sysroot are in the toolchain's file (scripts/sysroot.sh).
if(CMAKE_CROSSCOMPILING)
  set(chronik_emulated ${CMAKE_SOURCE_DIR}/tests/support/emulated ${CMAKE_CROSSCOMPILING_EMULATOR})
endif()

# One program per test file: chronik_test(base/map_test USES chronik_base) is map_test.c in the
# folder that says so. RUNS names other programs that it starts.
function(chronik_test path)
  cmake_parse_arguments(ARG "" "" "USES;RUNS" ${ARGN})
  string(REPLACE "/" "-" name ${path})
  get_filename_component(file ${path} NAME)
  add_executable(${name} ${file}.c)
  target_link_libraries(${name} PRIVATE ${ARG_USES} test_cases)
  target_compile_options(${name} PRIVATE ${chronik_quickly})
  add_test(NAME ${path} COMMAND ${chronik_emulated} $<TARGET_FILE:${name}>)
  set_tests_properties(${path} PROPERTIES TIMEOUT 1800)
  if(chronik_emulated)
    set_tests_properties(${path} PROPERTIES SKIP_RETURN_CODE 77)
  endif()
  chronik_check(${name} $<TARGET_FILE:${name}> DEPENDS ${name} ${ARG_RUNS})
endfunction()

# Any command, or a program of the build; exit code 77: it cannot run on this machine.
function(chronik_run path command)
  if(TARGET ${command})
    set(command $<TARGET_FILE:${command}>)
  endif()
  add_test(NAME ${path} COMMAND ${chronik_emulated} ${command} ${ARGN})
  set_tests_properties(${path} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 1800)
  if(path IN_LIST chronik_sanitized_tests)
    set_tests_properties(${path} PROPERTIES LABELS "release;sanitized")
    set_property(GLOBAL APPEND PROPERTY chronik_sanitized_found ${path})
  endif()
endfunction()

# Each scenario of a program, which names them with --list: chronik_scenarios(crash run …) makes a
# test crash/kill9 of `run kill9 …`.
function(chronik_scenarios group program)
  chronik_list(list ${program})
  string(REGEX MATCHALL "(^|\n)[a-z0-9_]+" scenarios "${list}")
  foreach(scenario ${scenarios})
    string(STRIP ${scenario} scenario)
    chronik_run(${group}/${scenario} ${CMAKE_CURRENT_SOURCE_DIR}/${program} ${scenario}
                --build ${CMAKE_BINARY_DIR} ${ARGN})
  endforeach()
endfunction()

add_subdirectory(src/base)
add_subdirectory(src/schemac)
foreach(layer io http sasl bucket wire registry client storage raft meta replica coord mirror api
        server broker chronikd tools)
  add_subdirectory(src/${layer})
endforeach()
add_subdirectory(packaging)

if(BUILD_TESTING)
  enable_testing()
  include(tests/support/list_cases.cmake)
  include(tests/system/sanitized.cmake)
  add_subdirectory(chaos)
  add_subdirectory(tests)
  get_property(found GLOBAL PROPERTY chronik_sanitized_found)
  list(REMOVE_ITEM chronik_sanitized_tests ${found})
  if(chronik_sanitized_tests)
    message(FATAL_ERROR "tests/system/sanitized.cmake names no test: ${chronik_sanitized_tests}")
  endif()
endif()
