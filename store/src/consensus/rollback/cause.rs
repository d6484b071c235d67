//! Why a member is quarantined, and how that is stored: a line of text, and a second line if the member may be replaced unasked.

const REPLACEABLE: &str = "replaceable";

#[derive(Debug, Clone)]
pub(crate) struct Cause {
    /// It continues "this member is quarantined, because".
    pub text: String,
    /// False if the member may hold the only copy of a write.
    pub is_replaceable: bool,
}

impl Cause {
    pub(super) fn to_file(&self) -> String {
        let text = self.text.replace('\n', " ");
        if self.is_replaceable { format!("{text}\n{REPLACEABLE}\n") } else { format!("{text}\n") }
    }

    /// A crash may have left the file without its text.
    pub(super) fn of_file(bytes: &[u8]) -> Cause {
        let mut lines = str::from_utf8(bytes).unwrap_or_default().trim_matches(['\0', '\n']).lines();
        let text = lines.next().unwrap_or("it has lost data").to_owned();
        Cause { text, is_replaceable: lines.next() == Some(REPLACEABLE) }
    }
}
