chronik_layer(mirror
  SOURCES
    describe.c
    discovery.c
    discovery_rules.c
    discovery_topics.c
    ends.c
    mirrors.c
    offset_sync.c
    secrets.c
    source.c
  USES chronik_coord chronik_client)
