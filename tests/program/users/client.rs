//! Requests to the APIs of a node, and the form in which each API refuses one.

use ipfs_kit_api_testkit::http_client;
use ipfs_kit_core::access::{Need, Scope};
use serde_json::Value;

use crate::harness::{Node, PATIENCE};

/// What every API says of a missing scope, after its name.
const LACKS_SCOPE: &str = "scope, which is required";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Api {
    Native,
    Kubo,
    Cluster,
    Pinning,
    Dashboard,
}

impl Api {
    pub const ALL: [Self; 5] =
        [Self::Native, Self::Kubo, Self::Cluster, Self::Pinning, Self::Dashboard];

    fn address_file(self) -> &'static str {
        match self {
            Self::Native => "api.addr",
            Self::Kubo => "kubo.addr",
            Self::Cluster => "cluster_api.addr",
            Self::Pinning => "pinning.addr",
            Self::Dashboard => "dashboard.addr",
        }
    }

    /// How a response of this API states an error code.
    fn code(self, code: &str) -> String {
        match self {
            Self::Native | Self::Dashboard => format!(r#""code":"{code}""#),
            Self::Kubo => format!("({code})"),
            Self::Cluster => format!(r#""error_code":"{code}""#),
            Self::Pinning => format!(r#""reason":"{code}""#),
        }
    }
}

/// How a route differs from the others of its API.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Form {
    Plain,
    /// The body is sent as one file of a multipart form.
    Upload,
    /// The status is 200 before the scope is checked, and a line of the body has the error.
    Lines,
    /// A successful response does not end.
    Endless,
}

/// One request, and what it requires of its caller.
#[derive(Clone, Debug)]
pub struct Case {
    pub api: Api,
    pub method: String,
    /// With the query.
    pub path: String,
    pub body: String,
    pub need: Need,
    pub form: Form,
}

impl Case {
    /// A request that any token may send. `line` is a method and a path.
    pub fn new(api: Api, line: &str, body: &str) -> Self {
        let (method, path) = line.split_once(' ').unwrap();
        let (method, path, body) = (method.to_owned(), path.to_owned(), body.to_owned());
        Self { api, method, path, body, need: Need::Read, form: Form::Plain }
    }

    /// A unary operation on the native API.
    pub fn call(name: &str, body: &str) -> Self {
        Self::new(Api::Native, &format!("POST /api/v1/call/{name}"), body)
    }

    pub fn is(&self, api: Api, path: &str) -> bool {
        self.api == api && self.path == path
    }
}

#[derive(Debug)]
pub struct Response {
    case: Case,
    pub status: u16,
    pub body: String,
}

impl Response {
    #[track_caller]
    pub fn assert_error(&self, status: u16, code: &str) {
        let has_code = self.body.contains(&self.case.api.code(code));
        assert!(self.status == status && has_code, "expected {status} {code}: {self:?}");
    }

    /// The credentials were missing or not valid.
    #[track_caller]
    pub fn assert_unauthorised(&self) {
        if self.case.api == Api::Kubo {
            // Kubo's own status and text, which have no code.
            let is_denied = self.body.starts_with("Kubo RPC Access Denied");
            assert!(self.status == 403 && is_denied, "{self:?}");
        } else {
            self.assert_error(401, "E_UNAUTHORISED");
        }
    }

    #[track_caller]
    pub fn assert_lacks(&self, scope: Scope) {
        assert!(self.body.contains(&format!("lacks the {scope} {LACKS_SCOPE}")), "{self:?}");
        match (self.case.form, self.case.api) {
            (Form::Lines, _) => self.assert_error(200, "E_NOT_PERMITTED"),
            (_, Api::Kubo) => self.assert_error(500, "E_NOT_PERMITTED"),
            _ => self.assert_error(403, "E_NOT_PERMITTED"),
        }
    }

    /// The route exists and has accepted the caller. The request may have failed for another reason.
    #[track_caller]
    pub fn assert_admitted(&self) {
        if self.status == 200 && self.case.form != Form::Lines {
            return;
        }
        let refusals = [LACKS_SCOPE, "E_UNAUTHORISED", "E_UNKNOWN_OPERATION", "E_WRONG_METHOD"];
        assert!(!refusals.iter().any(|text| self.body.contains(text)), "{self:?}");
        // Kubo's other statuses mean that the command did not run.
        assert!(self.case.api != Api::Kubo || [200, 500].contains(&self.status), "{self:?}");
    }

    /// The body of a request that has to succeed.
    #[track_caller]
    pub fn text(&self) -> &str {
        assert!((200..300).contains(&self.status), "{self:?}");
        &self.body
    }

    #[track_caller]
    pub fn json(&self) -> Value {
        serde_json::from_str(self.text()).unwrap()
    }
}

/// A client of one node.
pub struct Client<'a> {
    node: &'a Node,
    http: reqwest::Client,
}

impl<'a> Client<'a> {
    pub fn of(node: &'a Node) -> Self {
        // A server closes the connection of a request whose body it has not read.
        let http = http_client().timeout(PATIENCE).pool_max_idle_per_host(0).build().unwrap();
        Self { node, http }
    }

    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.node.folder.join(file)).unwrap().trim().to_owned()
    }

    /// The node's `api.token`.
    pub fn operator(&self) -> String {
        self.read("api.token")
    }

    /// Sends a request with a bearer token, or with none if `token` is empty.
    pub async fn send(&self, case: &Case, token: &str) -> Response {
        let mut request = self.request(case);
        if case.api == Api::Dashboard {
            request = self.with_session(request, token).await;
        }
        finish(case, if token.is_empty() { request } else { request.bearer_auth(token) }).await
    }

    /// Adds the session that the dashboard gives for a token, if it gives one.
    async fn with_session(
        &self,
        request: reqwest::RequestBuilder,
        token: &str,
    ) -> reqwest::RequestBuilder {
        let login = self.request(&Case::new(Api::Dashboard, "POST /api/login", ""));
        let response = login.bearer_auth(token).send().await.unwrap();
        let Some(cookie) = response.headers().get("set-cookie") else { return request };
        let cookie = cookie.to_str().unwrap().split(';').next().unwrap().to_owned();
        let session: Value = serde_json::from_str(&response.text().await.unwrap()).unwrap();
        request.header("cookie", cookie).header("x-csrf-token", session["csrf"].as_str().unwrap())
    }

    /// Sends a request with the token as the password of basic authentication.
    pub async fn send_basic(&self, case: &Case, token: &str) -> Response {
        finish(case, self.request(case).basic_auth("anyone", Some(token))).await
    }

    fn request(&self, case: &Case) -> reqwest::RequestBuilder {
        let url = format!("http://{}{}", self.read(case.api.address_file()), case.path);
        let request = self.http.request(case.method.parse().unwrap(), url);
        if case.form != Form::Upload {
            return request.body(case.body.clone());
        }
        let body = format!(
            "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\
             Content-Type: application/octet-stream\r\n\r\n{}\r\n--b--\r\n",
            case.body
        );
        request.header("content-type", "multipart/form-data; boundary=b").body(body)
    }
}

async fn finish(case: &Case, request: reqwest::RequestBuilder) -> Response {
    let response = request.send().await.unwrap_or_else(|error| panic!("{case:?}: {error:?}"));
    let status = response.status().as_u16();
    let body = match (status, case.form) {
        (200, Form::Endless) => String::new(),
        _ => response.text().await.unwrap_or_else(|error| panic!("{case:?}: {error:?}")),
    };
    Response { case: case.clone(), status, body }
}
