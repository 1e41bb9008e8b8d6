//! Reads secrets from files, in the same way for every setting and flag.

use crate::FieldError;
use secrecy::SecretString;
use std::io::{self, Read};
use std::path::Path;
use zeroize::Zeroizing;

/// The maximum size of a file, so that a path such as `/dev/zero` cannot fill the memory. Any key
/// or list of keys is far smaller.
const MAX_BYTES: u64 = 1 << 20;

/// Reads a secret. A byte order mark and one line break at the end, which editors add, are not part
/// of it.
///
/// # Errors
/// If the file cannot be read, is not UTF-8 text, or is larger than 1 MiB. The error contains
/// nothing of the file.
pub fn read(path: impl AsRef<Path>) -> io::Result<SecretString> {
    read_from(std::fs::File::open(path)?)
}

/// Like [`read`], for a setting or option in which people may write the secret itself by mistake.
///
/// # Errors
/// As [`read`]. The message has the path only if that exists, because it may be the secret.
pub fn read_setting(path: impl AsRef<Path>) -> Result<SecretString, FieldError> {
    let path = path.as_ref();
    read(path).map_err(|error| {
        if path.exists() {
            format!("`{}` cannot be read: {error}", path.display()).into()
        } else {
            format!("the file cannot be read: {error}").into()
        }
    })
}

/// Like [`read`], for a stream such as standard input.
///
/// # Errors
/// As [`read`].
pub fn read_from(stream: impl Read) -> io::Result<SecretString> {
    let mut bytes = Zeroizing::new(Vec::new());
    stream.take(MAX_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_BYTES {
        return Err(invalid("is larger than 1 MiB"));
    }

    let text = std::str::from_utf8(&bytes).map_err(|_| {
        invalid(crate::key_format::other_format(&bytes).unwrap_or("is not valid UTF-8 text"))
    })?;
    // This rejects `/proc/self/environ`, through which an untrusted file of settings could read
    // every environment variable. No real secret contains NUL.
    if text.contains('\0') {
        return Err(invalid("contains a NUL byte, so it is not a text"));
    }

    Ok(SecretString::from(trim(text)))
}

fn invalid(problem: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("it {problem}"))
}

fn trim(text: &str) -> &str {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    text.strip_suffix("\r\n")
        .or(text.strip_suffix('\n'))
        .unwrap_or(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_editors_add_is_removed() {
        for (text, secret) in [
            ("a\n", "a"),
            ("\u{feff}a\r\n", "a"),
            (" a \n\n", " a \n"),
            ("a\r", "a\r"),
        ] {
            assert_eq!(trim(text), secret);
        }
    }

    #[test]
    fn error_has_only_a_path_that_exists() {
        let message = |path: &str| read_setting(path).expect_err("no file").message;

        assert!(message("src").starts_with("`src` cannot be read"));
        for secret in ["whsec_hunter2", "src/hunter2", &"hunter2".repeat(1000)] {
            assert!(!message(secret).contains("hunter2"));
        }
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn environment_of_the_process_is_no_secret_file() {
        assert_eq!(
            read("/proc/self/environ").expect_err("no text").kind(),
            io::ErrorKind::InvalidData
        );
    }

    #[test]
    fn endless_file_is_rejected() {
        assert_eq!(
            read("/dev/zero").expect_err("too large").kind(),
            io::ErrorKind::InvalidData
        );
    }
}
