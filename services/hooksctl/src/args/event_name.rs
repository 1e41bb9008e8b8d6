//! Events are named by their source and number: `demo/2`.

use crate::error::CommandError;
use crate::output::printable;
use hooks_inspector_api::erasure::EventKey;

/// Reads the name of an event, such as `demo/2`.
pub fn parse(text: &str) -> Result<EventKey, CommandError> {
    let invalid = || {
        CommandError::usage(format!(
            "`{text}` is not an event: write its source and number, such as demo/2"
        ))
    };

    let (source, number) = text.split_once('/').ok_or_else(invalid)?;
    let sequence: i64 = number.parse().map_err(|_| invalid())?;
    if source.is_empty() || sequence <= 0 {
        return Err(invalid());
    }

    Ok(EventKey {
        source: source.to_owned(),
        sequence,
    })
}

/// The event that an id means. `found` has the newest event with that id in each source.
pub fn only_one(id: &str, mut found: Vec<EventKey>) -> Result<Option<EventKey>, CommandError> {
    if found.len() <= 1 {
        return Ok(found.pop());
    }

    let names: Vec<String> = found.iter().map(EventKey::to_string).collect();
    Err(CommandError::usage(format!(
        "several sources have an event with the id `{}`, so name one of these: {}",
        printable(id),
        names.join(", ")
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_have_a_source_and_a_number() {
        let name = parse("hooks.system/17").expect("an event");

        assert_eq!(name.source, "hooks.system");
        assert_eq!(name.sequence, 17);
        assert_eq!(name.to_string(), "hooks.system/17");

        for invalid in [
            "",
            "demo",
            "/1",
            "demo/",
            "demo/0",
            "demo/-1",
            "demo/1/2",
            "demo/1..2",
        ] {
            assert!(
                parse(invalid).is_err_and(|error| error.to_string().contains("demo/2")),
                "{invalid}"
            );
        }
    }
}
