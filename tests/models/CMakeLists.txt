# Formal models of the design, which Spin checks. Each model is one test.
file(GLOB models CONFIGURE_DEPENDS *.pml)
foreach(model ${models})
  get_filename_component(name ${model} NAME_WE)
  chronik_run(models/${name} ${CMAKE_CURRENT_SOURCE_DIR}/run ${model})
  set_tests_properties(models/${name} PROPERTIES LABELS release)
endforeach()
