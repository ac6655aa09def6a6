chronik_layer(admin
  SOURCES
    admin.c
    await.c
    balance.c
    cluster_view.c
    credentials.c
    fetch.c
    groups.c
    lag.c
    moves.c
    names.c
    offsets.c
    seek.c
    seek_file.c
    throttles.c
    topics.c
  USES chronik_client chronik_meta)
