pkg_check_modules(UV REQUIRED libuv)
pkg_check_modules(URING REQUIRED liburing)
pkg_check_modules(PCRE REQUIRED libpcre2-8)
pkg_check_modules(CURL REQUIRED libcurl>=7.87) # its header only: net/http_client.c loads it
pkg_check_modules(KRB5 REQUIRED krb5-gssapi>=1.18) # likewise: kerberos/library.c

chronik_layer(io
  SOURCES
    crypto.c
    disk/access.c
    disk/dir.c
    disk/disk.c
    disk/file.c
    disk/file_error.c
    disk/inspect.c
    disk/measure.c
    disk/measure_print.c
    disk/mounts.c
    disk/references.c
    disk/ring.c
    disk/page_cache.c
    disk/volume.c
    kerberos/exchange.c
    kerberos/gssapi.c
    kerberos/identity.c
    kerberos/keytab.c
    kerberos/library.c
    kerberos/rules.c
    loop/job.c
    loop/loop.c
    loop/offload.c
    loop/pool.c
    loop/process.c
    loop/process_log.c
    loop/timer.c
    md5.c
    net/address.c
    net/dial.c
    net/handover.c
    net/http_client.c
    net/listener.c
    net/host_locality.c
    net/cidr.c
    net/stream.c
    signature.c
    tls/certificate.c
    tls/store.c
    tls/store_cipher.c
    tls/store_jks.c
    tls/store_pem.c
    tls/store_pkcs12.c
    tls/tls.c
    tls/tls_keys.c
    tls/tls_link.c
    tls/tls_name.c
    tls/tls_node.c
    tls/tls_pem.c
    tls/tls_rules.c
    tls/tls_handshake.c
    tls/tls_ticket.c
  USES chronik_base
  LIBRARIES ${UV_LIBRARIES} ${URING_LIBRARIES} ${PCRE_LIBRARIES} ssl crypto)
