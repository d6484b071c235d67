//! What a client wants of a connection, as the object that admission sees: `PodExecOptions` and the like.

use balsa_schema::error::ApiError;
use serde_json::{Map, Value};

use crate::admission::Operation;
use crate::audit::AuditContext;
use crate::pipeline::{Api, Target, Writer};
use crate::query::Query;
use crate::request::{RequestInfo, User};

/// The options as admission leaves them.
pub(super) async fn admitted(
    api: &Api,
    place: &Target,
    info: &RequestInfo,
    query: &Query,
    user: User,
    audit: AuditContext,
) -> Result<Value, ApiError> {
    let options = of(place, info, query)?;
    let writer = Writer { user, audit, is_own: false, ..Writer::apiserver() };
    let mut context = api.admission_context(Operation::Connect, place, &writer);
    context.options = crate::admission::Options::Connect;
    let admitted = api.admit_body(&context, &options).await?;
    if place.subresource == "proxy" && admitted != options {
        return Err(ApiError::internal(
            "admission changed the path of a proxied request, which is not supported",
        ));
    }
    Ok(admitted)
}

/// What is false or empty is not there.
fn of(place: &Target, info: &RequestInfo, query: &Query) -> Result<Value, ApiError> {
    let mut options = Map::new();
    let kind = place.kind.subresource(&place.subresource).map_or("", |below| below.kind_of(&place.kind));
    options.insert("kind".into(), kind.into());
    options.insert("apiVersion".into(), "v1".into());
    match place.subresource.as_str() {
        "proxy" if !info.rest.is_empty() => {
            options.insert("path".into(), info.rest.as_str().into());
        }
        "portforward" => {
            let number = |port: &str| {
                port.parse::<u16>()
                    .map_err(|_| ApiError::bad_request(format!("ports: {port:?} is not a port number")))
            };
            let ports = query.all("ports").flat_map(|list| list.split(',')).map(number);
            let ports = ports.collect::<Result<Vec<_>, _>>()?;
            if !ports.is_empty() {
                options.insert("ports".into(), ports.into());
            }
        }
        "exec" | "attach" => {
            let streams = ["stdin", "stdout", "stderr", "tty"].into_iter().filter(|name| query.flag(name));
            options.extend(streams.map(|name| (name.to_owned(), true.into())));
            let container = query.text("container");
            if !container.is_empty() {
                options.insert("container".into(), container.into());
            }
            let command: Vec<&str> = query.all("command").collect();
            if !command.is_empty() {
                options.insert("command".into(), command.into());
            }
        }
        _ => {}
    }
    Ok(Value::Object(options))
}
