//! Generates `docs/reference/flags.md`, and fails if the page is out of date. `UPDATE_EXPECT=1` rewrites it.

use clap::{Arg, Command};

const HEAD: &str = "# Commands and flags

This page is generated from the help texts by `UPDATE_EXPECT=1 ./dev test --unit flag_reference`.
Flags of upstream that Balsa refuses are not listed: the error message says what to use instead.
A flag marked *global* also applies to the subcommands below its command.
";
const NO_HELP: &str = "There is no help text for";

#[test]
fn the_flag_reference_is_current() {
    let page = [crate::command(), balsactl::command()].map(|binary| section("", &binary)).concat();
    expect_test::expect_file!["../../../docs/reference/flags.md"].assert_eq(&format!("{HEAD}{page}"));
    let bare: Vec<_> = page.lines().filter(|line| line.contains(NO_HELP)).collect();
    assert!(bare.is_empty(), "{bare:#?}");
}

fn section(parent: &str, command: &Command) -> String {
    let name = format!("{parent} {}", command.get_name());
    let level = if parent.is_empty() { "##" } else { "###" };
    let about = text(command.get_long_about().or(command.get_about()), &name);
    let mut page = format!("\n{level}{name}\n\n{about}\n");
    let rows: String =
        command.get_arguments().filter(|flag| !flag.is_hide_set()).map(|flag| row(&name, flag)).collect();
    if !rows.is_empty() {
        page += &format!("\n| flag | default | meaning |\n|---|---|---|\n{rows}");
    }
    page.extend(
        command.get_subcommands().filter(|below| !below.is_hide_set()).map(|below| section(&name, below)),
    );
    page
}

fn row(command: &str, flag: &Arg) -> String {
    let value_name =
        flag.get_value_names().and_then(<[_]>::first).map_or(flag.get_id().as_str(), |name| name);
    let spellings = [
        flag.get_short().map(|short| format!("-{short}")),
        flag.get_long().map(|long| format!("--{long}")),
        flag.is_positional().then(|| value_name.to_uppercase()),
        flag.get_env().map(|variable| format!("${}", variable.display())),
    ];
    let name = code(spellings.into_iter().flatten());
    let default = code(flag.get_default_values().iter().map(|value| value.display().to_string()));
    let mut help = text(flag.get_long_help().or(flag.get_help()), &format!("{command} {name}"));
    let values = flag.get_possible_values();
    if !values.is_empty() && values.iter().all(|value| value.get_name() != "true") {
        let shown = values.iter().filter(|value| !value.is_hide_set());
        help += &format!(" (one of {})", code(shown.map(|value| value.get_name().to_owned())));
    }
    let global = if flag.is_global_set() { " *global*" } else { "" };
    format!("| {} |\n", [name + global, default, help].map(|cell| cell.replace('|', "\\|")).join(" | "))
}

fn code(words: impl Iterator<Item = String>) -> String {
    words.filter(|word| !word.is_empty()).map(|word| format!("`{word}`")).collect::<Vec<_>>().join(", ")
}

/// A help text on one line. Outside of code, `<` would begin an HTML tag.
fn text(help: Option<&clap::builder::StyledStr>, owner: &str) -> String {
    let help = help.map_or_else(|| format!("{NO_HELP}{owner}"), ToString::to_string);
    let line = help.split_whitespace().collect::<Vec<_>>().join(" ");
    let escaped =
        |(at, part): (usize, &str)| if at % 2 == 0 { part.replace('<', "\\<") } else { part.to_owned() };
    line.split('`').enumerate().map(escaped).collect::<Vec<_>>().join("`")
}
