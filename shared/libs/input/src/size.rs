//! Sizes as users write them.

use crate::FieldError;

/// Parses `1048576`, `64KiB`, `1MiB`, `25MB` or `2GiB` into bytes.
///
/// # Errors
/// If the text is not a number of bytes with an optional unit.
pub fn parse(text: &str) -> Result<u64, FieldError> {
    let bytesize::ByteSize(bytes) = text.trim().parse().map_err(|_| {
        format!(
            "`{text}` is not a size: use a number of bytes, or a unit such as in 512KiB, 1MiB \
                 or 25MB"
        )
    })?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_accept_binary_and_decimal_units() {
        assert_eq!(parse("1MiB"), Ok(1_048_576));
        assert_eq!(parse("25MB"), Ok(25_000_000));
        assert_eq!(parse("10"), Ok(10));
        for bad in ["", "MiB", "-1", "1 apple"] {
            assert!(parse(bad).is_err(), "{bad}");
        }
    }
}
