//! Checks that relative links in Markdown files resolve, and that every manual page that a file names exists.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use regex::Regex;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const SKIPPED_DIRECTORIES: [&str; 3] = [".git", "target", "chaos-runs"];

#[test]
fn every_relative_link_resolves() {
    let code = Regex::new(r"`[^`\n]*`").unwrap();
    // An inline link or a link definition.
    let link = Regex::new(r"(?m)(?:\]\(|^\[[^\]\n]+\]: +)([^)\s]+)").unwrap();
    let mut links = Vec::new();
    for (file, text) in text_files().into_iter().filter(|(file, _)| is_markdown(file)) {
        let text = prose(&text);
        let text = code.replace_all(&text, "code");
        let relative = link.captures_iter(&text).filter(|found| !found[1].contains(':'));
        links.extend(relative.map(|found| (file.clone(), found[1].to_owned())));
    }
    assert!(links.len() > 100, "only {} links were found: is the pattern right?", links.len());
    links.retain(|(file, link)| {
        let base = if link.starts_with('#') { file.as_path() } else { file.parent().unwrap() };
        !resolves(base, link)
    });
    assert!(links.is_empty(), "broken links: {links:#?}");
}

#[test]
fn every_named_page_exists() {
    // The first alternative consumes URLs, which name the pages of other projects.
    let page = Regex::new(r"https?://\S+|(docs/[A-Za-z0-9_/-]+\.md(?:#[a-z0-9_-]+)?)").unwrap();
    let mut named = Vec::new();
    for (file, text) in text_files() {
        for line in text.lines().filter(|line| line.contains("docs/")) {
            let pages = page.captures_iter(line).filter_map(|found| found.get(1));
            named.extend(pages.map(|found| (file.clone(), found.as_str().to_owned())));
        }
    }
    assert!(named.len() > 30, "only {} names were found: is the pattern right?", named.len());
    named.retain(|(_, name)| !resolves(Path::new(ROOT), name));
    assert!(named.is_empty(), "missing pages: {named:#?}");
}

#[test]
fn anchors_come_from_headings() {
    let page = "# A node's `--root-dir`\n```sh\n# a comment\n```\n## Limits\n### Limits\n";
    assert_eq!(Vec::from_iter(anchors(page)), ["a-nodes---root-dir", "limits", "limits-1"]);
}

/// Whether `PATH`, `PATH#ANCHOR` or `#ANCHOR` exists, relative to `base`.
fn resolves(base: &Path, link: &str) -> bool {
    let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = if path.is_empty() { base.to_owned() } else { base.join(path) };
    if anchor.is_empty() || !is_markdown(&target) {
        return target.exists();
    }
    fs::read_to_string(target).is_ok_and(|page| anchors(&page).contains(anchor))
}

/// The anchors that GitHub generates for the headings of a page.
fn anchors(page: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for heading in prose(page).lines().filter(|line| line.starts_with('#')) {
        let mut slug = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        slug.retain(|letter| letter.is_alphanumeric() || matches!(letter, '-' | '_'));
        let (mut anchor, mut repeats) = (slug.clone(), 0);
        while !anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{slug}-{repeats}");
        }
    }
    anchors
}

/// The page without its fenced code blocks.
fn prose(page: &str) -> String {
    page.split("```").step_by(2).collect()
}

fn is_markdown(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}

/// The path and content of every UTF-8 file in the repository.
fn text_files() -> Vec<(PathBuf, String)> {
    let mut files = Vec::new();
    let mut directories = vec![PathBuf::from(ROOT)];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).expect("the checkout is readable") {
            let entry = entry.expect("the checkout is readable");
            let (path, kind) = (entry.path(), entry.file_type().expect("the checkout is readable"));
            if kind.is_dir() && !SKIPPED_DIRECTORIES.iter().any(|name| path.ends_with(name)) {
                directories.push(path);
            } else if kind.is_file()
                && let Ok(text) = String::from_utf8(fs::read(&path).expect("the checkout is readable"))
            {
                files.push((path, text));
            }
        }
    }
    files
}
