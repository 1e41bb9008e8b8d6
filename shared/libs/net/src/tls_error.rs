//! Says in a sentence why a TLS handshake failed, and what to do.

use rustls::{AlertDescription, CertificateError, Error};
use std::error::Error as StdError;
use std::io;
use url::Url;

/// The message for a server that does not offer HTTP/1.1.
pub const ONLY_HTTP2: &str =
    "the server seems to accept only HTTP/2; enable HTTP/1.1 there, or put a proxy in front of it";
const RENEGOTIATION: &str = "the server asks for a TLS renegotiation, which is not supported; if \
    it needs a client certificate, make it ask in the first handshake, for the whole host instead \
    of one path";
const SUPPORTED_KEYS: &str = "RSA (2048 bits or more), P-256, P-384 or Ed25519";
/// The object identifier of the curve P-521, 1.3.132.0.35.
const P521: &[u8] = &[0x2b, 0x81, 0x04, 0x00, 0x23];

/// The error of a server that insists on a second handshake, which rustls does not support.
#[derive(Debug, thiserror::Error)]
#[error("{RENEGOTIATION}")]
pub struct Renegotiation;

/// The server's certificate was rejected for a reason other than [`Untrusted`].
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct BadCertificate(String);

/// The server's certificate is fine, but the CA that signed it is not trusted.
#[derive(Debug, thiserror::Error)]
#[error(
    "the server's certificate is not signed by a trusted authority, or the server omits an \
     intermediate one"
)]
struct Untrusted;

/// Whether trusting another certificate authority would fix an error from [`explain`]. How to do
/// that depends on the program, so the error does not say it.
pub fn is_untrusted(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<Untrusted>())
}

/// Whether a handshake failed because this side rejected the server's certificate, for any reason.
pub fn is_certificate_rejected(error: &io::Error) -> bool {
    is_untrusted(error)
        || error
            .get_ref()
            .is_some_and(|inner| inner.is::<BadCertificate>())
}

/// An error and its causes, outermost first.
fn causes<'a>(
    error: &'a (dyn StdError + 'static),
) -> impl Iterator<Item = &'a (dyn StdError + 'static)> {
    // `source` skips what an I/O error wraps.
    std::iter::successors(Some(error), |&error| {
        match error.downcast_ref().and_then(io::Error::get_ref) {
            Some(inner) => Some(inner as &(dyn StdError + 'static)),
            None => error.source(),
        }
    })
}

/// The TLS error among the causes of an error.
pub fn rustls_error<'a>(error: &'a (dyn StdError + 'static)) -> Option<&'a Error> {
    causes(error).find_map(|cause| cause.downcast_ref())
}

/// Why a request failed in an HTTP library such as reqwest. Only the innermost cause is used,
/// because the outer errors say little and can quote a secret URL.
pub fn root_cause(error: &(dyn StdError + 'static), url: Option<&Url>) -> String {
    match rustls_error(error) {
        Some(Error::InvalidCertificate(CertificateError::UnknownIssuer)) => {
            format!(
                "{Untrusted}; if it is your own authority, set SSL_CERT_FILE to its certificate"
            )
        }
        Some(error) => tls_problem(error, url.and_then(Url::host_str).unwrap_or("this host")),
        None => causes(error).last().unwrap_or(error).to_string(),
    }
}

/// Describes a failed request: the host and the port of `url`, and the [`root_cause`].
pub fn failed_request(error: &(dyn StdError + 'static), url: Option<&Url>) -> String {
    let cause = root_cause(error, url);
    // hyper does not export the type of this error.
    let is_proxy_error = causes(error).any(|cause| cause.to_string().starts_with("tunnel error"));
    let place = if is_proxy_error { " at the proxy" } else { "" };

    if let Some(url) = url
        && let Some(host) = url.host_str()
        && let Some(port) = url.port_or_known_default()
    {
        return format!("the request to {host}:{port} failed{place}: {cause}");
    }
    cause
}

/// Explains an error if the server has rejected the client certificate, or requires one. With TLS
/// 1.3, that error does not occur in the handshake, but in the request that follows.
pub fn client_certificate_problem(error: &io::Error) -> Option<&'static str> {
    if error.get_ref()?.is::<Renegotiation>() {
        return Some(RENEGOTIATION);
    }
    client_certificate_alert(rustls_error(error)?)
}

fn client_certificate_alert(error: &Error) -> Option<&'static str> {
    use AlertDescription as Alert;
    let Error::AlertReceived(alert) = error else {
        return None;
    };

    match alert {
        Alert::CertificateRequired => Some("the server requires a client certificate"),
        Alert::CertificateExpired => {
            Some("the server rejected the client certificate as expired; renew it")
        }
        Alert::BadCertificate
        | Alert::CertificateRevoked
        | Alert::CertificateUnknown
        | Alert::UnknownCA
        | Alert::UnsupportedCertificate => Some(
            "the server rejected the client certificate; check that it trusts the certificate's \
             authority",
        ),
        _ => None,
    }
}

/// Replaces the error of a handshake with `host` by one that says what to do.
pub fn explain(error: io::Error, host: &str) -> io::Error {
    match rustls_error(&error) {
        Some(Error::InvalidCertificate(CertificateError::UnknownIssuer)) => {
            io::Error::other(Untrusted)
        }
        Some(cause @ Error::InvalidCertificate(_)) => {
            io::Error::other(BadCertificate(tls_problem(cause, host)))
        }
        Some(cause) => io::Error::other(tls_problem(cause, host)),
        None if error.kind() == io::ErrorKind::UnexpectedEof => io::Error::other(
            "the server closed the connection during the handshake; check that this port serves \
             https",
        ),
        None => error,
    }
}

/// The sentence for a failed handshake with `host`.
pub fn tls_problem(error: &Error, host: &str) -> String {
    if let Some(sentence) = client_certificate_alert(error) {
        return sentence.to_owned();
    }

    match error {
        Error::InvalidCertificate(CertificateError::UnknownIssuer) => Untrusted.to_string(),
        Error::InvalidCertificate(cause) => describe_certificate_error(cause, host),
        Error::InvalidMessage(_) => {
            "the server does not speak TLS on this port; check the port, or use http:// instead \
             of https://"
                .to_owned()
        }
        Error::AlertReceived(AlertDescription::UnrecognisedName) => {
            format!("the server has no certificate for {host}; check the host name")
        }
        Error::AlertReceived(AlertDescription::NoApplicationProtocol) => ONLY_HTTP2.to_owned(),
        // Servers send the same alert for all the causes that this message lists.
        Error::AlertReceived(AlertDescription::HandshakeFailure) => format!(
            "the server ended the handshake without a reason; check whether it requires a client \
             certificate, that its key for {host} is {SUPPORTED_KEYS}, and that it offers ECDHE \
             with AES-GCM or ChaCha20"
        ),
        Error::AlertReceived(_) | Error::PeerIncompatible(_) => format!(
            "the server ended the handshake; check that it serves {host} with TLS 1.2 or later \
             and a current cipher ({error})"
        ),
        _ => error.to_string(),
    }
}

fn describe_certificate_error(cause: &CertificateError, host: &str) -> String {
    use CertificateError::{
        BadSignature, Expired, ExpiredContext, NotValidForName, NotValidForNameContext,
        NotValidYet, NotValidYetContext, UnsupportedSignatureAlgorithmContext,
        UnsupportedSignatureAlgorithmForPublicKeyContext,
    };

    let reissue = "reissue it by adding `-extfile <(echo subjectAltName=DNS:HOST)` to `openssl \
                   x509 -req`, or `-addext subjectAltName=DNS:HOST` to `openssl req -x509`";
    let supported =
        format!("reissue it with SHA-256 or SHA-384, from an authority with {SUPPORTED_KEYS}");

    let problem = match cause {
        Expired | ExpiredContext { .. } => "has expired; renew it".to_owned(),
        NotValidYet | NotValidYetContext { .. } => {
            "is not valid yet; check the clock of this machine".to_owned()
        }
        NotValidForNameContext { presented, .. } if presented.is_empty() => {
            format!(
                "has no subject alternative name, and its common name (CN) does not count; \
                     {reissue}"
            )
        }
        NotValidForName | NotValidForNameContext { .. } => {
            format!(
                "is not for {host}; use a name that it lists, or get one with this subject \
                     alternative name"
            )
        }
        UnsupportedSignatureAlgorithmForPublicKeyContext {
            public_key_algorithm_id: key,
            ..
        } if key.ends_with(P521) => {
            format!("depends on a P-521 key, which is not supported; {supported}")
        }
        UnsupportedSignatureAlgorithmContext { .. }
        | UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            format!(
                "has an unsupported signature, such as SHA-1, P-521 or ECDSA with SHA-512; \
                     {supported}"
            )
        }
        BadSignature => "fails a signature check: the server has another key, the trusted \
                         authority is another one with the same name, or an RSA key has fewer \
                         than 2048 bits"
            .to_owned(),
        // rustls has no variants for the next two errors.
        other if format!("{other:?}").contains("UnsupportedCertVersion") => {
            format!("has X.509 version 1, so its chain and name cannot be verified; {reissue}")
        }
        // This is what `openssl req -x509` makes.
        other if format!("{other:?}").contains("CaUsedAsEndEntity") => {
            "is self-signed and marked as an authority (CA:TRUE); trust the certificate itself (a \
             subscription's tls.ca, a database's sslrootcert), or give the server one that an \
             authority has signed"
                .to_owned()
        }
        other => format!(
            "is invalid; examine it with `openssl s_client`, and replace it \
                          ({other})"
        ),
    };

    format!("the server's certificate {problem}")
}
