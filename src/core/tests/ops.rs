//! The registry is complete, ordered, and refuses in exactly three ways.

use crate::constraint::Constraint;
use crate::error_code::Code;
use crate::id::Cid;
use crate::id::NodeId;
use crate::member::Role;
use crate::pin::ContentKind;
use crate::proto::OperationFailure;

use crate::ops::*;

/// Looks whether the example of an operation is a request of it, and the same after a way between members.
struct Example(&'static str);

impl<H> Visitor<H, ()> for Example {
    type Output = ();

    fn visit<O: Operation>(self)
    where
        H: Handles<O, ()>,
    {
        let request: O::Request = serde_json::from_str(self.0).unwrap_or_else(|error| {
            panic!("the example of {} is no request of it: {error}", O::NAME);
        });
        if O::INFO.site == Site::Local {
            return;
        }
        let json = |request: &O::Request| serde_json::to_value(request).unwrap();
        for packing in [Packing::Positions, Packing::Names] {
            let packed = pack(packing, &request);
            assert_eq!(Packing::of(&packed), packing);
            assert_eq!(json(&unpack(&packed).unwrap()), json(&request), "{}", O::NAME);
        }
    }
}

/// Has a handler for everything.
struct Anybody;

impl<O: Operation> Handles<O, ()> for Anybody {
    async fn handle(&self, _: O::Request, (): ()) -> Result<O::Response, OperationFailure> {
        Err(OperationFailure::new(Code::Internal, O::NAME))
    }
}

#[test]
fn members_with_the_first_program_read_what_it_knew() {
    /// As it was.
    #[derive(serde::Serialize, serde::Deserialize, PartialEq, Debug)]
    struct Removed {
        cid: Cid,
        index: u64,
    }
    let (cid, index) = (crate::fixture::cid(1), 7);
    let new = PinRemoved { cid: cid.clone(), index, claims_left: 3 };
    let old = Removed { cid: cid.clone(), index };
    assert_eq!(unpack::<Removed>(&pack(Packing::Positions, &new)).unwrap(), old);
    let read: PinRemoved = unpack(&pack(Packing::Positions, &old)).unwrap();
    assert_eq!(read, PinRemoved { claims_left: 0, ..new.clone() });
    assert_eq!(unpack::<PinRemoved>(&pack(Packing::Names, &new)).unwrap(), new);
    // Requests that don't use what is new are as they were.
    let request = pack(Packing::Names, &PinRmRequest::of(cid.clone()));
    assert_eq!(unpack::<CidRequest>(&request).unwrap(), CidRequest { cid });
}

#[test]
fn a_request_is_not_sent_without_a_part_of_it() {
    let cid = crate::fixture::cid(1);
    let plain = PinAddRequest::of(cid.clone());
    assert_eq!(pack_request(Packing::Positions, &plain).unwrap(), pack(Packing::Positions, &plain));
    let zones = ["eu".to_owned()].into();
    let constraint = Constraint { zones, ..Constraint::default() };
    let placed = PinAddRequest { constraint, ..plain };
    let refused = pack_request(Packing::Positions, &placed).unwrap_err();
    assert_eq!(refused.code, Code::Conflict);
    let named = pack_request(Packing::Names, &placed).unwrap();
    assert_eq!(unpack::<PinAddRequest>(&named).unwrap(), placed);
}

#[test]
fn every_example_is_a_request_that_can_be_passed_on() {
    for info in ALL.iter().filter(|info| info.shape == Shape::Unary) {
        visit::<(), Anybody, _>(info.name, Example(info.example)).expect("it is declared");
    }
}

#[test]
fn every_operation_is_found_by_its_name() {
    for info in ALL.iter() {
        assert_eq!(find(info.name), Some(info));
    }
    assert_eq!(find("pin.bake"), None);
}

#[test]
fn there_are_three_refusals() {
    let all = |_| true;
    let code = |result: Result<_, Refusal>| result.map_err(|refusal| refusal.code());
    assert_eq!(code(admit(find, "pin.bake", Role::Master, all)), Err(Code::UnknownOperation));
    assert_eq!(code(admit(find, "node.rm", Role::Leecher, all)), Err(Code::NotPermitted));
    let no_cluster = |component| component != Component::Cluster;
    assert_eq!(code(admit(find, "node.ls", Role::Leecher, no_cluster)), Err(Code::NotRunning));
    // Pins need no cluster: without one they are this node's own.
    assert!(admit(find, "pin.ls", Role::Leecher, no_cluster).is_ok());
    assert!(admit(find, "cat", Role::Leecher, no_cluster).is_ok());
}

#[test]
fn a_line_of_a_listing_asks_for_the_same_pin_again() {
    let mut world = crate::fixture::World::with_workers(2);
    let ends_ms = 5_000_000;
    let spec = crate::pin::PinSpec {
        name: "a name".into(),
        metadata: [("k".to_owned(), "v".to_owned())].into(),
        expires_ms: Some(ends_ms),
        ..crate::fixture::pin_spec(1, 1, 2)
    };
    world.run(crate::command::Op::Pin { spec, holders: vec![NodeId(2)] });
    let page = crate::query::pin_page(&world.state, &Default::default(), &PinLsRequest::default());
    let line = serde_json::to_value(&page.items[0]).unwrap();
    let request: PinAddRequest = serde_json::from_value(line.clone()).unwrap();
    let wanted = PinAddRequest {
        name: "a name".into(),
        metadata: [("k".to_owned(), "v".to_owned())].into(),
        replicas_min: Some(1),
        replicas_max: Some(2),
        expires_ms: Some(ends_ms),
        size_bytes: Some(1),
        kind: ContentKind::File,
        ..PinAddRequest::of(crate::fixture::cid(1))
    };
    assert_eq!(request, wanted);
    let passed_on = PinsAddRequest { pins: vec![request] };
    let packed = pack(Packing::Names, &passed_on);
    assert_eq!(unpack::<PinsAddRequest>(&packed).unwrap().pins, [wanted]);

    let with = |key: &str, value: serde_json::Value| {
        let mut line = line.clone();
        line[key] = value;
        serde_json::from_value::<PinAddRequest>(line).map_err(|error| error.to_string())
    };
    assert!(with("replicas_mix", 1.into()).unwrap_err().contains("unknown field"));
    assert!(with("replicas", 1.into()).unwrap_err().contains("set replicas_min"));
    assert!(with("expires_in_ms", 1.into()).unwrap_err().contains("mutually exclusive"));
}
