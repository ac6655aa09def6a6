# The simulator: whole clusters in one process. It has its own implementation of
# include/chronik/io/*.h, which comes before the product's at link time, and malloc() of its own.
add_library(sim_world OBJECT
  bucket.c client.c drive.c drive_copy.c drive_crash.c explain.c fiber.c history.c io_certificate.c
  io_disk.c io_file.c io_job.c io_loop.c io_net.c io_process.c io_tls.c machine.c memory.c
  network.c node.c watch.c watch_end.c watch_groups.c watch_raft.c watch_remote.c watch_rules.c
  watch_states.c watch_losses.c stored.c world.c)
target_link_libraries(sim_world PUBLIC chronik_broker chaos_judge)
foreach(function malloc calloc realloc free posix_memalign aligned_alloc)
  target_link_options(sim_world INTERFACE -Wl,--wrap=${function})
endforeach()

add_executable(sim
  offset_client.c consumer.c deleter.c drainer.c drive_faults.c groups.c
  groups_classic.c groups_consumer.c
  groups_offsets.c groups_streams.c leaders.c legacy.c life.c main.c mover.c nemesis.c
  nemesis_disks.c nemesis_loss.c nemesis_rot.c nemesis_voters.c operator.c topic_churn.c producer.c
  queue.c rules.c swarm.c swarm_rare.c tiering.c topics.c txns.c txns_plain.c txns_read.c
  nemesis_lasting.c nemesis_repair.c nemesis_rival.c upgrader.c)
target_link_libraries(sim PRIVATE sim_world)
target_compile_options(sim PRIVATE ${chronik_quickly})

add_executable(power power.c)
target_link_libraries(power PRIVATE sim_world)
add_executable(work work.c)
target_link_libraries(work PRIVATE sim_world)

# Nothing of the world outside may be linked; a few seeds must come out the same twice; and all of a
# fixed set must hold; sanitizers make them ten times slower. More: tests/sim/run --minutes M. Some
# of the planted bugs (docs/develop/simulator.md) need more than 800 lives to be noticed.
set(outside "uv_|io_uring|fsync|fdatasync|recv|sendmsg|epoll|getrandom|SSL_|RAND_")
chronik_run(sim/linked sh -c "! nm -D $<TARGET_FILE:sim> | grep -E ' U (${outside})'")
chronik_run(sim/exemptions ${CMAKE_CURRENT_SOURCE_DIR}/exemptions_test)
set(replayed 20)
set(lives 900)
set(ruled 20)
set(queued 40)
set(tiered 150)
set(cuts 8)
if(CHRONIK_SANITIZE)
  set(replayed 4)
  set(lives 15)
  set(ruled 2)
  set(queued 2)
  set(tiered 4)
  set(cuts 1)
endif()
chronik_run(sim/power power --seeds ${cuts})
chronik_run(sim/work work)
chronik_run(sim/replay sim --seed 1 --seeds ${replayed} --twice)
chronik_run(sim/rules sim --seed 1000000 --seeds ${ruled})
chronik_run(sim/drives sim --seed 500000 --seeds ${queued})
chronik_run(sim/queue sim --seed 2000000 --seeds ${queued})
chronik_run(sim/tiered sim --seed 3000000 --seeds ${tiered})
# They leave the processors to tests that wait for something.
chronik_run(sim/lives nice $<TARGET_FILE:sim> --seed 1000 --seeds ${lives} --jobs 2)
set_tests_properties(sim/power sim/work sim/exemptions PROPERTIES LABELS release)
set_tests_properties(sim/linked sim/replay sim/lives sim/rules sim/drives sim/queue sim/tiered
  PROPERTIES LABELS "release;sanitized")
set_tests_properties(sim/replay sim/lives PROPERTIES COST 1000) # so they begin first
set_tests_properties(sim/lives PROPERTIES PROCESSORS 2 TIMEOUT 3600)
chronik_check(sim $<TARGET_FILE:sim> --seed 1 --seeds 60 DEPENDS sim)
