//! Writes `configuration.md`, by filling in `configuration.md.in`.

use super::derived::{Derived, description, is_required, is_section, items, keys, types};
use serde_json::Value;

/// The part of the page that lists a key.
#[derive(Clone, Copy, PartialEq)]
enum Part {
    Common,
    Advanced,
    Unstable,
}

impl Part {
    fn of(section: &Value, key: &Value) -> Self {
        match inherited(section, key, "x-level").as_str() {
            None => Self::Common,
            Some("advanced") => Self::Advanced,
            Some("unstable") => Self::Unstable,
            Some(other) => panic!("there is no level `{other}`"),
        }
    }
}

/// A keyword of a key, or else that of its section.
fn inherited<'a>(section: &'a Value, key: &'a Value, keyword: &str) -> &'a Value {
    key.get(keyword).unwrap_or(&section[keyword])
}

/// Writes the page: first the keys that most users need, then the advanced ones, and last those
/// that may change.
pub fn page(derived: &Derived) -> String {
    let mut sections = derived.sections();
    let is_advanced = |section: &Value| section["x-level"] == "advanced";
    sections.sort_by_key(|(name, section)| {
        is_advanced(section) && derived.of_verifiers.iter().any(|other| other == name)
    });

    let mut contents = Vec::new();
    let mut common = Vec::new();
    let mut advanced = Vec::new();
    let mut unstable = Vec::new();
    for (_, section) in sections {
        let (title, anchor) = (title(section), anchor(section));
        let about = paragraph(section);
        let has = |part| keys(section).any(|(_, key)| Part::of(section, key) == part);
        let table = |part| table(derived, section, part);

        if has(Part::Unstable) {
            let (place, table) = (first_sentence(&about), table(Part::Unstable));
            unstable.push(format!("### {title} (unstable)\n\n{place}{table}"));
        }
        if is_advanced(section) {
            advanced.push(format!("### {title}\n\n{about}{}", table(Part::Advanced)));
            continue;
        }

        contents.push(format!("[{title}](#{anchor})"));
        common.push(format!("## {title}\n\n{about}{}", table(Part::Common)));
        if has(Part::Advanced) {
            let table = table(Part::Advanced);
            common.push(format!("[Advanced keys](#{anchor}-advanced)\n"));
            advanced.push(format!("### {title} (advanced)\n\n{about}{table}"));
        }
    }

    include_str!("configuration.md.in")
        .replace("{{contents}}", &contents.join(" ·\n"))
        .replace("{{types}}", &type_rows(derived))
        .replace("{{common}}", &common.join("\n"))
        .replace("{{advanced}}", &advanced.join("\n"))
        .replace("{{unstable}}\n", &unstable.join("\n"))
}

/// Explains the types of values that have a description.
fn type_rows(derived: &Derived) -> String {
    let mut rows: Vec<String> = derived
        .definitions
        .values()
        .filter(|kind| !is_section(kind) && kind["description"].is_string())
        .map(|kind| format!("| {} | {} |\n", title(kind), description(kind)))
        .collect();
    rows.sort_by_key(|row| row.to_lowercase());
    rows.concat()
}

fn title(definition: &Value) -> &str {
    let title = definition["title"].as_str();
    title.unwrap_or_else(|| panic!("begin the comment with `# Title`: {definition}"))
}

fn anchor(section: &Value) -> String {
    title(section).to_lowercase().replace(' ', "-")
}

/// The paragraph above a section's table, or nothing.
fn paragraph(section: &Value) -> String {
    match description(section).as_str() {
        "" => String::new(),
        text => format!("{text}\n\n"),
    }
}

/// The first sentence of that paragraph, which says where the section is in the file.
fn first_sentence(paragraph: &str) -> String {
    match paragraph.split_once(". ") {
        Some((sentence, _)) => format!("{sentence}.\n\n"),
        None => paragraph.to_owned(),
    }
}

/// Lists the keys of a section that belong to one part of the page.
fn table(derived: &Derived, section: &Value, part: Part) -> String {
    let rows: String = keys(section)
        .filter(|(_, key)| Part::of(section, key) == part)
        .map(|(name, key)| row(derived, section, name, key))
        .collect();

    format!(
        "| key | type | default | description | read by | reload |\n\
         |---|---|---|---|---|---|\n\
         {rows}"
    )
}

fn row(derived: &Derived, section: &Value, name: &str, key: &Value) -> String {
    assert!(key["description"].is_string(), "`{name}` needs a comment");
    let programs = items(inherited(section, key, "x-read-by"));
    let programs: Vec<&str> = programs.filter_map(Value::as_str).collect();

    let cells = [
        format!("`{name}`"),
        type_label(derived, key),
        default_cell(section, name, key),
        description(key),
        programs.join(", "),
        reload_cell(&programs, inherited(section, key, "x-reload").as_bool()),
    ];
    let escaped_cells = cells.map(|cell| cell.replace('|', "\\|"));
    format!("| {} |\n", escaped_cells.join(" | "))
}

/// Names a type. A section gets a link to its table. Empty for `null` and for a variable, which go
/// without saying.
fn type_label(derived: &Derived, schema: &Value) -> String {
    let label = |inner| type_label(derived, inner);
    let link = |text: &str, inner| {
        let (_, section) = derived.target(inner).filter(|(_, it)| is_section(it))?;
        Some(format!("[{text}](#{})", anchor(section)))
    };

    if schema["pattern"] == derived.definitions["variable"]["pattern"] {
        return String::new();
    }
    if let Some(title) = schema["title"].as_str() {
        return title.to_owned();
    }
    if let Some((_, definition)) = derived.target(schema) {
        return link("mapping", schema).unwrap_or_else(|| label(definition));
    }
    if schema["enum"].is_array() {
        let words = items(&schema["enum"]).filter_map(Value::as_str).map(word);
        return words.collect::<Vec<_>>().join(", ");
    }

    let mut labels: Vec<String> = items(&schema["anyOf"]).map(label).collect();
    labels.extend(types(schema).into_iter().map(|name| {
        match name {
            "array" if schema["items"]["type"] == "string" => "list".to_owned(),
            "array" => link("list of mappings", &schema["items"])
                .unwrap_or_else(|| format!("list of {}s", label(&schema["items"]))),
            "object" => link("mappings by name", &schema["additionalProperties"])
                .unwrap_or_else(|| "mapping".to_owned()),
            "integer" if schema["maximum"].is_number() => {
                format!("integer, {} to {}", schema["minimum"], schema["maximum"])
            }
            other => other.to_owned(),
        }
    }));
    labels.retain(|label| !label.is_empty());
    labels.join(" or ")
}

fn word(text: &str) -> String {
    if text.contains(char::is_alphanumeric) {
        format!("`{text}`")
    } else {
        format!("`\"{text}\"`")
    }
}

fn default_cell(section: &Value, name: &str, key: &Value) -> String {
    if is_required(section, name) {
        return "required".to_owned();
    }

    match (key["x-otherwise"].as_str(), &key["default"]) {
        (Some(words), _) => words.to_owned(),
        (None, Value::Null) => "not set".to_owned(),
        (None, value) => format!("`{}`", flow_style(value)),
    }
}

/// Writes a value as YAML on one line.
fn flow_style(value: &Value) -> String {
    match value {
        Value::String(text) if !text.starts_with('{') => text.clone(),
        Value::Array(items) => format!(
            "[{}]",
            items.iter().map(flow_style).collect::<Vec<_>>().join(", ")
        ),
        Value::Object(map) => {
            let pairs: Vec<_> = map
                .iter()
                .map(|(key, value)| format!("{key}: {}", flow_style(value)))
                .collect();
            format!("{{{}}}", pairs.join(", "))
        }
        other => other.to_string(),
    }
}

/// Says which of the `programs` apply a key on SIGHUP. `reload` is the key's `x-reload`.
fn reload_cell(programs: &[&str], reload: Option<bool>) -> String {
    let mut reloading_programs = programs.to_vec();
    reloading_programs.retain(|program| match *program {
        "ingest" | "subscribe" => reload == Some(true),
        "push-worker" => reload != Some(false),
        // The inspector restarts within its process if it must, so it applies every key.
        "inspector" => true,
        "hooksctl" => false,
        other => panic!("there is no program `{other}`"),
    });

    match reloading_programs.len() {
        0 => "no".to_owned(),
        count if count == programs.len() => "yes".to_owned(),
        _ => format!("only {}", reloading_programs.join(", ")),
    }
}
