//! kube-apiserver's flags about auditing, and what they must be.

use std::path::PathBuf;
use std::time::Duration;

use balsa_base::flags::duration;
use clap::ArgAction;

use super::backend::{Batching, Throttle};
use super::policy::Policy;
use super::sink::{Form, Mode};
use super::webhook::AuditWebhook;
use crate::egress::Egress;
use crate::limits;
use crate::remote::{RemoteWebhook, Schemes, with_causes};
use balsa_base::log_file::{LogFile, Rotation};

const ONLY_VERSION: &str = "audit.k8s.io/v1";

#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "Auditing")]
pub struct AuditArgs {
    /// Audit Policy file (audit.k8s.io/v1) that selects the requests to record and the level of detail. Nothing is recorded
    /// without it
    #[arg(long)]
    audit_policy_file: Option<PathBuf>,

    /// File to append audit events to, or - for standard output
    #[arg(long)]
    audit_log_path: Option<PathBuf>,
    /// Days to keep rotated audit logs. 0 means no limit
    #[arg(long, default_value_t = 366)]
    audit_log_maxage: u32,
    /// Number of rotated audit logs to keep. 0 means no limit
    #[arg(long, default_value_t = 100)]
    audit_log_maxbackup: usize,
    /// Size in megabytes at which the audit log is rotated. 0 turns rotation off
    #[arg(long, default_value_t = 100)]
    audit_log_maxsize: u64,
    /// Compress rotated audit logs with gzip
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = false)]
    audit_log_compress: bool,
    /// Audit log format: json, or legacy for one line of plain text per event
    #[arg(long, value_parser = ["json", "legacy"], default_value = "json")]
    audit_log_format: String,
    /// API version of the events sent to the audit log
    #[arg(long, value_parser = [ONLY_VERSION], default_value = ONLY_VERSION)]
    audit_log_version: String,
    /// "blocking" makes requests wait for the audit log, "blocking-strict" also fails them if it fails, and "batch" sends events
    /// in the background
    #[arg(long, value_parser = mode, default_value = "blocking")]
    audit_log_mode: Mode,
    /// Maximum number of events queued for the audit log
    #[arg(long, default_value_t = 10_000)]
    audit_log_batch_buffer_size: usize,
    /// Maximum number of events per audit log batch, in batch mode
    #[arg(long, default_value_t = 1)]
    audit_log_batch_max_size: usize,
    /// How long to wait for an audit log batch to fill, in batch mode
    #[arg(long, value_parser = duration::parse, default_value = "0")]
    audit_log_batch_max_wait: Duration,
    /// Rate-limit audit log batches, in batch mode
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = false)]
    audit_log_batch_throttle_enable: bool,
    /// Rate limit for audit log batches, per second
    #[arg(long, default_value_t = 0.0)]
    audit_log_batch_throttle_qps: f64,
    /// Number of audit log batches that the rate limit allows in a burst
    #[arg(long, default_value_t = 0)]
    audit_log_batch_throttle_burst: u32,
    /// Drop the request and response objects from events that are too large for the audit log
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = false)]
    audit_log_truncate_enabled: bool,
    /// Size limit in bytes for an audit log batch, if truncation is enabled
    #[arg(long, default_value_t = 10 << 20)]
    audit_log_truncate_max_batch_size: usize,
    /// Size limit in bytes for an audit log event, if truncation is enabled
    #[arg(long, default_value_t = 100 << 10)]
    audit_log_truncate_max_event_size: usize,

    /// Kubeconfig file of a webhook that receives audit events
    #[arg(long)]
    audit_webhook_config_file: Option<PathBuf>,
    /// Delay before the first retry of a failed audit webhook call. Later retries wait longer
    #[arg(long, alias = "audit-webhook-batch-initial-backoff", value_parser = duration::parse, default_value = "10s")]
    audit_webhook_initial_backoff: Duration,
    /// API version of the events sent to the audit webhook
    #[arg(long, value_parser = [ONLY_VERSION], default_value = ONLY_VERSION)]
    audit_webhook_version: String,
    /// "blocking" makes requests wait for the audit webhook, "blocking-strict" also fails them if it fails, and "batch" sends
    /// events in the background
    #[arg(long, value_parser = mode, default_value = "batch")]
    audit_webhook_mode: Mode,
    /// Maximum number of events queued for the audit webhook
    #[arg(long, default_value_t = 10_000)]
    audit_webhook_batch_buffer_size: usize,
    /// Maximum number of events per audit webhook batch, in batch mode
    #[arg(long, default_value_t = 400)]
    audit_webhook_batch_max_size: usize,
    /// How long to wait for an audit webhook batch to fill, in batch mode
    #[arg(long, value_parser = duration::parse, default_value = "30s")]
    audit_webhook_batch_max_wait: Duration,
    /// Rate-limit audit webhook batches, in batch mode
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = true)]
    audit_webhook_batch_throttle_enable: bool,
    /// Rate limit for audit webhook batches, per second
    #[arg(long, default_value_t = 10.0)]
    audit_webhook_batch_throttle_qps: f64,
    /// Number of audit webhook batches that the rate limit allows in a burst
    #[arg(long, default_value_t = 15)]
    audit_webhook_batch_throttle_burst: u32,
    /// Drop the request and response objects from events that are too large for the audit webhook
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = false)]
    audit_webhook_truncate_enabled: bool,
    /// Size limit in bytes for an audit webhook batch, if truncation is enabled
    #[arg(long, default_value_t = 10 << 20)]
    audit_webhook_truncate_max_batch_size: usize,
    /// Size limit in bytes for an audit webhook event, if truncation is enabled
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
    pub(crate) fn load(self, egress: &Egress) -> Result<Option<AuditConfig>, Vec<String>> {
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
        let webhook = self.webhook(egress).unwrap_or_else(|why| {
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

    fn webhook(&self, egress: &Egress) -> Result<Option<WebhookConfig>, Vec<String>> {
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
        let server = RemoteWebhook::load(path, Schemes::HttpToo, limits::AUDIT_WEBHOOK_TIMEOUT, egress);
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
