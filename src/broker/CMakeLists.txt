# The options reader is a library of its own, so that tests can link it without a broker.
chronik_layer(options
  SOURCES
    options/options.c
    options/options_cluster.c
    options/options_derive.c
    options/options_dirs.c
    options/options_endpoints.c
    options/options_env.c
    options/options_file.c
    options/options_invitation.c
    options/options_logins.c
    options/options_remote.c
    options/options_rules.c
    options/options_print.c
    options/options_resolve.c
    options/options_set.c
    options/options_tls.c
    options/options_tokens.c
  USES chronik_meta chronik_bucket chronik_storage)

chronik_layer(broker
  SOURCES
    cluster_ca.c
    fencing.c
    first_user.c
    lease.c
    log_ends.c
    retention.c
    tiering.c
    admin/admin.c
    admin/disk_history.c
    admin/health.c
    admin/scrape.c
    admin/state_dump.c
    lifecycle/broker.c
    lifecycle/directories.c
    lifecycle/report.c
    lifecycle/shutdown.c
    lifecycle/startup.c
    lifecycle/stray.c
    membership/abandon.c
    membership/join_client.c
    membership/join_server.c
    membership/links.c
    membership/rejoin.c
    membership/voters.c
  USES chronik_server chronik_options)
