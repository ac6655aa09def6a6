
# The console's page: TypeScript and CSS, bundled by one program and packed into C by another.
set(console ${CMAKE_SOURCE_DIR}/src/tools/console)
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
configure_file(chronikctl/commands/generate/deployment.c.in
               ${CMAKE_BINARY_DIR}/generated/deployment.c @ONLY)

# All but main.c is a library, so that tests can link it.
chronik_layer(ctl
  SOURCES
    admin/balance.c
    admin/lag.c
    chronikctl/cli/complete.c
    chronikctl/ctl.c
    admin/groups.c
    chronikctl/cli/help.c
    chronikctl/json_scan.c
    chronikctl/cli/manual.c
    shell/time_arg.c
    admin/moves.c
    chronikctl/commands/cluster/page.c
    chronikctl/commands/security/password.c
    shell/profile.c
    chronikctl/output/output.c
    chronikctl/output/output_query.c
    chronikctl/output/output_table.c
    chronikctl/cli/parse.c
    chronikctl/cli/parse_flags.c
    chronikctl/commands/storage/remote.c
    chronikctl/cli/resolve.c
    chronikctl/commands/warnings.c
    chronikctl/cli/words.c
    admin/seek.c
    chronikctl/cli/seek_file.c
    admin/cluster_view.c
    chronikctl/cli/table.c
    admin/throttles.c
    chronikctl/commands/cluster/top_sample.c
    admin/topics.c
    chronikctl/cli/args.c
    shell/units.c
    chronikctl/commands/security/access.c
    chronikctl/commands/security/authority.c
    chronikctl/commands/cluster/balance.c
    chronikctl/commands/cluster/bundle.c
    chronikctl/commands/records/bench.c
    chronikctl/commands/generate/client_config.c
    chronikctl/commands/cluster/clients.c
    chronikctl/commands/cluster/cluster.c
    chronikctl/commands/groups/dead_letters.c
    chronikctl/commands/generate/deploy.c
    chronikctl/commands/cluster/duty.c
    chronikctl/commands/groups/group_change.c
    chronikctl/commands/groups/groups.c
    chronikctl/commands/cluster/invite.c
    chronikctl/commands/storage/log_dump.c
    chronikctl/commands/topics/partition_repair.c
    chronikctl/commands/topics/partitions.c
    chronikctl/commands/profiles.c
    chronikctl/commands/groups/queues.c
    chronikctl/commands/security/quotas.c
    chronikctl/commands/records/records.c
    chronikctl/commands/storage/remote_accept.c
    chronikctl/commands/storage/remote_audit.c
    chronikctl/commands/storage/remote_check.c
    chronikctl/commands/storage/remote_list.c
    chronikctl/commands/settings.c
    chronikctl/commands/cluster/status.c
    chronikctl/commands/storage/stray_restore.c
    chronikctl/commands/storage/strays.c
    chronikctl/commands/security/tokens.c
    chronikctl/commands/cluster/top.c
    chronikctl/commands/topics/topic_change.c
    chronikctl/commands/topics/topic_mount.c
    chronikctl/commands/topics/topic_replicas.c
    chronikctl/commands/topics/topic_show.c
    chronikctl/commands/topics/topic_traffic.c
    chronikctl/commands/topics/topic_trim.c
    chronikctl/commands/groups/transactions.c
    chronikctl/commands/cluster/upgrade.c
    chronikctl/commands/security/users.c
    kafka/acls.c
    kafka/advice.c
    kafka/api_versions.c
    kafka/client_metrics.c
    kafka/cluster.c
    kafka/configs.c
    kafka/configs_clients.c
    kafka/console_consumer.c
    kafka/console_producer.c
    kafka/consumer_groups.c
    kafka/delegation_tokens.c
    kafka/delete_records.c
    kafka/dump_log.c
    kafka/features.c
    kafka/get_offsets.c
    kafka/groups.c
    kafka/json.c
    kafka/leader_election.c
    kafka/log_dirs.c
    kafka/metadata_quorum.c
    kafka/metadata_quorum_add.c
    kafka/offsets_formatter.c
    kafka/offsets_reset.c
    kafka/perf_tests.c
    kafka/reassign_log_dirs.c
    kafka/reassign_partitions.c
    kafka/records.c
    kafka/storage.c
    kafka/tool.c
    kafka/topic_filter.c
    kafka/topics.c
    kafka/transactions.c
    chronikctl/commands/generate/generate.c
    ${CMAKE_BINARY_DIR}/generated/deployment.c
    ${console}/telemetry.c
    ${console}/console.c
    ${console}/queries.c
    ${console}/read.c
    ${console}/send.c
    ${console}/session.c
    ${packed}/page_files.c
    admin/await.c
    shell/records/consume.c
    admin/fetch.c
    chronikctl/commands/records/flags.c
    shell/records/format.c
    shell/records/format_take.c
    shell/records/input.c
    shell/records/latencies.c
    shell/records/load.c
    admin/offsets.c
    shell/records/produce.c
    chronikctl/commands/records/record_json.c
    shell/records/share_consume.c
    shell/records/span.c
    shell/records/write.c
  USES chronik_bucket chronik_client chronik_meta
  LIBRARIES ${JANSSON_LIBRARIES})

# It starts in milliseconds: libraries that only brokers need are not loaded.
add_executable(chronikctl main.c)
set_target_properties(chronikctl PROPERTIES
                      RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/src/chronikctl)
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
