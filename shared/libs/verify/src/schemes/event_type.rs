//! Reads an event's type from the locations that the scheme lists in `event_type`.

use crate::SettingsError;
use crate::request::RequestView;
use crate::request::selector::{JsonPointer, MAX_LIST_VALUES, Selector};
use crate::verdict::types_text;
use hooks_input::settings::parsed;
use serde::{Deserialize, Deserializer};
use std::borrow::Cow;

/// One entry of `event_type`: a location where a request may have its type.
#[derive(Debug, Clone)]
pub(crate) enum EventTypeLocation {
    /// The value of a selector.
    Value(Selector),
    /// `member:/pointer except a b`: the type is the name of a member of the object at the pointer.
    /// The first member that holds an object or a list is used, except for `a` and `b`.
    Member {
        of: JsonPointer,
        except: Vec<String>,
        spelling: String,
    },
    /// `text:name`: a fixed type, for events that don't state their own.
    Text(String),
}

impl<'de> Deserialize<'de> for EventTypeLocation {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        parsed(from, Self::parse)
    }
}

impl EventTypeLocation {
    pub(super) fn parse(text: &str) -> Result<Self, SettingsError> {
        match text.split_once(':') {
            Some(("text", name)) if !name.is_empty() => Ok(Self::Text(name.to_owned())),
            Some(("member", rest)) => {
                let (path, except) = rest.split_once(" except ").unwrap_or((rest, ""));
                Ok(Self::Member {
                    of: if path == "/" {
                        JsonPointer::ROOT
                    } else {
                        JsonPointer::parse(path)?
                    },
                    except: except.split_whitespace().map(str::to_owned).collect(),
                    spelling: text.to_owned(),
                })
            }
            _ => Selector::parse(text).map(Self::Value),
        }
    }

    /// As written in the configuration.
    pub(super) fn spelling(&self) -> String {
        match self {
            Self::Value(selector) => selector.spelling(),
            Self::Member { spelling, .. } => spelling.clone(),
            Self::Text(name) => format!("text:{name}"),
        }
    }

    pub(super) fn in_body(&self) -> bool {
        match self {
            Self::Value(selector) => selector.in_body(),
            Self::Member { .. } => true,
            Self::Text(_) => false,
        }
    }

    fn is_list(&self) -> bool {
        match self {
            Self::Value(selector) => selector.is_list(),
            Self::Member { of, .. } => of.is_list(),
            Self::Text(_) => false,
        }
    }

    /// The types at this location. A batch has a type for each of its items.
    fn types<'v>(&'v self, view: &'v RequestView<'_>) -> Vec<Cow<'v, [u8]>> {
        match self {
            Self::Value(selector) => selector.peek_each(view),
            Self::Member { of, except, .. } => {
                let mut names: Vec<Cow<'v, [u8]>> = Vec::new();
                of.for_each_in(view.json(), &mut |item| {
                    if names.len() < MAX_LIST_VALUES {
                        let name = item.and_then(|item| item.first_nested(except));
                        names.extend(name.map(|name| Cow::Owned(name.into_owned().into_bytes())));
                    }
                });
                names
            }
            Self::Text(name) => vec![Cow::Borrowed(name.as_bytes())],
        }
    }
}

/// An event's type, and where it was found.
pub(super) struct FoundType {
    pub(super) text: String,
    /// How many of the locations were searched for it.
    pub(super) searched: usize,
}

/// Reads the event's type from the first location that has a value.
pub(super) fn read(locations: &[EventTypeLocation], view: &RequestView<'_>) -> Option<FoundType> {
    for (at, location) in locations.iter().enumerate() {
        let mut types = location.types(view);
        if types.iter().all(|text| text.is_empty()) {
            continue;
        }

        // The items of a batch can have their types in different members.
        let mut searched = at + 1;
        if location.is_list() {
            searched = locations.iter().rposition(EventTypeLocation::is_list)? + 1;
            for other in locations[at + 1..].iter().filter(|other| other.is_list()) {
                types.extend(other.types(view));
            }
        }
        let text = types_text(&types)?;
        return Some(FoundType { text, searched });
    }
    None
}
