//! Lifecycle hooks: postStart and preStop, by exec, HTTP or sleep.
//!
//! An HTTPS hook whose server answers in plain HTTP is called again over HTTP (stock `runHTTPHandler`).

use std::time::Duration;

use k8s_openapi::api::core::v1::{Container, ExecAction, HTTPGetAction, LifecycleHandler, Pod};

use crate::event::{Level, Recorder};
use crate::limits;
use crate::observe::http;
use crate::runtime::Runtime;

/// A container that hooks are run for.
pub struct Hooks<'a> {
    pub runtime: &'a dyn Runtime,
    pub events: &'a Recorder,
    pub pod: &'a Pod,
    pub container: &'a Container,
    pub container_id: &'a str,
    pub pod_ip: &'a str,
}

impl Hooks<'_> {
    /// Runs to its end. `Err`: the output or reason, for an event.
    pub async fn run(&self, handler: &LifecycleHandler) -> Result<(), String> {
        if let Some(action) = &handler.exec {
            return self.exec(action).await;
        }
        if let Some(action) = &handler.http_get {
            return self.get(action).await;
        }
        if let Some(action) = &handler.sleep {
            tokio::time::sleep(Duration::from_secs(u64::try_from(action.seconds).unwrap_or_default())).await;
            return Ok(());
        }
        Err("invalid handler".to_owned())
    }

    async fn exec(&self, action: &ExecAction) -> Result<(), String> {
        let command = action.command.as_deref().unwrap_or_default();
        match self.runtime.exec_sync(self.container_id, command, Duration::ZERO).await {
            Ok(answer) if answer.exit_code == 0 => Ok(()),
            Ok(answer) => {
                let shown = answer.stderr.len().min(limits::PROBE_OUTPUT_BYTES);
                let output = String::from_utf8_lossy(&answer.stderr[..shown]);
                Err(format!("command '{}' exited with {}: {output}", command.join(" "), answer.exit_code))
            }
            Err(error) => Err(error.to_string()),
        }
    }

    async fn get(&self, action: &HTTPGetAction) -> Result<(), String> {
        let target = http::Target::new(action, self.container, self.pod_ip)
            .ok_or_else(|| "the hook's port is not a port of the container".to_owned())?;
        let target = http::Target { user_agent: "kube-lifecycle/1.37", ..target };
        let Err(error) = call(&target).await else { return Ok(()) };
        if !http::is_plain_answer(&error) || call(&target.without_tls()).await.is_err() {
            return Err(error);
        }
        let server = http::authority(&target.host, target.port);
        let message =
            format!("request to HTTPS lifecycle hook {server} got HTTP response, retry with HTTP succeeded");
        self.events.pod(self.pod, Level::Warning, "LifecycleHTTPFallback", message);
        Ok(())
    }
}

/// Whatever the status of the answer: the hook was called.
async fn call(target: &http::Target) -> Result<(), String> {
    match tokio::time::timeout(limits::HOOK_HTTP, http::get(target)).await {
        Ok(answer) => answer.map(drop),
        Err(_) => Err(format!("Get \"{}\": context deadline exceeded", target.url())),
    }
}
