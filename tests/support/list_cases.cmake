# Asks the Python test programs for their cases, and saves the answers.
set(CHRONIK_CASES ${CMAKE_BINARY_DIR}/cases CACHE PATH
    "where the lists of the tests' cases are saved; builds of one source tree can share it")

# Sets `ret` to what a Python program of the current folder prints with --list and these arguments.
# The program starts again only after it, or a module that it imports, has changed.
function(chronik_list ret program)
  file(RELATIVE_PATH path ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/${program})
  string(MAKE_C_IDENTIFIER "${path};${ARGN}" name)
  set(saved ${CHRONIK_CASES}/${name})
  set(sources ${saved}.sources)
  if(EXISTS ${saved}.sources)
    file(READ ${saved}.sources sources)
  endif()
  foreach(source ${sources})
    if(${source} IS_NEWER_THAN ${saved}) # also if either file is missing
      execute_process(COMMAND ${CMAKE_SOURCE_DIR}/tests/support/list_cases ${saved}
                      ${CMAKE_SOURCE_DIR}/${path} ${ARGN} --list COMMAND_ERROR_IS_FATAL ANY)
      file(READ ${saved}.sources sources)
      break()
    endif()
  endforeach()
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${sources})
  file(READ ${saved} list)
  set(${ret} "${list}" PARENT_SCOPE)
endfunction()
