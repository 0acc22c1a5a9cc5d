//! Which records the DHT stores and passes on: signed IPNS records that have not expired, and public keys.

use std::cmp::Ordering;

use ipfs_kit_actors::ports::Clock;
use ipfs_kit_content::cid::{Cid, Multihash, verify};
use ipfs_kit_content::ipns::{LIBP2P_KEY, Name, Record};
use ipfs_kit_ipfs::Validator;

use crate::clock::SystemClock;

/// See the module.
pub struct RecordValidator;

fn key_cid(peer_id: &[u8]) -> Result<Cid, String> {
    let hash = Multihash::from_bytes(peer_id).map_err(|error| error.to_string())?;
    Ok(Cid::new_v1(LIBP2P_KEY, hash))
}

impl Validator for RecordValidator {
    fn validate(&self, key: &[u8], value: &[u8]) -> Result<(), String> {
        if let Some(peer_id) = key.strip_prefix(b"/pk/") {
            return verify(&key_cid(peer_id)?, value).map_err(|error| error.to_string());
        }
        let name = Name::of(&key_cid(key.strip_prefix(b"/ipns/").ok_or("unknown namespace")?)?);
        let record = Record::verified(&name, value).map_err(|error| error.to_string())?;
        if record.expires_ms > SystemClock.wall_ms() {
            Ok(())
        } else {
            Err("it has expired".into())
        }
    }

    fn compare(&self, _: &[u8], a: &[u8], b: &[u8]) -> Ordering {
        let rank = |value| Record::decode(value).ok().map(|record| record.rank());
        rank(a).cmp(&rank(b)).then_with(|| a.cmp(b))
    }
}
