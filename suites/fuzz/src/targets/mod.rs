//! The fuzz targets. No input may panic, hang or exceed the memory cap; each file says what else must hold.

#[cfg(feature = "bbolt")]
mod bbolt;
#[cfg(feature = "cel")]
mod cel;
#[cfg(feature = "dbus")]
mod dbus;
#[cfg(feature = "patterns")]
mod patterns;
#[cfg(feature = "protobuf")]
mod protobuf;
#[cfg(feature = "selectors")]
mod selectors;

pub(crate) struct Target {
    pub name: &'static str,
    /// Panics if the input breaks a property.
    pub check: fn(&[u8]),
    /// Valid inputs to start from.
    pub seeds: fn() -> Vec<Vec<u8>>,
}

pub(crate) static TARGETS: &[Target] = &[
    #[cfg(feature = "bbolt")]
    Target { name: "bbolt", check: bbolt::check, seeds: bbolt::seeds },
    #[cfg(feature = "cel")]
    Target { name: "cel", check: cel::check, seeds: cel::seeds },
    #[cfg(feature = "dbus")]
    Target { name: "dbus", check: dbus::check, seeds: dbus::seeds },
    #[cfg(feature = "patterns")]
    Target { name: "patterns", check: patterns::check, seeds: patterns::seeds },
    #[cfg(feature = "protobuf")]
    Target { name: "protobuf", check: protobuf::check, seeds: protobuf::seeds },
    #[cfg(feature = "selectors")]
    Target { name: "selectors", check: selectors::check, seeds: selectors::seeds },
];

/// The first line of a UTF-8 input, and the rest.
#[cfg(any(feature = "cel", feature = "patterns"))]
fn two_parts(input: &[u8]) -> Option<(&str, &str)> {
    let text = str::from_utf8(input).ok()?;
    Some(text.split_once('\n').unwrap_or((text, "")))
}
