//! A sequence of requests about one object, and its text form (`docs/how-to/differ.md`).

use std::fmt;
use std::path::Path;

use anyhow::{Context, Result, bail};
use serde_json::Value;

use super::yaml;

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Script {
    pub comments: Vec<String>,
    /// The path to which a create is sent.
    pub collection: String,
    /// The object that requests name, until a create makes one with another name.
    pub name: String,
    pub steps: Vec<Step>,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct Step {
    pub verb: Verb,
    pub subresource: String,
    pub query: String,
    /// `VERB` or `VERB/SUBRESOURCE`: the only right of the sender. Empty for the administrator.
    pub right: String,
    /// The form of the answer, one of [`FORMS`]. Empty for JSON.
    pub form: String,
    /// The transport of a watch, one of [`TRANSPORTS`]. Empty for HTTP/1.1.
    pub transport: String,
    /// The style in which the body is sent as YAML. Empty for JSON.
    pub yaml: String,
    /// Null if there is none.
    pub body: Value,
    /// What kube-apiserver answered.
    pub recorded: Option<Answer>,
    /// What the generator changed, for the report. It is not part of the text form.
    pub change: String,
}

/// A reply without the values that differ from run to run. Code 0 means that none arrived.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Answer {
    pub code: u16,
    pub body: Value,
    /// None in a script that was recorded without them.
    pub headers: Option<Value>,
}

pub(super) const FORMS: [&str; 4] = ["table", "metadata", "yaml", "protobuf"];
pub(super) const TRANSPORTS: [&str; 2] = ["http2", "websocket"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verb {
    Create,
    /// PUT of the body as it is.
    Replace,
    /// GET, merge the body into the result, PUT.
    Update,
    /// GET in protobuf, and PUT of the same bytes.
    UpdateProtobuf,
    MergePatch,
    StrategicPatch,
    JsonPatch,
    Apply,
    Delete,
    Get,
    GetProtobuf,
    /// The collection, narrowed to the object.
    List,
    /// The object's events, from its creation on.
    Watch,
    /// The body is a CEL expression, for an admission policy.
    Evaluate,
}

const VERBS: [(Verb, &str); 14] = [
    (Verb::Create, "create"),
    (Verb::Replace, "replace"),
    (Verb::Update, "update"),
    (Verb::UpdateProtobuf, "update-protobuf"),
    (Verb::MergePatch, "merge-patch"),
    (Verb::StrategicPatch, "strategic-patch"),
    (Verb::JsonPatch, "json-patch"),
    (Verb::Apply, "apply"),
    (Verb::Delete, "delete"),
    (Verb::Get, "get"),
    (Verb::GetProtobuf, "get-protobuf"),
    (Verb::List, "list"),
    (Verb::Watch, "watch"),
    (Verb::Evaluate, "evaluate"),
];

impl Script {
    pub fn read(path: &Path) -> Result<Self> {
        let text = std::fs::read_to_string(path).with_context(|| format!("read {}", path.display()))?;
        Self::parse(&text).with_context(|| format!("parse {}", path.display()))
    }

    pub fn write(&self, path: &Path) -> Result<()> {
        std::fs::write(path, self.to_string()).with_context(|| format!("write {}", path.display()))
    }

    pub fn parse(text: &str) -> Result<Self> {
        let mut script = Self::default();
        for (index, line) in text.lines().enumerate().filter(|(_, line)| !line.is_empty()) {
            script.parse_line(line).with_context(|| format!("line {}", index + 1))?;
        }
        if !script.collection.starts_with("/api") || script.steps.is_empty() {
            bail!("a script needs a line `object COLLECTION NAME` and at least one request");
        }
        Ok(script)
    }

    pub fn record(&mut self, answers: Vec<Answer>) {
        for (step, answer) in self.steps.iter_mut().zip(answers) {
            step.recorded = Some(answer);
        }
    }

    /// The API group, empty for the core group.
    pub fn group(&self) -> &str {
        self.collection.strip_prefix("/apis/").map_or("", |rest| split_word(rest, '/').0)
    }

    pub fn resource(&self) -> &str {
        self.collection.rsplit('/').next().unwrap_or_default()
    }

    fn parse_line(&mut self, line: &str) -> Result<()> {
        match split_word(line, ' ') {
            ("#", comment) => self.comments.push(comment.to_owned()),
            ("object", rest) => {
                let (collection, name) = split_word(rest, ' ');
                (self.collection, self.name) = (collection.to_owned(), name.to_owned());
            }
            (">", rest) => {
                let (code, body) = split_word(rest, ' ');
                let step = self.steps.last_mut().context("an answer stands before the first request")?;
                step.recorded = Some(Answer::new(code.parse()?, serde_json::from_str(body)?));
            }
            (">>", headers) => {
                let answer = self.steps.last_mut().and_then(|step| step.recorded.as_mut());
                answer.context("headers stand before their answer")?.headers = serde_json::from_str(headers)?;
            }
            (verb, rest) => self.steps.push(Step::parse(verb, rest)?),
        }
        Ok(())
    }
}

impl Step {
    pub fn new(verb: Verb, body: Value) -> Self {
        let [subresource, query, right, form, transport, yaml, change] = Default::default();
        Self { verb, subresource, query, right, form, transport, yaml, body, recorded: None, change }
    }

    pub fn is_protobuf(&self) -> bool {
        self.verb == Verb::GetProtobuf || self.form == "protobuf"
    }

    /// Whether it reads in another way what a plain `get` reads.
    pub fn is_view(&self) -> bool {
        matches!(self.verb, Verb::GetProtobuf | Verb::List | Verb::Watch) || !self.form.is_empty()
    }

    pub fn is_dry_run(&self) -> bool {
        self.query.contains("dryRun=All") || self.body.get("dryRun").is_some() || self.verb == Verb::Evaluate
    }

    /// The request without its body.
    pub fn head(&self) -> String {
        let verb = VERBS.iter().find(|(verb, _)| *verb == self.verb).expect("every verb is listed").1;
        let words = [
            (" /", &self.subresource),
            (" ?", &self.query),
            (" as=", &self.right),
            (" in=", &self.form),
            (" via=", &self.transport),
            (" yaml=", &self.yaml),
        ];
        let words = words.into_iter().filter(|(_, word)| !word.is_empty());
        words.fold(verb.to_owned(), |head, (mark, word)| head + mark + word)
    }

    fn parse(verb: &str, mut rest: &str) -> Result<Self> {
        let known = VERBS.iter().find(|(_, name)| *name == verb);
        let mut step = Self::new(known.with_context(|| format!("unknown verb {verb:?}"))?.0, Value::Null);
        let fields = [
            ("/", &mut step.subresource),
            ("?", &mut step.query),
            ("as=", &mut step.right),
            ("in=", &mut step.form),
            ("via=", &mut step.transport),
            ("yaml=", &mut step.yaml),
        ];
        for (mark, field) in fields {
            if let Some(marked) = rest.strip_prefix(mark) {
                let (word, after) = split_word(marked, ' ');
                (*field, rest) = (word.to_owned(), after);
            }
        }
        let styles = [&yaml::GENERATED_STYLES[..], &[yaml::VERBATIM]].concat();
        for (word, known) in [(&step.form, &FORMS[..]), (&step.transport, &TRANSPORTS), (&step.yaml, &styles)]
        {
            if !word.is_empty() && !known.contains(&word.as_str()) {
                bail!("{word:?} is none of {}", known.join(", "));
            }
        }
        if !rest.is_empty() {
            step.body = serde_json::from_str(rest)?;
        }
        Ok(step)
    }
}

impl Answer {
    pub fn new(code: u16, body: Value) -> Self {
        Self { code, body, headers: None }
    }

    pub fn is_success(&self) -> bool {
        (100..300).contains(&self.code)
    }
}

impl fmt::Display for Script {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.comments.iter().try_for_each(|comment| writeln!(out, "# {comment}"))?;
        writeln!(out, "object {} {}", self.collection, self.name)?;
        for step in &self.steps {
            match &step.body {
                Value::Null => writeln!(out, "{}", step.head())?,
                body => writeln!(out, "{} {body}", step.head())?,
            }
            if let Some(Answer { code, body, headers }) = &step.recorded {
                writeln!(out, "> {code} {body}")?;
                headers.iter().try_for_each(|headers| writeln!(out, ">> {headers}"))?;
            }
        }
        Ok(())
    }
}

pub(super) fn split_word(text: &str, separator: char) -> (&str, &str) {
    text.split_once(separator).unwrap_or((text, ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_prints_as_it_was_parsed() {
        let text = "# Why.\nobject /apis/apps/v1/namespaces/a/deployments web\n\
                    merge-patch /scale ?dryRun=All as=patch/scale {\"a\":\"b c\"}\n> 200 {\"a\":1}\n>> {\"vary\":\"a\"}\n\
                    watch in=table via=websocket\n";
        let script = Script::parse(text).unwrap();
        assert_eq!((script.group(), script.resource()), ("apps", "deployments"));
        assert_eq!((&*script.steps[0].subresource, &*script.steps[0].right), ("scale", "patch/scale"));
        assert_eq!(script.to_string(), text);
    }

    #[test]
    fn a_wrong_line_is_named() {
        let error = Script::parse("object /api/v1/nodes a\nfetch").unwrap_err();
        assert_eq!(format!("{error:#}"), "line 2: unknown verb \"fetch\"");
    }
}
