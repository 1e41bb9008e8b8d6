//! Checks the links between the documents, the paths of documents that programs and comments name,
//! and the tables that name tests.

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use crate::Findings;
use crate::repository::{anchor, read, relative, root};

/// Folders with files that are not ours, or that hold other people's payloads.
const SKIPPED: [&str; 7] = [
    ".git",
    ".hooks",
    ".venv",
    "node_modules",
    "target",
    "vectors",
    "venv",
];

pub fn check() -> Findings {
    let documents = Documents::read(&root());
    let findings = [
        documents.broken_links(),
        hidden_pages(&documents),
        missing_documents(&documents),
        broken_links_of_console(&documents),
        missing_tests("tests", &table_of_guarantees()),
        missing_tests("services", &section("services/README.md", "The core")),
        guarantees_without_tests(),
        guarantees_without_quick_tests(),
        advice_to_install_from_npm(),
    ];
    findings.concat()
}

/// The text files below `folder`, with their contents.
fn text_files(folder: &Path) -> Vec<(PathBuf, String)> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder)
        .expect("a folder")
        .map(|entry| entry.expect("an entry"))
    {
        if !entry.file_type().expect("a type").is_dir() {
            files.extend(std::fs::read_to_string(entry.path()).map(|text| (entry.path(), text)));
        } else if !SKIPPED.iter().any(|name| entry.file_name() == *name) {
            files.extend(text_files(&entry.path()));
        }
    }
    files
}

/// The attribute values in `html` that follow `opening`, such as ` id="`.
fn attribute_values<'a>(html: &'a str, opening: &'a str) -> impl Iterator<Item = String> {
    html.split(opening)
        .skip(1)
        .filter_map(|rest| rest.split('"').next())
        .map(str::to_owned)
}

#[derive(Debug, Default)]
struct Document {
    /// The anchors that GitHub and GitLab derive from the headings.
    anchors: BTreeSet<String>,
    /// The targets of relative links and images.
    links: Vec<String>,
}

impl Document {
    fn parse(text: &str) -> Self {
        let mut document = Self::default();
        let mut heading = String::new();

        for event in Parser::new_ext(text, Options::ENABLE_TABLES) {
            match event {
                Event::Start(Tag::Heading { .. }) => heading.clear(),
                Event::Text(text) | Event::Code(text) => heading.push_str(&text),
                Event::End(TagEnd::Heading(_)) => document.add_anchor(&heading),
                Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                    document.links.push(dest_url.into_string());
                }
                Event::Html(html) | Event::InlineHtml(html) => {
                    for opening in [" href=\"", " src=\"", " srcset=\""] {
                        document.links.extend(attribute_values(&html, opening));
                    }
                    document.anchors.extend(attribute_values(&html, " id=\""));
                }
                _ => {}
            }
        }

        document.links.retain(|link| !link.contains(':'));
        document
    }

    fn add_anchor(&mut self, heading: &str) {
        let name = anchor(heading);

        let mut anchor = name.clone();
        for number in 1.. {
            if self.anchors.insert(anchor) {
                break;
            }
            anchor = format!("{name}-{number}");
        }
    }
}

struct Documents(BTreeMap<PathBuf, Document>);

impl Documents {
    fn read(root: &Path) -> Self {
        let markdown = text_files(root)
            .into_iter()
            .filter(|(path, _)| path.extension() == Some("md".as_ref()));
        Self(
            markdown
                .map(|(path, text)| (path, Document::parse(&text)))
                .collect(),
        )
    }

    /// The file that `link` in the file `from` leads to. `None` if the file or the anchor is
    /// missing.
    fn resolve(&self, from: &Path, link: &str) -> Option<PathBuf> {
        let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
        let file = if path.is_empty() {
            from.to_owned()
        } else {
            from.with_file_name(path).canonicalize().ok()?
        };

        if !anchor.is_empty() && !self.0.get(&file)?.anchors.contains(anchor) {
            return None;
        }
        Some(file)
    }

    fn broken_links(&self) -> Findings {
        let links = self
            .0
            .iter()
            .flat_map(|(from, document)| document.links.iter().map(move |link| (from, link)));
        let broken = links.filter(|(from, link)| self.resolve(from, link).is_none());
        broken
            .map(|(from, link)| format!("{}: broken link {link}", relative(from)))
            .collect()
    }
}

/// Every page must be at most two links away from the README.
fn hidden_pages(documents: &Documents) -> Findings {
    let mut reached = BTreeSet::from([root().join("README.md")]);
    for _ in 0..2 {
        for from in reached.clone() {
            let links = documents
                .0
                .get(&from)
                .into_iter()
                .flat_map(|document| &document.links);
            reached.extend(links.filter_map(|link| documents.resolve(&from, link)));
        }
    }

    let docs = root().join("docs");
    let pages = documents.0.keys().filter(|page| page.starts_with(&docs));
    pages
        .filter(|page| !reached.contains(*page))
        .map(|page| format!("{}: link to it from docs/README.md", relative(page)))
        .collect()
}

/// Error messages, comments and alert rules name documents by their path from the repository's
/// root.
fn missing_documents(documents: &Documents) -> Findings {
    let root = root();
    let mut findings = Findings::new();

    for (file, text) in text_files(&root) {
        // This migration names the old place of a document, and can't be edited.
        if relative(&file) == "migrations/0104_create_deliveries.sql" {
            continue;
        }

        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && !"/._-#".contains(c));
        for word in words
            .map(|word| word.trim_end_matches('.'))
            .filter(|word| word.contains(".md"))
        {
            let is_path = ["docs/", "shared/", "services/", "deploy/", "migrations/"]
                .iter()
                .any(|top| word.starts_with(top));
            if is_path && documents.resolve(&root.join("README.md"), word).is_none() {
                findings.push(format!("{}: there is no {word}", relative(&file)));
            }
        }
    }

    findings
}

/// The console serves `docs/guides/deliver.md` as `/help/guides/deliver`, and its pages link there.
fn broken_links_of_console(documents: &Documents) -> Findings {
    let index = root().join("docs/README.md");
    let mut findings = Findings::new();

    for (file, text) in text_files(&root().join("services/inspector/src")) {
        // A route's pattern is no link.
        for link in attribute_values(&text, "\"/help/").filter(|link| !link.contains('{')) {
            let (page, heading) = link.split_once('#').unwrap_or((&link, ""));
            let target = format!("{page}.md#{heading}");
            if documents.resolve(&index, &target).is_none() {
                findings.push(format!("{}: broken link /help/{link}", relative(&file)));
            }
        }
    }
    findings
}

/// The section of a page whose heading begins with `heading`.
fn section(path: &str, heading: &str) -> String {
    let page = read(path);
    let section = page
        .split("\n## ")
        .find(|section| section.starts_with(heading));
    section.expect("the section").to_owned()
}

/// The section of `tests/README.md` that lists the tests of each guarantee.
fn table_of_guarantees() -> String {
    section("tests/README.md", "Guarantees")
}

/// Checks the tests that a table in the README of `folder` names. A table names a test with a link
/// to its file, whose text is the test's name as code. Other links have a file name as their text.
fn missing_tests(folder: &str, table: &str) -> Findings {
    let links: Vec<&str> = table.split("[`").skip(1).collect();
    assert!(!links.is_empty(), "the table names no test");

    let mut findings = Findings::new();
    for link in links {
        let (name, rest) = link.split_once("`](").expect("a link");
        let (file, _) = rest.split_once(')').expect("the end of the link");
        if file.ends_with(name) {
            continue;
        }

        let code = std::fs::read_to_string(root().join(folder).join(file)).unwrap_or_default();
        let is_in_rust = code.contains(&format!("fn {name}("));
        let is_in_javascript = code.contains(&format!("function {name}("));
        if !is_in_rust && !is_in_javascript {
            findings.push(format!("{folder}/README.md: {file} has no test {name}"));
        }
    }

    findings
}

fn guarantees_without_tests() -> Findings {
    let table = table_of_guarantees();
    let page = read("docs/concepts/guarantees.md");

    page.lines()
        .filter_map(|line| line.strip_prefix("## "))
        .filter(|heading| *heading != "Limits")
        .filter(|heading| !table.contains(&format!("[{heading}](")))
        .map(|heading| format!("tests/README.md: add the tests of the guarantee {heading:?}"))
        .collect()
}

/// The quick run must attack every promise that has a test in Rust.
fn guarantees_without_quick_tests() -> Findings {
    let mut findings = Findings::new();
    for row in table_of_guarantees().lines() {
        let mut files = Document::parse(row).links;
        files.retain(|file| file.ends_with(".rs"));

        if !files.is_empty() && files.iter().all(|file| file.contains("/slow/")) {
            let promise = row.split('|').nth(1).unwrap_or(row).trim();
            findings.push(format!("tests/README.md: {promise:?} has only slow tests"));
        }
    }
    findings
}

/// Until we own the names of our npm packages, such a command could run somebody else's code.
fn advice_to_install_from_npm() -> Findings {
    let runners = [
        "npx",
        "bunx",
        "dlx",
        "npm i",
        "npm install",
        "npm install -g",
        "npm exec",
    ];

    let mut findings = Findings::new();
    for (path, text) in text_files(&root()) {
        let is_document = path.extension().is_some_and(|extension| extension == "md");
        let is_for_users = is_document && !path.ends_with(".github/CONTRIBUTING.md");
        if !is_for_users && !path.ends_with(".ci/release") {
            continue;
        }

        for runner in runners {
            if text.contains(&format!("{runner} hooksctl")) {
                findings.push(format!(
                    "{}: remove `{runner} hooksctl`, because we don't own that package yet",
                    relative(&path)
                ));
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_files_and_anchors_are_found() {
        let folder = tempfile::tempdir().expect("a folder");
        let text = "# A `b_c`: d?\n## E\n## E\n\
            [1](#a-b_c-d) [2](a.md#e-1) [3](#e-2) [4](b.md) <img src=\"c.png\">";
        let file = folder.path().canonicalize().expect("a path").join("a.md");
        std::fs::write(&file, text).expect("write");

        let broken = Documents::read(file.parent().expect("a folder")).broken_links();

        assert_eq!(
            broken,
            ["#e-2", "b.md", "c.png"].map(|link| format!("{}: broken link {link}", file.display()))
        );
    }
}
