//! A site's `_redirects` file: rules for the paths that do not exist.

use std::collections::BTreeMap;

use axum::http::StatusCode;

use crate::asked::parse_query;
use crate::escape;

#[cfg(test)]
mod tests;

pub const FILE_NAME: &[u8] = b"_redirects";
pub const FILE_BYTES_MAX: u64 = 65_536;
const STATUSES: [u16; 9] = [200, 301, 302, 303, 307, 308, 404, 410, 451];
const SCHEMES: [&str; 4] = ["http://", "https://", "ipfs://", "ipns://"];
const SPLAT: &str = "splat";

/// Why a file can't be used.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum RulesError {
    #[error("redirects file size cannot exceed {FILE_BYTES_MAX} bytes")]
    TooLarge,
    #[error("a rule expands to more than {FILE_BYTES_MAX} bytes")]
    TooLong,
    #[error("line {0}: {1}")]
    Line(usize, &'static str),
}

#[derive(Debug)]
struct Rule<'a> {
    from: &'a str,
    to: &'a str,
    status: StatusCode,
}

/// What the first rule that matches says.
#[derive(Debug, PartialEq, Eq)]
pub struct Matched {
    /// A URL, with the text from the request escaped.
    pub to: String,
    pub status: StatusCode,
}

fn parse_rule(line: &str) -> Result<Rule<'_>, &'static str> {
    let (from, to, status) = match line.split_whitespace().collect::<Vec<_>>()[..] {
        [from, to] => (from, to, "301"),
        [from, to, status] => (from, to, status),
        _ => return Err("a rule is FROM TO [STATUS]"),
    };
    let status = status.parse().ok().filter(|status| STATUSES.contains(status));
    let status =
        status.and_then(|it| StatusCode::from_u16(it).ok()).ok_or("the status is not supported")?;
    let mut placeholders: Vec<&str> =
        from.split('/').filter(|name| name.starts_with(':')).collect();
    placeholders.sort_unstable();
    if !from.starts_with('/') || from.strip_suffix('*').unwrap_or(from).contains('*') {
        Err("FROM must begin with a slash, and may have an asterisk only at its end")
    } else if placeholders.windows(2).any(|pair| pair[0] == pair[1]) {
        Err("FROM has a placeholder twice")
    } else if !to.starts_with('/') && !SCHEMES.iter().any(|scheme| to.starts_with(scheme)) {
        Err("TO must be a path, or an http, https, ipfs or ipns URL")
    } else {
        Ok(Rule { from, to, status })
    }
}

impl<'a> Rule<'a> {
    /// The text of each placeholder, if the path matches.
    fn capture(&self, path: &[u8]) -> Option<BTreeMap<&'a str, String>> {
        let mut names = path.strip_suffix(b"/").unwrap_or(path).split(|byte| *byte == b'/');
        let mut captured = BTreeMap::new();
        for pattern in self.from.strip_suffix('/').unwrap_or(self.from).split('/') {
            let name = names.next()?;
            if pattern == "*" {
                let rest: Vec<&[u8]> = [name].into_iter().chain(names.by_ref()).collect();
                captured.insert(SPLAT, escape::path(&rest.join(&b'/')));
            } else if let Some(placeholder) = pattern.strip_prefix(':') {
                captured.insert(placeholder, escape::segment(name));
            } else if pattern.as_bytes() != name {
                return None;
            }
        }
        names.next().is_none().then_some(captured)
    }

    /// In one pass, so that text from the request is never taken for a placeholder.
    fn expand(&self, captured: &BTreeMap<&str, String>) -> Result<String, RulesError> {
        let mut parts = self.to.split(':');
        let mut to = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            // In reverse order a longer name comes before its prefix.
            match captured.iter().rev().find(|(name, _)| part.starts_with(*name)) {
                Some((name, text)) => to.extend([text, &part[name.len()..]]),
                None => to.extend([":", part]),
            }
            if to.len() as u64 > FILE_BYTES_MAX {
                return Err(RulesError::TooLong);
            }
        }
        Ok(to)
    }
}

/// Finds the first rule of a file that matches a decoded path. Any wrong line spoils the whole file.
pub fn find(file: &str, path: &[u8]) -> Result<Option<Matched>, RulesError> {
    let lines = (1..).zip(file.trim_start_matches('\u{feff}').lines().map(str::trim));
    let lines = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
    let rules =
        lines.map(|(number, line)| parse_rule(line).map_err(|why| RulesError::Line(number, why)));
    let rules: Vec<Rule<'_>> = rules.collect::<Result<_, _>>()?;
    let Some((rule, captured)) = rules.iter().find_map(|rule| Some((rule, rule.capture(path)?)))
    else {
        return Ok(None);
    };
    Ok(Some(Matched { to: rule.expand(&captured)?, status: rule.status }))
}

impl Matched {
    /// Where to redirect to. The request's parameters replace the rule's.
    pub fn location(&self, query: &BTreeMap<String, Vec<String>>) -> String {
        let to = &self.to;
        if query.is_empty() {
            return to.clone();
        }
        let (url, fragment) = to.split_at(to.find('#').unwrap_or(to.len()));
        let (url, own) = url.split_once('?').unwrap_or((url, ""));
        let mut merged = parse_query(own);
        merged.extend(query.clone());
        format!("{url}?{}{fragment}", escape::query(&merged))
    }
}
