//! Tells the user which *profile* (a saved relay and token) is in use before a command changes
//! something, and adds that profile to suggested commands.

use super::{note, printable};
use std::sync::{Once, OnceLock};

/// The profile of the relay on this machine. It is never saved, because its addresses depend on the
/// folder.
pub const DEV: &str = "dev";

static ANNOUNCEMENT: OnceLock<String> = OnceLock::new();

static NAME_FOR_HINTS: OnceLock<String> = OnceLock::new();

/// Makes all suggested commands name this profile.
pub fn keep_in_hints(name: &str) {
    NAME_FOR_HINTS.get_or_init(|| name.to_owned());
}

/// The profile that suggested commands must name. Without it, they could change another relay.
pub fn for_hints() -> Option<&'static str> {
    NAME_FOR_HINTS.get().map(String::as_str)
}

/// Records the profile in use, for [`announce`].
pub fn remember(name: &str, address: &str) {
    ANNOUNCEMENT.get_or_init(|| printable(&format!("Profile: {name} ({address})")));
}

/// Prints the profile's name and address once, if the command uses a profile.
pub fn announce() {
    static ANNOUNCED: Once = Once::new();
    if let Some(text) = ANNOUNCEMENT.get() {
        ANNOUNCED.call_once(|| note(text));
    }
}
