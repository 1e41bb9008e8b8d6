//! Hints about the built-in names, such as `type` and `method`. Users can trip over them, because a
//! built-in name takes precedence over a body field of the same name.

use super::{Hint, MAX_CONDITIONS, RecentEvents, SampleEvent, replace_name};
use crate::field::Field;
use crate::filter::Filter;
use crate::shadow::{is_built_in, is_own_type};
use crate::short::{FieldTest, ShortForm, Term, write_value};

/// How alike two types must be, from 0 to 1, for one to be suggested instead of the other.
const MIN_LIKENESS: f64 = 0.6;
/// Longer types are not compared, because a comparison costs the product of the two lengths.
const MAX_TYPE_BYTES: usize = 100;
/// The maximum number of recent event types that are compared with each unmatched type of a filter.
const MAX_TYPES: usize = 300;

const NO_TYPES: &str = "These events have no type, because their source is not set to read one, so \
    `type` matches nothing. To match the field of that name in the body, write `body.type` instead.";

/// Points out a type that the filter asks for and no event has, if that looks like a mistake.
pub(super) fn type_hint(filter: &Filter, recent: &RecentEvents) -> Option<Hint> {
    let seen: Vec<String> = recent.types.iter().cloned().collect();
    let missing = filter.types_outside(&seen);
    if seen.is_empty() && !missing.is_empty() && !recent.samples.is_empty() {
        return Some(Hint::plain(NO_TYPES));
    }

    let is_short = |name: &&String| name.len() <= MAX_TYPE_BYTES;
    let mut candidates = missing.iter().filter(is_short).take(MAX_CONDITIONS);
    candidates.find_map(|wanted| {
        if let Some(hint) = action_hint(wanted, recent) {
            return Some(hint);
        }

        let (likeness, nearest) = seen
            .iter()
            .filter(is_short)
            .take(MAX_TYPES)
            .map(|name| (strsim::normalized_damerau_levenshtein(wanted, name), name))
            .max_by(|a, b| a.0.total_cmp(&b.0))?;
        if likeness < MIN_LIKENESS {
            return None;
        }
        Some(Hint::plain(format!(
            "No recent event has the type `{wanted}`. The nearest one is `{nearest}`."
        )))
    })
}

/// Suggests `type=issues action=opened` for the type `issues.opened`. GitHub's event type is only
/// `issues`, and the rest is in the body field `action`.
fn action_hint(wanted: &str, recent: &RecentEvents) -> Option<Hint> {
    let (name, action) = wanted.split_once(['.', ' '])?;
    let with_any_action = Filter::read(&format!("type={} action?", write_value(name))).ok()?;
    let has_action = |sample: &SampleEvent| with_any_action.matches(&sample.document);
    if !recent.samples.iter().any(has_action) {
        return None;
    }

    Some(Hint::plain(format!(
        "No recent event has the type `{wanted}`, but those of the type `{name}` have an action. \
         Write `type={name} action={}`.",
        write_value(action)
    )))
}

/// Suggests `body.method` for `method`, if no sample meets this condition of the search.
pub(super) fn shadow_hint(search: &str, condition: &Term, recent: &RecentEvents) -> Option<Hint> {
    let Term::Field { name, path, test } = condition else {
        return None;
    };
    if !is_built_in(path) {
        return None;
    }

    let body_name = format!("body.{name}");
    let body_field = Field::parse(&body_name)?;
    let as_written = filter_on(path, test)?;
    let in_body = filter_on(body_field.path(), test)?;
    let exists_in_body = filter_on(body_field.path(), &FieldTest::Exists(true))?;

    let is_met = |sample: &SampleEvent| as_written.matches(&sample.document);
    let suggests_body = |sample: &SampleEvent| {
        let document = &sample.document;
        !sample.is_within_credential(body_field.path())
            && exists_in_body.matches(document)
            && (!is_own_type(name, document) || in_body.matches(document))
    };
    if recent.samples.iter().any(is_met) || !recent.samples.iter().any(suggests_body) {
        return None;
    }

    let text = if name == "type" && recent.types.is_empty() {
        NO_TYPES.to_owned()
    } else {
        let meaning = meaning(&path[0]);
        format!(
            "`{name}` means {meaning}. To match the field of that name in the body, write \
             `{body_name}` instead."
        )
    };
    Some(Hint {
        text,
        search: replace_name(search, name, &body_name),
    })
}

fn meaning(built_in_name: &str) -> &'static str {
    match built_in_name {
        "type" => "the event's type",
        "method" => "the request's HTTP method",
        "path" => "the path of the request's URL",
        "query" => "the query of the request's URL",
        "headers" => "an HTTP header",
        _ => "the whole body",
    }
}

/// The filter that has only this condition.
fn filter_on(path: &[String], test: &FieldTest) -> Option<Filter> {
    let term = Term::Field {
        name: path.join("."),
        path: path.to_vec(),
        test: test.clone(),
    };
    Filter::parse(&ShortForm(vec![term]).to_json().ok()?).ok()
}
