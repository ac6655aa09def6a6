chronik_schemas(server/peer_message generated FILES schema/peer.api)

chronik_layer(server
  SOURCES
    clients/accept.c
    clients/conn.c
    clients/conn_job.c
    clients/conn_quota.c
    clients/conn_request.c
    clients/conn_reroute.c
    clients/framing.c
    clients/listings.c
    clients/memory.c
    clients/memory_watch.c
    clients/proxies.c
    clients/server.c
    clients/server_metrics.c
    clients/wrong_protocol.c
    peers/dialer.c
    peers/handshake.c
    peers/handshake_plain.c
    peers/link_check.c
    peers/peer_link.c
    peers/peers.c
    socket_share.c
    ${generated}
  USES chronik_api)
