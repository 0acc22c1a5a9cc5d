//! Everything that programs may depend on, one line for each name. `interface.txt` only grows.

use std::collections::BTreeSet;

use clap::{Command, CommandFactory};
use ipfs_kit_api_v1::openapi;
use ipfs_kit_cli::args::Cli;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{self, Shape};
use ipfs_kit_core::setting::config as cluster;
use serde_json::Value;

use super::files;

const SNAPSHOT: &str = "tests/compat/interface.txt";

type Lines = BTreeSet<String>;

#[test]
fn nothing_disappears_from_the_public_interface() {
    let mut now = Lines::new();
    commands(&Cli::command(), "ipfs-kit", &mut now);
    settings(&mut now);
    http(&mut now);
    client_calls(&mut now);
    for code in Code::ALL {
        let (exit, http) = (code.class().exit_code(), code.http_status());
        now.insert(format!("error {code} exit={exit} http={http}"));
    }
    let columns = ipfs_kit_index::SCHEMA.fields().iter();
    now.extend(columns.map(|column| format!("index-column {}", column.name())));

    let snapshot = std::fs::read_to_string(files::path(SNAPSHOT)).unwrap();
    let gone: Vec<&str> = snapshot.lines().filter(|line| !now.contains(*line)).collect();
    assert!(gone.is_empty(), "programs may use these; add names, never remove them: {gone:#?}");
    files::check(SNAPSHOT, &now.iter().map(|line| format!("{line}\n")).collect::<String>());
}

fn commands(command: &Command, path: &str, lines: &mut Lines) {
    lines.insert(format!("command {path}"));
    let mut position = 0;
    for arg in command.get_arguments() {
        let longs = arg.get_long().into_iter().chain(arg.get_all_aliases().unwrap_or_default());
        let mut names: Vec<String> = longs.map(|long| format!("--{long}")).collect();
        let shorts =
            arg.get_short().into_iter().chain(arg.get_all_short_aliases().unwrap_or_default());
        names.extend(shorts.map(|short| format!("-{short}")));
        if arg.is_positional() {
            position += 1;
            names.push(format!("#{position}"));
        }
        for name in names {
            let argument = format!("argument {path} {name}");
            if !arg.is_required_set() && arg.is_positional() {
                lines.insert(format!("{argument} optional"));
            }
            if arg.get_action().takes_values() {
                let values = arg.get_possible_values();
                let values = values.iter().flat_map(|value| value.get_name_and_aliases());
                lines.extend(values.map(|value| format!("{argument}={value}")));
            }
            lines.insert(argument);
        }
        lines.extend(arg.get_env().map(|name| format!("variable {}", name.display())));
    }
    for inner in command.get_subcommands() {
        for name in [inner.get_name()].into_iter().chain(inner.get_all_aliases()) {
            commands(inner, &format!("{path} {name}"), lines);
        }
    }
}

fn settings(lines: &mut Lines) {
    for key in ipfs_kit_config::keys::KEYS {
        lines.insert(format!("setting {}", key.path));
        lines.insert(format!("variable {}", key.environment_name()));
    }
    lines.extend(cluster::KEYS.iter().map(|key| format!("cluster-setting {}", key.name)));
}

/// Internal operations too: `call` has always offered them.
fn http(lines: &mut Lines) {
    let document = openapi::document(|_| true);
    for (path, methods) in document["paths"].as_object().unwrap() {
        for (method, operation) in methods.as_object().unwrap() {
            let route = format!("{} {path}", method.to_uppercase());
            let mut walk = Walk { document: &document, lines };
            for parameter in list(&operation["parameters"]) {
                let name = format!("{route} ?{}", parameter["name"].as_str().unwrap());
                walk.schema(&name, &parameter["schema"], true);
            }
            let bodies = [
                ("request", &operation["requestBody"]),
                ("response", &operation["responses"]["200"]),
            ];
            for (side, body) in bodies {
                for (media_type, content) in body["content"].as_object().into_iter().flatten() {
                    walk.lines.insert(format!("{route} {side} {media_type}"));
                    walk.schema(&format!("{route} {side} "), &content["schema"], side == "request");
                }
            }
            lines.insert(route);
        }
    }
    // Each once, and not under every route that answers with it.
    for (name, schema) in document["components"]["schemas"].as_object().unwrap() {
        Walk { document: &document, lines }.schema(&format!("type {name} "), schema, false);
    }
}

/// The JSON forms of streamed operations, which `call` and Python offer.
fn client_calls(lines: &mut Lines) {
    for info in ops::ALL.iter().filter(|info| info.shape == Shape::Stream) {
        let schemas = ipfs_kit_client::schemas(info.name).unwrap();
        for (side, schema) in [("request", schemas.request), ("response", schemas.answer)] {
            let document = schema.to_value();
            let name = format!("call {} {side} ", info.name);
            Walk { document: &document, lines }.schema(&name, &document, side == "request");
        }
    }
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// Lists the fields of a schema with their types, and the values of its enums.
struct Walk<'a> {
    document: &'a Value,
    lines: &'a mut Lines,
}

impl Walk<'_> {
    fn schema(&mut self, at: &str, schema: &Value, is_request: bool) {
        if let Some(pointer) = schema["$ref"].as_str().and_then(|it| it.strip_prefix('#')) {
            match pointer.strip_prefix("/components/schemas/") {
                Some(name) => drop(self.lines.insert(format!("{at}: {name}"))),
                None => self.schema(at, self.document.pointer(pointer).unwrap(), is_request),
            }
        }
        let types = list(&schema["type"]).chain([&schema["type"]]).filter_map(Value::as_str);
        self.lines.extend(types.filter(|it| *it != "null").map(|it| format!("{at}: {it}")));
        let values = list(&schema["enum"]).chain(schema.get("const"));
        self.lines.extend(values.map(|value| format!("{at} = {value}")));
        for (name, field) in schema["properties"].as_object().into_iter().flatten() {
            let at = format!("{at}.{name}");
            let is_required = list(&schema["required"]).any(|required| required == name);
            // A caller may leave it out, or may count on it.
            match (is_request, is_required) {
                (true, false) => drop(self.lines.insert(format!("{at} optional"))),
                (false, true) => drop(self.lines.insert(format!("{at} present"))),
                _ if field.get("type").is_none() => drop(self.lines.insert(at.clone())),
                _ => {}
            }
            self.schema(&at, field, is_request);
        }
        for inner in ["oneOf", "anyOf", "allOf"].iter().flat_map(|key| list(&schema[key])) {
            self.schema(at, inner, is_request);
        }
        let items = ["items", "additionalProperties"].into_iter().filter_map(|key| schema.get(key));
        for item in items.chain(list(&schema["prefixItems"])) {
            self.schema(&format!("{at}[]"), item, is_request);
        }
    }
}
