//! A node that serves the made-up registry.

use std::sync::Arc;

use futures_util::{FutureExt, StreamExt};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    Component, Dispatcher, Erased, OpInfo, Route, Shape, StreamRoute, ToRoute,
};
use ipfs_kit_core::proto::OperationFailure;

use super::{ALL, Caller, Io, Node, Spelling, Word};

const WORKER: Node = Node { role: Role::Worker, has_index: true };

impl Dispatcher for Node {
    type By = Caller;

    fn find(name: &str) -> Option<&'static OpInfo> {
        super::find(name)
    }

    fn route(name: &str) -> Option<Route<Self, Caller>> {
        super::visit(name, ToRoute)
    }

    fn stream_route(name: &str) -> Option<StreamRoute<Self, Caller>> {
        super::stream_route::<Io, Caller, Self>(name)
    }

    fn role(&self) -> Role {
        self.role
    }

    fn is_running(&self, component: Component) -> bool {
        component != Component::Index || self.has_index
    }

    async fn run(
        &self,
        route: &Route<Self, Caller>,
        request: Erased,
        caller: Caller,
    ) -> Result<Erased, OperationFailure> {
        route.handle(self, request, caller).await
    }
}

/// Opens a stream on the word "merkle".
async fn open(node: Node, name: &'static str, caller: Caller) -> Result<Erased, OperationFailure> {
    Arc::new(node).open_erased(name, Box::new(Word { word: "merkle".into() }), caller).await
}

fn opened<T: 'static>(name: &'static str, caller: Caller) -> T {
    let output = open(WORKER, name, caller).now_or_never().expect("nothing is waited for");
    *output.expect("admitted").downcast::<T>().expect("the declared type")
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
    let answer = WORKER.call("word.measure", br#"{"word":"merkle"}"#, "ada").now_or_never();
    assert_eq!(&answer.unwrap().unwrap()[..], br#"{"letters":6}"#);
}

#[test]
fn a_stream_gives_what_its_handler_gives() {
    let spelling: Spelling = opened("word.spell", "ada");
    let letters: String = spelling.letters.collect().now_or_never().unwrap();
    assert_eq!(letters, "merkle");
}

#[test]
fn a_stream_gets_the_caller_that_opened_it() {
    for caller in ["ada", "grace"] {
        assert_eq!(opened::<Spelling>("word.spell", caller).caller, caller);
    }
}

#[test]
fn a_unary_operation_can_also_be_streamed() {
    assert_eq!(opened::<usize>("word.measure", "ada"), 6);
}

#[test]
fn a_stream_passes_the_three_refusals() {
    assert_eq!(refused(open(WORKER, "word.sing", "ada")), Code::UnknownOperation);
    let leecher = Node { role: Role::Leecher, ..WORKER };
    assert_eq!(refused(open(leecher, "word.spell", "ada")), Code::NotPermitted);
    let without_index = Node { has_index: false, ..WORKER };
    assert_eq!(refused(open(without_index, "word.spell", "ada")), Code::NotRunning);
}

#[test]
fn a_stream_refuses_an_input_of_another_type() {
    let opening = Arc::new(WORKER).open_erased("word.spell", Box::new(7_u8), "ada");
    assert_eq!(refused(opening), Code::UnknownOperation);
}

#[test]
fn a_call_is_refused_alike() {
    assert_eq!(refused(WORKER.call("word.sing", b"{}", "ada")), Code::UnknownOperation);
    assert_eq!(refused(WORKER.call("word.spell", b"{}", "ada")), Code::Stream);
    assert_eq!(refused(WORKER.call("word.measure", b"[]", "ada")), Code::Usage);
}
