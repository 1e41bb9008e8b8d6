//! Compares the locations of each preset with `tests/vectors/preset_locations.json`. If a preset
//! lost the location of a credential, readers could see that credential.

use crate::{Locations, presets};
use serde_json::json;
use std::collections::BTreeMap;

const EXPECTED: &str = include_str!("../../../../../tests/vectors/preset_locations.json");

#[test]
fn every_preset_keeps_its_masked_locations() {
    let mut expected: BTreeMap<String, Locations> = serde_json::from_str(EXPECTED).unwrap();

    for preset in presets() {
        let name = preset.name;
        let actual = Locations::from_verifier(&json!(name));
        assert_eq!(Some(actual), expected.remove(name), "{name}");
    }

    assert!(expected.is_empty(), "not presets: {expected:?}");
}
