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
configure_file(commands/generate/deployment.c.in
               ${CMAKE_BINARY_DIR}/generated/deployment.c @ONLY)

chronik_layer(ctl
  SOURCES
    ctl.c
    interpreter.c
    needs.c
    cli/args.c
    cli/complete.c
    cli/help.c
    cli/manual.c
    cli/parse.c
    cli/parse_flags.c
    cli/position.c
    cli/resolve.c
    cli/table.c
    cli/words.c
    commands/console_command.c
    commands/profiles.c
    commands/retention_plan.c
    commands/settings.c
    commands/warnings.c
    commands/cluster/balance.c
    commands/cluster/bundle.c
    commands/cluster/clients.c
    commands/cluster/clients_recent.c
    commands/cluster/clients_survey.c
    commands/cluster/cluster.c
    commands/cluster/duty.c
    commands/cluster/event_archive.c
    commands/cluster/events.c
    commands/cluster/findings.c
    commands/cluster/invite.c
    commands/cluster/local_node.c
    commands/cluster/page.c
    commands/cluster/status.c
    commands/cluster/status_consumers.c
    commands/cluster/status_nodes.c
    commands/cluster/status_partitions.c
    commands/cluster/status_reports.c
    commands/cluster/status_table.c
    commands/cluster/top.c
    commands/cluster/top_sample.c
    commands/cluster/upgrade.c
    commands/copy/dump.c
    commands/copy/merge.c
    commands/copy/progress.c
    commands/copy/sink.c
    commands/copy/target.c
    commands/copy/topic_copy.c
    commands/generate/client_config.c
    commands/generate/deploy.c
    commands/generate/generate.c
    commands/groups/blocked.c
    commands/groups/explain.c
    commands/groups/dead_letters.c
    commands/groups/group_change.c
    commands/groups/live_reset.c
    commands/groups/groups.c
    commands/groups/queues.c
    commands/groups/transactions.c
    commands/mirrors/mirror.c
    commands/mirrors/mirror_delete.c
    commands/mirrors/mirror_fence.c
    commands/mirrors/mirror_groups.c
    commands/mirrors/mirror_keys.c
    commands/mirrors/mirror_promote.c
    commands/mirrors/mirror_recopy.c
    commands/mirrors/mirror_source.c
    commands/mirrors/mirror_start.c
    commands/mirrors/mirror_status.c
    commands/mirrors/mirror_survey.c
    commands/mirrors/mirror_verify.c
    commands/records/bench.c
    commands/records/flags.c
    commands/records/record_json.c
    commands/records/records.c
    commands/recover/actions.c
    commands/recover/copies.c
    commands/recover/plans.c
    commands/recover/recover.c
    commands/recover/recover_cluster.c
    commands/recover/recover_node.c
    commands/recover/report.c
    commands/resources/apply.c
    commands/resources/declared_acls.c
    commands/resources/declared_budgets.c
    commands/resources/declared_groups.c
    commands/resources/declared_policies.c
    commands/resources/declared_quotas.c
    commands/resources/declared_schemas.c
    commands/resources/declared_settings.c
    commands/resources/declared_topics.c
    commands/resources/declared_users.c
    commands/resources/declared_versions.c
    commands/resources/resource.c
    commands/resources/yaml_tree.c
    commands/schemas/inventory.c
    commands/schemas/schema_copy.c
    commands/schemas/schema_file.c
    commands/schemas/subjects.c
    commands/security/access.c
    commands/security/authority.c
    commands/security/password.c
    commands/security/quotas.c
    commands/security/tokens.c
    commands/security/users.c
    commands/storage/log_dump.c
    commands/storage/remote.c
    commands/storage/in_place.c
    commands/storage/in_place_groups.c
    commands/storage/kept_drop.c
    commands/storage/kept_gaps.c
    commands/storage/kept_items.c
    commands/storage/kept_list.c
    commands/storage/kept_offsets.c
    commands/storage/kept_restore.c
    commands/storage/kept_space.c
    commands/storage/kept_undelete.c
    commands/storage/log_restore.c
    commands/storage/log_restore_holds.c
    commands/storage/log_restore_room.c
    commands/storage/log_restore_topic.c
    commands/storage/log_restore_walk.c
    commands/storage/remote_accept.c
    commands/storage/remote_audit.c
    commands/storage/remote_check.c
    commands/storage/remote_list.c
    commands/storage/stray_restore.c
    commands/storage/strays.c
    commands/storage/undeletion.c
    commands/topics/partition_repair.c
    commands/topics/partitions.c
    commands/topics/policy.c
    commands/topics/reassign.c
    commands/topics/topic_change.c
    commands/topics/topic_mount.c
    commands/topics/topic_replicas.c
    commands/topics/topic_show.c
    commands/topics/topic_traffic.c
    commands/topics/topic_trim.c
    commands/topics/topic_unused.c
    output/output.c
    output/output_query.c
    output/output_table.c
    ${CMAKE_BINARY_DIR}/generated/deployment.c
  USES chronik_shell chronik_bucket chronik_http
  LIBRARIES PkgConfig::YAML)
