//! The form field that chooses all events, or only those of the ticked types. Types with the same
//! prefix, such as `invoice.paid` and `invoice.sent`, form a *family* that can be ticked at once.

use super::filter_choice::{FilterChoice, SOME_TYPES};
use crate::push::filter::FilterDryRun;
use crate::ui::fields::Field;
use crate::ui::form_errors::FormErrors;
use crate::ui::icons::icon;
use crate::ui::wording::grouped;
use hooks_filter::Filter;
use maud::{Html, html};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The maximum number of types that get a checkbox. The most frequent types are chosen.
const MAX_OFFERED: usize = 60;
/// The characters that end a family's prefix, as in `invoice.paid` and `orders/create`.
const SEPARATORS: [char; 3] = ['.', '/', ':'];

/// A type, and how many of the newest events have it.
type TypeCount<'a> = (&'a str, i64);

/// One block of checkboxes: either a family, or some of the types that belong to no family.
struct TypeGroup<'a> {
    /// The pattern that matches the whole family, such as `invoice.*`, and its number of events.
    family: Option<(String, i64)>,
    types: Vec<TypeCount<'a>>,
}

pub fn field(choice: &FilterChoice, dry_run: Option<&FilterDryRun>, errors: &FormErrors) -> Html {
    let no_types = BTreeMap::new();
    let groups = groups(choice, dry_run.map_or(&no_types, |dry_run| &dry_run.types));
    let checked = dry_run.map_or(0, |dry_run| dry_run.preview.checked);
    let all_label = if choice.conditions.is_empty() {
        "All events"
    } else {
        "All events that meet the conditions"
    };

    let checkbox = |name: &str, count: i64, is_family: bool| {
        html! { label.family[is_family] {
            input type="checkbox" name="type" value=(name) checked[choice.is_ticked(name)];
            span.cut { (name) } " " span.num { (grouped(count)) span.sr { " received" } }
        } }
    };
    let choices = html! {
        p.scope {
            label.line {
                input type="radio" name="events" value="all" checked[choice.types.is_none()];
                (all_label)
            }
            label.line {
                input type="radio" name="events" value=(SOME_TYPES) checked[choice.types.is_some()];
                "Only these types"
            }
        }
        div.type-list id="type-list" data-of-source {
            @if checked > 0 { p.hint.wide { "Counted in the newest " (grouped(checked)) } }
            div.card {
                @if !groups.is_empty() { div { @for group in &groups { div {
                    @if let Some((pattern, count)) = &group.family { (checkbox(pattern, *count, true)) }
                    @for (name, count) in &group.types { (checkbox(name, *count, false)) }
                } } } }
                label.line {
                    (icon("plus"))
                    input id="other-types" name="type" aria-label="Other types" autocomplete="off" spellcheck="false"
                        autocapitalize="none" placeholder="Add a type that hasn’t arrived yet";
                }
            }
        }
    };
    Field::new("events", "Events").group(errors, choices)
}

/// Sorts the types of the newest events, and any other ticked types, into families, the most
/// frequent first.
fn groups<'a>(choice: &'a FilterChoice, counts: &'a BTreeMap<String, i64>) -> Vec<TypeGroup<'a>> {
    let mut types: Vec<TypeCount<'a>> = counts
        .iter()
        .map(|(name, count)| (name.as_str(), *count))
        .filter(|(name, _)| can_be_named(name))
        .collect();
    types.sort_by_key(|(_, count)| Reverse(*count));
    types.truncate(MAX_OFFERED);

    let mut by_prefix: BTreeMap<&str, Vec<TypeCount<'a>>> = BTreeMap::new();
    for (name, count) in types {
        let prefix = name.find(SEPARATORS).map_or("", |at| &name[..=at]);
        by_prefix.entry(prefix).or_default().push((name, count));
    }

    let mut groups = Vec::new();
    let mut others = Vec::new();
    for (prefix, types) in by_prefix {
        if prefix.is_empty() || types.len() == 1 {
            others.extend(types);
        } else {
            let pattern = format!("{prefix}*");
            let count = count_matches(&pattern, counts);
            groups.push(TypeGroup {
                family: Some((pattern, count)),
                types,
            });
        }
    }
    groups.sort_by_key(|group| Reverse(group.family.as_ref().map(|(_, count)| *count)));
    others.sort_by_key(|(_, count)| Reverse(*count));

    // A ticked type without a checkbox would be lost when the form is saved.
    for name in choice.types.iter().flatten() {
        let is_listed = groups.iter().any(|group| group.has(name))
            || others.iter().any(|(other, _)| other == name);
        if !is_listed {
            others.push((name, count_matches(name, counts)));
        }
    }

    // The list has two columns. The types without a family fill the free cell of the last row, or
    // else are split over a new row.
    let columns = 2 - groups.len() % 2;
    for column in others.chunks(others.len().div_ceil(columns).max(1)) {
        groups.push(TypeGroup {
            family: None,
            types: column.to_vec(),
        });
    }
    groups
}

/// Whether `type=…` in a filter can match exactly this type. It can't if the name contains `*` or
/// `,`, for example.
fn can_be_named(name: &str) -> bool {
    let has_pattern = name.contains(|c: char| c.is_control() || "*,".contains(c));
    let choice = FilterChoice {
        types: Some(vec![name.to_owned(), "another".to_owned()]),
        conditions: String::new(),
    };
    let is_valid = choice
        .setting()
        .is_ok_and(|filter| Filter::try_from(&filter).is_ok());

    is_valid && !has_pattern && name.trim() == name
}

impl TypeGroup<'_> {
    fn has(&self, name: &str) -> bool {
        let is_family = self
            .family
            .as_ref()
            .is_some_and(|(pattern, _)| pattern == name);
        is_family || self.types.iter().any(|(listed, _)| *listed == name)
    }
}

/// How many events have a type that matches a pattern, which may begin or end with `*`.
fn count_matches(pattern: &str, counts: &BTreeMap<String, i64>) -> i64 {
    let text = pattern.trim_matches('*');
    let is_match = |name: &str| match (pattern.starts_with('*'), pattern.ends_with('*')) {
        (false, false) => name == text,
        (false, true) => name.starts_with(text),
        (true, false) => name.ends_with(text),
        (true, true) => name.contains(text),
    };

    let matching = counts.iter().filter(|(name, _)| is_match(name));
    matching.map(|(_, count)| count).sum()
}
