chronik_layer(shell
  SOURCES
    profile.c
    shell.c
    time_arg.c
    units.c
    records/consume.c
    records/format.c
    records/format_take.c
    records/input.c
    records/latencies.c
    records/load.c
    records/produce.c
    records/share_consume.c
    records/span.c
    records/write.c
  USES chronik_admin)
