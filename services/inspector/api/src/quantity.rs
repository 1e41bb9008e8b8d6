//! How the pages, the API's explanations and hooksctl write durations, sizes and counts.

use bytesize::ByteSize;

// In seconds.
const MINUTE: f64 = 60.0;
const HOUR: f64 = 60.0 * MINUTE;
const DAY: f64 = 24.0 * HOUR;

/// A measured duration, rounded to one unit: `25 ms`, `1.5 s`, `7 min`.
///
/// For a setting, which must not be rounded, use [`hooks_input::duration::ExactDuration`].
pub fn duration(seconds: f64) -> String {
    match seconds.max(0.0) {
        0.0 => "0".to_owned(),
        s if s < 0.001 => "<1 ms".to_owned(),
        s if s < 1.0 => format!("{:.0} ms", s * 1000.0),
        s if s < 10.0 => format!("{} s", (s * 10.0).round() / 10.0),
        s if s < 2.0 * MINUTE => format!("{s:.0} s"),
        s if s < 2.0 * HOUR => format!("{:.0} min", (s / MINUTE).floor()),
        s if s < 2.0 * DAY => format!("{:.0} h", (s / HOUR).floor()),
        s => format!("{:.0} d", (s / DAY).floor()),
    }
}

/// The time until something happens. Unlike [`duration`], it rounds to the nearest number, so that
/// seven days are still `7 d` a moment later.
pub fn time_left(seconds: f64) -> String {
    let unit = match seconds {
        s if s < 2.0 * MINUTE => 1.0,
        s if s < 2.0 * HOUR => MINUTE,
        s if s < 2.0 * DAY => HOUR,
        _ => DAY,
    };
    duration((seconds / unit).round() * unit)
}

/// Formats the [`duration`] of a request. Durations are stored in whole milliseconds, so 0 is shown
/// as `<1 ms`.
pub fn took(millis: i32) -> String {
    let seconds = f64::from(millis) / 1000.0;
    duration(seconds.max(f64::MIN_POSITIVE))
}

/// A number of bytes: `812 B`, `1.5 KiB`, `20.0 MiB`.
pub fn size(bytes: u64) -> String {
    ByteSize(bytes).to_string()
}

/// A number with a comma between groups of three digits, such as 1,204.
pub fn grouped(number: i64) -> String {
    let digits = number.unsigned_abs().to_string();

    let mut text = String::from(if number < 0 { "-" } else { "" });
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// A number with its noun: `1 attempt`, `1,204 attempts`, `2 deliveries`.
pub fn counted(count: impl Into<i64>, singular: &str) -> String {
    let count = count.into();
    format!("{} {}", grouped(count), noun(count, singular))
}

/// The form of a noun that follows this count. Knows only the plurals in `s` and `ies`.
pub fn noun(count: i64, singular: &str) -> String {
    if count == 1 {
        return singular.to_owned();
    }

    match singular.strip_suffix('y') {
        Some(stem) if !stem.ends_with(['a', 'e', 'o', 'u']) => format!("{stem}ies"),
        _ => format!("{singular}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_one_unit() {
        assert_eq!(
            [0.0, 0.0004, 0.025, 2.01, 90.0, 450.0].map(duration),
            ["0", "<1 ms", "25 ms", "2 s", "90 s", "7 min"]
        );
        assert_eq!([0, 1, 1500].map(took), ["<1 ms", "1 ms", "1.5 s"]);
    }

    #[test]
    fn time_left_is_rounded_to_the_nearest_number() {
        let almost = [2.0 * MINUTE, 5.0 * MINUTE, DAY, 7.0 * DAY].map(|seconds| seconds - 1.0);
        assert_eq!(almost.map(time_left), ["119 s", "5 min", "24 h", "7 d"]);
        assert_eq!(time_left(6.4 * DAY), "6 d");
    }

    #[test]
    fn sizes_have_binary_units() {
        assert_eq!(
            [0, 1024, 1536, 1 << 20, 3 << 30].map(size),
            ["0 B", "1.0 KiB", "1.5 KiB", "1.0 MiB", "3.0 GiB"]
        );
    }

    #[test]
    fn numbers_are_grouped_and_have_the_right_noun() {
        assert_eq!([1_234_567, -7].map(grouped), ["1,234,567", "-7"]);
        assert_eq!(counted(1, "delivery"), "1 delivery");
        assert_eq!(counted(0, "delivery"), "0 deliveries");
        assert_eq!(counted(1_000, "attempt"), "1,000 attempts");
        assert_eq!(counted(2, "day"), "2 days");
    }
}
