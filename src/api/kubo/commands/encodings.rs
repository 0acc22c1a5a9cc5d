//! `cid/*` and `multibase/*`, which need no node.

use cid::Version;
use cid::multibase::{self, Base};
use ipfs_kit_content::cid::{Cid, Codec, Hash};
use ipfs_kit_content::hash::IDENTITY;
use serde_json::json;

use crate::call::Call;
use crate::error::{Error, failed};
use crate::formats::{self, BASES};
use crate::reply::{Outcome, Reply, TEXT};

/// Some bases take quadratic time.
const TEXT_BYTES_MAX: usize = 16 << 10;
const CID_BYTES_MAX: usize = 2048;
const FORMAT_BYTES_MAX: usize = 256;

/// Besides the node's own codecs, those that Kubo supports.
pub(super) fn codecs() -> impl Iterator<Item = (u64, &'static str)> {
    Codec::ALL
        .into_iter()
        .map(|it| (it.code(), it.name()))
        .chain([(0x72, "libp2p-key"), (0x78, "git-raw")])
}

fn named_hash(code: u64) -> Option<(u64, String)> {
    Some((
        code,
        if code == IDENTITY { "identity".to_owned() } else { Hash::from_code(code)?.name() },
    ))
}

fn bases() -> impl Iterator<Item = (u64, &'static str)> {
    BASES.into_iter().map(|(code, name)| (code.into(), name))
}

fn name_in(mut all: impl Iterator<Item = (u64, impl Into<String>)>, code: u64) -> String {
    all.find(|it| it.0 == code).map_or_else(|| format!("Code({code})"), |it| it.1.into())
}

fn listing(all: impl Iterator<Item = (u64, impl Into<String>)>) -> Reply {
    let sorted = std::collections::BTreeSet::from_iter(all.map(|(code, name)| (code, name.into())));
    Reply::Value(sorted.iter().map(|(code, name)| json!({ "Code": code, "Name": name })).collect())
}

pub(crate) async fn list_bases(_: Call) -> Outcome {
    Ok(listing(bases()))
}

pub(crate) async fn list_codecs(_: Call) -> Outcome {
    Ok(listing(codecs()))
}

pub(crate) async fn list_hashes(_: Call) -> Outcome {
    Ok(listing((0..0x1_0000).filter_map(named_hash)))
}

fn expand(format: &str, cid: &Cid, base: Base) -> Result<String, Error> {
    let (hash, version, mut text) = (cid.hash(), u64::from(cid.version()), String::new());
    let mut rest = format.chars();
    while let Some(character) = rest.next() {
        text += &match (character == '%').then(|| rest.next().unwrap_or_default()) {
            None | Some('%') => character.to_string(),
            Some('b') => name_in(bases(), base.code().into()),
            Some('B') => base.code().to_string(),
            Some('v') => format!("cidv{version}"),
            Some('V') => version.to_string(),
            Some('c') => name_in(codecs(), cid.codec()),
            Some('C') => cid.codec().to_string(),
            Some('h') => name_in(named_hash(hash.code()).into_iter(), hash.code()),
            Some('H') => hash.code().to_string(),
            Some('L') => hash.size().to_string(),
            Some('m') => multibase::encode(base, hash.to_bytes()),
            Some('M') => base.encode(hash.to_bytes()),
            Some('d') => multibase::encode(base, hash.digest()),
            Some('D') => base.encode(hash.digest()),
            Some('s') if version > 0 => multibase::encode(base, cid.to_bytes()),
            Some('s' | 'S') => base.encode(cid.to_bytes()),
            Some('P') => expand("%v-%c-%h-%L", cid, base)?,
            Some(_) => return Err(failed(format!("invalid format string: {format:?}"))),
        };
    }
    Ok(text)
}

/// The changes that `cid/format` makes.
struct Conversion {
    version: Option<Version>,
    codec: Option<u64>,
    base: Option<Base>,
}

impl Conversion {
    fn convert(&self, text: &str) -> Result<(Cid, Base), cid::Error> {
        let cid: Cid =
            if text.len() > CID_BYTES_MAX { Err(cid::Error::ParsingError) } else { text.parse() }?;
        let own = text
            .chars()
            .next()
            .filter(|_| cid.version() == Version::V1)
            .and_then(|it| formats::base(&it.to_string()).ok());
        let (codec, base) =
            (self.codec.unwrap_or(cid.codec()), self.base.or(own).unwrap_or(Base::Base58Btc));
        let is_changed = codec != cid.codec() || base != Base::Base58Btc;
        let version = self.version.unwrap_or(if is_changed { Version::V1 } else { cid.version() });
        Ok((
            Cid::new(version, codec, *cid.hash())?,
            if version == Version::V0 { Base::Base58Btc } else { base },
        ))
    }

    fn reply(self, texts: Vec<String>, format: String) -> Reply {
        Reply::lines(|out| async move {
            for text in texts {
                let (formatted, error) = match self.convert(&text) {
                    Ok((cid, base)) => (expand(&format, &cid, base)?, String::new()),
                    Err(error) => (String::new(), format!("invalid cid: {error}")),
                };
                out.send(json!({ "CidStr": text, "Formatted": formatted, "ErrorMsg": error }))
                    .await;
            }
            Ok(())
        })
    }
}

pub(crate) async fn base32(call: Call) -> Outcome {
    Ok(Conversion { version: None, codec: None, base: Some(Base::Base32Lower) }
        .reply(call.arguments, "%s".to_owned()))
}

pub(crate) async fn format(call: Call) -> Outcome {
    let given = |name| call.text(name).filter(|it| !it.is_empty());
    let format = given("f").unwrap_or("%s").to_owned();
    if !format.contains('%') || format.len() > FORMAT_BYTES_MAX {
        return Err(failed(format!("invalid format string: {format:?}")));
    }
    let codec = |name| {
        codecs()
            .find(|it| it.1 == name)
            .map(|it| it.0)
            .ok_or_else(|| failed(format!("unknown multicodec: {name:?}")))
    };
    let (codec, base) =
        (given("mc").map(codec).transpose()?, given("b").map(formats::base).transpose()?);
    let version = match given("v") {
        None => None,
        Some("0") if codec.is_some_and(|it| it != Codec::DagPb.code()) => {
            return Err(failed("cannot convert to CIDv0 with any codec other than dag-pb"));
        }
        Some("0") if base.is_some_and(|it| it != Base::Base58Btc) => {
            return Err(failed(
                "cannot convert to CIDv0 with any multibase other than the implicit base58btc",
            ));
        }
        Some("0") => Some(Version::V0),
        Some("1") => Some(Version::V1),
        Some(other) => return Err(failed(format!("invalid cid version: {other:?}"))),
    };
    Ok(Conversion { version, codec, base }.reply(call.arguments, format))
}

/// Encodes the result if the command has the option `b`.
fn encoded(call: &Call, data: Vec<u8>) -> Outcome {
    let base = call.text("b").map(formats::base).transpose()?;
    Ok(Reply::bytes(
        base.map(|base| multibase::encode(base, &data).into_bytes()).unwrap_or(data).into(),
        TEXT,
    ))
}

pub(crate) async fn encode(call: Call) -> Outcome {
    encoded(&call, call.upload()?.only_file("the data", TEXT_BYTES_MAX).await?.into())
}

/// Also `multibase/transcode`.
pub(crate) async fn decode(call: Call) -> Outcome {
    let text = call.upload()?.only_file("the text", 2 * TEXT_BYTES_MAX + 1).await?;
    let decoded = multibase::decode(String::from_utf8_lossy(&text).trim_end_matches(['\r', '\n']));
    encoded(
        &call,
        decoded.map_err(|error| failed(format!("failed to decode multibase: {error}")))?.1,
    )
}
