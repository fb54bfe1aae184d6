//! Completes the OpenAPI document that is derived from the handlers and their types. It adds what follows from the
//! route table and the limits, so that no handler repeats them.

mod bounds;
mod unions;

use axum::http::StatusCode;
use ringrift_core::access::{Principal, Role};
use ringrift_wire::TOKEN_HEADER;
use ringrift_wire::routes::{Right, Route, by_template};
use serde_json::{Value, json};

const TOKEN_ROLES: [(Role, &str); 5] = [
    (Role::Read, "read"),
    (Role::Submit, "submit"),
    (Role::Work, "work"),
    (Role::Operate, "operate"),
    (Role::Join, "join"),
];

pub(crate) fn complete(derived: &str) -> serde_json::Result<String> {
    let mut document: Value = serde_json::from_str(derived)?;
    let mut schemas = document["components"]["schemas"].take();
    bounds::add(&mut schemas, &mut document["paths"]);
    unions::simplify(&mut schemas);
    for (path, item) in entries(&mut document["paths"]) {
        for (method, operation) in entries(item) {
            secure(operation, &by_template(&method.to_ascii_uppercase(), path));
            describe(&mut operation["responses"]);
            if let Some(body) = operation.get_mut("requestBody") {
                body["required"] = json!(!may_be_absent(body, &schemas));
                mark_binary(body);
            }
        }
    }
    let about = "A token, or the cluster's secret. An agent without a secret needs neither.";
    document["components"]["schemas"] = schemas;
    document["components"]["securitySchemes"] = json!({
        "bearer": { "type": "http", "scheme": "bearer", "description": about },
        "header": { "type": "apiKey", "in": "header", "name": TOKEN_HEADER, "description": about },
    });
    serde_json::to_string_pretty(&document)
}

fn entries(object: &mut Value) -> impl Iterator<Item = (&String, &mut Value)> {
    object.as_object_mut().into_iter().flatten()
}

/// The elements of a field that is an array.
fn elements<'a>(object: &'a mut Value, field: &str) -> std::slice::IterMut<'a, Value> {
    object.get_mut(field).and_then(Value::as_array_mut).map(|it| it.iter_mut()).unwrap_or_default()
}

/// The schema itself, or the one that it refers to.
fn resolve<'a>(schema: &'a Value, schemas: &'a Value) -> &'a Value {
    schema["$ref"].as_str().and_then(|it| schemas.get(it.rsplit('/').next()?)).unwrap_or(schema)
}

fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

fn secure(operation: &mut Value, route: &Route) {
    if route.rights == [Right::Open] {
        operation["security"] = json!([]);
        return;
    }
    operation["security"] = json!([{ "bearer": [] }, { "header": [] }]);
    let is_allowed = |role| {
        "caller".parse().is_ok_and(|name| route.allows(&Principal { name, role, queue: None }))
    };
    let roles: Vec<_> =
        TOKEN_ROLES.iter().filter(|it| is_allowed(it.0)).map(|it| format!("`{}`", it.1)).collect();
    let callers = if roles.is_empty() {
        "No token allows it, only the cluster's secret.".to_owned()
    } else {
        format!("Token roles: {}.", roles.join(", "))
    };
    let before = operation["description"].as_str().unwrap_or_default();
    operation["description"] = json!(format!("{before}\n\n{callers}").trim_start());
}

fn describe(responses: &mut Value) {
    // The middleware can refuse a request to any route.
    responses["default"] = json!({
        "description": "The request was refused or has failed.",
        "content": { "application/json": { "schema": reference("Problem") } },
    });
    for (status, response) in entries(responses) {
        if response["description"].as_str().is_none_or(str::is_empty) {
            let reason = status.parse::<StatusCode>().ok().and_then(|it| it.canonical_reason());
            response["description"] = json!(reason.unwrap_or(status.as_str()));
        }
        mark_binary(response);
    }
}

/// An absent JSON body is read as an empty object.
fn may_be_absent(body: &Value, schemas: &Value) -> bool {
    let schema = resolve(&body["content"]["application/json"]["schema"], schemas);
    schema["type"] == "object" && schema.get("required").is_none()
}

/// Without the format, generated clients decode these bytes as text.
fn mark_binary(message: &mut Value) {
    for (media_type, content) in message.get_mut("content").into_iter().flat_map(entries) {
        let is_binary =
            media_type == "application/octet-stream" || media_type.starts_with("image/");
        if is_binary && content["schema"]["type"] == "string" {
            content["schema"]["format"] = json!("binary");
        }
    }
}
