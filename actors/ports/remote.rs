//! Storage outside the cluster: S3, pinning services and Storacha.
//!
//! Every request times out without progress, has a limit on the size of its response, and is retried only briefly. Nothing that a remote
//! returns is trusted: the caller verifies it. The futures may be polled on any thread, and dropping one cancels it.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::{BoxFuture, FutureExt, join_all, ready};
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::pack::Entry;
use ipfs_kit_core::ops::{ServicePin, ServicePinLsRequest, ServicePinPage};
use ipfs_kit_core::remote::objects::RemoteObject;
use ipfs_kit_core::remote::{KeyId, Remote, RemoteError, RemoteFault};

/// Objects in one page of a listing.
pub const LISTED_MAX: usize = 1000;

/// Roots that a pinning service can look up with one request: it takes ten CIDs, and a root may have two versions.
pub const ROOTS_PER_REQUEST: usize = 5;

/// The result of a request to a remote.
pub type Reply<'a, T> = BoxFuture<'a, Result<T, RemoteError>>;

/// Makes clients with this node's credentials.
pub trait RemoteClients: Send + Sync {
    /// A client, without any request to the remote. It is cheap to call for each use, and notices changed credentials
    /// within seconds. `Ok(None)`: this node has no credentials for the remote.
    ///
    /// An encrypted remote needs the ID of its current `key`, and fails to open if the credentials lack that key.
    fn open<'a>(
        &'a self,
        remote: &'a Remote,
        key: Option<KeyId>,
    ) -> Reply<'a, Option<Arc<dyn RemoteClient>>>;

    /// The encryption keys that this node has now for the remote with this name, in the order of its credentials.
    fn key_ids(&self, _name: String) -> Reply<'_, Vec<KeyId>> {
        ready(Ok(Vec::new())).boxed()
    }

    /// Durably stores or deletes the token of the remote with this prefix. It overrides the operator's credentials.
    fn store_token(&self, _prefix: String, _token: Option<String>) -> Reply<'_, ()> {
        unsupported("store a token")
    }

    /// The prefixes that have such a token.
    fn stored_tokens(&self) -> Reply<'_, Vec<String>> {
        unsupported("store a token")
    }
}

/// An object in a listing.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListedObject {
    /// Its name below the remote's prefix, with the directory.
    pub name: String,
    /// Its size, without what encryption adds.
    pub bytes: u64,
}

/// A root for a remote that keeps a list of them.
#[derive(Clone, Debug)]
pub struct Registration {
    /// The root CID of the DAG.
    pub root: Cid,
    /// Pinning services: multiaddrs of peers that serve the content.
    pub origins: Vec<String>,
    /// Storacha: the packs that have the DAG's blocks, each with those blocks.
    pub shards: Vec<(RemoteObject, Vec<Entry>)>,
}

/// How far a registration is.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Registered {
    /// The remote is still fetching the content. Registering again shows how far it is.
    Pending {
        /// The multiaddrs of its peers that do so.
        delegates: Vec<String>,
    },
    /// The remote has the content.
    Done {
        /// What [`RemoteClient::unregister`] needs besides the root; at most 256 bytes, and may be empty.
        handle: String,
    },
}

fn unsupported<'a, T: Send + 'a>(what: &str) -> Reply<'a, T> {
    ready(Err(RemoteError::new(RemoteFault::Refused, format!("this kind of remote cannot {what}"))))
        .boxed()
}

/// One remote. S3 has objects, a pinning service has roots, and Storacha has both.
pub trait RemoteClient: Send + Sync {
    /// Makes every kind of request that the remote is used with, as far as that leaves nothing behind.
    fn check(&self) -> Reply<'_, ()>;

    /// [`RemoteClient::check`], which also passes if the remote only refuses deletions.
    fn check_uploads(&self) -> Reply<'_, ()> {
        self.check()
    }

    /// Stores an object durably. For a blob, it returns the URL from which it can be read.
    fn put<'a>(&'a self, _object: &'a RemoteObject, _bytes: Bytes) -> Reply<'a, Option<String>> {
        unsupported("store objects")
    }

    /// Exactly the bytes of a range, which is not empty. An absent object is [`RemoteFault::Missing`], and one that is
    /// too short [`RemoteFault::Corrupt`]. So is an encrypted one that does not authenticate. No other failure has
    /// these faults, in particular not a missing key.
    fn get<'a>(&'a self, _object: &'a RemoteObject, _range: Range<u64>) -> Reply<'a, Bytes> {
        unsupported("read objects")
    }

    /// The key that an object of an encrypted remote names, whether or not this node has it.
    fn key_of<'a>(&'a self, _object: &'a RemoteObject) -> Reply<'a, KeyId> {
        unsupported("encrypt objects")
    }

    /// The first [`LISTED_MAX`] objects in a directory whose names come after `after`, in the order of their names.
    /// Fewer mean that there are no more.
    fn list<'a>(&'a self, _directory: &'a str, _after: &'a str) -> Reply<'a, Vec<ListedObject>> {
        unsupported("list objects")
    }

    /// Deletes an object; it is no error if there is none.
    fn delete<'a>(&'a self, _object: &'a RemoteObject) -> Reply<'a, ()> {
        unsupported("delete objects")
    }

    /// Has the remote list a root. Repeating it makes no second entry. If a pinning service has failed to fetch the
    /// content, its entry is removed and the fault is [`RemoteFault::Refused`].
    fn register(&self, _registration: Registration) -> Reply<'_, Registered> {
        unsupported("list roots")
    }

    /// [`RemoteClient::register`] for at most [`ROOTS_PER_REQUEST`] roots, with a result for each.
    fn register_all(
        &self,
        registrations: Vec<Registration>,
    ) -> Reply<'_, Vec<Result<Registered, RemoteError>>> {
        join_all(registrations.into_iter().map(|it| self.register(it))).map(Ok).boxed()
    }

    /// Pins a root at a pinning service for a user. The cluster does not maintain such pins.
    fn add_pin(&self, _root: Cid, _name: String, _origins: Vec<String>) -> Reply<'_, ServicePin> {
        unsupported("list roots")
    }

    /// A page of the users' pins.
    fn list_pins(&self, _request: ServicePinLsRequest) -> Reply<'_, ServicePinPage> {
        unsupported("list roots")
    }

    /// A user's pin. A copy that a cluster maintains is refused.
    fn show_pin(&self, _id: String) -> Reply<'_, ServicePin> {
        unsupported("list roots")
    }

    /// Removes a user's pin, and refuses any other.
    fn remove_pin(&self, _id: String) -> Reply<'_, ()> {
        unsupported("list roots")
    }

    /// Whether a pinning service reports each of at most [`ROOTS_PER_REQUEST`] roots as pinned. It changes nothing.
    fn are_pinned(&self, _roots: Vec<Cid>) -> Reply<'_, Vec<bool>> {
        unsupported("list roots")
    }

    /// Removes a root's entry, but no pack; it is no error if there is none. `handle` is empty if the registration was
    /// never completed.
    fn unregister<'a>(&'a self, _root: Cid, _handle: &'a str) -> Reply<'a, ()> {
        unsupported("list roots")
    }
}
