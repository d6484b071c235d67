//! Named formats: `format.dns1123Label().validate(self.name)` gives complaints, or nothing.

use balsa_machinery::names;
use base64::Engine;

use super::super::error::no_such_overload;
use super::super::value::{Format, Value, formatted};
use super::{Native, Opaque, url};

macro_rules! formats {
    ($($name:ident $regex_chars:literal $complaints:expr;)*) => {
        const FORMATS: &[Format] = &[$(Format { name: stringify!($name), regex_chars: $regex_chars, complaints: $complaints }),*];

        fn constant(name: &str) -> Option<Native> {
            $(if name == concat!("format.", stringify!($name)) {
                return Some(|_, _| Ok(named(stringify!($name)).map_or(Value::Optional(None), |format| Value::Opaque(Opaque::Format(format)))));
            })*
            None
        }
    };
}

formats! {
    dns1123Label 30 names::dns_label;
    dns1123Subdomain 60 names::dns_subdomain;
    dns1035Label 30 names::dns_label_1035;
    qualifiedName 60 names::qualified;
    dns1123LabelPrefix 30 |text| names::dns_label(&without_dash(text));
    dns1123SubdomainPrefix 60 |text| names::dns_subdomain(&without_dash(text));
    dns1035LabelPrefix 30 |text| names::dns_label_1035(&without_dash(text));
    labelValue 40 names::label_value;
    uri 1103 |text| url::parse(text).err().map(|reason| format!("parse \"{text}\": {reason}")).into_iter().collect();
    uuid 70 |text| unless(is_uuid(text), "does not match the UUID format");
    byte 84 |text| unless(!text.is_empty() && base64::engine::general_purpose::STANDARD.decode(text).is_ok(), "invalid base64");
    date 71 |text| unless(formatted::date(text).is_ok(), "invalid date");
    datetime 71 |text| unless(formatted::timestamp(text).is_ok(), "invalid datetime");
}

pub fn find(name: &str) -> Option<Native> {
    match name {
        "format.named" => Some(|args, _| match args {
            [Value::String(name)] => Ok(named(name).map_or(Value::Optional(None), |format| {
                Value::optional(Value::Opaque(Opaque::Format(format)))
            })),
            _ => Err(no_such_overload()),
        }),
        "validate" => Some(|args, meter| match args {
            [Value::Opaque(Opaque::Format(format)), Value::String(text)] => {
                meter.work(text.len() as u64)?;
                let complaints = (format.complaints)(text);
                Ok(if complaints.is_empty() {
                    Value::Optional(None)
                } else {
                    Value::optional(Value::list(complaints.into_iter().map(Value::text).collect()))
                })
            }
            _ => Err(no_such_overload()),
        }),
        _ => constant(name),
    }
}

fn named(name: &str) -> Option<&'static Format> {
    FORMATS.iter().find(|format| format.name == name)
}

fn unless(good: bool, complaint: &str) -> Vec<String> {
    if good { Vec::new() } else { vec![complaint.to_owned()] }
}

/// The start of a generated name may end in a dash.
fn without_dash(text: &str) -> String {
    match text.strip_suffix('-') {
        Some(start) if !start.is_empty() => {
            let mut masked: String = start.chars().take(start.chars().count() - 1).collect();
            masked.push('a');
            masked
        }
        _ => text.to_owned(),
    }
}

fn is_uuid(text: &str) -> bool {
    let mut digits = text.bytes();
    for (group, length) in [8, 4, 4, 4, 12].into_iter().enumerate() {
        let mut rest = digits.clone();
        if group > 0 && rest.next() == Some(b'-') {
            digits = rest;
        }
        if !(0..length).all(|_| digits.next().is_some_and(|byte| byte.is_ascii_hexdigit())) {
            return false;
        }
    }
    digits.next().is_none()
}
