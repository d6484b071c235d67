//! kube-apiserver's flags about auditing, and what they must be.

use std::path::PathBuf;
use std::time::Duration;

use balsa_base::flags::duration;
use clap::ArgAction;

use super::backend::{Batching, Throttle};
use super::policy::Policy;
use super::sink::{Form, Mode};
use super::webhook::AuditWebhook;
use crate::limits;
use crate::remote::{RemoteWebhook, with_causes};
use balsa_base::log_file::{LogFile, Rotation};

const ONLY_VERSION: &str = "audit.k8s.io/v1";

#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "Auditing")]
pub struct AuditArgs {
    /// Which requests are recorded, and how much of them (Policy of audit.k8s.io/v1); without it none are
    #[arg(long)]
    audit_policy_file: Option<PathBuf>,

    /// File that audit events are appended to; - is standard output
    #[arg(long)]
    audit_log_path: Option<PathBuf>,
    /// Days until an old audit log is removed; 0: never for its age
    #[arg(long, default_value_t = 366)]
    audit_log_maxage: u32,
    /// Old audit logs that are kept; 0: all
    #[arg(long, default_value_t = 100)]
    audit_log_maxbackup: usize,
    /// Megabytes until a new audit log is begun; 0: never
    #[arg(long, default_value_t = 100)]
    audit_log_maxsize: u64,
    /// Compress old audit logs
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = false)]
    audit_log_compress: bool,
    /// json, or legacy for a line of text
    #[arg(long, value_parser = ["json", "legacy"], default_value = "json")]
    audit_log_format: String,
    /// Version of events in the log
    #[arg(long, value_parser = [ONLY_VERSION], default_value = ONLY_VERSION)]
    audit_log_version: String,
    /// blocking: requests wait for the log; blocking-strict: and fail without it; batch: they do not wait
    #[arg(long, value_parser = mode, default_value = "blocking")]
    audit_log_mode: Mode,
    /// Events that may wait for the log
    #[arg(long, default_value_t = 10_000)]
    audit_log_batch_buffer_size: usize,
    /// Events that are written to the log at once, in mode batch
    #[arg(long, default_value_t = 1)]
    audit_log_batch_max_size: usize,
    /// How long a batch for the log may take to fill, in mode batch
    #[arg(long, value_parser = duration::parse, default_value = "0")]
    audit_log_batch_max_wait: Duration,
    /// Limit the batches to the log, in mode batch
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = false)]
    audit_log_batch_throttle_enable: bool,
    /// Batches to the log per second, on average
    #[arg(long, default_value_t = 0.0)]
    audit_log_batch_throttle_qps: f64,
    /// Batches to the log at once
    #[arg(long, default_value_t = 0)]
    audit_log_batch_throttle_burst: u32,
    /// Leave out objects that make an event for the log too large
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = false)]
    audit_log_truncate_enabled: bool,
    /// Bytes of a batch for the log
    #[arg(long, default_value_t = 10 << 20)]
    audit_log_truncate_max_batch_size: usize,
    /// Bytes of an event for the log
    #[arg(long, default_value_t = 100 << 10)]
    audit_log_truncate_max_event_size: usize,

    /// Kubeconfig of a server that is sent audit events
    #[arg(long)]
    audit_webhook_config_file: Option<PathBuf>,
    /// Wait until events that could not be sent are sent again; longer each time
    #[arg(long, alias = "audit-webhook-batch-initial-backoff", value_parser = duration::parse, default_value = "10s")]
    audit_webhook_initial_backoff: Duration,
    /// Version of events for the webhook
    #[arg(long, value_parser = [ONLY_VERSION], default_value = ONLY_VERSION)]
    audit_webhook_version: String,
    /// As --audit-log-mode
    #[arg(long, value_parser = mode, default_value = "batch")]
    audit_webhook_mode: Mode,
    /// Events that may wait for the webhook
    #[arg(long, default_value_t = 10_000)]
    audit_webhook_batch_buffer_size: usize,
    /// Events that are sent at once, in mode batch
    #[arg(long, default_value_t = 400)]
    audit_webhook_batch_max_size: usize,
    /// How long a batch may take to fill, in mode batch
    #[arg(long, value_parser = duration::parse, default_value = "30s")]
    audit_webhook_batch_max_wait: Duration,
    /// Limit the batches, in mode batch
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = true)]
    audit_webhook_batch_throttle_enable: bool,
    /// Batches per second, on average
    #[arg(long, default_value_t = 10.0)]
    audit_webhook_batch_throttle_qps: f64,
    /// Batches at once
    #[arg(long, default_value_t = 15)]
    audit_webhook_batch_throttle_burst: u32,
    /// Leave out objects that make an event too large
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = false)]
    audit_webhook_truncate_enabled: bool,
    /// Bytes of a batch
    #[arg(long, default_value_t = 10 << 20)]
    audit_webhook_truncate_max_batch_size: usize,
    /// Bytes of an event
    #[arg(long, default_value_t = 100 << 10)]
    audit_webhook_truncate_max_event_size: usize,
}

/// What is recorded, and where it goes.
pub struct AuditConfig {
    pub policy: Policy,
    pub log: Option<LogConfig>,
    pub webhook: Option<WebhookConfig>,
}

pub struct LogConfig {
    /// None: standard output.
    pub file: Option<LogFile>,
    pub form: Form,
    pub delivery: DeliveryConfig,
}

pub struct WebhookConfig {
    pub webhook: AuditWebhook,
    pub delivery: DeliveryConfig,
}

#[derive(Clone, Copy, Debug)]
pub struct DeliveryConfig {
    pub mode: Mode,
    pub queued_events: usize,
    pub batching: Batching,
    pub most_event_bytes: Option<usize>,
}

/// The flags of either backend.
struct DeliveryArgs {
    backend: &'static str,
    mode: Mode,
    buffer_size: usize,
    max_size: usize,
    max_wait: Duration,
    throttle: Option<Throttle>,
    /// Of a batch and of an event.
    most_bytes: Option<(usize, usize)>,
}

impl AuditArgs {
    /// None: there is nothing to record, or no place for it. An error names all that is wrong.
    pub fn into_config(self) -> Result<Option<AuditConfig>, Vec<String>> {
        let mut complaints = Vec::new();
        let mut take = |why: Vec<String>| complaints.extend(why);
        let policy = self.audit_policy_file.as_deref().map(Policy::read).transpose();
        let policy = policy.unwrap_or_else(|why| {
            take(vec![format!("loading audit policy file: {why}")]);
            None
        });
        let log = self.log().unwrap_or_else(|why| {
            take(why);
            None
        });
        let webhook = self.webhook().unwrap_or_else(|why| {
            take(why);
            None
        });
        if !complaints.is_empty() {
            return Err(complaints);
        }
        let has_backend = log.is_some() || webhook.is_some();
        match policy {
            Some(policy) if has_backend => Ok(Some(AuditConfig { policy, log, webhook })),
            None if has_backend => {
                tracing::warn!("no audit events are recorded without --audit-policy-file");
                Ok(None)
            }
            _ => Ok(None),
        }
    }

    fn log(&self) -> Result<Option<LogConfig>, Vec<String>> {
        let Some(path) = &self.audit_log_path else { return Ok(None) };
        let is_throttled = self.audit_log_batch_throttle_enable;
        let throttle = Throttle {
            per_second: self.audit_log_batch_throttle_qps,
            burst: self.audit_log_batch_throttle_burst,
        };
        let delivery = DeliveryArgs {
            backend: "log",
            mode: self.audit_log_mode,
            buffer_size: self.audit_log_batch_buffer_size,
            max_size: self.audit_log_batch_max_size,
            max_wait: self.audit_log_batch_max_wait,
            throttle: is_throttled.then_some(throttle),
            most_bytes: self
                .audit_log_truncate_enabled
                .then_some((self.audit_log_truncate_max_batch_size, self.audit_log_truncate_max_event_size)),
        };
        let delivery = delivery.checked()?;
        let form = if self.audit_log_format == "legacy" { Form::LegacyLine } else { Form::JsonLine };
        let rotation = Rotation {
            most_bytes: self.audit_log_maxsize << 20,
            most_backups: self.audit_log_maxbackup,
            most_days: self.audit_log_maxage,
            compresses: self.audit_log_compress,
            local_time: false,
        };
        let open = || {
            let file = LogFile::open(path, rotation);
            file.map_err(|error| vec![format!("--audit-log-path: cannot write {}: {error}", path.display())])
        };
        let file = if path.as_os_str() == "-" { None } else { Some(open()?) };
        Ok(Some(LogConfig { file, form, delivery }))
    }

    fn webhook(&self) -> Result<Option<WebhookConfig>, Vec<String>> {
        let Some(path) = &self.audit_webhook_config_file else { return Ok(None) };
        let is_throttled = self.audit_webhook_batch_throttle_enable;
        let throttle = Throttle {
            per_second: self.audit_webhook_batch_throttle_qps,
            burst: self.audit_webhook_batch_throttle_burst,
        };
        let most_bytes =
            (self.audit_webhook_truncate_max_batch_size, self.audit_webhook_truncate_max_event_size);
        let delivery = DeliveryArgs {
            backend: "webhook",
            mode: self.audit_webhook_mode,
            buffer_size: self.audit_webhook_batch_buffer_size,
            max_size: self.audit_webhook_batch_max_size,
            max_wait: self.audit_webhook_batch_max_wait,
            throttle: is_throttled.then_some(throttle),
            most_bytes: self.audit_webhook_truncate_enabled.then_some(most_bytes),
        };
        let delivery = delivery.checked()?;
        let server = RemoteWebhook::of_any_scheme(path, limits::AUDIT_WEBHOOK_TIMEOUT);
        let refused = |error| vec![format!("--audit-webhook-config-file: {}", with_causes(&error))];
        let server = server.map_err(refused)?;
        let webhook = AuditWebhook { server, initial_backoff: self.audit_webhook_initial_backoff };
        Ok(Some(WebhookConfig { webhook, delivery }))
    }
}

impl DeliveryArgs {
    fn checked(self) -> Result<DeliveryConfig, Vec<String>> {
        let DeliveryArgs { backend, mode, .. } = self;
        let mut complaints = Vec::new();
        let mut refuse = |what: &str, value: &dyn std::fmt::Display| {
            complaints.push(format!("invalid audit {what} {value}, must be a positive number"));
        };
        if mode == Mode::Batch {
            if self.buffer_size == 0 {
                refuse(&format!("batch {backend} buffer size"), &self.buffer_size);
            }
            if self.max_size == 0 {
                refuse(&format!("batch {backend} max batch size"), &self.max_size);
            }
            if let Some(Throttle { per_second, burst }) = self.throttle {
                if per_second <= 0.0 || !per_second.is_finite() {
                    refuse(&format!("batch {backend} throttle QPS"), &per_second);
                }
                if burst == 0 {
                    refuse(&format!("batch {backend} throttle burst"), &burst);
                }
            }
        }
        if let Some((batch, event)) = self.most_bytes {
            if event == 0 {
                refuse(&format!("truncate {backend} max event size"), &event);
            }
            if batch < event {
                complaints.push(format!(
                    "invalid audit truncate {backend} max batch size {batch}, must be greater than max event size ({event})"
                ));
            }
        }
        if !complaints.is_empty() {
            return Err(complaints);
        }
        let most_bytes = self.most_bytes.map_or(limits::AUDIT_EVENT_BYTES, |(batch, _)| batch);
        let batching = match mode {
            Mode::Batch => Batching {
                most_events: self.max_size,
                most_bytes,
                longest_wait: self.max_wait,
                throttle: self.throttle,
            },
            // Requests wait: what there is goes out together, at once.
            Mode::Blocking | Mode::BlockingStrict => Batching {
                most_events: limits::AUDIT_BLOCKING_EVENTS,
                most_bytes,
                longest_wait: Duration::ZERO,
                throttle: None,
            },
        };
        Ok(DeliveryConfig {
            mode,
            queued_events: self.buffer_size.clamp(1, limits::AUDIT_QUEUE_EVENTS),
            batching,
            most_event_bytes: self.most_bytes.map(|(_, event)| event),
        })
    }
}

fn mode(name: &str) -> Result<Mode, String> {
    match name {
        "batch" => Ok(Mode::Batch),
        "blocking" => Ok(Mode::Blocking),
        "blocking-strict" => Ok(Mode::BlockingStrict),
        _ => Err("allowed modes are batch, blocking and blocking-strict".to_owned()),
    }
}
