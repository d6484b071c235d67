//! The fuzz targets. No input may panic, hang or exceed the memory cap; each file says what else must hold.

mod bbolt;
mod cel;
mod dbus;
mod patterns;
mod protobuf;
mod selectors;

pub(crate) struct Target {
    pub name: &'static str,
    /// Panics if the input breaks a property.
    pub check: fn(&[u8]),
    /// Valid inputs to start from.
    pub seeds: fn() -> Vec<Vec<u8>>,
}

pub(crate) static TARGETS: [Target; 6] = [
    Target { name: "bbolt", check: bbolt::check, seeds: bbolt::seeds },
    Target { name: "cel", check: cel::check, seeds: cel::seeds },
    Target { name: "dbus", check: dbus::check, seeds: dbus::seeds },
    Target { name: "patterns", check: patterns::check, seeds: patterns::seeds },
    Target { name: "protobuf", check: protobuf::check, seeds: protobuf::seeds },
    Target { name: "selectors", check: selectors::check, seeds: selectors::seeds },
];

/// The first line of a UTF-8 input, and the rest.
fn two_parts(input: &[u8]) -> Option<(&str, &str)> {
    let text = str::from_utf8(input).ok()?;
    Some(text.split_once('\n').unwrap_or((text, "")))
}
