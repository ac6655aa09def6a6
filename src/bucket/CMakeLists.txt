chronik_layer(bucket
  SOURCES
    aws_profile.c
    bucket.c
    credentials.c
    folder.c
    http_text.c
    probe.c
    s3.c
    s3_env.c
    s3_open.c
    s3_response.c
    sigv4.c
    url.c
    xml.c
  USES chronik_io
  LIBRARIES ${JANSSON_LIBRARIES})
