# Finds everything that the programs are built with, and names all missing parts in one message.
# docs/operate/install.md has the same list, and scripts/lib.sh installs it on Debian.
set(missing "")

function(chronik_missing what package)
  set(missing "${missing}  ${what} (Debian: ${package})\n" PARENT_SCOPE)
endfunction()

macro(chronik_find_program variable name)
  find_program(${variable} ${name})
  if(NOT ${variable})
    chronik_missing("the program ${name}" ${name})
  endif()
endmacro()

# Defines the target PkgConfig::NAME.
macro(chronik_find_library name module version package)
  pkg_check_modules(${name} QUIET IMPORTED_TARGET ${module}>=${version})
  if(NOT ${name}_FOUND)
    chronik_missing("${module} ${version} or later, with its headers" ${package})
  endif()
endmacro()

find_package(PkgConfig QUIET)
if(NOT PKG_CONFIG_FOUND)
  chronik_missing("the program pkg-config, which finds the libraries" pkg-config)
endif()
chronik_find_program(BASH bash)
chronik_find_program(ESBUILD esbuild)
chronik_find_program(GZIP gzip)
chronik_find_program(PYTHON python3)

chronik_find_library(CURL libcurl 7.87 libcurl4-openssl-dev)
chronik_find_library(ISAL libisal 2.30 libisal-dev)
chronik_find_library(JANSSON jansson 2.14 libjansson-dev)
chronik_find_library(KRB5 krb5-gssapi 1.18 libkrb5-dev)
chronik_find_library(LZ4 liblz4 1.9 liblz4-dev)
chronik_find_library(PCRE libpcre2-8 10.40 libpcre2-dev)
chronik_find_library(SSL openssl 3.0 libssl-dev)
chronik_find_library(URING liburing 2.3 liburing-dev)
chronik_find_library(UV libuv 1.44 libuv1-dev)
chronik_find_library(XXHASH libxxhash 0.8 libxxhash-dev)
chronik_find_library(YAML yaml-0.1 0.2.2 libyaml-dev)
chronik_find_library(ZLIB zlib 1.2 zlib1g-dev)
chronik_find_library(ZSTD libzstd 1.5 libzstd-dev)

# libsnappy is C++. Its archive and the little of libstdc++ that it uses add 90 kB to a program;
# as shared libraries they cost each start 0.6 ms and 1.4 MB of memory. So the archives are
# preferred where both exist.
execute_process(COMMAND ${CMAKE_C_COMPILER} -print-file-name=libstdc++.a
                OUTPUT_VARIABLE libstdcxx OUTPUT_STRIP_TRAILING_WHITESPACE)
if(IS_ABSOLUTE "${libstdcxx}")
  set(snappy_archive libsnappy.a)
else()
  set(libstdcxx stdc++)
endif()
find_library(CHRONIK_SNAPPY NAMES ${snappy_archive} snappy DOC "libsnappy, static or shared")
find_path(SNAPPY_INCLUDE_DIR snappy-c.h)
if(NOT CHRONIK_SNAPPY OR NOT SNAPPY_INCLUDE_DIR)
  chronik_missing("snappy, with its headers" libsnappy-dev)
endif()
set(SNAPPY_LIBRARIES ${CHRONIK_SNAPPY})
if(CHRONIK_SNAPPY MATCHES "\\.a$")
  list(APPEND SNAPPY_LIBRARIES ${libstdcxx})
endif()

# docs/decisions/raft.md explains why no other version of libraft will do, and why it is static.
find_library(LIBRAFT_ARCHIVE NAMES libraft.a
             DOC "libraft 0.22.1 (package libraft-dev); one built with asserts finds broken rules")
find_path(LIBRAFT_INCLUDE_DIR raft.h)
set(raft_problem "")
if(NOT EXISTS "${LIBRAFT_INCLUDE_DIR}/raft.h")
  set(raft_problem "raft.h was not found")
else()
  file(STRINGS ${LIBRAFT_INCLUDE_DIR}/raft.h lines
       REGEX "^#define RAFT_VERSION_(MAJOR|MINOR|RELEASE) ")
  string(REGEX MATCHALL "[0-9]+" numbers "${lines}")
  list(JOIN numbers . raft_version)
  if(raft_version STREQUAL "")
    set(raft_problem "${LIBRAFT_INCLUDE_DIR}/raft.h is too old to state its version")
  elseif(NOT raft_version STREQUAL 0.22.1)
    set(raft_problem "${LIBRAFT_INCLUDE_DIR}/raft.h is version ${raft_version}")
  elseif(NOT EXISTS "${LIBRAFT_ARCHIVE}" OR NOT LIBRAFT_ARCHIVE MATCHES "\\.a$")
    set(raft_problem "libraft.a was not found")
  endif()
endif()
if(raft_problem)
  chronik_missing("libraft, exactly 0.22.1, as a static archive: ${raft_problem}"
                  "libraft-dev, on Debian 12 from bookworm-backports")
  # The next run has to search again, since the right version may be installed in another place.
  unset(LIBRAFT_ARCHIVE CACHE)
  unset(LIBRAFT_INCLUDE_DIR CACHE)
endif()

if(missing)
  message(FATAL_ERROR "chronikd cannot be built without:\n${missing}"
          "Install these, or name their prefix with -DCMAKE_PREFIX_PATH=DIR. "
          "See \"Building from source\" in docs/operate/install.md.")
endif()

# These have no target to link: libcurl and Kerberos are loaded at run time, and xxhash is inlined.
# Only the cached values are the same in every run of CMake; a difference would recompile all files.
include_directories(SYSTEM $CACHE{CURL_INCLUDE_DIRS} $CACHE{KRB5_INCLUDE_DIRS}
                    $CACHE{XXHASH_INCLUDE_DIRS} ${LIBRAFT_INCLUDE_DIR} ${SNAPPY_INCLUDE_DIR})

# The tests are built by default if their libraries are installed.
pkg_check_modules(CMOCKA QUIET IMPORTED_TARGET cmocka)
pkg_check_modules(RDKAFKA QUIET IMPORTED_TARGET rdkafka)
set(can_test OFF)
if(CMOCKA_FOUND AND RDKAFKA_FOUND)
  set(can_test ON)
endif()
option(BUILD_TESTING "build the tests and the chaos test's load" ${can_test})
if(NOT BUILD_TESTING)
  message(STATUS "The tests are not built; they need -DBUILD_TESTING=ON, cmocka and librdkafka")
elseif(NOT can_test)
  message(FATAL_ERROR "The tests need cmocka and librdkafka (Debian: libcmocka-dev and "
          "librdkafka-dev). Install both, or configure with -DBUILD_TESTING=OFF.")
endif()
