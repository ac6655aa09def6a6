chronik_layer(base
  SOURCES account.c arena.c base64.c blob.c budget.c bytes.c crc32c.c diag.c diag_lines.c
          encoding.c fingerprints.c foreign_protocol.c heap.c health_checks.c hex.c holders.c
          json_scan.c json_write.c map.c mem.c metric.c node_plan.c pattern.c pem.c problem.c
          progress.c properties.c refusal.c remedy.c slots.c random.c states.c text.c uuid.c
          varint.c version.c
  LIBRARIES PkgConfig::ISAL m)

# Looked up at each build; the header changes with the version alone.
set_source_files_properties(version.c PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
set(version_header ${CMAKE_BINARY_DIR}/generated/include/chronik/version_of_build.h)
add_custom_target(version_of_build BYPRODUCTS ${version_header} VERBATIM
                  COMMAND ${CMAKE_SOURCE_DIR}/scripts/version ${version_header}
                  COMMENT "Generating version_of_build.h")
add_dependencies(chronik_base version_of_build)
