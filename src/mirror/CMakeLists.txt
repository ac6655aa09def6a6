chronik_layer(mirror
  SOURCES
    describe.c
    mirrors.c
    secrets.c
  USES chronik_coord chronik_client)
