# The program chronikctl: two libraries, and three front ends on top of them.
foreach(part admin shell chronikctl kafka console)
  add_subdirectory(${part})
endforeach()

# It starts in milliseconds: libraries that only brokers need are not loaded.
add_executable(chronikctl main.c)
set_target_properties(chronikctl PROPERTIES
                      RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/src/chronikctl)
target_link_libraries(chronikctl PRIVATE chronik_ctl chronik_kafka chronik_console)
target_link_options(chronikctl PRIVATE -Wl,--as-needed -Wl,--gc-sections)

# docs/operate/chronikctl.md is kept in the repository: `ninja docs` brings it up to date, and a
# test compares it with this one.
set(chronikctl_md ${CMAKE_BINARY_DIR}/generated/chronikctl.md)
add_custom_command(OUTPUT ${chronikctl_md} DEPENDS chronikctl
                   COMMAND chronikctl help --as markdown >${chronikctl_md})
add_custom_target(chronikctl_md_fresh ALL DEPENDS ${chronikctl_md})
add_custom_target(chronikctl_md
                  COMMAND ${CMAKE_COMMAND} -E copy ${chronikctl_md}
                          ${CMAKE_SOURCE_DIR}/docs/operate/
                  DEPENDS ${chronikctl_md})
