//! `--feature-gates Name=true,…`: what each gate of a stock program would switch, and whether there is something to
//! switch here.

/// A gate: its name, the value that it has here, and why it has no other.
pub struct Gate {
    pub name: &'static str,
    /// `None`: both values mean the same here, or the gate switches something.
    pub value: Option<bool>,
    pub why: &'static str,
}

pub const fn gate(name: &'static str, value: Option<bool>, why: &'static str) -> Gate {
    Gate { name, value, why }
}

/// All that is wrong is said at once.
pub fn parse(text: &str, gates: &[Gate]) -> Result<String, String> {
    let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
    let wrong: Vec<String> = parts.filter_map(|part| check(part, gates).err()).collect();
    if wrong.is_empty() { Ok(text.to_owned()) } else { Err(wrong.join("; ")) }
}

fn check(part: &str, gates: &[Gate]) -> Result<(), String> {
    let (name, value) = part.split_once('=').ok_or_else(|| format!("missing bool value for {part}"))?;
    let value = super::value::boolean(value).map_err(|_| format!("invalid value of {name}: {value}"))?;
    let gate = gates.iter().find(|gate| gate.name == name);
    let gate = gate.ok_or_else(|| format!("unrecognized feature gate: {name}"))?;
    if gate.value.is_some_and(|fixed| fixed != value) {
        return Err(format!("{name}={value} is not supported: {}", gate.why));
    }
    Ok(())
}

/// Whether a text that [`parse`] has passed switches the gate on. The last word counts.
pub fn is_on(gates: &str, name: &str) -> bool {
    value(gates, name) == Some(true)
}

/// The last value that such a text gives the gate, if it names it.
#[doc(hidden)]
pub fn value(gates: &str, name: &str) -> Option<bool> {
    let mut said = gates.split(',').filter_map(|part| part.trim().split_once('='));
    said.rfind(|(gate, _)| *gate == name).and_then(|(_, value)| super::value::boolean(value).ok())
}
