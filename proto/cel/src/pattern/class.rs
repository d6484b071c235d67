//! Sets of code points: ranges, the named classes of Perl, POSIX and Unicode, and case folding.
//!
//! The Unicode tables are those of the crate `regex-syntax`.

use std::sync::LazyLock;

use regex_syntax::hir::{self, ClassUnicode, ClassUnicodeRange, HirKind};

use super::{Budget, Exhausted};

const LAST_CODE_POINT: u32 = char::MAX as u32;

/// Each ASCII class with the first and last characters of its ranges.
const POSIX: [(&str, &str); 14] = [
    ("alnum", "09AZaz"),
    ("alpha", "AZaz"),
    ("ascii", "\0\x7f"),
    ("blank", "\t\t  "),
    ("cntrl", "\0\x1f\x7f\x7f"),
    ("digit", "09"),
    ("graph", "!~"),
    ("lower", "az"),
    ("print", " ~"),
    ("punct", "!/:@[`{~"),
    ("space", "\t\r  "),
    ("upper", "AZ"),
    ("word", "09AZ__az"),
    ("xdigit", "09AFaf"),
];

/// Every pair of different code points that are equal but for their case, in order.
static CASE_PAIRS: LazyLock<Vec<(u32, u32)>> = LazyLock::new(|| {
    let cased = property("Cased").expect("the tables have the property");
    let mut pairs = Vec::new();
    for own in cased.0.into_iter().flat_map(|(first, last)| first..=last).filter_map(char::from_u32) {
        let mut all = ClassUnicode::new([ClassUnicodeRange::new(own, own)]);
        all.case_fold_simple();
        let others = all.iter().flat_map(|range| range.start()..=range.end()).filter(|other| *other != own);
        pairs.extend(others.map(|other| (u32::from(own), u32::from(other))));
    }
    pairs
});

/// Inclusive ranges in order, none touching the next.
#[derive(Debug, Default)]
pub(super) struct Class(Vec<(u32, u32)>);

impl Class {
    pub fn of(mut ranges: Vec<(u32, u32)>) -> Class {
        ranges.sort_unstable();
        ranges.dedup_by(|next, kept| {
            let touches = next.0 <= kept.1 + 1;
            if touches {
                kept.1 = kept.1.max(next.1);
            }
            touches
        });
        ranges.shrink_to_fit();
        Class(ranges)
    }

    /// `alpha` of `[[:alpha:]]`.
    pub fn posix(name: &str) -> Option<Class> {
        POSIX.iter().find(|(known, _)| *known == name).map(|(_, ends)| ascii(ends))
    }

    /// `d` of `\d`. These classes are ASCII only.
    pub fn perl(letter: char) -> Option<Class> {
        match letter {
            'd' => Class::posix("digit"),
            's' => Some(ascii("\t\n\x0c\r  ")),
            'w' => Class::posix("word"),
            _ => None,
        }
    }

    /// A general category or a script. Case, spaces, hyphens and underscores in the name do not count.
    pub fn unicode(name: &str) -> Option<Class> {
        let name = name.replace([' ', '-', '_'], "").to_ascii_lowercase();
        match name.as_str() {
            // No text has a surrogate, so the tables lack them.
            "cs" | "surrogate" => Some(Class::default()),
            _ if !name.bytes().all(|byte| byte.is_ascii_alphabetic()) || name.starts_with("is") => None,
            _ => property(&format!("gc={name}")).or_else(|| property(&format!("sc={name}"))),
        }
    }

    pub fn ranges(&self) -> &[(u32, u32)] {
        &self.0
    }

    pub fn bytes(&self) -> usize {
        size_of::<Class>() + size_of_val(self.ranges())
    }

    pub fn contains(&self, point: u32) -> bool {
        let at = self.0.partition_point(|(_, last)| *last < point);
        self.0.get(at).is_some_and(|(first, _)| *first <= point)
    }

    pub fn negated(&self) -> Class {
        let firsts = [0].into_iter().chain(self.0.iter().map(|(_, last)| last + 1));
        let ends = self.0.iter().map(|(first, _)| *first).chain([LAST_CODE_POINT + 1]);
        Class(
            firsts
                .zip(ends)
                .filter(|(first, end)| first < end)
                .map(|(first, end)| (first, end - 1))
                .collect(),
        )
    }

    /// With the other cases of all its letters.
    pub fn folded(&self, budget: &mut Budget) -> Result<Class, Exhausted> {
        let mut ranges = self.0.clone();
        for (first, last) in &self.0 {
            let from = CASE_PAIRS.partition_point(|(own, _)| own < first);
            let to = CASE_PAIRS.partition_point(|(own, _)| own <= last);
            budget.spend(1 + to - from)?;
            ranges.extend(CASE_PAIRS[from..to].iter().map(|(_, other)| (*other, *other)));
        }
        Ok(Class::of(ranges))
    }
}

impl From<&ClassUnicode> for Class {
    fn from(class: &ClassUnicode) -> Class {
        Class::of(class.iter().map(|range| (range.start().into(), range.end().into())).collect())
    }
}

fn ascii(ends: &str) -> Class {
    Class::of(ends.as_bytes().chunks(2).map(|pair| (pair[0].into(), pair[1].into())).collect())
}

fn property(query: &str) -> Option<Class> {
    match regex_syntax::parse(&format!("\\p{{{query}}}")).ok()?.into_kind() {
        HirKind::Class(hir::Class::Unicode(class)) => Some(Class::from(&class)),
        // A class of one code point, such as the line separator.
        HirKind::Literal(literal) => {
            let only = u32::from(std::str::from_utf8(&literal.0).ok()?.chars().next()?);
            Some(Class(vec![(only, only)]))
        }
        _ => None,
    }
}
