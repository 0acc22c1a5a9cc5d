//! What is encoded is decoded, whatever an event's text contains.

use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::event::EventKind;

use super::*;

fn decode(text: &str) -> Result<Vec<EventPage>, Error> {
    let mut decoder = Decoder::after(Some("1-2-0".parse().unwrap()));
    text.lines().filter_map(|line| decoder.take(line.as_bytes()).transpose()).collect()
}

#[test]
fn a_page_arrives_as_its_gap_its_events_and_its_position() {
    let hostile = "a\n\nevent: failure\rdata: {}".to_owned();
    let id = Some("1-7-2".parse().unwrap());
    let event = Event { id, ..Event::new(EventKind::Pin, "added", hostile) };
    let page =
        EventPage { items: vec![event.clone()], next: "1-9-0".parse().unwrap(), missed: true };
    let pages = decode(&encode(&page).unwrap()).unwrap();
    let seen: Vec<_> =
        pages.into_iter().map(|it| (it.missed, it.items, it.next.to_string())).collect();
    let expected =
        [(true, vec![], "1-2-0"), (false, vec![event], "1-7-2"), (false, vec![], "1-9-0")];
    assert_eq!(seen, expected.map(|(missed, items, next)| (missed, items, next.to_owned())));
}

#[test]
fn a_failure_is_an_error() {
    let text =
        encode_failure(&OperationFailure::new(Code::NotReady, "the node is stopping")).unwrap();
    assert!(decode(&text).unwrap_err().to_string().contains("stopping"));
}
