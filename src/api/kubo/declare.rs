//! The terms in which `table` declares a command's arguments and options.

/// An argument of a command.
pub(crate) struct Argument {
    pub(crate) name: &'static str,
    /// Whether it is a part of the multipart body, and not an `arg` of the query.
    pub(crate) is_file: bool,
    pub(crate) is_required: bool,
    pub(crate) is_repeated: bool,
    /// Whether values may also be lines of an uploaded file, as `ipfs` sends its standard input.
    pub(crate) takes_stdin: bool,
}

/// A required argument in the query.
pub(crate) const fn arg(name: &'static str) -> Argument {
    Argument { name, is_file: false, is_required: true, is_repeated: false, takes_stdin: false }
}

/// A required upload.
pub(crate) const fn file(name: &'static str) -> Argument {
    Argument { is_file: true, ..arg(name) }
}

impl Argument {
    pub(crate) const fn optional(self) -> Self {
        Self { is_required: false, ..self }
    }

    pub(crate) const fn repeated(self) -> Self {
        Self { is_repeated: true, ..self }
    }

    pub(crate) const fn stdin(self) -> Self {
        Self { takes_stdin: true, ..self }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Bool,
    Int,
    Text,
    /// Text that may be repeated. The values are joined with commas.
    List,
}

/// What the server does with an option.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Support {
    /// The handler reads it.
    Used,
    /// There is nothing left to do: the client acts on it and sends it along, or the result satisfies any value.
    Accepted,
    /// Only this value is supported.
    Only(&'static str),
    Refused,
}

/// An option of a command.
pub(crate) struct Parameter {
    /// Its name and then its aliases, separated by spaces.
    names: &'static str,
    pub(crate) kind: Kind,
    pub(crate) default: Option<&'static str>,
    pub(crate) support: Support,
}

pub(crate) const fn flag(names: &'static str) -> Parameter {
    Parameter { names, kind: Kind::Bool, default: None, support: Support::Used }
}

pub(crate) const fn int(names: &'static str) -> Parameter {
    Parameter { kind: Kind::Int, ..flag(names) }
}

pub(crate) const fn text(names: &'static str) -> Parameter {
    Parameter { kind: Kind::Text, ..flag(names) }
}

pub(crate) const fn list(names: &'static str) -> Parameter {
    Parameter { kind: Kind::List, ..flag(names) }
}

impl Parameter {
    pub(crate) const fn or(self, default: &'static str) -> Self {
        Self { default: Some(default), ..self }
    }

    pub(crate) const fn accepted(self) -> Self {
        Self { support: Support::Accepted, ..self }
    }

    pub(crate) const fn only(self, value: &'static str) -> Self {
        Self { support: Support::Only(value), ..self }
    }

    pub(crate) const fn refused(self) -> Self {
        Self { support: Support::Refused, ..self }
    }

    pub(crate) fn name(&self) -> &'static str {
        self.names().next().unwrap_or_default()
    }

    pub(crate) fn names(&self) -> std::str::Split<'static, char> {
        self.names.split(' ')
    }
}

/// The options that every command has.
pub(crate) static GLOBAL: &[Parameter] = &[
    text("repo-dir").accepted(),
    text("config-file").accepted(),
    text("config c").accepted(),
    flag("debug D").accepted(),
    flag("help").accepted(),
    flag("h").accepted(),
    flag("offline"),
    flag("local L"),
    text("api").accepted(),
    text("api-auth").accepted(),
    text("cid-base"),
    flag("upgrade-cidv0-in-output"),
    text("encoding enc").only("json"),
    flag("stream-channels").accepted(),
    text("timeout"),
];
