# What is installed, by package: scripts/package makes these, and `cmake --install BUILD` installs
# all of it.
if(NOT CMAKE_INSTALL_DOCDIR) # the default would have the name of the project, not of the package
  set(CMAKE_INSTALL_DOCDIR share/doc/chronikd)
endif()
include(GNUInstallDirs)

# ---- chronikd ------------------------------------------------------------------------------------
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME chronikd)
install(TARGETS chronikd)
install(FILES systemd/chronikd.sysusers DESTINATION lib/sysusers.d RENAME chronikd.conf)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/docs/ TYPE DOC)

# Earlier releases name pages that have moved, so pointers to the new places are installed too.
set(moved ${CMAKE_CURRENT_BINARY_DIR}/moved_pages)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS moved_pages.md)
file(REMOVE_RECURSE ${moved})
file(STRINGS moved_pages.md rows REGEX "^[|] [^ ]+[.]md [|]")
foreach(row IN LISTS rows)
  string(REGEX MATCH "^[|] ([^ ]+) [|] ([^|]+) [|] .*[(][.][.]/docs/(.+)[)]" row "${row}")
  set(page ${moved}/${CMAKE_MATCH_1})
  get_filename_component(folder ${page} DIRECTORY)
  file(RELATIVE_PATH link ${folder} "${moved}/${CMAKE_MATCH_3}")
  if(EXISTS ${page})
    file(APPEND ${page} "\n#") # a section
  endif()
  file(APPEND ${page} "# ${CMAKE_MATCH_2}\n\nThis subject has moved to [${link}](${link}).\n")
endforeach()
install(DIRECTORY ${moved}/ TYPE DOC)

configure_file(install_service.cmake.in install_service.cmake @ONLY)
install(SCRIPT ${CMAKE_CURRENT_BINARY_DIR}/install_service.cmake)

add_custom_command(OUTPUT chronikd.8.gz DEPENDS chronikd.8
                   COMMAND ${GZIP} -9nc ${CMAKE_CURRENT_SOURCE_DIR}/chronikd.8 >chronikd.8.gz)
add_custom_target(manual ALL DEPENDS chronikd.8.gz)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/chronikd.8.gz DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)

# ---- chronikctl: it writes its own manual page and completion ------------------------------------
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME chronikctl)
install(TARGETS chronikctl)
foreach(file chronikctl.1.gz chronikctl.bash chronikctl.fish chronikctl.zsh)
  list(APPEND generated ${CMAKE_CURRENT_BINARY_DIR}/${file})
endforeach()
add_custom_command(OUTPUT ${generated} DEPENDS chronikctl
                   COMMAND chronikctl help --as man | ${GZIP} -9nc >chronikctl.1.gz
                   COMMAND chronikctl completion bash >chronikctl.bash
                   COMMAND chronikctl completion fish >chronikctl.fish
                   COMMAND chronikctl completion zsh >chronikctl.zsh)
add_custom_target(completion ALL DEPENDS ${generated})
install(DIRECTORY grafana prometheus DESTINATION ${CMAKE_INSTALL_DATADIR}/chronikctl)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/chronikctl.1.gz
        DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/chronikctl.bash
        DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME chronikctl)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/chronikctl.fish
        DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/chronikctl.zsh
        DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions RENAME _chronikctl)
