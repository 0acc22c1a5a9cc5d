//! What the clients of remotes read. Their decoders are private, so the assertions are in `ipfs_kit_remote::testkit`.

use data_encoding::BASE64;
use ipfs_kit_content::car::CarReader;
use ipfs_kit_content::cid::{Block, Cid, Codec};
use ipfs_kit_content::ipld;
use ipfs_kit_remote::testkit::{self, s3, storacha};

/// It must not appear in an error.
const SECRET: &str = "s3cr3t";

fn tagged(tag: &[u8], bytes: impl AsRef<[u8]>) -> Vec<u8> {
    [tag, bytes.as_ref()].concat()
}

/// Five numbers of 18 bits in four bytes each, and the bytes that overwrite a part of the object.
pub fn frames(bytes: &[u8]) {
    let Some((head, patch)) = bytes.split_first_chunk::<20>() else { return };
    let number = |at: usize| u32::from_le_bytes(head.as_chunks().0[at]) as usize % (1 << 18);
    testkit::encryption::changed_object(std::array::from_fn(number), patch);
}

pub fn frames_seeds() -> Vec<Vec<u8>> {
    let seeds: [([u32; 5], &[u8]); 4] = [
        ([100, 0, 0, 5, 10], b""),
        ([140_000, 0, 65_600, 65_000, 1_000], b"x"),
        ([65_636, 160, 0, 0, 10], b""),
        ([65_636, 130, 0, 65_535, 1], b""),
    ];
    seeds.map(|(head, patch)| tagged(head.map(u32::to_le_bytes).as_flattened(), patch)).into()
}

pub fn ini(bytes: &[u8]) {
    let Some(text) = ipfs_kit_content::text::decode(bytes.to_vec()) else { return };
    testkit::ini(&text);
    s3::options(&text);
}

pub fn ini_seeds() -> Vec<Vec<u8>> {
    let files = [
        "\u{feff}[a] # b\r\nAWS_ACCESS_KEY_ID = 'id' ; c\r\nsecret-access-key: a#b\r\n[b]\ntoken=t",
        "[\"a\"]\nauth=anonymous\nstorage_class=X\nsse_kms_key_id=k\nrequest_payer=requester",
        "[profile a]\naws_access_key_id=i\naws_secret_access_key=s\naws_session_token=t\nservices=s\n\
         server_side_encryption=AES256\n[services s]\ns3 =\n  addressing_style = path",
    ];
    let utf16 = files[0].encode_utf16().flat_map(u16::to_le_bytes).collect();
    files.map(Vec::from).into_iter().chain([utf16]).collect()
}

/// The first byte selects the decoder, and the next two are the status.
pub fn response(bytes: &[u8]) {
    let [decoder, high, low, body @ ..] = bytes else { return };
    let Ok(status) = u16::from_be_bytes([*high, *low]).try_into() else { return };
    let text = String::from_utf8_lossy(body);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    runtime.expect("a runtime").block_on(async {
        match decoder % 4 {
            0 => s3::rejection(status, &text, SECRET),
            1 => s3::listing(&text).await,
            2 => testkit::pinning(status, body, SECRET).await,
            _ => storacha::range(status, &text).await,
        }
    });
}

pub fn response_seeds() -> Vec<Vec<u8>> {
    let error =
        |code| format!("<Code>{code}</Code><Message>a &lt; {SECRET}</Message><Region>eu</Region>");
    let time = "<LastModified>2020-01-01T00:00:00Z</LastModified>";
    let object = |key| format!("<Contents><Key>{key}</Key><Size>1</Size>{time}</Contents>");
    let listing = format!(
        "<ListBucketResult><IsTruncated>true</IsTruncated>{}<CommonPrefixes><Prefix>r/d/e/</Prefix>\
         </CommonPrefixes><NextContinuationToken>u</NextContinuationToken></ListBucketResult>",
        ["r/d/a", "r/d/b&amp;", "r/d/c/"].map(object).concat()
    );
    let pins = r#"{"count":1,"results":[{"requestid":"a.","status":"failed","created":"2020",
        "pin":{"cid":"a","name":"n","meta":{"ipfs-kit-root":"a"}},"info":{"status_details":"d"}}]}"#;
    let seeds = [
        (0, 403_u16, error("AccessDenied")),
        (0, 400, error("AuthorizationHeaderMalformed")),
        (1, 200, listing),
        (2, 200, pins.to_owned()),
        (2, 401, format!(r#"{{"error":{{"reason":"UNAUTHORIZED","details":"{SECRET}"}}}}"#)),
        (3, 206, "bytes 1-7/8\n1234567".to_owned()),
        (3, 200, "\n01234567".to_owned()),
    ];
    seeds.map(|(tag, status, body)| tagged(&tagged(&[tag], status.to_be_bytes()), body)).into()
}

/// The first byte selects the decoder. A mutated CAR fails its hash check, so two of them take bare blocks.
pub fn storacha(bytes: &[u8]) {
    let [decoder, bytes @ ..] = bytes else { return };
    match decoder % 4 {
        0 => storacha::key(&String::from_utf8_lossy(bytes)),
        1 => storacha::car(bytes),
        2 => storacha::ucan(bytes),
        _ => storacha::receipts(unverified(bytes).collect()),
    }
}

/// Each block is a CID, a length in two bytes, and data.
fn unverified(mut bytes: &[u8]) -> impl Iterator<Item = Block> {
    std::iter::from_fn(move || {
        let cid = Cid::read_bytes(&mut bytes).ok()?;
        let len = u16::from_be_bytes(bytes.split_off(..2)?.try_into().ok()?);
        Some(Block { cid, data: bytes.split_off(..len.into())?.to_vec().into() })
    })
}

pub fn storacha_seeds() -> Vec<Vec<u8>> {
    let vectors = include_str!("../../../src/remote/storacha/tests/vectors.json");
    let vectors: serde_json::Value = serde_json::from_str(vectors).expect("valid JSON");
    let text = |path| vectors.pointer(path).and_then(|it| it.as_str()).expect("a vector");
    let car = |path| BASE64.decode(text(path).as_bytes()).expect("base64");
    let blocks = |path| {
        let mut car = CarReader::open(std::io::Cursor::new(car(path))).expect("a CAR");
        std::iter::from_fn(move || car.next_block().expect("a block"))
    };
    let mut seeds = vec![tagged(&[0], text("/key")), tagged(&[0], text("/did"))];
    seeds.extend([tagged(&[1], text("/delegation")), tagged(&[1], car("/delegation_car"))]);
    seeds.extend(blocks("/delegation_car").map(|block| tagged(&[2], block.data)));
    let framed = |Block { cid, data }| {
        [&cid.to_bytes()[..], &(data.len() as u16).to_be_bytes(), &data].concat()
    };
    for path in ["/new_blob/response", "/new_blob/accepted", "/known_blob/response"] {
        seeds.push(tagged(&[3], Vec::from_iter(blocks(path).flat_map(framed))));
    }
    let failed = br#"{"ocm":{"out":{"error":{"message":"m","name":"Unauthorized"}},"ran":{"/":"bafkqaaa"}}}"#;
    let failed =
        ipld::decode(Codec::DagJson, failed).and_then(|it| ipld::encode(Codec::DagCbor, &it));
    seeds.push(tagged(&[3], framed(Block::raw(failed.expect("valid dag-json").into()))));
    seeds
}
