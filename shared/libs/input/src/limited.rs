//! Reads files and streams up to a limit, so that an endless one such as `/dev/zero` cannot fill
//! the memory.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// The most that is read of one input, in MiB.
#[derive(Debug, Clone, Copy)]
pub struct Limit(pub u64);

impl Limit {
    /// The limit for files of settings and certificates.
    pub const SETTINGS: Self = Self(8);

    /// The limit in bytes.
    pub const fn bytes(self) -> u64 {
        self.0 << 20
    }

    /// Reads a stream to its end.
    ///
    /// # Errors
    /// If it cannot be read, or exceeds the limit.
    pub fn read(self, stream: impl Read) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        stream.take(self.bytes() + 1).read_to_end(&mut bytes)?;
        if bytes.len() as u64 > self.bytes() {
            let message = format!("it is larger than {} MiB", self.0);
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
        }
        Ok(bytes)
    }

    /// Reads a file.
    ///
    /// # Errors
    /// As [`Limit::read`].
    pub fn read_file(self, path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
        self.read(File::open(path)?)
    }

    /// Reads a file as UTF-8.
    ///
    /// # Errors
    /// As [`Limit::read`], and if the file is not UTF-8.
    pub fn read_text(self, path: impl AsRef<Path>) -> io::Result<String> {
        io::read_to_string(self.read_file(path)?.as_slice())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn input_is_read_up_to_the_limit_and_refused_beyond_it() {
        let exact = Limit(1).read(io::repeat(b'a').take(1 << 20));
        assert_eq!(exact.expect("within the limit").len(), 1 << 20);

        let endless = Limit(1).read(io::repeat(b'a')).expect_err("endless");
        assert_eq!(endless.to_string(), "it is larger than 1 MiB");
    }
}
