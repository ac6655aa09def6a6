chronik_layer(mirror
  SOURCES
    describe.c
    ends.c
    mirrors.c
    offset_sync.c
    secrets.c
    source.c
  USES chronik_coord chronik_client)
