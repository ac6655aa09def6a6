# Share groups at a partition's leader.
chronik_schemas(coord/dead_letter dead_letters FILES share/dead_letter.api)
set(share_sources
  share/dead_letters.c
  share/in_flight.c
  share/read_ahead.c
  share/share_metrics.c
  share/share_partition.c
  share/share_request.c
  share/share_session.c
  ${dead_letters})
target_sources(chronik_coord PRIVATE ${share_sources})
if(CHRONIK_UNITY)
  chronik_unity(chronik_coord ${share_sources})
endif()
