chronik_layer(registry
  SOURCES
    format.c
    json_tree.c
  USES chronik_base)
