//! Removes one content encoding, within a limit on the size of the result.

use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use ruzstd::decoding::StreamingDecoder;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use std::io::Read;

/// The first bytes of gzip (RFC 1952).
pub const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];
/// The size of the Brotli decoder's input buffer, as in that crate's examples.
const BROTLI_BUFFER_BYTES: usize = 4096;

/// Why a body cannot be decompressed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The encoding is not gzip, deflate, br or zstd.
    #[error("the encoding is unknown")]
    Unknown,
    /// The body is not valid in the encoding.
    #[error("the compressed data is broken")]
    Broken,
    /// The result exceeds the limit.
    #[error("the result is too large")]
    TooLarge,
}

/// Removes the content encoding with this name, which is in lower case.
///
/// # Errors
/// The encoding is unknown or broken, or the result has more than `max_bytes`.
pub fn decompress(encoding: &str, body: &[u8], max_bytes: usize) -> Result<Vec<u8>, Error> {
    match encoding {
        "gzip" | "x-gzip" => read_up_to(MultiGzDecoder::new(body), max_bytes),
        // HTTP's `deflate` means the zlib format, but some senders omit the zlib header.
        "deflate" => match read_up_to(ZlibDecoder::new(body), max_bytes) {
            Err(Error::Broken) => read_up_to(DeflateDecoder::new(body), max_bytes),
            result => result,
        },
        "br" => {
            let decoder = brotli_decompressor::Decompressor::new(body, BROTLI_BUFFER_BYTES);
            read_up_to(decoder, max_bytes)
        }
        "zstd" => read_zstd_frames(body, max_bytes),
        _ => Err(Error::Unknown),
    }
}

/// Decompresses all frames of a Zstandard body. The decoder itself stops after one.
fn read_zstd_frames(mut rest: &[u8], max_bytes: usize) -> Result<Vec<u8>, Error> {
    let mut body = Vec::new();
    while !rest.is_empty() {
        match StreamingDecoder::new(&mut rest) {
            Ok(frame) => body.extend(read_up_to(frame, max_bytes - body.len())?),
            // A skippable frame holds only metadata.
            Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                length,
                ..
            })) => rest = rest.get(length as usize..).ok_or(Error::Broken)?,
            Err(_) => return Err(Error::Broken),
        }
    }
    Ok(body)
}

/// Reads a decoder to its end, but not beyond `max_bytes`.
fn read_up_to(decoder: impl Read, max_bytes: usize) -> Result<Vec<u8>, Error> {
    let mut body = Vec::new();
    let length = decoder
        .take(max_bytes as u64 + 1)
        .read_to_end(&mut body)
        .map_err(|_| Error::Broken)?;

    if length > max_bytes {
        return Err(Error::TooLarge);
    }
    Ok(body)
}
