//! Names the format of a certificate or key that is not PEM.

/// The first bytes of a Java keystore.
const JKS_MAGIC: &[u8] = &[0xfe, 0xed, 0xfe, 0xed];

/// Recognizes a certificate or key that is not in PEM format. Returns a phrase that begins with
/// "is", and names the format and how to convert it.
pub fn other_format(file: &[u8]) -> Option<&'static str> {
    asn1_format(file).or_else(|| labelled_format(file))
}

/// Recognizes the binary formats that are ASN.1 sequences.
fn asn1_format(file: &[u8]) -> Option<&'static str> {
    // A sequence has the tag 0x30, then a length. The formats differ in their first member: a
    // version (tag 2), another sequence, or an object identifier (tag 6).
    let first_member = match file {
        [0x30, 0x82, _, _, rest @ ..] | [0x30, 0x81, _, rest @ ..] | [0x30, _, rest @ ..] => rest,
        _ => &[],
    };

    Some(match first_member {
        [2, 1, 3, ..] => {
            "is in PKCS #12 format; convert it with `openssl pkcs12 -nodes -in FILE -out new.pem`"
        }
        [2, 1, 0 | 1, ..] => {
            "is a key in DER format; convert it with `openssl pkey -inform der -in FILE -out \
             new.pem`"
        }
        [0x30, 0x81 | 0x82, ..] => {
            "is in DER format; convert it with `openssl x509 -inform der -in FILE -out new.pem`"
        }
        [6, 9, ..] => {
            "is in PKCS #7 format; convert it with `openssl pkcs7 -print_certs -inform der -in \
             FILE -out new.pem`"
        }
        _ => return None,
    })
}

/// Recognizes the formats that have a label or a magic number.
fn labelled_format(file: &[u8]) -> Option<&'static str> {
    let advice = if contains(file, b"BEGIN PKCS7") {
        "is in PKCS #7 format; convert it with `openssl pkcs7 -print_certs -in FILE -out new.pem`"
    } else if contains(file, b"BEGIN TRUSTED CERTIFICATE") {
        "is in OpenSSL's own format; convert it with `openssl x509 -in FILE -out new.pem`"
    } else if contains(file, b"CERTIFICATE REQUEST-----") {
        "is a signing request; use the certificate that was issued for it"
    } else if file.starts_with(JKS_MAGIC) {
        "is a Java keystore; convert it with `keytool -importkeystore -srckeystore FILE \
         -destkeystore new.p12` and `openssl pkcs12 -nodes -in new.p12 -out new.pem`"
    } else {
        return None;
    };
    Some(advice)
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}
