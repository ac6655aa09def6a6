/* Formats a certificate's subject as Java does (RFC 2253): "CN=app,O=Example". Kafka's tools, ACLs
 * and super users have names in that form, so every character counts; tests/unit/io has a list of
 * Java's output.
 *
 * The most specific attribute comes first. An attribute without a keyword in Java, such as an
 * e-mail address, is written as its OID and the hex of its value. */
#include "internal.h"

#include <chronik/base/hex.h>
#include <openssl/x509.h>

static const struct {
    int nid;
    const char *word;
} NAME_WORDS[] = {
    { NID_commonName, "CN" },        { NID_countryName, "C" },
    { NID_localityName, "L" },       { NID_stateOrProvinceName, "ST" },
    { NID_organizationName, "O" },   { NID_organizationalUnitName, "OU" },
    { NID_streetAddress, "STREET" }, { NID_domainComponent, "DC" },
    { NID_userId, "UID" },
};

static const char *name_word(const ASN1_OBJECT *kind)
{
    int nid = OBJ_obj2nid(kind);
    for (unsigned i = 0; i < countof(NAME_WORDS); i++) {
        if (NAME_WORDS[i].nid == nid) {
            return NAME_WORDS[i].word;
        }
    }
    return NULL;
}

static bool name_is_text(const ASN1_STRING *value)
{
    int type = ASN1_STRING_type(value);
    return type == V_ASN1_UTF8STRING || type == V_ASN1_PRINTABLESTRING ||
           type == V_ASN1_IA5STRING || type == V_ASN1_T61STRING || type == V_ASN1_BMPSTRING;
}

static bool name_is_space(char c)
{
    return c == ' ' || c == '\r';
}

/* Escapes special characters, and spaces at both ends, with a backslash. */
static void name_put_escaped(struct text value, struct buf *out)
{
    size_t from = 0, to = value.len;
    while (from < to && name_is_space(value.data[from])) {
        from++;
    }
    while (to > from && name_is_space(value.data[to - 1])) {
        to--;
    }
    for (size_t i = 0; i < value.len; i++) {
        if (i < from || i >= to || strchr(",=+<>#;\"\\", value.data[i]) != NULL) {
            buf_put_u8(out, '\\');
        }
        buf_put_u8(out, (uint8_t)value.data[i]);
    }
}

/* Rejects a zero byte, which would end the name for some readers and not for others. */
static bool name_put_text(const ASN1_STRING *value, struct buf *out)
{
    unsigned char *utf8 = NULL;
    int len = ASN1_STRING_to_UTF8(&utf8, value);
    bool ok = len >= 0 && memchr(utf8, '\0', (size_t)len) == NULL;
    if (ok) {
        name_put_escaped(text_part((char *)utf8, (size_t)len), out);
    }
    OPENSSL_free(utf8);
    return ok;
}

static bool name_put_part(const X509_NAME_ENTRY *part, struct buf *out)
{
    const ASN1_OBJECT *kind = X509_NAME_ENTRY_get_object(part);
    const ASN1_STRING *value = X509_NAME_ENTRY_get_data(part);
    const char *word = name_word(kind);
    if (word == NULL) {
        char number[128];
        OBJ_obj2txt(number, sizeof number, kind, 1);
        buf_printf(out, "%s=", number);
    } else {
        buf_printf(out, "%s=", word);
    }
    if (word != NULL && name_is_text(value)) {
        return name_put_text(value, out);
    }

    /* Appends the value's DER in hex: "#0c0161". */
    unsigned char *der = NULL;
    int len = i2d_ASN1_PRINTABLE(value, &der);
    buf_put_u8(out, '#');
    hex_put(bytes_of(der, (size_t)max_i64(len, 0)), out);
    OPENSSL_free(der);

    return true;
}

bool tls_write_name(const X509_NAME *name, struct buf *out)
{
    int end = X509_NAME_entry_count(name);
    while (end > 0) { /* an RDN may have several attributes */
        int set = X509_NAME_ENTRY_set(X509_NAME_get_entry(name, end - 1)), first = end - 1;
        while (first > 0 && X509_NAME_ENTRY_set(X509_NAME_get_entry(name, first - 1)) == set) {
            first--;
        }
        for (int i = first; i < end; i++) {
            if (!name_put_part(X509_NAME_get_entry(name, i), out)) {
                return false;
            }
            if (i + 1 < end || first > 0) {
                buf_put_u8(out, i + 1 < end ? '+' : ',');
            }
        }
        end = first;
    }
    return true;
}
