chronik_layer(bucket
  SOURCES
    bucket.c
    credentials.c
    folder.c
    http_text.c
    probe.c
    s3.c
    s3_response.c
    sigv4.c
    url.c
    xml.c
  USES chronik_io
  LIBRARIES ${JANSSON_LIBRARIES})
