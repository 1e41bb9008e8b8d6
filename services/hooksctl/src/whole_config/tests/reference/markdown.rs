//! Writes `configuration.md`.

use super::description::{Collection, Description, Key, Program, Section};
use hooks_core::config::Service;
use serde_json::Value;

/// The part of the page that lists a key.
#[derive(Clone, Copy, PartialEq)]
enum Part {
    Common,
    Advanced,
    Unstable,
}

impl Part {
    fn of(section: &Section, key: &Key) -> Self {
        if key.unstable {
            Self::Unstable
        } else if section.advanced || key.advanced {
            Self::Advanced
        } else {
            Self::Common
        }
    }
}

/// Writes the page: first the keys that most users need, then the advanced ones, and last those
/// that may change.
pub fn page(description: &Description) -> String {
    let mut contents = Vec::new();
    let mut common = Vec::new();
    let mut advanced = Vec::new();
    let mut unstable = Vec::new();

    for section in &description.sections {
        let title = &section.title;
        if section.keys.iter().any(|(_, key)| key.unstable) {
            unstable.push(format!("\n### {title} (unstable)\n\n{}", place(section)));
            unstable.push(table(description, section, Part::Unstable));
        }

        if section.advanced {
            advanced.push(format!("\n### {title}\n\n{}", about(section)));
            advanced.push(table(description, section, Part::Advanced));
            continue;
        }

        contents.push(link(section));
        common.push(format!("\n## {title}\n\n{}", about(section)));
        common.push(table(description, section, Part::Common));

        if section.keys.iter().any(|(_, key)| key.advanced) {
            common.push(format!(
                "\n[Advanced keys](#{}-advanced)\n",
                anchor(section)
            ));
            advanced.push(format!("\n### {title} (advanced)\n\n{}", about(section)));
            advanced.push(table(description, section, Part::Advanced));
        }
    }
    contents.push("[Advanced](#advanced)".to_owned());
    contents.push("[Unstable](#unstable)".to_owned());

    let types: String = description
        .types
        .iter()
        .filter_map(|(_, kind)| Some(format!("| {} | {} |\n", kind.label, kind.about.as_ref()?)))
        .collect();

    format!(
        "<!-- `cargo generate` writes this file from \
         services/hooksctl/src/whole_config/tests/reference/keys.yaml. -->\n\n\
         # Configuration: hooks.yaml\n\n{}\n\n{}\n## Types and units\n\n| type | values |\n\
         |---|---|\n{types}{}\n## Advanced\n\n{}{}\n## Unstable\n\n{}{}",
        contents.join(" ·\n"),
        description.introduction,
        common.concat(),
        description.advanced_introduction,
        advanced.concat(),
        description.unstable_introduction,
        unstable.concat(),
    )
}

fn link(section: &Section) -> String {
    format!("[{}](#{})", section.title, anchor(section))
}

fn anchor(section: &Section) -> String {
    section.title.to_lowercase().replace(' ', "-")
}

/// The paragraph above a section's table, or nothing.
fn about(section: &Section) -> String {
    match &section.about {
        Some(text) => format!("{text}\n\n"),
        None => String::new(),
    }
}

/// The first sentence of that paragraph, which says where the section is in the file.
fn place(section: &Section) -> String {
    let about = about(section);
    match about.split_once(". ") {
        Some((sentence, _)) => format!("{sentence}.\n\n"),
        None => about,
    }
}

/// Lists the keys of a section that belong to one part of the page.
fn table(description: &Description, section: &Section, part: Part) -> String {
    let rows: String = section
        .keys
        .iter()
        .filter(|(_, key)| Part::of(section, key) == part)
        .map(|(name, key)| row(description, section, name, key))
        .collect();

    format!(
        "| key | type | default | description | read by | reload |\n\
         |---|---|---|---|---|---|\n\
         {rows}"
    )
}

fn row(description: &Description, section: &Section, name: &str, key: &Key) -> String {
    let programs = key.read_by.as_ref().unwrap_or(&section.read_by);
    let cells = [
        format!("`{name}`"),
        type_cell(description, key),
        default_cell(key),
        key.about.clone(),
        names(programs),
        reload_cell(programs, section, key),
    ];

    let escaped_cells = cells.map(|cell| cell.replace('|', "\\|"));
    format!("| {} |\n", escaped_cells.join(" | "))
}

/// Names a key's type. A section gets a link to its table.
fn type_label(description: &Description, key: &Key) -> Option<String> {
    let name = key.r#type.as_ref()?;
    if let Some(section) = description.section(name) {
        let label = match key.many {
            None => "mapping",
            Some(Collection::ByName) => "mappings by name",
            Some(Collection::List) => "list of mappings",
        };
        return Some(format!("[{label}](#{})", anchor(section)));
    }

    let (_, value_type) = description
        .types
        .iter()
        .find(|(type_name, _)| type_name == name)
        .unwrap_or_else(|| panic!("keys.yaml has no type `{name}`"));

    let label = &value_type.label;
    match key.many {
        None => Some(label.clone()),
        Some(Collection::ByName) => Some(format!("{label}s by name")),
        Some(Collection::List) => Some(format!("list of {label}s")),
    }
}

fn type_cell(description: &Description, key: &Key) -> String {
    let label = type_label(description, key);
    let range = key.range.map(|[min, max]| format!("{min} to {max}"));
    let words = key.values.iter().map(|word| {
        if word.contains(char::is_alphanumeric) {
            format!("`{word}`")
        } else {
            format!("`\"{word}\"`")
        }
    });

    let separator = if label.is_some() && range.is_none() {
        " or "
    } else {
        ", "
    };
    label
        .into_iter()
        .chain(range)
        .chain(words)
        .collect::<Vec<_>>()
        .join(separator)
}

fn default_cell(key: &Key) -> String {
    if key.required {
        return "required".to_owned();
    }

    match (&key.default, &key.otherwise) {
        (Some(value), _) => format!("`{}`", flow_style(value)),
        (None, Some(words)) => words.clone(),
        (None, None) => "not set".to_owned(),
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

fn service(program: &Program) -> Service {
    match program {
        Program::Ingest => Service::Ingest,
        Program::Subscribe => Service::Subscribe,
        Program::PushWorker => Service::PushWorker,
        Program::Inspector => Service::Inspector,
        Program::Hooksctl => Service::Hooksctl,
    }
}

fn names(programs: &[Program]) -> String {
    programs
        .iter()
        .map(|program| service(program).name())
        .collect::<Vec<_>>()
        .join(", ")
}

fn applies_on_reload(program: Program, section: &Section, key: &Key) -> bool {
    match program {
        Program::Ingest | Program::Subscribe => section.in_place || key.in_place,
        Program::PushWorker => !key.fixed_in_worker,
        // The inspector restarts within its process if it must, so it applies every key.
        Program::Inspector => true,
        Program::Hooksctl => false,
    }
}

fn reload_cell(programs: &[Program], section: &Section, key: &Key) -> String {
    let reloading_programs: Vec<Program> = programs
        .iter()
        .copied()
        .filter(|program| applies_on_reload(*program, section, key))
        .collect();

    match reloading_programs.len() {
        0 => "no".to_owned(),
        count if count == programs.len() => "yes".to_owned(),
        _ => format!("only {}", names(&reloading_programs)),
    }
}
