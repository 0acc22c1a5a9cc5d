//! Where the local API listens from the moment at which its address is known to be free until the process ends,
//! so that nobody who asks waits for a node that starts.

use std::cell::RefCell;
use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::OptionFuture;
use ipfs_kit_adapters::groups;
use ipfs_kit_client::folder as api_folder;
use ipfs_kit_config::{self as config, ApiAddress, Settings};
use ipfs_kit_http::cors::Cors;
use ipfs_kit_http::{
    self as http, BindError, Door, Exposure, Listener, Tokens, Transport, give_to,
};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::error::{EngineError, file_error};
use super::{former_listener, tls};

/// How long answers that are under way at the very end may take; those that matter are over by then.
const LEAVE_WITHIN: Duration = Duration::from_secs(1);
const CORS_METHODS: &str = "GET, HEAD, POST, PUT, DELETE";
const CORS_REQUEST_HEADERS: &str =
    "Authorization, Content-Type, Range, X-Ipfs-Kit-Stats, X-Request-Id";

/// The API's addresses while this process runs.
pub(super) struct Front {
    pub(super) door: Door,
    place: Place,
    serving: RefCell<Serving>,
}

/// Where it shall listen.
struct Place {
    folder: PathBuf,
    /// Besides the socket in the folder.
    further: Option<ApiAddress>,
    /// Whether the node starts without `further` if that port is busy.
    is_optional: bool,
    exposure: Exposure,
    group: Option<u32>,
    /// This and the next two apply to `further` alone.
    transport: Transport,
    origins: Vec<String>,
    requests: usize,
}

struct Serving {
    addresses: Vec<ApiAddress>,
    stop: CancellationToken,
    /// Cancelled when the task has ended, however it did.
    ended: CancellationToken,
    task: JoinHandle<()>,
}

impl Front {
    /// Binds the addresses, begins to answer there, and says in the folder where that is.
    pub(super) async fn listen(
        settings: &Settings,
        tokens: Arc<Tokens>,
    ) -> Result<Self, EngineError> {
        let (door, folder) = (Door::new(tokens), settings.folder.clone());
        let group = Some(&settings.api.group).filter(|group| !group.is_empty());
        let group = group.map(|group| open_to(&folder, group)).transpose()?;
        let exposure = match settings.api.expose {
            true => Exposure::Anywhere,
            false => Exposure::Local,
        };
        let further = settings.api.listen.clone();
        let is_optional = match &further {
            Some(address) => former_listener::is_kept(&folder, address)?,
            None => false,
        };
        let tls = tls::load("api", &settings.api.tls_certificate, &settings.api.tls_key)?;
        let transport = Transport { tls, ..Transport::default() };
        let (origins, requests) = (settings.api.origins.clone(), settings.api.requests);
        let place =
            Place { folder, further, is_optional, exposure, group, transport, origins, requests };
        let serving = RefCell::new(place.serve(&door).await?);
        Ok(Self { door, place, serving })
    }

    /// Where it listens, with the port that the kernel chose.
    pub(super) fn addresses(&self) -> Vec<ApiAddress> {
        self.serving.borrow().addresses.clone()
    }

    /// Binds anew if nobody listens any more; what is given back is cancelled when that happens again.
    pub(super) async fn listen_again(&self) -> Result<CancellationToken, EngineError> {
        let ended = self.serving.borrow().ended.clone();
        if !ended.is_cancelled() {
            return Ok(ended);
        }
        let serving = self.place.serve(&self.door).await?;
        let ended = serving.ended.clone();
        *self.serving.borrow_mut() = serving;
        Ok(ended)
    }

    /// Answers nobody any more.
    pub(super) async fn leave(&self) {
        let ended = {
            let serving = self.serving.borrow();
            serving.stop.cancel();
            serving.ended.clone()
        };
        if tokio::time::timeout(LEAVE_WITHIN, ended.cancelled()).await.is_err() {
            tracing::debug!("an API client was still reading a response at shutdown");
        }
    }
}

/// A start that failed leaves no address behind either.
impl Drop for Front {
    fn drop(&mut self) {
        self.serving.borrow().task.abort();
        if let Err(reason) = api_folder::remove_address(&self.place.folder) {
            tracing::debug!(%reason, "cannot remove the API address file");
        }
    }
}

impl Place {
    async fn serve(&self, door: &Door) -> Result<Serving, EngineError> {
        let (own, further) = self.bind().await?;
        let listeners = std::iter::once(&own).chain(&further);
        let addresses: Vec<_> = listeners.map(Listener::address).cloned().collect();
        match addresses.get(1) {
            Some(further) => api_folder::write_address(&self.folder, further)?,
            // What a run with another configuration may have left.
            None => api_folder::remove_address(&self.folder)?,
        }
        let (stop, ended) = (CancellationToken::new(), CancellationToken::new());
        let own = http::serve(own, door.router(), stop.clone());
        // With slots of its own, so that remote clients can't lock out the operator.
        let further = further.map(|listener| {
            let cors = Cors::new(&self.origins, CORS_METHODS, CORS_REQUEST_HEADERS, "*");
            let router =
                if self.origins.is_empty() { door.router() } else { cors.around(door.router()) };
            http::serve_queued(
                self.requests,
                self.transport.clone(),
                listener,
                router,
                stop.clone(),
            )
        });
        let guard = ended.clone().drop_guard();
        let task = tokio::spawn(async move {
            let _guard = guard;
            tokio::join!(own, OptionFuture::from(further));
        });
        Ok(Serving { addresses, stop, ended, task })
    }

    async fn bind(&self) -> Result<(Listener, Option<Listener>), BindError> {
        let own = ApiAddress::Unix(self.folder.join(api_folder::SOCKET_FILE));
        let own = Listener::bind(&own, self.exposure, self.group).await?;
        let Some(further) = &self.further else { return Ok((own, None)) };
        match Listener::bind(further, self.exposure, self.group).await {
            Err(error @ BindError::InUse { .. }) if self.is_optional => {
                tracing::warn!("{error}; the API is served on its socket only");
                Ok((own, None))
            }
            further => Ok((own, Some(further?))),
        }
    }
}

/// Lets a group reach the socket in the folder and read the configuration, which holds no secret; what else is there
/// keeps its own modes. The group's number.
fn open_to(folder: &Path, group: &str) -> Result<u32, EngineError> {
    let number = groups::number_of(group)
        .map_err(|source| EngineError::Group { group: group.to_owned(), source })?;
    let open = |path: &Path, bits: u32| {
        give_to(path, number)?;
        let mode = fs::metadata(path)?.mode();
        fs::set_permissions(path, PermissionsExt::from_mode((mode & 0o7707) | bits))
    };
    // Through the folder, without a look at what else is in it.
    open(folder, 0o010).map_err(|source| file_error(folder.to_owned(), source))?;
    let config = folder.join(config::FILE_NAME);
    match open(&config, 0o040) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(file_error(config, error)),
        _ => Ok(number),
    }
}
