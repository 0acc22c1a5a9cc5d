//! The `Range` header against content of 100 bytes.

use super::*;

fn read(header: &str) -> Result<Vec<(u64, u64)>, u16> {
    let ranges = parse(header, 100).map_err(|refusal| refusal.status().as_u16())?;
    Ok(ranges.iter().map(|range| (range.start, range.end)).collect())
}

#[test]
fn ranges_are_clamped_and_keep_their_order() {
    assert_eq!(read("bytes=90-, 0-4,-3,200-300"), Ok(vec![(90, 100), (0, 5), (97, 100)]));
    assert_eq!(read("bytes=-500"), Ok(vec![(0, 100)]));
    assert_eq!(read("bytes=1-99999999999999999999999"), Ok(vec![(1, 100)]));
}

#[test]
fn ranges_that_cost_more_than_the_whole_get_the_whole() {
    assert_eq!(read("bytes=0-,0-"), Ok(vec![]));
    assert_eq!(read(&format!("bytes={}", "0-0,".repeat(RANGES_MAX + 1))), Ok(vec![]));
}

#[test]
fn other_ranges_are_refused() {
    assert_eq!(["bytes=100-", "bytes=-0"].map(read), [Err(416), Err(416)]);
    assert_eq!(
        ["bytes=5-2", "bytes=+1-2", "items=0-1"].map(read),
        [Err(400), Err(400), Ok(vec![])]
    );
}
