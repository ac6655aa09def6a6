chronik_layer(bucket
  SOURCES
    aws_profile.c
    azure.c
    azure_credentials.c
    azure_response.c
    bucket.c
    cloud.c
    cloud_env.c
    cloud_open.c
    cloud_response.c
    credentials.c
    folder.c
    http_text.c
    probe.c
    s3.c
    s3_open.c
    s3_response.c
    s3_rules.c
    sigv4.c
    url.c
    xml.c
  USES chronik_io
  LIBRARIES PkgConfig::JANSSON)
