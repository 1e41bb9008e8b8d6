//! Checks the imports between the modules of each crate: their direction, and that they form no
//! circle.
//!
//! A module is a file. An import is any path to another module, in a `use` or in an expression.
//! Unit tests do not count. A parent and its children may use one another, but no circle may lead
//! out of their folder and back into it.

use crate::Findings;
use crate::repository::{product_crates, relative, root};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;

/// The top modules of each program. A module may import only from those after it. Every folder must
/// be listed.
const LAYERS: [(&str, &str); 6] = [
    (
        "ingest",
        "app recover webhook publish intake side_tasks writer outage sources store metrics http",
    ),
    (
        "subscribe",
        "app openapi routes merge listener watchers search hub registry frame store rules metrics \
         error cursor",
    ),
    (
        "push-worker",
        "app maintenance claim record attempt limits store work",
    ),
    (
        "inspector",
        "app routes console alerts overview erasure report findings events push audit accounts \
         sources problems event_log ui http state manual",
    ),
    ("inspector/domain", "books push event_log store wording"),
    (
        "hooksctl",
        "commands args dev forwarding results client database whole_config discovery output \
         compose durable process ranges interrupt error platform",
    ),
];

/// The same for `shared/core`.
const CORE_LAYERS: &str = "service sources db metrics config event secrets api timing";

/// The same for the modules in the inspector's `console`.
const CONSOLE_LAYERS: &str =
    "jump overview event replay list sources subscriptions deliveries audit accounts help parts";

/// Imports against that order, as program, module and imported top module. Every request has a
/// caller, which `accounts` identifies, and errors of pages are rendered as pages. The state holds
/// what the features share between requests.
const EXCEPTIONS: [(&str, &str, &str); 7] = [
    ("inspector", "http::caller", "accounts"),
    ("inspector", "http::openapi", "accounts"),
    ("inspector", "http::serve", "accounts"),
    ("inspector", "http::serve", "ui"),
    ("inspector", "state", "accounts"),
    ("inspector", "state", "event_log"),
    ("inspector", "state", "events"),
];

/// The path of a module, such as `["store", "claims"]`. It is empty for the crate's root.
type Module = Vec<String>;
/// The text of each module of a crate.
type Code = BTreeMap<Module, String>;
/// Which module imports which.
type Imports = BTreeSet<(Module, Module)>;

/// Reads the modules below `folder`, without comments and inline tests.
fn read(folder: &Path, parent: &[String], code: &mut Code) {
    for entry in std::fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        let name = path
            .file_stem()
            .expect("a name")
            .to_string_lossy()
            .into_owned();
        let mut module = parent.to_vec();
        match name.as_str() {
            "mod" | "lib" | "main" => {}
            _ => module.push(name),
        }

        if path.is_dir() {
            read(&path, &module, code);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = std::fs::read_to_string(&path).expect("a source file");
            let lines = text
                .lines()
                .take_while(|line| !line.ends_with("mod tests {"));
            let lines = lines.filter(|line| !line.trim_start().starts_with("//"));
            code.entry(module)
                .or_default()
                .extend(lines.flat_map(|line| [line, "\n"]));
        }
    }
}

/// All paths with `::` in `code`. `a::{b, c::d}` gives `a::b` and `a::c::d`.
fn paths(code: &str) -> Vec<Vec<String>> {
    let mut paths = Vec::new();
    let mut groups: Vec<Vec<String>> = Vec::new();
    let mut path = Vec::new();

    // Each piece is a word, which may be empty, and the character after it.
    for piece in code
        .replace("::", "§")
        .split_inclusive(|c: char| !c.is_alphanumeric() && c != '_')
    {
        let word = piece.trim_end_matches(|c: char| !c.is_alphanumeric() && c != '_');
        if !word.is_empty() {
            path.push(word.to_owned());
        }

        match &piece[word.len()..] {
            "§" => continue,
            "{" if word.is_empty() && !path.is_empty() => groups.push(path.clone()),
            end => {
                if !path.is_empty() && groups.len() + path.len() > 1 {
                    paths.push([groups.concat(), path.clone()].concat());
                }
                if end == "}" {
                    groups.pop();
                }
            }
        }
        path.clear();
    }

    paths
}

/// The module that defines what `path` names in the module `from`. Follows a `pub use` to its
/// origin.
fn resolve(code: &Code, from: &[String], path: &[String]) -> Module {
    let mut module = from.to_vec();
    for (index, name) in path.iter().enumerate() {
        let child = [&module[..], std::slice::from_ref(name)].concat();
        match name.as_str() {
            "crate" => module.clear(),
            "super" => drop(module.pop()),
            "self" => {}
            _ if code.contains_key(&child) => module = child,
            _ if index == 0 => break,
            _ => {
                let exports = code[&module]
                    .split(';')
                    .filter(|statement| is_export(statement));
                let origin = exports
                    .flat_map(paths)
                    .find(|path| path.last() == Some(name));
                return match origin {
                    Some(origin) => resolve(code, &module, &origin),
                    None => module,
                };
            }
        }
    }

    module
}

fn is_export(statement: &str) -> bool {
    statement
        .lines()
        .any(|line| line.starts_with("pub") && line.contains(" use "))
}

fn imports(code: &Code) -> Imports {
    let mut imports = Imports::new();
    for (from, text) in code {
        for statement in text.split_inclusive(';') {
            for path in paths(statement) {
                let to = resolve(code, from, &path);
                let exports_child = to.starts_with(from) && is_export(statement);
                if to != *from && !exports_child {
                    imports.insert((from.clone(), to));
                }
            }
        }
    }
    imports
}

/// The children that `text` declares with `#[cfg(test)]`.
fn test_modules(parent: &[String], text: &str) -> Vec<Module> {
    let lines = text
        .split("#[cfg(test)]\n")
        .skip(1)
        .filter_map(|rest| rest.lines().next());
    let names = lines.filter_map(|line| line.split_once("mod ")?.1.strip_suffix(';'));
    names
        .map(|name| [parent, &[name.to_owned()][..]].concat())
        .collect()
}

fn code_of(folder: &Path) -> Code {
    let mut code = Code::new();
    read(&folder.join("src"), &[], &mut code);

    let only_in_tests: Vec<Module> = code
        .iter()
        .flat_map(|(parent, text)| test_modules(parent, text))
        .collect();
    code.retain(|module, _| !only_in_tests.iter().any(|test| module.starts_with(test)));
    code
}

/// The shortest chain of imports from `start` to `end` through the descendants of `parent`.
fn chain<'a>(
    imports: &'a Imports,
    parent: &[String],
    start: &'a Module,
    end: &Module,
) -> Option<Vec<&'a Module>> {
    let mut seen = BTreeSet::from([start]);
    let mut chains = VecDeque::from([vec![start]]);

    while let Some(chain) = chains.pop_front() {
        let last = *chain.last()?;
        if last == end {
            return Some(chain);
        }

        let imports_of_last = imports
            .range((last.clone(), Module::new())..)
            .take_while(|(from, _)| from == last);
        for (_, next) in imports_of_last {
            let is_descendant = next.starts_with(parent) && next != parent;
            if is_descendant && seen.insert(next) {
                chains.push_back([&chain[..], &[next]].concat());
            }
        }
    }

    None
}

/// A circle as `a -> b -> a`, if there is one.
fn circle(imports: &Imports) -> Option<String> {
    for (from, to) in imports {
        if from.starts_with(to) || to.starts_with(from) {
            continue;
        }

        let common_names = from.iter().zip(to).take_while(|(a, b)| a == b).count();
        if let Some(way_back) = chain(imports, &from[..common_names], to, from) {
            let modules = [from].into_iter().chain(way_back);
            let names: Vec<_> = modules.map(|module| module.join("::")).collect();
            return Some(names.join(" -> "));
        }
    }

    None
}

/// The modules in the top module `name`, as if that were a crate.
fn as_crate(code: &Code, name: &str) -> Code {
    let mut inner = Code::new();
    for (module, text) in code {
        if module.first().is_some_and(|top| top == name) {
            let text = text.replace("crate::", "outer::");
            let text = text.replace(&format!("outer::{name}::"), "crate::");
            inner.insert(module[1..].to_vec(), text);
        }
    }
    inner
}

/// The position of the module's top module in `order`.
fn layer(order: &str, module: &[String]) -> Option<usize> {
    let top = module.first()?;
    order.split(' ').position(|name| top == name)
}

/// What breaks the `order` of a program's top modules.
fn against_order(program: &str, order: &str, code: &Code) -> BTreeSet<String> {
    let unlisted = code
        .keys()
        .filter(|module| module.len() > 1 && layer(order, module).is_none());
    let mut violations: BTreeSet<_> = unlisted
        .map(|module| format!("{program}: add {} to LAYERS", module[0]))
        .collect();

    let missing = order
        .split(' ')
        .filter(|name| !code.contains_key(&vec![(*name).to_owned()]));
    violations.extend(missing.map(|name| format!("{program}: there is no module {name}")));

    for (from, to) in imports(code) {
        let Some(from_layer) = layer(order, &from) else {
            continue;
        };
        let Some(to_layer) = layer(order, &to) else {
            continue;
        };

        let goes_up = to_layer < from_layer;
        if goes_up && !EXCEPTIONS.contains(&(program, &from.join("::"), &to[0])) {
            violations.insert(format!(
                "{program}: {} imports {}",
                from.join("::"),
                to.join("::")
            ));
        }
    }

    violations
}

pub fn check() -> Findings {
    let mut violations = Vec::new();
    for (program, order) in LAYERS {
        violations.extend(against_order(
            program,
            order,
            &code_of(&root().join("services").join(program)),
        ));
    }

    let core = code_of(&root().join("shared/core"));
    violations.extend(against_order("core", CORE_LAYERS, &core));

    let console = as_crate(&code_of(&root().join("services/inspector")), "console");
    violations.extend(against_order("console", CONSOLE_LAYERS, &console));

    for folder in product_crates() {
        if let Some(circle) = circle(&imports(&code_of(&folder))) {
            violations.push(format!("{}: circle {circle}", relative(&folder)));
        }
    }

    violations
}

#[cfg(test)]
mod tests {
    use super::*;

    fn example(files: &[(&[&str], &str)]) -> Code {
        let module = |path: &[&str]| path.iter().map(ToString::to_string).collect::<Module>();
        files
            .iter()
            .map(|(path, text)| (module(path), (*text).to_owned()))
            .collect()
    }

    #[test]
    fn circle_through_a_parent_is_found_once_it_leaves_the_folder() {
        let mut code = example(&[
            (&[], ""),
            (&["list"], "fn page() { rows::render(); }"),
            (&["list", "rows"], "use super::{View, count::Count};"),
            (&["list", "count"], "use super::View;"),
            (&["pane"], "use crate::list::page;"),
        ]);
        assert_eq!(circle(&imports(&code)), None);

        code.extend(example(&[(&["list", "rows"], "use crate::pane::Pane;")]));
        assert_eq!(
            circle(&imports(&code)).as_deref(),
            Some("list::rows -> pane -> list -> list::rows")
        );
    }

    #[test]
    fn order_inside_a_top_module_is_checked() {
        let code = example(&[
            (&["console"], ""),
            (&["console", "sources"], ""),
            (&["console", "list"], "use crate::sources::Source;"),
            (&["console", "parts"], "use crate::console::list::View;"),
        ]);

        let violations =
            against_order("console", "sources list parts", &as_crate(&code, "console"));
        assert_eq!(Vec::from_iter(violations), ["console: parts imports list"]);
    }

    /// Applies the checks to a crate that breaks every rule, with every way to write an import.
    #[test]
    fn wrong_imports_are_found() {
        let code = example(&[
            (&[], "pub use high::Thing;"),
            (&["high"], "pub use inner::{Other, Thing};"),
            (
                &["high", "inner"],
                "use crate::{\n    low::{self, Item},\n    other,\n};",
            ),
            (&["low"], "fn new() { super::other::last::run(); }"),
            (&["other"], "mod last;"),
            (&["other", "last"], "use crate::Thing;"),
        ]);

        assert_eq!(
            circle(&imports(&code)).as_deref(),
            Some("high::inner -> low -> other::last -> high::inner")
        );
        assert_eq!(
            Vec::from_iter(against_order("app", "low high gone", &code)),
            [
                "app: add other to LAYERS",
                "app: high::inner imports low",
                "app: there is no module gone"
            ]
        );
    }
}
