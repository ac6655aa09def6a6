chronik_layer(http
  SOURCES
    get.c
    parser.c
    server.c
  USES chronik_io)
# A program that only fetches documents links no listener.
set_source_files_properties(server.c PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
