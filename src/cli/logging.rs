//! Writes the log as JSON or as text, with colours only on a terminal.
//!
//! The JSON has etcd's field names (`level`, `ts`, `msg`), since tools wait for lines of it. A line also has the fields of the
//! spans that it was logged in: the request's audit id, the controller's key, the pod.

use std::fmt::{self, Write as _};
use std::io::IsTerminal;
use std::sync::{Arc, Mutex};

use anyhow::Context;
use balsa_base::flags::kubernetes::LogFlags;
use balsa_base::log_file::{self, LogFile, Rotation};
use balsa_store::flags::{LogFormat, LogOutput, LogSettings};
use serde_json::{Map, Value};
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::fmt::writer::{BoxMakeWriter, MakeWriterExt};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields, FormattedFields};
use tracing_subscriber::registry::Registry;

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum Format {
    /// Text on a terminal, otherwise JSON.
    Auto,
    Json,
    Text,
}

/// Sets up the one log of all parts under `balsa up` and `balsa join`.
pub fn init_machine(level: &str, format: Format) {
    match (format, std::io::stderr().is_terminal()) {
        (Format::Text, _) | (Format::Auto, true) => init_for_people(level),
        (Format::Json, _) | (Format::Auto, false) => init_json(level),
    }
}

/// As etcd's flags say. `RUST_LOG` wins over `level`.
pub fn init(level: &str, settings: &LogSettings) -> anyhow::Result<()> {
    let mut writer = BoxMakeWriter::new(std::io::sink);
    for output in &settings.outputs {
        writer = match output {
            LogOutput::Stderr => BoxMakeWriter::new(writer.and(std::io::stderr)),
            LogOutput::Stdout => BoxMakeWriter::new(writer.and(std::io::stdout)),
            LogOutput::File(path) => {
                let failed = || format!("--log-outputs: {} cannot be written", path.display());
                match &settings.rotation {
                    None => {
                        let file = log_file::append_to(path, 0o600).with_context(failed)?;
                        BoxMakeWriter::new(writer.and(Arc::new(file)))
                    }
                    Some(rotation) => {
                        let rotation = Rotation {
                            most_bytes: rotation.max_megabytes.saturating_mul(1 << 20),
                            most_backups: rotation.max_backups,
                            most_days: u32::try_from(rotation.max_days).unwrap_or(u32::MAX),
                            compresses: rotation.compress,
                            local_time: rotation.local_time,
                        };
                        let file = LogFile::open(path, rotation).with_context(failed)?;
                        BoxMakeWriter::new(writer.and(Mutex::new(file)))
                    }
                }
            }
        };
    }
    let subscriber =
        tracing_subscriber::fmt().with_env_filter(filter(level)).with_writer(writer).fmt_fields(SpanFields);
    install(subscriber.event_format(EtcdLine(settings.format)).finish());
    Ok(())
}

/// One JSON object a line. `RUST_LOG` wins over `level`.
pub fn init_json(level: &str) {
    let subscriber = tracing_subscriber::fmt()
        .with_env_filter(filter(level))
        .with_writer(std::io::stderr)
        .fmt_fields(SpanFields)
        .event_format(EtcdLine(LogFormat::Json))
        .finish();
    install(subscriber);
}

/// Plain lines. `RUST_LOG` wins over `level`.
pub fn init_for_people(level: &str) {
    let subscriber = tracing_subscriber::fmt().with_env_filter(filter(level)).with_writer(std::io::stderr);
    // On a terminal the library's default applies, which respects NO_COLOR.
    let subscriber = if std::io::stderr().is_terminal() { subscriber } else { subscriber.with_ansi(false) };
    install(subscriber.finish());
}

/// As the flags of a component of Kubernetes say.
pub fn init_kubernetes(flags: &LogFlags) {
    if flags.is_text() { init_for_people(flags.level()) } else { init_json(flags.level()) }
}

/// The consensus library tells its whole state at every step and warns at every retry to a member that is away; the
/// store itself logs what an operator needs of that.
fn filter(level: &str) -> EnvFilter {
    // etcd has levels above `error` that end the process; what does that here is logged as an error.
    let level = if matches!(level, "panic" | "fatal") { "error" } else { level };
    // `openraft::raft` logs an error for each call that meets an orderly stop, and for each step of the membership that must wait.
    // The store reports other stops and those steps itself.
    let directives = format!("{level},openraft=error,openraft::raft=off,openraft::raft_state=error");
    EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new(directives))
}

fn install(subscriber: impl Subscriber + Send + Sync) {
    // A second subscriber is refused; the first one of the process stands.
    let _ = tracing::subscriber::set_global_default(subscriber);
}

/// A line as etcd writes it: one JSON object, or tab-separated columns with only the fields as JSON.
struct EtcdLine(LogFormat);

impl FormatEvent<Registry, SpanFields> for EtcdLine {
    fn format_event(
        &self,
        context: &FmtContext<'_, Registry, SpanFields>,
        mut out: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut time = String::new();
        SystemTime.format_time(&mut Writer::new(&mut time))?;
        let level = event.metadata().level().as_str().to_lowercase();
        let caller = event.metadata().target();
        let mut fields = Fields::of_spans(context);
        event.record(&mut fields);
        if self.0 == LogFormat::Json {
            fields.0.insert("level".to_owned(), level.into());
            fields.0.insert("ts".to_owned(), time.into());
            fields.0.insert("caller".to_owned(), caller.into());
            return writeln!(out, "{}", Value::Object(fields.0));
        }
        let message = fields.0.remove("msg").unwrap_or_default();
        write!(out, "{time}\t{level}\t{caller}\t{}", message.as_str().unwrap_or_default())?;
        let fields: Vec<String> =
            fields.0.into_iter().map(|(name, value)| format!("{}: {value}", Value::from(name))).collect();
        if !fields.is_empty() {
            write!(out, "\t{{{}}}", fields.join(", "))?;
        }
        writeln!(out)
    }
}

/// Appends a JSON pair for each field of a span. Most spans never log, so the pairs are read only when one does.
struct SpanFields;

impl<'w> FormatFields<'w> for SpanFields {
    fn format_fields<R: RecordFields>(&self, mut out: Writer<'w>, record: R) -> fmt::Result {
        let mut records = Fields(Vec::with_capacity(128));
        record.record(&mut records);
        out.write_str(str::from_utf8(&records.0).map_err(|_| fmt::Error)?)
    }
}

/// Where [`Fields`] go.
trait Sink {
    fn put(&mut self, name: &str, value: impl Into<Value> + serde::Serialize);
}

impl Sink for Map<String, Value> {
    fn put(&mut self, name: &str, value: impl Into<Value> + serde::Serialize) {
        self.insert(name.to_owned(), value.into());
    }
}

impl Sink for Vec<u8> {
    fn put(&mut self, name: &str, value: impl Into<Value> + serde::Serialize) {
        serde_json::to_writer(self, &(name, value)).expect("writing into memory");
    }
}

/// Fields of an event; the message is called `msg`.
struct Fields<S = Map<String, Value>>(S);

impl Fields {
    /// Those of the spans around an event, as [`SpanFields`] wrote them; the innermost span wins.
    fn of_spans(context: &FmtContext<'_, Registry, SpanFields>) -> Self {
        let mut fields = Map::new();
        for span in context.event_scope().into_iter().flat_map(|scope| scope.from_root()) {
            let extensions = span.extensions();
            let Some(written) = extensions.get::<FormattedFields<SpanFields>>() else { continue };
            let records = serde_json::Deserializer::from_str(&written.fields).into_iter::<(String, Value)>();
            fields.extend(records.map_while(Result::ok));
        }
        Self(fields)
    }
}

impl<S: Sink> Fields<S> {
    fn insert(&mut self, field: &Field, value: impl Into<Value> + serde::Serialize) {
        let name = if field.name() == "message" { "msg" } else { field.name() };
        self.0.put(name, value);
    }
}

impl<S: Sink> Visit for Fields<S> {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let mut text = String::new();
        // Writing into a String does not fail.
        let _ = write!(text, "{value:?}");
        self.insert(field, text);
    }

    fn record_error(&mut self, field: &Field, value: &(dyn std::error::Error + 'static)) {
        self.insert(field, balsa_base::causes::with_causes(value));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.insert(field, value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.insert(field, value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.insert(field, value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.insert(field, value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.insert(field, value);
    }
}

#[cfg(test)]
mod tests {
    use std::io::{self, Write};

    use super::*;

    /// What was written.
    #[derive(Clone, Default)]
    struct Page(Arc<Mutex<Vec<u8>>>);

    impl Write for Page {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().expect("no writer panics").write(bytes)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn logged(format: LogFormat) -> String {
        let page = Page::default();
        let subscriber =
            tracing_subscriber::fmt().with_writer(Mutex::new(page.clone())).fmt_fields(SpanFields);
        let _guard = tracing::subscriber::set_default(subscriber.event_format(EtcdLine(format)).finish());
        let request = tracing::error_span!("request", audit_id = "a-1", verb = "post");
        request.record("verb", "get");
        let _entered = request.enter();
        let error = anyhow::anyhow!("no space").context("write");
        tracing::error!(code = 500, level = 2, error = &*error as &dyn std::error::Error, "failed");
        let bytes = page.0.lock().expect("no writer panics").clone();
        String::from_utf8(bytes).expect("log lines are text")
    }

    #[test]
    fn a_line_has_the_fields_of_its_spans_in_both_formats() {
        let json: Value = serde_json::from_str(&logged(LogFormat::Json)).expect("one JSON object a line");
        assert_eq!((&json["audit_id"], &json["verb"]), (&"a-1".into(), &"get".into()), "{json}");
        assert_eq!((&json["msg"], &json["code"]), (&"failed".into(), &500.into()), "{json}");
        assert_eq!((&json["level"], &json["error"]), (&"error".into(), &"write: no space".into()), "{json}");
        let console = logged(LogFormat::Console);
        assert!(console.contains("failed") && console.contains(r#""audit_id": "a-1""#), "{console}");
    }
}
