chronik_layer(registry
  SOURCES
    avro/avro.c
    avro/avro_compare.c
    avro/avro_decode.c
    avro/avro_parse.c
    avro/avro_print.c
    format.c
    json_schema/json_schema.c
    json_schema/subset.c
    json_schema/subset_types.c
    json_schema/terms.c
    json_schema/uri.c
    json_tags.c
    json_tree.c
    pairs.c
    table.c
  USES chronik_base)
