# The simulator: whole clusters in one process. It has its own implementation of
# include/chronik/io/*.h, which comes before the product's at link time, and malloc() of its own.
add_library(sim_world OBJECT
  checkers/history.c
  checkers/late.c
  checkers/schema_model.c
  checkers/watch.c
  checkers/watch_base.c
  checkers/watch_end.c
  checkers/watch_groups.c
  checkers/watch_hidden.c
  checkers/watch_image.c
  checkers/watch_leaders.c
  checkers/watch_logs.c
  checkers/watch_losses.c
  checkers/watch_raft.c
  checkers/watch_remote.c
  checkers/watch_rules.c
  checkers/watch_states.c
  io/io_certificate.c
  io/io_disk.c
  io/io_file.c
  io/io_job.c
  io/io_kerberos.c
  io/io_loop.c
  io/io_net.c
  io/io_process.c
  io/io_tls.c
  io/io_volume.c
  workload/client.c
  world/bucket.c
  world/drive.c
  world/drive_copy.c
  world/drive_crash.c
  world/explain.c
  world/fiber.c
  world/machine.c
  world/memory.c
  world/network.c
  world/node.c
  world/stored.c
  world/world.c)
target_link_libraries(sim_world PUBLIC chronik_broker chaos_judge)
foreach(function malloc calloc realloc free posix_memalign aligned_alloc)
  target_link_options(sim_world INTERFACE -Wl,--wrap=${function})
endforeach()

add_library(sim_life OBJECT
  life.c
  swarm.c
  swarm_features.c
  swarm_rare.c
  faults/drive_faults.c
  faults/nemesis.c
  faults/nemesis_disks.c
  faults/nemesis_lasting.c
  faults/nemesis_loss.c
  faults/nemesis_network.c
  faults/nemesis_repair.c
  faults/nemesis_rival.c
  faults/nemesis_rot.c
  faults/nemesis_voters.c
  faults/overlaps.c
  faults/sickness.c
  mirror/ledger.c
  mirror/ledger_rules.c
  mirror/pair.c
  mirror/pair_faults.c
  mirror/pair_group.c
  mirror/pair_operator.c
  mirror/pair_reader.c
  mirror/pair_writers.c
  mirror/script.c
  scripted/plan.c
  workload/consumer.c
  workload/deleter.c
  workload/drainer.c
  workload/groups.c
  workload/groups_classic.c
  workload/groups_consumer.c
  workload/groups_offsets.c
  workload/groups_streams.c
  workload/leaders.c
  workload/legacy.c
  workload/mover.c
  workload/offset_client.c
  workload/operator.c
  workload/producer.c
  workload/queue.c
  workload/refresher.c
  workload/rules.c
  workload/schemas.c
  workload/tiering.c
  workload/topic_churn.c
  workload/topics.c
  workload/txns.c
  workload/txns_plain.c
  workload/txns_read.c
  workload/upgrader.c
  workload/web_client.c)
target_link_libraries(sim_life PUBLIC sim_world)
target_compile_options(sim_life PRIVATE ${chronik_quickly})

add_executable(sim main.c)
target_link_libraries(sim PRIVATE sim_life sim_world)
add_executable(scripted
  scripted/deposits.c
  scripted/dials.c
  scripted/fencings.c
  scripted/gaps.c
  scripted/hidden.c
  scripted/main.c
  scripted/mirrors.c
  scripted/registry.c
  scripted/replicas.c
  scripted/reroutes.c
  scripted/sick_nodes.c
  scripted/starts.c
  scripted/steps.c
  scripted/tiering.c)
target_link_libraries(scripted PRIVATE sim_life sim_world)
add_executable(two_faults
  scripted/steps.c
  two_faults/main.c
  two_faults/probes.c
  two_faults/trial.c)
target_link_libraries(two_faults PRIVATE sim_life sim_world)
add_executable(undo
  scripted/steps.c
  undo/draw.c
  undo/erasure.c
  undo/main.c
  undo/mishaps.c
  undo/requests.c
  undo/writes.c)
target_link_libraries(undo PRIVATE sim_life sim_world)
add_executable(formation formation.c)
target_link_libraries(formation PRIVATE sim_world)
add_executable(power power.c)
target_link_libraries(power PRIVATE sim_world)
add_executable(many_logs many_logs.c)
target_link_libraries(many_logs PRIVATE sim_world)
add_executable(work work.c)
target_link_libraries(work PRIVATE sim_world)

# Nothing of the world outside may be linked; a few seeds must come out the same twice; and all of a
# fixed set must hold; sanitizers make them ten times slower. More: tests/sim/run --minutes M. Some
# of the planted bugs (docs/develop/simulator.md) need more than 800 lives to be noticed.
set(outside "uv_|io_uring|fsync|fdatasync|syncfs|recv|sendmsg|epoll|getrandom|SSL_|RAND_")
chronik_run(sim/linked sh -c "symbols=$(nm -D '$<TARGET_FILE:sim>') && \
echo \"$symbols\" | grep -q ' U ' && ! echo \"$symbols\" | grep -E ' U (${outside})'")
chronik_run(sim/exemptions ${CMAKE_CURRENT_SOURCE_DIR}/exemptions_test)
set(replayed 20)
set(lives 900)
set(ruled 20)
set(queued 40)
set(tiered 150)
set(cuts 8)
set(draws --complete 1 100)
set(scripts "")
if(CHRONIK_SANITIZE)
  set(replayed 4)
  set(lives 15)
  set(ruled 2)
  set(queued 2)
  set(tiered 4)
  set(cuts 1)
  set(draws 1 6)
elseif(CMAKE_BUILD_TYPE STREQUAL "Debug") # the quick pass
  set(replayed 1)
  set(lives 8)
  set(ruled 1)
  set(queued 1)
  set(tiered 2)
  set(cuts 1)
  set(draws 1 3)
  set(scripts 1 1)
endif()
chronik_run(sim/power power --seeds ${cuts})
chronik_run(sim/many_logs many_logs)
chronik_run(sim/work work)
chronik_run(sim/formation formation 1 ${lives})
chronik_run(sim/replay sim --seed 1 --seeds ${replayed} --twice)
chronik_run(sim/rules sim --with rules --seed 1000000 --seeds ${ruled})
chronik_run(sim/racks sim --with racks --seed 7000000 --seeds ${ruled})
chronik_run(sim/drives sim --with drives --seed 500000 --seeds ${tiered})
chronik_run(sim/queue sim --with queue --seed 2000000 --seeds ${queued})
chronik_run(sim/tiered sim --with bucket --seed 3000000 --seeds ${tiered})
chronik_run(sim/registry sim --with registry --seed 5000000 --seeds ${queued})
set_tests_properties(sim/registry PROPERTIES LABELS "release;sanitized")
chronik_run(sim/mirror sim --with mirror --seed 6000000 --seeds ${tiered})
chronik_run(sim/scripted scripted ${scripts})
chronik_run(sim/two_faults two_faults --lazy --sample 19 limited-disk+kill/other+other
            full-disk+slow-processor/other+other)
set_tests_properties(sim/two_faults PROPERTIES LABELS release)
chronik_run(sim/undo undo ${draws})
chronik_run(sim/combined sim --only combined --seed 8000000 --seeds 3000 --overlaps)
# They leave the processors to tests that wait for something. With a still lower priority they would
# hardly advance beside other load.
chronik_run(sim/lives nice -n 3 $<TARGET_FILE:sim> --seed 1000 --seeds ${lives} --jobs 2)
set_tests_properties(sim/many_logs sim/work sim/exemptions sim/combined
  PROPERTIES LABELS release)
set_tests_properties(sim/linked sim/replay sim/lives sim/rules sim/drives sim/queue sim/tiered
  sim/mirror sim/racks sim/scripted sim/undo sim/formation sim/power
  PROPERTIES LABELS "release;sanitized")
add_test(NAME sim/mutant_places COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/mutants --places)
set_tests_properties(sim/mutant_places PROPERTIES LABELS release)
set_tests_properties(sim/replay sim/lives sim/scripted PROPERTIES COST 1000) # they begin first
set_tests_properties(sim/lives PROPERTIES PROCESSORS 2 TIMEOUT 3600)
chronik_check(sim $<TARGET_FILE:sim> --seed 1 --seeds 60 DEPENDS sim)
