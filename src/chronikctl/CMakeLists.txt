
# The console's page: TypeScript and CSS, bundled by one program and packed into C by another.
set(console ${CMAKE_SOURCE_DIR}/src/console)
set(packed ${CMAKE_BINARY_DIR}/generated/console)
find_program(ESBUILD esbuild REQUIRED)
file(GLOB page CONFIGURE_DEPENDS ${console}/page/*)
add_custom_command(OUTPUT ${packed}/page_files.c DEPENDS ${page} ${console}/embed VERBATIM
                   COMMAND ${ESBUILD} ${console}/page/first.ts ${console}/page/main.ts
                           ${console}/page/style.css --bundle --minify --target=es2020
                           --charset=utf8 --log-level=warning --outdir=${packed}
                   COMMAND ${console}/embed ${packed}/page_files.c ${console}/page/index.html
                           ${console}/page/icon.svg ${packed}/first.js ${packed}/main.js
                           ${packed}/style.css)

# chronikctl generate prints these files of packaging.
function(chronik_text name file)
  set(path ${CMAKE_SOURCE_DIR}/packaging/${file})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${path})
  file(READ ${path} text)
  string(REPLACE "packaging/container/" "" text "${text}")
  string(REPLACE "packaging/kubernetes/" "" text "${text}")
  string(REPLACE "\\" "\\\\" text "${text}")
  string(REPLACE "\"" "\\\"" text "${text}")
  string(REPLACE "\n" "\\n\"\n      \"" text "${text}")
  set(deployment_${name} "${text}" PARENT_SCOPE)
endfunction()
chronik_text(compose container/compose.yaml)
chronik_text(kubernetes kubernetes/chronikd.yaml)
chronik_text(systemd systemd/chronikd.service)
configure_file(deployment.c.in ${CMAKE_BINARY_DIR}/generated/deployment.c @ONLY)

# All but main.c is a library, so that tests can link it.
chronik_layer(ctl
  SOURCES
    balance.c
    lag.c
    complete.c
    ctl.c
    groups.c
    help.c
    json_scan.c
    manual.c
    time_arg.c
    moves.c
    page.c
    password.c
    profile.c
    output.c
    output_query.c
    output_table.c
    parse.c
    parse_flags.c
    remote.c
    resolve.c
    warnings.c
    words.c
    seek.c
    seek_file.c
    cluster_view.c
    table.c
    throttles.c
    top_sample.c
    topics.c
    args.c
    units.c
    commands/access.c
    commands/authority.c
    commands/balance.c
    commands/bundle.c
    commands/bench.c
    commands/client_config.c
    commands/clients.c
    commands/cluster.c
    commands/dead_letters.c
    commands/deploy.c
    commands/duty.c
    commands/group_change.c
    commands/groups.c
    commands/invite.c
    commands/log_dump.c
    commands/partition_repair.c
    commands/partitions.c
    commands/profiles.c
    commands/queues.c
    commands/quotas.c
    commands/records.c
    commands/remote_accept.c
    commands/remote_audit.c
    commands/remote_check.c
    commands/remote_list.c
    commands/settings.c
    commands/status.c
    commands/stray_restore.c
    commands/strays.c
    commands/tokens.c
    commands/top.c
    commands/topic_change.c
    commands/topic_mount.c
    commands/topic_replicas.c
    commands/topic_show.c
    commands/topic_traffic.c
    commands/topic_trim.c
    commands/transactions.c
    commands/upgrade.c
    commands/users.c
    ../kafka_tools/acls.c
    ../kafka_tools/advice.c
    ../kafka_tools/api_versions.c
    ../kafka_tools/client_metrics.c
    ../kafka_tools/cluster.c
    ../kafka_tools/configs.c
    ../kafka_tools/configs_clients.c
    ../kafka_tools/console_consumer.c
    ../kafka_tools/console_producer.c
    ../kafka_tools/consumer_groups.c
    ../kafka_tools/delegation_tokens.c
    ../kafka_tools/delete_records.c
    ../kafka_tools/dump_log.c
    ../kafka_tools/features.c
    ../kafka_tools/get_offsets.c
    ../kafka_tools/groups.c
    ../kafka_tools/json.c
    ../kafka_tools/leader_election.c
    ../kafka_tools/log_dirs.c
    ../kafka_tools/metadata_quorum.c
    ../kafka_tools/metadata_quorum_add.c
    ../kafka_tools/offsets_formatter.c
    ../kafka_tools/offsets_reset.c
    ../kafka_tools/perf_tests.c
    ../kafka_tools/reassign_log_dirs.c
    ../kafka_tools/reassign_partitions.c
    ../kafka_tools/records.c
    ../kafka_tools/storage.c
    ../kafka_tools/tool.c
    ../kafka_tools/topic_filter.c
    ../kafka_tools/topics.c
    ../kafka_tools/transactions.c
    monitoring/generate.c
    ${CMAKE_BINARY_DIR}/generated/deployment.c
    ${console}/telemetry.c
    ${console}/console.c
    ${console}/queries.c
    ${console}/read.c
    ${console}/send.c
    ${console}/session.c
    ${packed}/page_files.c
    records/await.c
    records/consume.c
    records/fetch.c
    records/flags.c
    records/format.c
    records/format_take.c
    records/input.c
    records/latencies.c
    records/load.c
    records/offsets.c
    records/produce.c
    records/record_json.c
    records/share_consume.c
    records/span.c
    records/write.c
  USES chronik_bucket chronik_client chronik_meta
  LIBRARIES ${JANSSON_LIBRARIES})

# It starts in milliseconds: libraries that only brokers need are not loaded.
add_executable(chronikctl main.c)
target_link_libraries(chronikctl PRIVATE chronik_ctl)
target_link_options(chronikctl PRIVATE -Wl,--as-needed -Wl,--gc-sections)

# docs/operate/chronikctl.md is kept in the repository: `ninja docs` brings it up to date, and a
# test compares it with this one.
set(chronikctl_md ${CMAKE_BINARY_DIR}/generated/chronikctl.md)
add_custom_command(OUTPUT ${chronikctl_md} DEPENDS chronikctl
                   COMMAND chronikctl help --as markdown >${chronikctl_md})
add_custom_target(chronikctl_md_fresh ALL DEPENDS ${chronikctl_md})
add_custom_target(chronikctl_md
                  COMMAND ${CMAKE_COMMAND} -E copy ${chronikctl_md}
                          ${CMAKE_SOURCE_DIR}/docs/operate/
                  DEPENDS ${chronikctl_md})
