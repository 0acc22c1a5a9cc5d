//! The frame of the pages that the gateway writes itself.

use axum::http::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE};

use crate::escape;
use crate::reply::Reply;

/// Part of the pages' entity tags. It changes whenever their markup does.
pub const VERSION: &str = "1";
pub const END: &str = "</body>\n</html>\n";

const STYLE: &str = ":root{color-scheme:light dark}\
body{font:15px/1.5 system-ui,sans-serif;max-width:64rem;margin:2rem auto;padding:0 1rem}\
h1{font-size:1.1rem;overflow-wrap:anywhere}\
table{width:100%;border-collapse:collapse}\
td{padding:.35rem .5rem;border-top:1px solid #8884;white-space:nowrap}\
td:first-child{width:100%;white-space:normal;overflow-wrap:anywhere}\
td:last-child{text-align:right}\
a{text-decoration:none}a:hover{text-decoration:underline}\
.ipfs-hash,pre{font-family:ui-monospace,monospace;font-size:.85rem}\
pre{white-space:pre-wrap;overflow-wrap:anywhere}";

/// Marks a reply as a page, and returns the page up to its body.
pub fn begin(reply: &mut Reply, title: &str) -> String {
    reply.set(CONTENT_TYPE, "text/html");
    // Names are escaped; this is the second line of defence.
    reply.set(CONTENT_SECURITY_POLICY, "default-src 'none'; style-src 'unsafe-inline'");
    format!(
        "<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <title>{}</title>\n<style>{STYLE}</style>\n</head>\n<body>\n",
        escape::html(title)
    )
}
