//! The least and the most of a size or cost.

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Range {
    pub least: u64,
    pub most: u64,
}

impl Range {
    /// The range of an unknown amount.
    pub const ANY: Range = Range { least: 0, most: u64::MAX };
    /// Gives way to anything in [`Range::or`].
    pub const NOTHING: Range = Range { least: u64::MAX, most: 0 };

    pub fn exactly(value: u64) -> Range {
        Range { least: value, most: value }
    }

    pub fn up_to(most: u64) -> Range {
        Range { least: 0, most }
    }

    pub fn plus(self, other: Range) -> Range {
        Range { least: self.least.saturating_add(other.least), most: self.most.saturating_add(other.most) }
    }

    pub fn times(self, other: Range) -> Range {
        Range { least: self.least.saturating_mul(other.least), most: self.most.saturating_mul(other.most) }
    }

    /// Either of the two.
    pub fn or(self, other: Range) -> Range {
        Range { least: self.least.min(other.least), most: self.most.max(other.most) }
    }

    /// Rounded up.
    pub fn scaled(self, by: f64) -> Range {
        // The cast saturates.
        let scale = |value: u64| (value as f64 * by).ceil() as u64;
        Range { least: scale(self.least), most: scale(self.most) }
    }
}
