//! Numbers of any size, compared by their digits: 1.0 = 1 = 10e-1, and large integers are not
//! rounded.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;

/// A number in the form `sign * 0.DIGITS * 10^magnitude`, where the first digit is not zero.
#[derive(Debug, Clone)]
pub struct Number<'a> {
    /// -1, 0 or 1.
    sign: i8,
    magnitude: i64,
    /// The digits without leading and trailing zeros. A decimal point among them is ignored.
    digits: Cow<'a, [u8]>,
}

impl<'a> Number<'a> {
    /// Reads a text that is nothing but a decimal number. Unlike JSON, it may be `+1`, `007` or `.5`.
    pub fn parse(text: &'a [u8]) -> Option<Self> {
        // Of what a float's syntax allows, only `inf` and `nan` have no digit.
        let is_float = str::from_utf8(text).is_ok_and(|text| text.parse::<f64>().is_ok());
        if !is_float || !text.iter().any(u8::is_ascii_digit) {
            return None;
        }
        Some(Self::read(text.strip_prefix(b"+").unwrap_or(text)))
    }

    /// Reads a valid JSON number.
    pub fn read(text: &'a [u8]) -> Self {
        let sign = if text.starts_with(b"-") { -1 } else { 1 };
        let unsigned = text.strip_prefix(b"-").unwrap_or(text);

        let mut parts = unsigned.splitn(2, |byte| matches!(byte, b'e' | b'E'));
        let digits = parts.next().unwrap_or_default();
        let exponent = parts.next().unwrap_or_default();

        let Some(first) = digits.iter().position(|byte| matches!(byte, b'1'..=b'9')) else {
            return Self {
                sign: 0,
                magnitude: 0,
                digits: Cow::Borrowed(b""),
            };
        };
        let last = digits
            .iter()
            .rposition(|byte| matches!(byte, b'1'..=b'9'))
            .unwrap_or(first);
        let point = digits
            .iter()
            .position(|byte| *byte == b'.')
            .unwrap_or(digits.len());

        // How far the decimal point is from the first significant digit: 2 for 12.5, and -1 for
        // 0.05.
        let shift = if first < point {
            (point - first) as i64
        } else {
            -((first - point - 1) as i64)
        };

        Self {
            sign,
            magnitude: read_exponent(exponent).saturating_add(shift),
            digits: Cow::Borrowed(&digits[first..=last]),
        }
    }

    pub fn into_owned(self) -> Number<'static> {
        Number {
            digits: Cow::Owned(self.digits.into_owned()),
            ..self
        }
    }

    /// Compares two numbers without their signs.
    fn cmp_absolute(&self, other: &Self) -> Ordering {
        self.magnitude
            .cmp(&other.magnitude)
            .then_with(|| self.digits().cmp(other.digits()))
    }

    fn digits(&self) -> impl Iterator<Item = &u8> {
        self.digits.iter().filter(|byte| **byte != b'.')
    }
}

/// Writes the number in its normal form, such as `-0.1250e2` for -12.5.
impl fmt::Display for Number<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.sign < 0 { "-" } else { "" };
        let digits: String = self.digits().copied().map(char::from).collect();
        write!(f, "{sign}0.{digits}0e{}", self.magnitude)
    }
}

/// Reads an exponent, clamped to the range of `i64`.
fn read_exponent(text: &[u8]) -> i64 {
    let limit = if text.starts_with(b"-") {
        i64::MIN
    } else {
        i64::MAX
    };

    match std::str::from_utf8(text) {
        Ok("") => 0,
        Ok(text) => text.parse().unwrap_or(limit),
        Err(_) => limit,
    }
}

impl Ord for Number<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        if self.sign != other.sign {
            return self.sign.cmp(&other.sign);
        }

        let order = self.cmp_absolute(other);
        if self.sign < 0 {
            order.reverse()
        } else {
            order
        }
    }
}

impl PartialOrd for Number<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Number<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Number<'_> {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_ordered_by_value_not_by_spelling() {
        // Each line is greater than the line before. The numbers within a line are equal.
        let lines = [
            "-1e99999999999999999999",
            "-12345678901234567891",
            "-12345678901234567890 -1234567890123456789e1",
            "-1.5 -15e-1",
            "-1 -1.000",
            "-0.05 -5E-2",
            "0 -0 0.0 0e5 -0.00e-9",
            "1e-99999999999999999999",
            "0.0499",
            "0.05 5e-2 0.0500 0.5e-1 50e-03",
            "0.1 1e-1",
            "0.10000000000000000001",
            "0.9",
            "1 1.0 1e0 10e-1 0.1e+1",
            "1.01",
            "9.99",
            "10 1e1",
            "99",
            "100 1e2 100.00",
            "101",
            "12345678901234567890",
            "12345678901234567891",
            "1e400 10e399",
            "1e99999999999999999999",
        ];

        let numbers: Vec<(usize, &str)> = lines
            .iter()
            .enumerate()
            .flat_map(|(line, text)| text.split(' ').map(move |spelling| (line, spelling)))
            .collect();

        for (line, text) in &numbers {
            for (other_line, other) in &numbers {
                let order = Number::read(text.as_bytes()).cmp(&Number::read(other.as_bytes()));
                assert_eq!(order, line.cmp(other_line), "{text} and {other}");
            }
        }
    }
}
