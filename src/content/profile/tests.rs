//! Names and ranges.

use super::*;

#[test]
fn names_are_those_of_the_specification() {
    assert_eq!(Profile::default().to_string(), "unixfs-v1-2025");
    for profile in Profile::ALL {
        assert_eq!(profile.name().parse(), Ok(profile));
        assert_eq!(profile.params().validate(), Ok(()));
    }
    let error = "unixfs-v2".parse::<Profile>().unwrap_err();
    assert!(error.to_string().contains("unixfs-v2"));
}

#[test]
fn parameters_out_of_range_are_named() {
    let ok = ImportParams::default();
    let cases = [
        ImportParams { chunk_len_bytes: MAX_BLOCK_LEN_BYTES, ..ok },
        ImportParams { max_links_per_node: 1, ..ok },
        ImportParams { directory_limit_bytes: MAX_BLOCK_LEN_BYTES, ..ok },
        ImportParams { hamt_fanout: 300, ..ok },
        ImportParams { hamt_fanout: 2048, ..ok },
    ];
    let names = cases.map(|params| params.validate().unwrap_err().name);
    let fanout = "hamt_fanout";
    let expected =
        ["chunk_len_bytes", "max_links_per_node", "directory_limit_bytes", fanout, fanout];
    assert_eq!(names, expected);
}

#[test]
fn a_chunker_is_a_size_that_a_block_can_hold() {
    let fixed = |chunk_len_bytes| Chunker { chunk_len_bytes, boundaries: Boundaries::Fixed };
    assert_eq!("size-262144".parse(), Ok(fixed(262_144)));
    assert_eq!("size-2096896".parse(), Ok(fixed(2_096_896)));
    for wrong in ["", "size-", "size-0", "size-2096897", "size--1", "size-1k", "262144"] {
        let error = wrong.parse::<Chunker>().unwrap_err();
        assert!(error.to_string().contains("size-BYTES, with 1 to 2096896 bytes"), "{error}");
    }
}

#[test]
fn rabin_sizes_have_the_limits_of_kubo() {
    let rabin = |min_len_bytes, avg_len_bytes, chunk_len_bytes| Chunker {
        chunk_len_bytes,
        boundaries: Boundaries::Rabin { min_len_bytes, avg_len_bytes },
    };
    assert_eq!("rabin".parse(), Ok(rabin(87_381, 262_144, 393_216)));
    assert_eq!("rabin-48".parse(), Ok(rabin(16, 48, 72)));
    assert_eq!("rabin-1397931".parse(), Ok(rabin(465_977, 1_397_931, 2_096_896)));
    assert_eq!("rabin-16-avg:17-2096896".parse(), Ok(rabin(16, 17, 2_096_896)));
    let wrong = "rabin- rabin-0 rabin-47 rabin-1397932 rabin-18446744073709551615 rabin-avg:100 \
        rabin-16-32 rabin-15-32-64 rabin-16-16-64 rabin-16-32-32 rabin-16-32-2096897 \
        rabin-avg:16-32-64 rabin-16-32-64-128 buzhash-1";
    for text in wrong.split(' ') {
        assert!(text.parse::<Chunker>().is_err(), "{text}");
    }
    let unparsed =
        ImportOverrides { chunker: Some(rabin(15, 32, 64)), ..ImportOverrides::default() };
    assert_eq!(unparsed.apply(ImportParams::default()).unwrap_err().name, "chunk_len_bytes");
}
