//! Nothing in the registry is out of reach.

use ipfs_kit_model::ops::{ALL, Shape};

use super::{NAMES, schemas};

#[test]
fn every_operation_with_a_route_of_its_own_has_a_json_form() {
    let streamed = ALL.iter().filter(|info| info.shape == Shape::Stream).map(|info| info.name);
    assert_eq!(streamed.collect::<Vec<_>>(), NAMES);
}

#[test]
fn every_operation_says_what_it_takes_and_answers() {
    for info in ALL.iter() {
        let known = schemas(info.name).unwrap_or_else(|| panic!("{} has no schema", info.name));
        let example: serde_json::Value = serde_json::from_str(info.example).unwrap();
        let request = known.request.to_value();
        for field in example.as_object().unwrap().keys() {
            assert!(
                request["properties"][field].is_object(),
                "{}: {field}: {request:#}",
                info.name
            );
        }
    }
}
