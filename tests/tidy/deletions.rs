//! Keeps the list of deletions complete: it must name each file of the product that removes or renames a file.

use std::path::Path;

use regex::Regex;

use super::{ROOT, read, sources};

const PAGE: &str = "docs/design/deletions.md";
/// The folders whose code is in the released binaries.
const PRODUCT: &str =
    "apiserver chaos-tests/experiments chaos-tests/faults console controllers nodeagent proto src store";

#[test]
fn every_file_that_deletes_files_is_listed() {
    let page = read(&Path::new(ROOT).join(PAGE));
    let call = Regex::new(r"\b(remove_(file|dir|dir_all)\b|(remove_tree|remove_mount_point|unlinkat|renameat2?)\(|fs::rename\b)").unwrap();
    let test_module = Regex::new(r"#\[cfg\(test\)\]\nmod \w+ \{").unwrap();
    let mut deleting = Vec::new();
    for path in sources() {
        let name = path.strip_prefix(ROOT).expect("a source is below the root");
        let file = name.to_string_lossy().into_owned();
        let is_test =
            file.split(['/', '_', '.']).any(|word| ["test", "tests", "testing", "build"].contains(&word));
        if !is_test
            && PRODUCT.split(' ').any(|folder| name.starts_with(folder))
            && test_module.split(&read(&path)).next().is_some_and(|code| call.is_match(code))
        {
            deleting.push(file);
        }
    }
    assert!(deleting.len() > 50, "only {} files were found", deleting.len());
    deleting.retain(|file| !page.contains(&format!("`{file}`")));
    assert!(
        deleting.is_empty(),
        "add these files to {PAGE}, with the evidence on which they delete: {deleting:#?}"
    );
}
