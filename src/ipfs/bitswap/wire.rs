//! The [Bitswap message](https://specs.ipfs.tech/bitswap-protocol/): a varint length, then protobuf.
//!
//! One decoder reads all versions, because each only added fields. Block data is never copied on the way in.

use bytes::Bytes;
use ipfs_kit_content::WireError;
use ipfs_kit_content::cid::{Cid, Codec, Multihash};
use ipfs_kit_content::hash::{self, SHA2_256};
use ipfs_kit_content::limits::MAX_DIGEST_LEN_BYTES;
use ipfs_kit_content::protobuf::{
    Fields, Value, bytes_field_len, put_bytes, put_bytes_head, put_number, put_varint,
};
use ipfs_kit_core::content::bitswap::{Action, Entry, Presence};

#[cfg(test)]
mod tests;

/// The specification's limit for a message, without its length prefix.
pub const MESSAGE_BYTES_MAX: usize = 4 << 20;
/// Wantlist entries, and presences, that are read from one message. Kubo may send more entries than any server queues,
/// so the rest is skipped rather than refused.
pub const ENTRIES_MAX: usize = 8_192;
/// Most blocks in one message; far more than we request from a peer at a time.
pub const BLOCKS_MAX: usize = 4_096;
/// Smaller blocks are copied into the message, which is cheaper than a separate write.
const COPY_BYTES_MAX: usize = 16 << 10;

/// Field numbers, by message type.
mod field {
    pub const WANTLIST: u8 = 1;
    pub const BARE_BLOCK: u8 = 2;
    pub const PAYLOAD: u8 = 3;
    pub const PRESENCE: u8 = 4;

    pub const WANTLIST_ENTRY: u8 = 1;
    pub const WANTLIST_FULL: u8 = 2;

    pub const ENTRY_CID: u8 = 1;
    pub const ENTRY_PRIORITY: u8 = 2;
    pub const ENTRY_CANCEL: u8 = 3;
    pub const ENTRY_WANT_TYPE: u8 = 4;
    pub const ENTRY_SEND_DONT_HAVE: u8 = 5;

    pub const PAYLOAD_PREFIX: u8 = 1;
    pub const PAYLOAD_DATA: u8 = 2;

    pub const PRESENCE_CID: u8 = 1;
    pub const PRESENCE_TYPE: u8 = 2;
}

/// The protocol version of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// Blocks have no prefix, and are taken for CIDv0.
    V1_0,
    /// Blocks carry the prefix of their CID.
    V1_1,
    /// Adds want-have, HAVE and DONT_HAVE.
    V1_2,
}

/// Why a message was refused. A correct peer never causes one of these.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The message, or its length prefix, is too long.
    #[error("a message exceeds the limit of {MESSAGE_BYTES_MAX} bytes")]
    MessageTooLarge,
    /// The message has too many blocks.
    #[error("a message has more than {BLOCKS_MAX} blocks")]
    TooManyBlocks,
    /// A block's prefix is not four varints.
    #[error("a block has a malformed CID prefix")]
    MalformedPrefix,
    /// A block's prefix describes no CID that we could have requested.
    #[error("a block has an unsupported CID version, hash function or digest length")]
    UnsupportedPrefix,
    /// The message is not protobuf.
    #[error("malformed message: {0}")]
    Protobuf(#[from] WireError),
}

/// A CID without its digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Prefix {
    version: u64,
    codec: u64,
    hash_code: u64,
    digest_len: u64,
}

impl Prefix {
    const V0: Self =
        Self { version: 0, codec: Codec::DagPb.code(), hash_code: SHA2_256, digest_len: 32 };

    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut numbers = Fields::new(bytes);
        let mut next = || numbers.varint().map_err(|_| DecodeError::MalformedPrefix);
        Ok(Self { version: next()?, codec: next()?, hash_code: next()?, digest_len: next()? })
    }

    fn encode(self) -> Vec<u8> {
        let mut bytes = Vec::new();
        for number in [self.version, self.codec, self.hash_code, self.digest_len] {
            put_varint(&mut bytes, number);
        }
        bytes
    }
}

/// A block as it travels: the receiver computes its CID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Payload {
    prefix: Prefix,
    /// After decoding, this shares the memory of the whole message.
    pub data: Bytes,
}

impl Payload {
    /// A block to send in answer to a want for `cid`.
    pub fn new(cid: &Cid, data: Bytes) -> Self {
        let prefix = Prefix {
            version: cid.version().into(),
            codec: cid.codec(),
            hash_code: cid.hash().code(),
            digest_len: cid.hash().size().into(),
        };
        Self { prefix, data }
    }

    /// Hashes the data.
    ///
    /// # Errors
    /// [`DecodeError::UnsupportedPrefix`].
    pub fn cid(&self) -> Result<Cid, DecodeError> {
        let Prefix { version, codec, hash_code, digest_len } = self.prefix;
        let zeros = [0_u8; MAX_DIGEST_LEN_BYTES];
        let hash = usize::try_from(digest_len)
            .ok()
            .and_then(|len| zeros.get(..len))
            .and_then(|digest| Multihash::wrap(hash_code, digest).ok())
            .and_then(|template| hash::like(&template, &self.data).ok());
        let cid = hash.and_then(|hash| match version {
            0 => Cid::new_v0(hash).ok(),
            1 => Some(Cid::new_v1(codec, hash)),
            _ => None,
        });
        cid.ok_or(DecodeError::UnsupportedPrefix)
    }
}

/// One message. The `pendingBytes` field is neither read nor written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    /// Changes to the sender's wantlist.
    pub entries: Vec<Entry>,
    /// Whether `entries` replaces the wantlist instead.
    pub full: bool,
    /// Not yet verified.
    pub blocks: Vec<Payload>,
    /// HAVEs and DONT_HAVEs.
    pub presences: Vec<Presence>,
}

impl Message {
    /// Decodes a message without its length prefix. Entries and presences with unreadable CIDs are skipped.
    ///
    /// # Errors
    /// See [`DecodeError`].
    pub fn decode(body: &Bytes) -> Result<Self, DecodeError> {
        if body.len() > MESSAGE_BYTES_MAX {
            return Err(DecodeError::MessageTooLarge);
        }
        let mut message = Self::default();
        let mut fields = Fields::new(body);
        while let Some(next) = next_field(&mut fields)? {
            match next {
                (field::WANTLIST, Value::Bytes(bytes)) => message.decode_wantlist(bytes)?,
                (field::BARE_BLOCK, Value::Bytes(data)) => {
                    message.add_block(Prefix::V0, body.slice_ref(data))?;
                }
                (field::PAYLOAD, Value::Bytes(bytes)) => {
                    let (prefix, data) = decode_payload(bytes)?;
                    message.add_block(prefix, body.slice_ref(data))?;
                }
                (field::PRESENCE, Value::Bytes(bytes)) if message.presences.len() < ENTRIES_MAX => {
                    message.presences.extend(decode_presence(bytes)?);
                }
                _ => {}
            }
        }
        Ok(message)
    }

    fn decode_wantlist(&mut self, bytes: &[u8]) -> Result<(), WireError> {
        let mut fields = Fields::new(bytes);
        while let Some(next) = next_field(&mut fields)? {
            match next {
                (field::WANTLIST_ENTRY, Value::Bytes(bytes))
                    if self.entries.len() < ENTRIES_MAX =>
                {
                    self.entries.extend(decode_entry(bytes)?);
                }
                (field::WANTLIST_FULL, Value::Varint(full)) => self.full = full != 0,
                _ => {}
            }
        }
        Ok(())
    }

    fn add_block(&mut self, prefix: Prefix, data: Bytes) -> Result<(), DecodeError> {
        if self.blocks.len() == BLOCKS_MAX {
            return Err(DecodeError::TooManyBlocks);
        }
        self.blocks.push(Payload { prefix, data });
        Ok(())
    }

    /// The length prefix and the message, as chunks to write in order. Large blocks are not copied.
    ///
    /// Before version 1.2, presences are omitted and a want-have becomes a want-block.
    pub fn encode(&self, version: Version) -> Vec<Bytes> {
        let (mut chunks, mut out) = (Vec::<Bytes>::new(), Vec::<u8>::new());
        if self.full || !self.entries.is_empty() {
            put_bytes(&mut out, field::WANTLIST, &self.encode_wantlist(version));
        }
        for block in &self.blocks {
            put_block_head(&mut out, block, version);
            if block.data.len() <= COPY_BYTES_MAX {
                out.extend_from_slice(&block.data);
            } else {
                chunks.extend([Bytes::from(std::mem::take(&mut out)), block.data.clone()]);
            }
        }
        for presence in self.presences.iter().filter(|_| version == Version::V1_2) {
            let mut bytes = Vec::new();
            put_bytes(&mut bytes, field::PRESENCE_CID, &presence.cid.to_bytes());
            put_nonzero(&mut bytes, field::PRESENCE_TYPE, u64::from(!presence.has));
            put_bytes(&mut out, field::PRESENCE, &bytes);
        }
        chunks.push(out.into());
        // The first chunk is never a large block, and joining it saves a write.
        let mut first = Vec::new();
        put_varint(&mut first, chunks.iter().map(|chunk| chunk.len() as u64).sum());
        first.extend_from_slice(&chunks[0]);
        chunks[0] = first.into();
        chunks
    }

    fn encode_wantlist(&self, version: Version) -> Vec<u8> {
        let (mut out, mut bytes) = (Vec::<u8>::new(), Vec::<u8>::new());
        for entry in &self.entries {
            bytes.clear();
            put_bytes(&mut bytes, field::ENTRY_CID, &entry.cid.to_bytes());
            // Protobuf sign-extends an int32 to 64 bits.
            put_nonzero(&mut bytes, field::ENTRY_PRIORITY, i64::from(entry.priority) as u64);
            put_nonzero(&mut bytes, field::ENTRY_CANCEL, (entry.action == Action::Cancel).into());
            if version == Version::V1_2 {
                let is_have = entry.action == Action::WantHave;
                put_nonzero(&mut bytes, field::ENTRY_WANT_TYPE, is_have.into());
                put_nonzero(&mut bytes, field::ENTRY_SEND_DONT_HAVE, entry.send_dont_have.into());
            }
            put_bytes(&mut out, field::WANTLIST_ENTRY, &bytes);
        }
        put_nonzero(&mut out, field::WANTLIST_FULL, self.full.into());
        out
    }
}

/// Protobuf 3 omits default values.
fn put_nonzero(out: &mut Vec<u8>, field: u8, value: u64) {
    if value != 0 {
        put_number(out, field, value);
    }
}

/// Appends everything that precedes a block's data.
fn put_block_head(out: &mut Vec<u8>, block: &Payload, version: Version) {
    let len = block.data.len();
    if version == Version::V1_0 {
        put_bytes_head(out, field::BARE_BLOCK, len);
        return;
    }
    let prefix = block.prefix.encode();
    put_bytes_head(out, field::PAYLOAD, bytes_field_len(prefix.len()) + bytes_field_len(len));
    put_bytes(out, field::PAYLOAD_PREFIX, &prefix);
    put_bytes_head(out, field::PAYLOAD_DATA, len);
}

/// Field numbers above 255 are all unknown, and become 0.
fn next_field<'a>(fields: &mut Fields<'a>) -> Result<Option<(u8, Value<'a>)>, WireError> {
    Ok(fields.next()?.map(|(number, value)| (u8::try_from(number).unwrap_or(0), value)))
}

fn decode_cid(mut bytes: &[u8]) -> Option<Cid> {
    let cid = Cid::read_bytes(&mut bytes).ok()?;
    bytes.is_empty().then_some(cid)
}

fn decode_entry(bytes: &[u8]) -> Result<Option<Entry>, WireError> {
    let (mut cid, mut priority, mut want_type) = (None, 0, 0);
    let (mut cancel, mut send_dont_have) = (false, false);
    let mut fields = Fields::new(bytes);
    while let Some(next) = next_field(&mut fields)? {
        match next {
            (field::ENTRY_CID, Value::Bytes(bytes)) => cid = decode_cid(bytes),
            (field::ENTRY_PRIORITY, Value::Varint(value)) => priority = value as i32,
            (field::ENTRY_CANCEL, Value::Varint(value)) => cancel = value != 0,
            (field::ENTRY_WANT_TYPE, Value::Varint(value)) => want_type = value,
            (field::ENTRY_SEND_DONT_HAVE, Value::Varint(value)) => send_dont_have = value != 0,
            _ => {}
        }
    }
    let action = match (cancel, want_type) {
        (true, _) => Action::Cancel,
        (false, 0) => Action::WantBlock,
        (false, 1) => Action::WantHave,
        _ => return Ok(None),
    };
    Ok(cid.map(|cid| Entry { cid, action, priority, send_dont_have }))
}

fn decode_payload(bytes: &[u8]) -> Result<(Prefix, &[u8]), DecodeError> {
    let (mut prefix, mut data): (&[u8], &[u8]) = (&[], &[]);
    let mut fields = Fields::new(bytes);
    while let Some(next) = next_field(&mut fields)? {
        match next {
            (field::PAYLOAD_PREFIX, Value::Bytes(bytes)) => prefix = bytes,
            (field::PAYLOAD_DATA, Value::Bytes(bytes)) => data = bytes,
            _ => {}
        }
    }
    Ok((Prefix::decode(prefix)?, data))
}

fn decode_presence(bytes: &[u8]) -> Result<Option<Presence>, WireError> {
    let (mut cid, mut kind) = (None, 0_u64);
    let mut fields = Fields::new(bytes);
    while let Some(next) = next_field(&mut fields)? {
        match next {
            (field::PRESENCE_CID, Value::Bytes(bytes)) => cid = decode_cid(bytes),
            (field::PRESENCE_TYPE, Value::Varint(value)) => kind = value,
            _ => {}
        }
    }
    Ok(cid.filter(|_| kind <= 1).map(|cid| Presence { cid, has: kind == 0 }))
}
