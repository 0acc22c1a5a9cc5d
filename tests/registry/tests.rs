//! A node that serves the made-up registry.

use futures_util::{FutureExt, StreamExt};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{Component, Dispatcher, Erased, OpInfo, Opens, Route, Shape, ToRoute};
use ipfs_kit_core::proto::OperationFailure;

use super::{ALL, Node, Word, WordSpell};

/// A registry that the node does not serve.
mod foreign {
    ipfs_kit_core::operations! {
        unary {}
        streamed {
            /// what only another program knows
            Sing = "word.sing" [Everyone, Node]: "{}";
        }
    }
}

const WORKER: Node = Node { role: Role::Worker, has_index: true };

impl Dispatcher for Node {
    type By = ();

    fn find(name: &str) -> Option<&'static OpInfo> {
        super::find(name)
    }

    fn route(name: &str) -> Option<Route<Self, ()>> {
        super::visit(name, ToRoute)
    }

    fn role(&self) -> Role {
        self.role
    }

    fn is_running(&self, component: Component) -> bool {
        component != Component::Index || self.has_index
    }

    async fn run(
        &self,
        route: &Route<Self, ()>,
        request: Erased,
    ) -> Result<Erased, OperationFailure> {
        route.handle(self, request, ()).await
    }
}

impl Opens<foreign::Sing> for Node {
    type Given = ();
    type Stream = ();

    async fn open(&self, (): ()) -> Result<(), OperationFailure> {
        Ok(())
    }
}

fn word() -> Word {
    Word { word: "merkle".into() }
}

/// The code of what a future answers at once.
fn refused<T>(answer: impl Future<Output = Result<T, OperationFailure>>) -> Code {
    let failure = answer.now_or_never().expect("nothing is waited for").err().expect("refused");
    failure.code.known().expect("a code of the table")
}

#[test]
fn a_declaration_gives_the_row_the_schema_and_the_dispatch() {
    let rows: Vec<_> = ALL.iter().map(|info| (info.name, info.summary, info.shape)).collect();
    assert_eq!(
        rows,
        [
            ("word.measure", "how many letters a word has", Shape::Unary),
            ("word.spell", "a word's letters, one by one", Shape::Stream),
        ]
    );
    let schema = serde_json::to_string(&super::schemas("word.measure")).unwrap();
    assert!(schema.contains("Any word.") && schema.contains("Its letters."), "{schema}");
    let answer = WORKER.call("word.measure", br#"{"word":"merkle"}"#).now_or_never();
    assert_eq!(&answer.unwrap().unwrap()[..], br#"{"letters":6}"#);
}

#[test]
fn a_stream_gives_what_its_handler_gives() {
    let opened = Dispatcher::open::<WordSpell>(&WORKER, word()).now_or_never();
    let letters: String = opened.unwrap().unwrap().collect().now_or_never().unwrap();
    assert_eq!(letters, "merkle");
}

#[test]
fn a_stream_passes_the_three_refusals() {
    assert_eq!(refused(Dispatcher::open::<foreign::Sing>(&WORKER, ())), Code::UnknownOperation);
    let leecher = Node { role: Role::Leecher, ..WORKER };
    assert_eq!(refused(Dispatcher::open::<WordSpell>(&leecher, word())), Code::NotPermitted);
    let without_index = Node { has_index: false, ..WORKER };
    assert_eq!(refused(Dispatcher::open::<WordSpell>(&without_index, word())), Code::NotRunning);
}

#[test]
fn a_call_is_refused_alike() {
    assert_eq!(refused(WORKER.call("word.sing", b"{}")), Code::UnknownOperation);
    assert_eq!(refused(WORKER.call("word.spell", b"{}")), Code::Stream);
    assert_eq!(refused(WORKER.call("word.measure", b"[]")), Code::Usage);
}
