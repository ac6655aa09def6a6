# libraft's core, as one object in which only raft_* names are visible: the archive also exports
# names such as Timeout, logInit and io_uring_setup. Nothing of its libuv backend comes along.
set(raft_core ${CMAKE_CURRENT_BINARY_DIR}/raft_core.o)
set(raft_entry_points
  raft_init raft_close raft_step raft_seed raft_state raft_leader raft_current_term raft_voted_for
  raft_commit_index raft_timeout raft_transferee raft_match_index raft_catch_up raft_strerror
  raft_set_election_timeout raft_set_heartbeat_timeout raft_set_install_snapshot_timeout
  raft_set_max_catch_up_round_duration raft_set_max_inflight_entries raft_set_pre_vote
  raft_configuration_init raft_configuration_close raft_configuration_add
  raft_configuration_encode raft_configuration_decode raft_malloc raft_free)
list(TRANSFORM raft_entry_points PREPEND -Wl,-u, OUTPUT_VARIABLE raft_wanted)
add_custom_command(OUTPUT ${raft_core}
  COMMAND ${CMAKE_C_COMPILER} -r -nostdlib ${raft_wanted} ${LIBRAFT_ARCHIVE} -o ${raft_core}
  COMMAND ${CMAKE_OBJCOPY} --wildcard --keep-global-symbol=raft_* ${raft_core}
  DEPENDS ${LIBRAFT_ARCHIVE} VERBATIM)
set_source_files_properties(${raft_core} PROPERTIES EXTERNAL_OBJECT ON GENERATED ON)

chronik_layer(raft
  SOURCES
    cache.c
    election.c
    format.c
    frame.c
    reconfig.c
    load.c
    members.c
    node.c
    receive.c
    reject_hint.c
    step.c
    store.c
    survey.c
    ${raft_core}
  USES chronik_io)
