//! Generates `docs/design/code-map.md`, and fails if the page is out of date. `UPDATE_EXPECT=1` rewrites it.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use super::{ROOT, crates, imports, layers, sources};

const HEAD: &str = "# Code map

Each table lists the top-level modules of a crate, the highest layer first: a module imports only from the rows below it.
`UPDATE_EXPECT=1 ./dev test code_map` generates this page from the first sentence of each module.
";

#[test]
fn the_code_map_is_current() {
    let sources = sources();
    let tables: String = crates().iter().map(|(package, folder)| table(package, folder, &sources)).collect();
    expect_test::expect_file![format!("{ROOT}/docs/design/code-map.md")]
        .assert_eq(&format!("{HEAD}{tables}"));
}

fn table(package: &str, folder: &Path, sources: &[PathBuf]) -> String {
    let source = folder.join("src");
    let order = layers::of_package(package).unwrap_or_default();
    let arrows = layers::arrows(imports::of_crate(&source, sources), &order);
    let has_row = |name: &str| {
        let is_whole = !name.is_empty() && !name.contains(':') && !order.contains(&format!("{name}::"));
        is_whole || layers::depth(&order, name).is_some()
    };
    let mut modules: Vec<_> = imports::modules(&source, sources).filter(|(name, _)| has_row(name)).collect();
    if modules.len() < 2 {
        return String::new();
    }
    modules.sort_by_cached_key(|(name, _)| {
        (layers::depth(&order, name), Reverse(layers::reachable(&arrows, name).len()), name.clone())
    });
    let rows: String =
        modules.iter().map(|(name, text)| format!("| `{name}` | {} |\n", first_sentence(text))).collect();
    let place = source.strip_prefix(ROOT).expect("a crate of the workspace").display();
    format!("\n## {package}\n\n| module of `{place}` | job |\n|---|---|\n{rows}")
}

fn first_sentence(source: &str) -> String {
    let paragraph = source.lines().map_while(|line| line.strip_prefix("//! ")).collect::<Vec<_>>().join(" ");
    let sentence = paragraph.split_inclusive(". ").next().unwrap_or_default();
    sentence.trim().replace("[`", "`").replace("`]", "`").replace('|', "\\|")
}
