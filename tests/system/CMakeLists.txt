# With real daemons, of the release build; those in sanitized.cmake also of the other one. The tests
# wait for most of their time, so that four and more run at once.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
foreach(kind api daemon chaos chronikctl clients cluster console crash disks install kerberos
        kubernetes mirror monitoring packaging registry remote turns upgrade)
  add_subdirectory(${kind})
endforeach()
foreach(kind daemon chaos chronikctl clients cluster console crash disks kerberos kubernetes mirror
        monitoring packaging registry remote turns upgrade)
  set_property(DIRECTORY ${kind} PROPERTY LABELS release)
endforeach()
