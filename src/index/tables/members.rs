//! The table `nodes`.

use ipfs_kit_core::codec::sealed_len;

use super::{Position, Slice, Source};

pub(super) fn nodes(&Source { state, away, .. }: &Source<'_>, after: Option<&Position>) -> Slice {
    let rows = state.members().values().map(|member| ((None, member.id.0, 0), member));
    Slice::of(rows, after, sealed_len, |rows| {
        vec![
            ("node", rows.shown(|member| Some(member.id))),
            ("name", rows.text(|member| Some(&member.spec.name))),
            ("peer", rows.shown(|member| Some(member.spec.key))),
            ("role", rows.word(|member| member.spec.role)),
            ("raft", rows.word(|member| member.raft)),
            ("liveness", rows.word(|member| member.liveness)),
            ("since", rows.time(|member| Some(member.since_ms))),
            ("away", rows.flag(|member| Some(away.contains(&member.id)))),
            ("zone", rows.text(|member| Some(&member.spec.zone))),
            ("addrs", rows.texts(|member| &member.spec.addrs)),
            ("weight", rows.count(|member| Some(member.spec.weight.into()))),
            ("hold", rows.word(|member| member.spec.hold.own())),
            ("cordon", rows.word(|member| member.cordon())),
            ("pins", rows.count(|member| Some(state.holding_count(member.id) as u64))),
            ("joined", rows.count(|member| Some(member.joined_index))),
        ]
    })
}
