//! What private content costs the readers of public content.

use anyhow::Result;

use super::http::Url;
use super::wrk::Wrk;
use super::{FILES_MIN, Roots, Workload, add_samples, gateway_address, with_gateway};
use crate::Scale;
use crate::figure::{Figure, Goal};
use crate::program::Program;

const STREAM_BYTES: u64 = 64 << 20;
const ROUNDS: u64 = 41;
const RUN_SECONDS: u64 = 1;

/// A node that has the same content privately too, and a share, beside the baseline with only the public content.
pub fn private(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let Some(wrk) = Wrk::find(place.path())? else { return Ok(Vec::new()) };
    let start = |program: &Program, name: &str| {
        let node = with_gateway(program).node(&place.path().join(name), &[])?;
        let www = place.path().join(format!("{name}-www"));
        add_samples(&node, &www, STREAM_BYTES, FILES_MIN).map(|roots| (node, www, roots))
    };
    let (node, www, Roots { site, dag, many }) = start(program, "private")?;
    let (baseline, ..) = start(&program.baseline()?, "baseline")?;
    node.run(&["share", "create", &node.add(&www, &["--private"])?])?;
    rustix::fs::sync();

    let addresses = [gateway_address(&node)?, gateway_address(&baseline)?];
    let cases = [
        ("small", Workload::File, format!("{site}/assets/small")),
        ("random", Workload::RandomFiles(FILES_MIN), many),
        ("stream", Workload::Streams(STREAM_BYTES), format!("{dag}/first")),
    ];
    let mut figures = Vec::new();
    for (name, workload, path) in cases {
        let mut rates = [Vec::new(), Vec::new()];
        for round in 0..scale.of(ROUNDS) {
            // Each goes first in turn.
            for side in [0, 1].map(|it| (it + round as usize) % 2) {
                let url = Url::new(&addresses[side], format!("/ipfs/{path}"));
                rates[side].push(workload.measure(&wrk, RUN_SECONDS, &url)?);
            }
        }
        let [own, limit] = rates.map(|mut rates| {
            rates.sort_by(f64::total_cmp);
            rates[rates.len() / 2]
        });
        let own = Figure::new(format!("gateway_private_{name}"), own, workload.unit());
        figures.push(Figure { limit: Some(limit), goals: vec![Goal::Ratio(0.95)], ..own });
    }
    Ok(figures)
}
