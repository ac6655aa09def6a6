chronik_schemas(client/membership generated FILES schema/member.rec)

chronik_layer(client
  SOURCES
    client.c
    connection.c
    leaders.c
    login.c
    member.c
    member_assign.c
    nodes.c
    partitioner.c
    producer.c
    producer_send.c
    reader.c
    reader_batches.c
    reader_records.c
    reader_search.c
    stall.c
    ${generated}
  USES chronik_wire chronik_sasl chronik_io)
